//! Fetches of what many requests share, such as credentials and keys: one at a time, each in a task
//! of its own, so that a request that gives up does not cancel it for the others.

use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::sync::Mutex;

/// Has the fetches of one source take turns.
pub(super) struct Turns {
    runtime: Handle,
    /// Held during a fetch.
    turn: Arc<Mutex<()>>,
}

impl Turns {
    /// Fetches run in `runtime`.
    pub(super) fn new(runtime: Handle) -> Self {
        Self { runtime, turn: Arc::default() }
    }

    /// Runs a fetch that nobody waits for, unless one is running.
    pub(super) fn try_run(&self, fetch: impl Future<Output = ()> + Send + 'static) {
        if let Ok(turn) = Arc::clone(&self.turn).try_lock_owned() {
            self.runtime.spawn(async move {
                fetch.await;
                drop(turn);
            });
        }
    }

    /// Runs `fetch` after the one that is running, whose result may do. None if the node is
    /// stopping.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        fetch: impl Future<Output = T> + Send + 'static,
    ) -> Option<T> {
        let turn = Arc::clone(&self.turn);
        let running = self.runtime.spawn(async move {
            let _turn = turn.lock_owned().await;
            fetch.await
        });
        running.await.ok()
    }

    /// Waits until no fetch is running.
    #[cfg(test)]
    pub(super) async fn idle(&self) {
        drop(self.turn.lock().await);
    }
}
