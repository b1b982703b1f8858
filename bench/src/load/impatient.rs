//! A load whose clients give up: a response that arrives after the deadline is worthless.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use tokio::task::LocalSet;
use tokio::time::{sleep_until, timeout, timeout_at};

use super::WARM_UP_TIMEOUT;
use super::client::Client;
use super::pace::Pace;
use crate::system::Stopwatch;

/// The time from when a request is due until its client gives up and closes the connection.
pub(crate) const DEADLINE: Duration = Duration::from_secs(2);
/// Number of connections that are opened at a time, which does not overload a gateway.
const OPENED_AT_ONCE: usize = 32;

/// The requests that ended in one second.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Second {
    /// Number of responses with a 2xx status.
    pub(crate) successful: u32,
    /// Number of other responses.
    pub(crate) rejected: u32,
    /// Number of requests without a response before the deadline.
    pub(crate) lost: u32,
    /// CPU time of the watched processes.
    pub(crate) cpu_seconds: f64,
}

thread_local! {
    /// The second that is being counted.
    static CURRENT: Cell<Second> = Cell::default();
}

/// Opens all connections, and then sends requests at `rate`, or as fast as responses arrive.
pub(super) async fn run(
    mut clients: Vec<Client>,
    seconds: u64,
    rate: Option<u32>,
    watched: &[u32],
) -> anyhow::Result<Vec<Second>> {
    for some in clients.chunks_mut(OPENED_AT_ONCE) {
        let opening = try_join_all(some.iter_mut().map(|client| client.repeat(1)));
        timeout(WARM_UP_TIMEOUT, opening).await.context("no response to the first requests")??;
    }
    let start = Instant::now();
    let end = start + Duration::from_secs(seconds);
    let pace = Arc::new(rate.map_or_else(|| Pace::free(end), |rate| Pace::fixed(rate, start, end)));
    let tasks = LocalSet::new();
    for client in clients {
        tasks.spawn_local(drive(client, Arc::clone(&pace)));
    }
    let mut all = Vec::new();
    for second in 1..=seconds {
        let stopwatch = Stopwatch::start(watched)?;
        tasks.run_until(sleep_until((start + Duration::from_secs(second)).into())).await;
        all.push(Second { cpu_seconds: stopwatch.used()?.as_secs_f64(), ..CURRENT.take() });
    }
    Ok(all)
}

async fn drive(mut client: Client, pace: Arc<Pace>) {
    while let Some(due) = pace.next().await {
        let exchange = async {
            // Connecting for a request that has already expired would only slow down the generator.
            anyhow::ensure!(due.elapsed() < DEADLINE, "no connection was idle in time");
            client.connect().await?;
            client.exchange(None).await
        };
        // An exchange that is dropped closes its connection, and the next one opens another.
        let outcome = timeout_at((due + DEADLINE).into(), exchange).await;
        let mut second = CURRENT.get();
        match outcome {
            Ok(Ok(answer)) if (200..300).contains(&answer.status) => second.successful += 1,
            Ok(Ok(_)) => second.rejected += 1,
            Ok(Err(_)) | Err(_) => second.lost += 1,
        }
        CURRENT.set(second);
    }
}
