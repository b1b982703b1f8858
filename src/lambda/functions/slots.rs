//! The process slots of a node: how many processes there are, and which packages they use.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;

use super::metrics;

/// The process slots of a node.
#[derive(Default)]
pub(super) struct Slots {
    /// Slots taken by environments, busy and idle.
    taken: AtomicUsize,
    /// Processes, including those that are still ending.
    processes: AtomicUsize,
    /// Number of processes using each package, by its hash.
    packages: Mutex<HashMap<String, usize>>,
}

/// One of the slots; dropping it frees the slot.
pub(super) struct ProcessSlot(Arc<Slots>);

/// Counts a process and its package as in use, from before its start until after its end.
pub(super) struct ProcessGuard {
    slots: Arc<Slots>,
    package: String,
}

impl Slots {
    /// Takes a slot. The caller enforces the limit.
    pub(super) fn take(self: &Arc<Self>) -> ProcessSlot {
        self.taken.fetch_add(1, Ordering::AcqRel);
        ProcessSlot(Arc::clone(self))
    }

    /// Counts a new process and the package that it uses.
    pub(super) fn register_process(self: &Arc<Self>, package: &str) -> ProcessGuard {
        *self.packages.lock().entry(package.to_owned()).or_default() += 1;
        metrics::set_processes(self.processes.fetch_add(1, Ordering::AcqRel) + 1);
        ProcessGuard { slots: Arc::clone(self), package: package.to_owned() }
    }

    /// Number of slots taken.
    pub(super) fn taken(&self) -> usize {
        self.taken.load(Ordering::Acquire)
    }

    /// Number of processes, including those that are still ending.
    pub(super) fn processes(&self) -> usize {
        self.processes.load(Ordering::Acquire)
    }

    /// The hashes of the packages that processes use.
    pub(super) fn packages(&self) -> HashSet<String> {
        self.packages.lock().keys().cloned().collect()
    }
}

/// Takes no lock, because environments are dropped while the pool's lock is held.
impl Drop for ProcessSlot {
    fn drop(&mut self) {
        self.0.taken.fetch_sub(1, Ordering::AcqRel);
    }
}

impl Drop for ProcessGuard {
    fn drop(&mut self) {
        let mut packages = self.slots.packages.lock();
        if let Some(users) = packages.get_mut(&self.package) {
            *users -= 1;
            if *users == 0 {
                packages.remove(&self.package);
            }
        }
        metrics::set_processes(self.slots.processes.fetch_sub(1, Ordering::AcqRel) - 1);
    }
}
