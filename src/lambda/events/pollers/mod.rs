//! The pollers of event source mappings.
//!
//! A mapping is one job, so one node polls all its shards. `queue` and `stream` read the sources,
//! `records` builds and filters the events, and `poller` invokes the function. `retries` handles
//! the failures of a stream's batches, with `reload` for records that it could not keep in memory.
//! `progress` stores the checkpoints.

mod counts;
mod poller;
mod progress;
mod queue;
mod reader;
mod records;
mod reload;
mod response;
mod retries;
mod stream;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::{LocalBoxFuture, join_all};

use crate::mapping::{Checkpoint, Execution, Mapping, Start};
use crate::source::{Kind, Resource};
use crate::sqs::Queue;
use crate::streams::{Position, Stream};
use crate::{Failure, Job, Lease, Services, Work};
use poller::{Poller, remote};
use turnpike_aws::client::Aws;
use turnpike_catalog::{Error, keys};
use turnpike_functions::Functions;

/// Maximum number of shards whose end is recorded when a mapping is created. Other shards are read
/// from the time of the creation, which depends on the node's clock.
const MAX_PINNED: usize = 16;

/// The jobs of all enabled mappings.
pub struct Pollers(Services);

impl Pollers {
    /// The pollers of a node.
    pub fn new(services: Services) -> Self {
        Self(services)
    }
}

impl Work for Pollers {
    fn depends_on(&self, key: &str) -> bool {
        key.starts_with(keys::event_sources::<Mapping>().as_str())
            || keys::parse_function(key).is_some()
    }

    fn jobs(&self) -> Result<Vec<Job>, Error> {
        let catalog = &self.0.catalog;
        let all = catalog.pick_all(&keys::event_sources::<Mapping>());
        let mut jobs = Vec::new();
        for encoded in all {
            let mapping = encoded.read()?;
            let execution = catalog.read(|documents| mapping.function.find(documents))?;
            let runs = |it: &Execution| mapping.settings.enabled && it.reserved != Some(0);
            if let Some(execution) = execution.filter(runs) {
                let mut hasher = DefaultHasher::new();
                (mapping.generation, &execution).hash(&mut hasher);
                let runtime = Some(execution.runtime);
                jobs.push(Job { name: mapping.job(), revision: hasher.finish(), runtime });
            }
        }
        Ok(jobs)
    }

    fn run(&self, name: &str, lease: Lease) -> LocalBoxFuture<'static, ()> {
        let (services, uuid) = (self.0.clone(), name.rsplit(':').next().unwrap_or(name).to_owned());
        Box::pin(async move {
            match Poller::load(services, &uuid, lease) {
                Ok(Some(poller)) => poll(Rc::new(poller)).await,
                Ok(None) => {}
                Err(error) => tracing::error!(%error, mapping = uuid, "failed to read a mapping"),
            }
        })
    }
}

async fn poll(poller: Rc<Poller>) {
    let polling = async {
        match poller.source.kind {
            Kind::Queue | Kind::Topic => queue::poll(&poller).await,
            Kind::Kinesis | Kind::DynamoDb => stream::poll(&poller).await,
        }
    };
    tokio::select! {
        () = polling => {}
        () = poller.store_progress() => {}
    }
    poller.flush().await;
}

/// The state of a source when a mapping is created.
#[derive(Default)]
pub struct Inspection {
    /// The visibility timeout of a queue.
    pub visibility_timeout: Option<Duration>,
    /// The first checkpoints of a stream, by shard.
    pub checkpoints: Vec<(String, Checkpoint)>,
}

/// Checks that a source can be read with the credentials that its poller will use. For the position
/// `LATEST`, it records where the shards end now, so that no record is lost before the first poll.
pub fn inspect<'a>(
    (aws, functions): (&Aws, &Functions),
    execution: &Execution,
    source: &'a Resource,
    start: Option<Start>,
) -> LocalBoxFuture<'a, Result<Inspection, Failure>> {
    let remote = remote(aws, functions, execution);
    Box::pin(async move {
        if source.kind == Kind::Queue {
            let timeout = Queue::new(remote, &source.arn)?.visibility_timeout().await?;
            return Ok(Inspection { visibility_timeout: Some(timeout), checkpoints: Vec::new() });
        }
        let stream = &Stream::new(remote, source.clone());
        let shards = stream.shards().await?;
        if start != Some(Start::Latest) {
            return Ok(Inspection::default());
        }
        let created = stream.created().await.map(Checkpoint::Created);
        let created = created.map(|it| (Checkpoint::STREAM.to_owned(), it));
        let (closed, open): (Vec<_>, Vec<_>) = shards.into_iter().partition(|it| it.is_closed);
        let pins = open.into_iter().take(MAX_PINNED).map(|shard| async move {
            let iterator = stream.iterator(&shard.id, &Position::Latest).await.ok()??;
            Some((shard.id, Checkpoint::Pinned(iterator)))
        });
        let finished = closed.into_iter().map(|shard| (shard.id, Checkpoint::Finished));
        let pinned = join_all(pins).await.into_iter().flatten();
        let checkpoints = pinned.chain(finished).chain(created).collect();
        Ok(Inspection { visibility_timeout: None, checkpoints })
    })
}
