//! Starts tasks outside the path of requests. tokio's task code is compiled for each type of future,
//! so futures are boxed first. Periodic tasks wait with [`next_turn`].

use std::pin::Pin;
use std::sync::OnceLock;
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::{Instant, Sleep, sleep_until};

/// The time from which the turns of periodic tasks count.
static ORIGIN: OnceLock<Instant> = OnceLock::new();

/// Makes the turns of all periodic tasks count from `origin`, so that those of one thread share a wake-up.
/// Simulations don't call it, because each has its own clock.
pub fn align_turns(origin: Instant) {
    ORIGIN.get_or_init(|| origin);
}

/// Waits for a periodic task's next turn, which is at most `interval` away.
pub fn next_turn(interval: Duration) -> Sleep {
    let now = Instant::now();
    let past = ORIGIN.get().and_then(|it| (now - *it).as_nanos().checked_rem(interval.as_nanos()));
    sleep_until(now + interval - Duration::from_nanos(past.unwrap_or(0) as u64))
}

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
