//! Keeps the addresses of a pool's host names up to date, on a thread of its own.

use std::sync::{Arc, LazyLock, Weak};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::runtime::{Builder, Handle};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::Pool;
use super::dns::Found;

/// Minimum time between lookups of a pool that has targets, whatever the TTL.
const MIN_INTERVAL: Duration = Duration::from_secs(1);
/// The same for a pool without targets, for which requests are waiting.
const MIN_INTERVAL_IF_EMPTY: Duration = Duration::from_millis(50);
/// Maximum time between lookups, whatever the TTL.
const MAX_INTERVAL: Duration = Duration::from_secs(60);
/// Time after which a failed lookup is repeated.
const RETRY: Duration = Duration::from_secs(2);

/// Starts the task that resolves a pool's names until the pool is dropped.
pub(super) fn start(pool: &Arc<Pool>) {
    static THREAD: LazyLock<Handle> = LazyLock::new(|| {
        let mut builder = Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).thread_name("dns").enable_all().build();
        Box::leak(Box::new(runtime.expect("the process can start a thread"))).handle().clone()
    });
    THREAD.spawn(follow(Arc::downgrade(pool), Arc::clone(&pool.wanted)));
}

async fn follow(pool: Weak<Pool>, wanted: Arc<Notify>) {
    let mut was_failing = false;
    while let Some(pool) = pool.upgrade() {
        let interval = refresh(&pool, &mut was_failing).await;
        let is_empty = pool.members.lock().targets.is_empty();
        drop(pool);
        let pause = if is_empty { MIN_INTERVAL_IF_EMPTY } else { MIN_INTERVAL };
        sleep(pause).await;
        let _ = timeout(interval.max(MIN_INTERVAL) - pause, wanted.notified()).await;
    }
}

/// Looks all names up, and returns the time until the first result expires. A name whose lookup
/// fails keeps its addresses.
async fn refresh(pool: &Pool, was_failing: &mut bool) -> Duration {
    let names = pool.members.lock().names.clone();
    let look_up = |(host, known): (String, Found)| async move {
        let found = pool.resolver.look_up(&host, &known).await;
        (host, found)
    };
    let mut lookups: FuturesUnordered<_> = names.into_iter().map(look_up).collect();
    let (mut interval, mut is_failing) = (MAX_INTERVAL, false);
    while let Some((host, found)) = lookups.next().await {
        let found = match found {
            Ok(found) => found,
            Err(error) => {
                if !*was_failing {
                    tracing::warn!(
                        host,
                        error,
                        "failed to resolve a backend's name; its last known addresses stay in use"
                    );
                }
                (interval, is_failing) = (interval.min(RETRY), true);
                continue;
            }
        };
        let mut members = pool.members.lock();
        let Some(known) = members.names.get_mut(&host) else { continue };
        let before = known.addresses.clone();
        if found.addresses.is_empty() && !before.is_empty() && known.doubted_since.is_none() {
            tracing::warn!(
                host,
                "a backend's name has no address; its last known addresses stay in use for a while"
            );
        }
        known.update(found);
        interval = interval.min(known.ttl);
        if known.addresses != before {
            tracing::debug!(host, addresses = ?known.addresses, "the addresses of a backend have changed");
            pool.publish(&mut members);
            if !members.targets.is_empty() {
                pool.resolved.notify_waiters();
            }
        }
    }
    *was_failing = is_failing;
    pool.resolved.notify_waiters();
    interval
}
