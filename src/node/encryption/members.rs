//! Which members have a key of the operator's. They tell each other IDs, never keys.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;
use turnpike_cluster::{Cluster, Message, NodeId, SendError};

use super::source::{KeySource, SourceError};
use turnpike_catalog::{Catalog, OperatorKeys};
use turnpike_model::text::error_chain;

/// Timeout for a node's answer.
const ANSWER: Duration = Duration::from_secs(2);
/// Timeout for a node's answer if it may have to run a command first.
const READING: Duration = Duration::from_secs(25);

/// Asks a node whether it has a key, by its ID; returns why not.
#[derive(Serialize, Deserialize)]
struct AskKey {
    id: String,
    /// Whether the node is to read its keys again if it doesn't have this one.
    reads: bool,
}

impl Message for AskKey {
    const NAME: &'static str = "encryption-key";
    type Reply = Option<String>;
}

/// What a node knows of the operator's keys.
#[derive(Clone)]
pub(super) struct Holder {
    pub(super) cluster: Cluster,
    pub(super) catalog: Catalog,
    source: Option<KeySource>,
    /// Held while keys are read: one command runs at a time.
    reading: Arc<Mutex<()>>,
}

/// A member that lacks a key.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct Lacking {
    pub(super) node: NodeId,
    /// Whether it has answered.
    pub(super) live: bool,
    pub(super) why: String,
}

impl Holder {
    pub(super) fn new(cluster: Cluster, catalog: Catalog, source: Option<KeySource>) -> Self {
        Self { cluster, catalog, source, reading: Arc::default() }
    }

    /// Reads this node's keys again, and uses them.
    pub(super) async fn read(&self) -> Result<Option<OperatorKeys>, SourceError> {
        let Some(source) = &self.source else { return Ok(None) };
        let _turn = self.reading.lock().await;
        let keys = source.read().await?;
        self.catalog.use_operator_keys(keys.clone());
        Ok(Some(keys))
    }

    /// Has this node answer others.
    pub(super) fn answer(&self) {
        let holder = self.clone();
        self.cluster.receive(move |_, asked: AskKey| {
            let holder = holder.clone();
            async move { holder.lacks(&asked).await }
        });
    }

    /// Why this node doesn't have a key; nothing if it has.
    async fn lacks(&self, asked: &AskKey) -> Option<String> {
        let has = |keys: &OperatorKeys| keys.has(&asked.id);
        if self.catalog.operator_keys().as_ref().is_some_and(has) {
            return None;
        }
        if asked.reads
            && let Err(error) = self.read().await
        {
            return Some(error_chain(&error));
        }
        match self.catalog.operator_keys() {
            Some(keys) if has(&keys) => None,
            Some(keys) => Some(format!("has a different encryption key, {}", keys.id())),
            None => Some("no encryption key is configured".to_owned()),
        }
    }

    /// The members that don't have a key.
    pub(super) async fn lacking(&self, id: &str, reads: bool) -> Vec<Lacking> {
        let members = self.cluster.members().await;
        let asked = members.into_iter().map(async |member| {
            let (node, live) = (member.id, member.live);
            let asked = AskKey { id: id.to_owned(), reads };
            let why = if node == self.cluster.id() {
                self.lacks(&asked).await
            } else if live {
                match self.cluster.send(node, asked, if reads { READING } else { ANSWER }).await {
                    Ok(why) => why,
                    Err(SendError::Failed(_)) => Some("still starting".to_owned()),
                    Err(error) => Some(error.to_string()),
                }
            } else {
                Some("no response".to_owned())
            };
            Some(Lacking { node, live, why: why? })
        });
        join_all(asked).await.into_iter().flatten().collect()
    }
}

/// Members that lack a key, as people read it.
pub(super) fn told(lacking: &[Lacking]) -> String {
    let each = lacking.iter().map(|one| format!("node {}: {}", one.node, one.why));
    each.collect::<Vec<_>>().join("; ")
}
