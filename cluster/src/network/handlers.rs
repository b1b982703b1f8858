//! Handlers of messages, by message name.

use std::collections::HashMap;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::RwLock;

use super::frame::Ticket;
use super::outsiders::Outsiders;
use super::parts::{Inbox, LastPart, Part};
use super::{Handed, Message, Redeem, Refused, ReleaseCheck, Timeouts, TooOld};
use crate::{NodeId, codec};

/// How the answer to a message begins for which there is no handler. Nodes of other releases
/// recognize it: it stays as it is.
pub(super) const UNKNOWN: &str = "there is nobody here for messages ";
/// How it ends if the node is starting, and may still get a handler.
pub(super) const NOT_YET: &str = " while the node is starting";

type Answer = Pin<Box<dyn Future<Output = Result<Vec<u8>, String>> + Send>>;
type Handler = Arc<dyn Fn(NodeId, &[u8]) -> Answer + Send + Sync>;
type Redemption = Pin<Box<dyn Future<Output = Result<Handed, Refused>> + Send>>;
type Redeemer = Arc<dyn Fn(Ticket, Redeem) -> Redemption + Send + Sync>;

/// The handlers of a node. The holder of a join token is no node yet: its only request has a handler
/// apart from the others.
#[derive(Default)]
pub(crate) struct Handlers {
    by_name: RwLock<HashMap<&'static str, Handler>>,
    redeemer: RwLock<Option<Redeemer>>,
    inbox: Inbox,
    pub(crate) is_starting: AtomicBool,
    timeouts: Arc<Timeouts>,
    releases: Arc<ReleaseCheck>,
    pub(crate) outsiders: Outsiders,
}

impl Handlers {
    pub(crate) fn new(
        timeouts: &Arc<Timeouts>,
        releases: &Arc<ReleaseCheck>,
        is_starting: bool,
    ) -> Self {
        Self {
            timeouts: Arc::clone(timeouts),
            releases: Arc::clone(releases),
            is_starting: is_starting.into(),
            ..Self::default()
        }
    }

    pub(crate) fn set<M, F, A>(&self, handler: F)
    where
        M: Message,
        F: Fn(NodeId, M) -> A + Send + Sync + 'static,
        A: Future<Output = M::Reply> + Send + 'static,
    {
        let handler: Handler = Arc::new(move |from, payload| match codec::decode::<M>(payload) {
            Ok(message) => {
                let answer = handler(from, message);
                Box::pin(
                    async move { codec::encode(&answer.await).map_err(|error| error.to_string()) },
                )
            }
            Err(_) => Box::pin(async { Err(format!("failed to decode the message {}", M::NAME)) }),
        });
        self.by_name.write().insert(M::NAME, handler);
    }

    pub(crate) async fn answer(
        &self,
        from: NodeId,
        name: &str,
        payload: &[u8],
    ) -> Result<Vec<u8>, String> {
        if self.releases.refuses(from, name) {
            return Err(TooOld.to_string());
        }
        let invalid = |_| format!("the message {name} is invalid");
        match name {
            Part::NAME => {
                let part: Part = codec::decode(payload).map_err(invalid)?;
                if part.is_replication {
                    self.timeouts.transferred();
                }
                self.inbox.store(from, part)?;
                Ok(Vec::new())
            }
            LastPart::NAME => {
                let last = codec::decode(payload).map_err(invalid)?;
                let (payload, _budget) = self.inbox.complete(from, &last)?;
                let answer = self.dispatch(from, &last.name, &payload)?;
                drop(payload);
                answer.await
            }
            _ => self.dispatch(from, name, payload)?.await,
        }
    }

    fn dispatch(&self, from: NodeId, name: &str, payload: &[u8]) -> Result<Answer, String> {
        let ending = if self.is_starting.load(Ordering::Acquire) { NOT_YET } else { "" };
        let handler = self.by_name.read().get(name).cloned();
        Ok(handler.ok_or_else(|| format!("{UNKNOWN}{name}{ending}"))?(from, payload))
    }

    pub(crate) fn set_redeemer<F, A>(&self, redeemer: F)
    where
        F: Fn(Ticket, Redeem) -> A + Send + Sync + 'static,
        A: Future<Output = Result<Handed, Refused>> + Send + 'static,
    {
        let redeemer: Redeemer =
            Arc::new(move |ticket, message| Box::pin(redeemer(ticket, message)));
        *self.redeemer.write() = Some(redeemer);
    }

    /// Has a join token redeemed. That its holder is on the other side has been proved.
    pub(crate) async fn redeem(&self, ticket: Ticket, message: Redeem) -> Result<Handed, Refused> {
        let redeemer = self.redeemer.read().clone();
        match redeemer {
            Some(redeemer) => redeemer(ticket, message).await,
            None => Err(Refused::NotLeader),
        }
    }
}
