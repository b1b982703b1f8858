//! Memory for bodies that are still arriving.
//!
//! Most signatures cover the body, so an unfinished upload may be anybody's. Three rules keep such
//! uploads from starving others:
//!
//! - An upload is charged only for what it has sent.
//! - It grows only while every older upload can still reach its full length. So the oldest never
//!   waits for a younger one, and uploads can't deadlock.
//! - One that falls behind a minimum rate is cancelled as soon as a younger one waits.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::{charged, exhausted, rejected};
use crate::wire::Error;

/// Maximum number of uploads in a pool, including those that wait.
const MAX_UPLOADS: usize = 16_384;
/// Maximum time by which an upload may fall behind its minimum rate while others wait.
const MAX_LAG: Duration = Duration::from_secs(1);
/// The lowest minimum rate, in bytes per second.
const MIN_RATE: usize = 256 << 10;
/// The minimum rate rises with the memory held: an upload must be fast enough to double in this
/// many seconds. Occupying a pool then costs bandwidth in proportion to its size.
const DOUBLING_SECONDS: usize = 60;

/// A pool of memory for uploads.
pub(super) struct Uploads {
    capacity: usize,
    queue: Mutex<Queue>,
    released: Notify,
}

#[derive(Default)]
struct Queue {
    next: u64,
    /// The sum of what all entries hold.
    held: usize,
    /// By order of arrival.
    entries: BTreeMap<u64, Entry>,
}

struct Entry {
    held: usize,
    /// The most that it may come to hold.
    claim: usize,
    is_waiting: bool,
}

/// The place of an upload in a pool, and the memory that it holds.
pub(super) struct Lease {
    pool: Arc<Uploads>,
    id: u64,
    lag: Duration,
}

impl Uploads {
    pub(super) fn new(capacity: usize) -> Arc<Self> {
        Arc::new(Self { capacity, queue: Mutex::default(), released: Notify::new() })
    }

    /// Adds an upload of at most `length` bytes. One that is longer than the pool needs all of it.
    pub(super) fn join(self: &Arc<Self>, length: usize) -> Lease {
        let mut queue = self.queue.lock();
        let id = queue.next;
        queue.next += 1;
        let entry = Entry { held: 0, claim: length.min(self.capacity), is_waiting: false };
        queue.entries.insert(id, entry);
        Lease { pool: Arc::clone(self), id, lag: Duration::ZERO }
    }
}

impl Queue {
    /// Grants an entry `size` bytes in total, or marks it as waiting.
    fn try_grow(&mut self, id: u64, size: usize, capacity: usize) -> bool {
        let Some(own) = self.entries.get(&id) else { return false };
        let growth = size.min(own.claim).saturating_sub(own.held);
        let mut younger = self.held + growth;
        let fits = younger <= capacity
            && self.entries.range(..id).all(|(_, older)| {
                younger -= older.held;
                older.claim + younger <= capacity
            });
        let granted = if fits { growth } else { 0 };
        self.held += granted;
        charged(granted as f64);
        self.entries.entry(id).and_modify(|own| {
            own.held += granted;
            own.is_waiting = !fits;
        });
        fits
    }
}

impl Lease {
    /// Waits until the upload may hold `size` bytes in total.
    pub(super) async fn grow_to(&self, size: usize) -> Result<(), Error> {
        loop {
            let released = self.pool.released.notified();
            {
                let mut queue = self.pool.queue.lock();
                if queue.try_grow(self.id, size, self.pool.capacity) {
                    return Ok(());
                }
                if queue.entries.len() > MAX_UPLOADS {
                    return Err(exhausted());
                }
            }
            released.await;
        }
    }

    /// Notes that `arrived` bytes took the time `waited`, after `received` earlier ones. Fails if
    /// the upload has to give way.
    pub(super) fn check_pace(
        &mut self,
        waited: Duration,
        arrived: usize,
        received: usize,
    ) -> Result<(), Error> {
        let rate = (received / DOUBLING_SECONDS).max(MIN_RATE);
        let earned = Duration::from_secs_f64(arrived as f64 / rate as f64);
        self.lag = (self.lag + waited).saturating_sub(earned).min(MAX_LAG);
        let is_in_the_way =
            || self.pool.queue.lock().entries.range(self.id..).any(|(_, it)| it.is_waiting);
        match self.lag == MAX_LAG && is_in_the_way() {
            true => Err(rejected(Error::too_slow())),
            false => Ok(()),
        }
    }

    /// Ends the upload's claim, and releases what it holds beyond `length` bytes.
    pub(super) fn finish(&self, length: usize) {
        let queue = &mut *self.pool.queue.lock();
        let Some(own) = queue.entries.get_mut(&self.id) else { return };
        let surplus = own.held.saturating_sub(length);
        own.held -= surplus;
        own.claim = own.held;
        queue.held -= surplus;
        charged(-(surplus as f64));
        self.pool.released.notify_waiters();
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let mut queue = self.pool.queue.lock();
        let held = queue.entries.remove(&self.id).map_or(0, |own| own.held);
        queue.held -= held;
        charged(-(held as f64));
        self.pool.released.notify_waiters();
    }
}
