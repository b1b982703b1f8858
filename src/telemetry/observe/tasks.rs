//! Starts tasks outside the path of requests. tokio's task code is compiled for each type of future,
//! so futures are boxed first.

use std::pin::Pin;

use tokio::task::JoinHandle;

/// Like [`tokio::spawn`].
pub fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    spawn_boxed(Box::pin(task))
}

/// Like [`tokio::task::spawn_local`].
pub fn spawn_local(task: impl Future<Output = ()> + 'static) -> JoinHandle<()> {
    spawn_boxed_local(Box::pin(task))
}

fn spawn_boxed(task: Pin<Box<dyn Future<Output = ()> + Send>>) -> JoinHandle<()> {
    tokio::spawn(task)
}

fn spawn_boxed_local(task: Pin<Box<dyn Future<Output = ()>>>) -> JoinHandle<()> {
    tokio::task::spawn_local(task)
}
