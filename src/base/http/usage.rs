//! Counts the connections of clients and their bytes.
//!
//! Each thread writes only its own counters, so counting needs no atomic read-modify-write.

use std::cell::Cell;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::Mutex;

/// The counters of one thread, in cache lines of their own.
#[derive(Default)]
#[repr(align(128))]
struct Counters {
    connections: AtomicU64,
    received: AtomicU64,
    sent: AtomicU64,
}

/// The counters of all counted threads. They outlive their threads, so that no total decreases.
static ALL: Mutex<Vec<&'static Counters>> = Mutex::new(Vec::new());

thread_local! {
    static OWN: Cell<Option<&'static Counters>> = const { Cell::new(None) };
}

/// The totals of all counted threads.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    /// Number of [`OpenConnection`]s.
    pub connections: u64,
    /// Bytes read from clients, after decryption.
    pub received: u64,
    /// Bytes written to clients, before encryption.
    pub sent: u64,
}

/// Includes the current thread in the totals from now on.
pub fn count_this_thread() {
    if OWN.get().is_none() {
        let counters: &Counters = Box::leak(Box::default());
        ALL.lock().push(counters);
        OWN.set(Some(counters));
    }
}

/// Returns the current totals.
pub fn total() -> Usage {
    ALL.lock().iter().fold(Usage::default(), |sum, thread| Usage {
        connections: sum.connections + thread.connections.load(Relaxed),
        received: sum.received + thread.received.load(Relaxed),
        sent: sum.sent + thread.sent.load(Relaxed),
    })
}

#[inline(always)]
fn add(counter: impl FnOnce(&Counters) -> &AtomicU64, amount: i64) {
    if let Some(counter) = OWN.get().map(counter) {
        counter.store(counter.load(Relaxed).wrapping_add_signed(amount), Relaxed);
    }
}

#[inline]
pub(crate) fn received(bytes: usize) {
    add(|it| &it.received, bytes as i64);
}

#[inline]
pub(crate) fn sent(bytes: usize) {
    add(|it| &it.sent, bytes as i64);
}

/// Counts a connection until it is dropped. The guard has no size, and cannot leave its thread.
pub struct OpenConnection(PhantomData<*const ()>);

impl OpenConnection {
    /// Counts a new connection.
    pub fn count() -> Self {
        add(|it| &it.connections, 1);
        Self(PhantomData)
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        add(|it| &it.connections, -1);
    }
}
