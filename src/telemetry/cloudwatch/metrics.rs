//! The metrics of the whole cluster: each node answers for itself, and whoever was asked merges.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};
use turnpike_cluster::{Cluster, Message, NodeId};

use crate::collector::{Collector, Stages};
use crate::error::{Error, ensure};
use crate::metric::{DAY, HOUR, Metric, MetricFilter, Window};
use crate::store::{Found, Points, Settings, Store};
use crate::summary::Summary;
use turnpike_observe::clock::Clock;
use turnpike_observe::job_failed;
use turnpike_observe::samples;
use turnpike_observe::tasks;

/// Timeout for a node's answer.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Shortest and longest time between flushes.
const FLUSHES: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(60));
/// Within these, the time between flushes for each record that they write.
const PER_RECORD: Duration = Duration::from_millis(10);

/// The metrics of a cluster. Cheap to clone.
#[derive(Clone)]
pub struct Metrics {
    cluster: Cluster,
    own: Own,
}

#[derive(Clone)]
struct Own {
    collector: Arc<Mutex<Collector>>,
    clock: Clock,
}

/// What the nodes have answered.
pub struct Gathered<T> {
    /// The sum of their answers.
    pub found: T,
    /// The members whose share is missing.
    pub silent: Vec<NodeId>,
}

#[derive(Clone, Serialize, Deserialize)]
enum Question {
    Points(Vec<(String, Window)>),
    Names { filter: MetricFilter, since: i64, after: String, limit: usize },
    Activity,
}

#[derive(Serialize, Deserialize)]
enum Reply {
    Points(Option<Vec<Found>>),
    Names(Vec<String>),
    Activity(Stages),
}

impl Message for Question {
    const NAME: &'static str = "cloudwatch/1";
    type Reply = Option<Reply>;
}

impl Own {
    /// Does blocking work with all samples collected. Whoever waits for a turn holds no thread.
    async fn work<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Collector, i64) -> T + Send + 'static,
    ) -> Option<T> {
        let mut collector = Arc::clone(&self.collector).lock_owned().await;
        let now = self.clock.seconds();
        let working = tokio::task::spawn_blocking(move || {
            collector.collect(now);
            work(&mut collector, now)
        });
        working.await.ok()
    }

    async fn answer(self, question: Question) -> Option<Reply> {
        let reply = self.work(move |collector, _| match question {
            Question::Points(wanted) => collector.store.points(&wanted).map(Reply::Points),
            Question::Names { filter, since, after, limit } => {
                collector.store.names(&filter, since, &after, limit).map(Reply::Names)
            }
            Question::Activity => Ok(Reply::Activity(collector.activity())),
        });
        reply.await?.inspect_err(|error| tracing::error!(%error, "failed to read metrics")).ok()
    }

    /// Returns whether all is written.
    async fn flush(&self) -> bool {
        let flushed = self.work(|collector, now| collector.store.flush(now)).await;
        flushed.is_some_and(|result| {
            result
                .inspect_err(|error| job_failed!("cloudwatch", %error, "failed to write metrics"))
                .is_ok()
        })
    }

    async fn upkeep(self) {
        let (mut last, mut is_well) = (Instant::now(), true);
        loop {
            sleep(
                Duration::from_secs(1)
                    - Duration::from_nanos(self.clock.since_epoch().subsec_nanos().into()),
            )
            .await;
            let pause = self.work(|Collector { store, .. }, _| match store.is_crowded() {
                true => Duration::ZERO,
                false => (PER_RECORD * store.waiting() as u32).clamp(FLUSHES.0, FLUSHES.1),
            });
            let pause = pause.await.filter(|_| is_well).unwrap_or(FLUSHES.1);
            if last.elapsed() >= pause {
                last = Instant::now();
                is_well = self.flush().await;
            }
        }
    }
}

