//! Lets several changes of an API share one automatic deployment.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;

use turnpike_model::id::ApiId;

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

/// Waits until no other call on this node deploys the API. Concurrent attempts would only conflict.
pub async fn take_turn(api: &ApiId) -> OwnedMutexGuard<()> {
    static TURNS: Mutex<BTreeMap<ApiId, Weak<tokio::sync::Mutex<()>>>> =
        Mutex::new(BTreeMap::new());
    let turn = {
        let mut turns = TURNS.lock();
        turns.retain(|_, turn| turn.strong_count() > 0);
        let turn = turns.get(api).and_then(Weak::upgrade).unwrap_or_default();
        turns.insert(api.clone(), Arc::downgrade(&turn));
        turn
    };
    turn.lock_owned().await
}
