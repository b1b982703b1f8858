//! Lets a caller in this process make several changes of an API share one automatic deployment.

use std::cell::Cell;

tokio::task_local! {
    /// Whether a call of this task has left a deployment for later.
    static IS_OWED: Cell<bool>;
}

/// Runs calls on one API without their automatic deployments. Also returns whether one is owed.
pub async fn defer<T>(calls: impl Future<Output = T>) -> (T, bool) {
    IS_OWED.scope(Cell::new(false), async { (calls.await, IS_OWED.with(Cell::get)) }).await
}

/// Records that a deployment is owed, if the call runs in [`defer`]. Returns `true` if it does.
pub fn postpone() -> bool {
    IS_OWED.try_with(|owed| owed.set(true)).is_ok()
}
