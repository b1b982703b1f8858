//! Lets steps take turns whose commits would overtake each other again and again.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use tokio::sync::{Mutex, OwnedMutexGuard};

/// Locks by name, for all stacks that a node works on.
///
/// Each keeps a number for those who are waiting; it is 0 for one who has not had to wait.
#[derive(Default)]
pub(crate) struct Turns(Mutex<HashMap<String, Weak<Mutex<u64>>>>);

impl Turns {
    /// Waits for those who have asked for this name before.
    pub(crate) async fn take(&self, name: &str) -> OwnedMutexGuard<u64> {
        let mut all = self.0.lock().await;
        all.retain(|_, lock| lock.strong_count() > 0);
        let lock = all.get(name).and_then(Weak::upgrade).unwrap_or_default();
        all.insert(name.to_owned(), Arc::downgrade(&lock));
        drop(all);
        lock.lock_owned().await
    }
}
