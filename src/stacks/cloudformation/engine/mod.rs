//! Carries out the operations of stacks, on the leader.
//!
//! Nothing is known only in memory. Whatever goes wrong with the cluster, a run just ends; the leader
//! claims the stack again, and goes on from what the catalog has.

mod apply;
mod deployments_last;
mod late;
mod phase;
mod remove;

use std::cell::Cell;
use std::collections::HashSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{Either, LocalBoxFuture, select};
use futures_util::stream::FuturesUnordered;

use crate::Stacks;
use crate::client::Client;
use crate::handler::Context;
use crate::notifications::Publisher;
use crate::stack::{Claim, Stack, Status};
use phase::Phase;
use turnpike_catalog::{Edit, Stored, beyond_budget, keys};
use turnpike_cluster::Cluster;
use turnpike_control::wire::Error;
use turnpike_observe::job_failed;

/// The pause after a run that has failed, for each attempt so far.
const PAUSE: Duration = Duration::from_millis(100);
/// The longest such pause.
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// How long events are still published after their operation.
const MAX_PUBLISHING: Duration = Duration::from_secs(30);

/// Publishes the remaining events of a finished operation, if it has topics.
type Remainder<'a> = Option<LocalBoxFuture<'a, ()>>;

impl Stacks {
    /// Carries out operations whenever this node leads. Never ends.
    pub fn run(self: Arc<Self>, cluster: Cluster) -> LocalBoxFuture<'static, ()> {
        Box::pin(async move {
            let (mut running, mut runs) = (HashSet::new(), FuturesUnordered::new());
            let mut publishing = FuturesUnordered::new();
            loop {
                let waiting = self.store.until(|| {
                    let all = self.store.names(&keys::stack_work::<Claim>());
                    Ok(all.into_iter().find(|id| !running.contains(id)).filter(|_| cluster.leads()))
                });
                tokio::select! {
                    Ok(id) = waiting => {
                        running.insert(id.clone());
                        runs.push(self.attend(id, cluster.id()));
                    }
                    Some((id, remainder)) = runs.next() => {
                        running.remove(&id);
                        publishing.extend(remainder);
                    }
                    Some(()) = publishing.next() => {}
                }
            }
        })
    }

    /// One run for the stack with this UUID, which is returned.
    async fn attend(&self, id: String, node: u64) -> (String, Remainder<'_>) {
        let (result, attempts) = match self.claim(&id, node).await {
            Ok(claim) => {
                (Box::pin(self.carry_out_and_publish(&id, &claim)).await, claim.value.attempts)
            }
            Err(error) => (Err(error), phase::MAX_ATTEMPTS),
        };
        if let Err(error) = &result {
            job_failed!(
                "stacks" for &id,
                stack = id,
                %error,
                "a stack operation was interrupted; the leader will resume it"
            );
            tokio::time::sleep((PAUSE * attempts).min(MAX_PAUSE)).await;
        }
        (id, result.unwrap_or_default())
    }

    /// Afterwards this node has all that earlier runs have committed, and they can commit no more.
    async fn claim(&self, id: &str, node: u64) -> Result<Stored<Claim>, Error> {
        let key = keys::stack_work::<Claim>().key(id);
        let found = self.store.get(&key)?.ok_or(Error::Overtaken)?;
        let claim = Claim { node, attempts: found.value.attempts + 1 };
        self.store.commit(Edit::new().update(&key, &found, &claim)).await?;
        self.store.get(&key)?.filter(|found| found.value == claim).ok_or(Error::Overtaken)
    }

    async fn carry_out_and_publish(
        &self,
        id: &str,
        claim: &Stored<Claim>,
    ) -> Result<Remainder<'_>, Error> {
        let work = Box::pin(self.carry_out(id, claim));
        let Some(publisher) = Publisher::of(self, id)? else { return work.await.map(|()| None) };
        let (has_ended, stack) = (Rc::new(Cell::new(false)), id.to_owned());
        let publishing = Box::pin(publisher.follow(Rc::clone(&has_ended)));
        match select(work, publishing).await {
            Either::Left((result, publishing)) => {
                result?;
                has_ended.set(true);
                Ok(Some(Box::pin(async move {
                    if tokio::time::timeout(MAX_PUBLISHING, publishing).await.is_err() {
                        tracing::warn!(stack, "the last stack events were not published in time");
                    }
                })))
            }
            Either::Right(((), work)) => work.await.map(|()| None),
        }
    }

    async fn carry_out(&self, id: &str, claim: &Stored<Claim>) -> Result<(), Error> {
        loop {
            let stack: Stack =
                self.store.get(&keys::stacks().key(id))?.ok_or(Error::Overtaken)?.value;
            let actor = self.store.open(&stack.secret("actor"))?.ok_or(Error::Overtaken)?;
            let client =
                Client { control: &self.control, actor, region: stack.region().to_owned() };
            let context = Context { stacks: self, stack, client, claim: claim.clone() };
            let phase = Phase::new(&context)?;
            let next = match context.stack.status {
                Status::CreateInProgress | Status::UpdateInProgress => phase.apply().await?,
                Status::UpdateRollbackInProgress => beyond_budget(phase.apply()).await?,
                status if status.is_cleanup() => phase.clean_up().await?,
                Status::RollbackInProgress | Status::DeleteInProgress => phase.delete_all().await?,
                _ => return Err(Error::Overtaken),
            };
            let (status, goes_on) = (next.stack.status, next.stack.has_work());
            context.commit(next.into_edit()).await?;
            if !goes_on {
                tracing::info!(stack = context.stack.name, %status, "a stack operation finished");
                return Ok(());
            }
        }
    }
}
