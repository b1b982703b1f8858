//! The work in the background: each node commits the events that wait there, and the leader delivers
//! files and removes old events.

use std::time::Duration;

use futures_util::future::{LocalBoxFuture, join, join_all};
use tokio::time::timeout;
use turnpike_cluster::Cluster;

use crate::chain::{Chain, Destination, File};
use crate::event::Event;
use crate::history::Audit;
use crate::signer::{Failure, Signer};
use turnpike_catalog::{Edit, keys};
use turnpike_observe::clock::Clock;
use turnpike_observe::job_failed;

/// Maximum number of events in a file.
const MAX_EVENTS: usize = 500;
/// Maximum number of a chain's steps in one round, so that old events are removed in between.
const MAX_STEPS: usize = 200;

/// Where files are written.
pub trait Bucket {
    /// Writes a file for good within a timeout, over one of its name, or says why not.
    fn put<'a>(&'a self, bucket: &'a str, file: &'a File)
    -> LocalBoxFuture<'a, Result<(), String>>;
}

/// What delivers the files of trails; each node has one.
pub struct Delivery {
    /// Has the events.
    pub audit: Audit,
    /// Says whether this node leads.
    pub cluster: Cluster,
    /// The time.
    pub clock: Clock,
    /// The account in the names of files.
    pub account: String,
    /// The region in them.
    pub region: String,
    /// Pause between deliveries.
    pub interval: Duration,
    /// Where files are written.
    pub bucket: Box<dyn Bucket>,
}

impl Delivery {
    /// Works for as long as the node runs.
    pub fn run(self) -> LocalBoxFuture<'static, ()> {
        Box::pin(async move {
            join(self.flush(), self.lead()).await;
        })
    }

    async fn flush(&self) {
        loop {
            let _ = timeout(Duration::from_secs(1), self.audit.completed_are_due()).await;
            self.audit.flush().await;
        }
    }

    async fn lead(&self) {
        loop {
            self.cluster.leader_tick(self.interval).await;
            if let Err(error) = self.round().await {
                job_failed!("audit", %error, "failed to deliver or trim the audit trail");
            }
        }
    }

    async fn round(&self) -> Result<(), Failure> {
        let (catalog, audit, now) = (&self.audit.catalog, self.audit.clone(), self.clock.seconds());
        for edit in tokio::task::spawn_blocking(move || audit.outdated(now)).await? {
            catalog.commit(edit).await?;
        }
        let chains = catalog.pick_all(&keys::audit_chains::<Chain>());
        if chains.is_empty() {
            return Ok(());
        }
        let signer = &Signer::of(catalog, now).await?;
        let deliveries =
            chains.iter().map(async |chain| self.deliver(&chain.read()?.destination, signer).await);
        join_all(deliveries).await.into_iter().collect()
    }

    /// Makes files of an outbox, and writes them. Each step is a commit that fails if another leader
    /// has made one.
    async fn deliver(&self, destination: &Destination, signer: &Signer) -> Result<(), Failure> {
        let (catalog, key, outbox) = (
            &self.audit.catalog,
            destination.key(),
            keys::audit_outbox::<Event>(&destination.id()),
        );
        let mut fewest = 1;
        for _ in 0..MAX_STEPS {
            let (found, waiting) = catalog.read(|documents| {
                (documents.get(&key), documents.piece(&outbox, None, MAX_EVENTS))
            });
            let Some(found) = found? else { break };
            let mut events = waiting.iter().map(|it| it.read()).collect::<Result<Vec<_>, _>>()?;
            let now = self.clock.seconds();
            events.truncate(events.iter().take_while(|event| event.is_final(now)).count());
            let (mut chain, mut edit) = (found.value.clone(), Edit::new());
            if !chain.unwritten.is_empty() {
                match self.write(&chain).await {
                    Ok(()) => chain.written(self.clock.seconds()),
                    Err(why) => chain.error = Some(why),
                }
            } else if events.len() >= fewest {
                chain.extend(
                    &events,
                    (&self.account, &self.region),
                    signer,
                    self.clock.seconds(),
                )?;
                edit = waiting
                    .iter()
                    .take(events.len())
                    .fold(edit, |edit, event| edit.discard(&outbox.key(event.name())));
                fewest = MAX_EVENTS;
            } else {
                break;
            }
            if chain.error.is_none() || chain.error != found.value.error {
                catalog.commit(edit.update(&key, &found, &chain)).await?;
            }
            if let Some(why) = chain.error {
                return Err(format!("trail {}: {why}", destination.trail).into());
            }
        }
        Ok(())
    }

    async fn write(&self, chain: &Chain) -> Result<(), String> {
        for file in &chain.unwritten {
            self.bucket.put(&chain.destination.bucket, file).await?;
        }
        Ok(())
    }
}