impl Metrics {
    /// Begins to collect this node's samples, in the current runtime, and to answer other nodes.
    pub fn start(cluster: Cluster, clock: Clock, settings: Settings) -> Self {
        let is_on = settings.size > 0;
        let own =
            Own { collector: Arc::new(Mutex::new(Collector::new(Store::new(settings)))), clock };
        if is_on {
            samples::switch_on();
            tasks::spawn(own.clone().upkeep());
        }
        let answering = own.clone();
        cluster.receive(move |_, question: Question| answering.clone().answer(question));
        Self { cluster, own }
    }

    /// Writes all that this node has measured, before it ends.
    pub async fn stop(&self) {
        self.own.flush().await;
    }

    fn now(&self) -> i64 {
        self.own.clock.seconds()
    }

    async fn ask(&self, question: Question) -> Gathered<Vec<(NodeId, Reply)>> {
        let replies = self.cluster.ask_all(&question, TIMEOUT).await.read(|reply| reply);
        Gathered { silent: replies.silent(), found: replies.found }
    }

    /// Adds values at times in seconds since 1970: all of them, or none.
    pub fn put(&self, values: Vec<(Metric, i64, Summary)>) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            for (metric, time, _) in &values {
                metric.check()?;
                let is_recent = (self.now() - 14 * DAY..=self.now() + 2 * HOUR).contains(time);
                ensure(
                    is_recent,
                    "The parameter Timestamp must be no more than two weeks in the past and no \
                     more than two hours in the future.",
                )?;
            }
            let added = self.own.work(move |Collector { store, .. }, _| {
                let values = values.into_iter().filter(|(_, _, values)| !values.is_empty());
                store.has_room().then(|| {
                    values.for_each(|(metric, time, values)| store.put(&metric, time, values))
                })
            });
            added.await.flatten().ok_or(Error::Unavailable(
                "The node has no space left for metrics. Check its free disk space and \
                 --cloudwatch-mib.",
            ))
        })
    }

    /// For each metric, by its [key](Metric::key), the periods that have values, by their starts.
    pub fn points(
        &self,
        wanted: Vec<(String, Window)>,
    ) -> BoxFuture<'_, Result<Gathered<Vec<Points>>, Error>> {
        Box::pin(async move {
            let mut all = vec![Found::default(); wanted.len()];
            let start = wanted.iter().map(|(_, window)| window.start).min().unwrap_or(i64::MAX);
            let Gathered { found, mut silent } = self.ask(Question::Points(wanted)).await;
            // A stopped node keeps its values on its own disk.
            silent.extend(self.cluster.roster().stopped_since(start));
            for (_, reply) in found {
                let Reply::Points(Some(own)) = reply else {
                    return Err(Error::Invalid(
                        "The query reads too much data. Request fewer metrics or a shorter time \
                         range."
                            .to_owned(),
                    ));
                };
                all.iter_mut().zip(&own).for_each(|(sum, found)| sum.merge(found));
            }
            Ok(Gathered { found: all.into_iter().map(Found::whole).collect(), silent })
        })
    }

    /// The first `limit` metrics, behind the key `after`, that had values `within` these seconds.
    pub fn list(
        &self,
        filter: MetricFilter,
        within: i64,
        after: String,
        limit: usize,
    ) -> BoxFuture<'_, Vec<Metric>> {
        Box::pin(async move {
            let mut keys = BTreeSet::new();
            for (_, reply) in self
                .ask(Question::Names { filter, since: self.now() - within, after, limit })
                .await
                .found
            {
                if let Reply::Names(own) = reply {
                    keys.extend(own);
                }
            }
            keys.iter().take(limit).map(|key| Metric::of_key(key)).collect()
        })
    }

    /// What each node has served in the last seconds, by the API's ID, its name, and the stage.
    pub fn activity(&self) -> BoxFuture<'_, Gathered<BTreeMap<NodeId, Stages>>> {
        Box::pin(async move {
            let Gathered { found, silent } = self.ask(Question::Activity).await;
            let stages = |(node, reply)| {
                if let Reply::Activity(stages) = reply { Some((node, stages)) } else { None }
            };
            Gathered { found: found.into_iter().filter_map(stages).collect(), silent }
        })
    }
}
