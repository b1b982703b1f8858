//! Starts tasks. tokio's task code is compiled for each type of future, so futures are boxed first.

use futures_util::FutureExt;
use tokio::task::JoinHandle;

/// Like [`tokio::spawn`].
pub(crate) fn spawn<T: Send + 'static>(
    task: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    tokio::spawn(task.boxed())
}
