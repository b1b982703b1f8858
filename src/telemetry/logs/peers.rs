//! What nodes ask each other about their events.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use turnpike_cluster::{Cluster, Message};

use crate::query::{Page, Query, Scope, Times};
use crate::writer::Writer;
use turnpike_model::work::Meter;

/// Timeout for a node's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// Time after which a node ends a page that is not full.
const SCAN_BUDGET: Duration = Duration::from_millis(500);
/// Maximum number of questions that a node works on at a time.
const MAX_READERS: usize = 2;

/// A question that each node answers from its own files.
pub(crate) trait Question:
    Clone + Serialize + DeserializeOwned + Send + Sync + 'static
{
    const NAME: &'static str;
    type Answer: Serialize + DeserializeOwned + Send + 'static;

    /// Blocks. There is no answer if files can't be read.
    fn answer(&self, writer: &Writer) -> Option<Self::Answer>;
}

impl Question for Query {
    const NAME: &'static str = "logs/events";
    type Answer = Page;

    fn answer(&self, writer: &Writer) -> Option<Page> {
        let scan = writer.flushed().scan(self);
        // The nodes search at the same time, so each has the budget of a call.
        let page = Meter::default().run(|| scan.run(writer.node, SCAN_BUDGET));
        page.inspect_err(|error| tracing::warn!(%error, "can't read log events")).ok()
    }
}

impl Question for Scope {
    const NAME: &'static str = "logs/streams";
    type Answer = BTreeMap<String, Times>;

    fn answer(&self, writer: &Writer) -> Option<Self::Answer> {
        Some(writer.flushed().streams(self))
    }
}

/// Asks for the bytes of groups, by their names and IDs.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Sizes(pub(crate) Vec<(String, u64)>);

impl Question for Sizes {
    const NAME: &'static str = "logs/sizes";
    type Answer = Vec<u64>;

    fn answer(&self, writer: &Writer) -> Option<Vec<u64>> {
        let store = writer.flushed();
        Some(self.0.iter().map(|(name, id)| store.length(name, *id)).collect())
    }
}

#[derive(Serialize, Deserialize)]
struct Ask<Q>(Q);

impl<Q: Question> Message for Ask<Q> {
    const NAME: &'static str = Q::NAME;
    type Reply = Option<Q::Answer>;
}

/// All nodes, this one included.
#[derive(Clone)]
pub(crate) struct Peers {
    cluster: Cluster,
    writer: Arc<Writer>,
    readers: Arc<Semaphore>,
}

impl Peers {
    /// Answers the questions of other nodes from now on.
    pub(crate) fn start(cluster: Cluster, writer: Arc<Writer>) -> Self {
        let peers = Self { cluster, writer, readers: Arc::new(Semaphore::new(MAX_READERS)) };
        peers.serve::<Query>();
        peers.serve::<Scope>();
        peers.serve::<Sizes>();
        peers
    }

    /// The answers of all nodes, and the nodes that gave none.
    pub(crate) async fn ask<Q: Question>(&self, question: &Q) -> (Vec<Q::Answer>, Vec<u64>) {
        let message = Ask(question.clone());
        let replies = self.cluster.ask_all(&message, ANSWER_TIMEOUT).await;
        let replies = replies.read(|answer| answer);
        let missing = replies.silent();
        (replies.into_values().collect(), missing)
    }

    /// The stopped nodes that may have events from a time on, in milliseconds since 1970. A node
    /// keeps its events on its own disk.
    pub(crate) fn stopped_since(&self, time: i64) -> Vec<u64> {
        self.cluster.roster().stopped_since(time / 1000)
    }

    fn serve<Q: Question>(&self) {
        let peers = self.clone();
        self.cluster.receive(move |_, Ask::<Q>(question)| peers.clone().answer(question));
    }

    async fn answer<Q: Question>(self, question: Q) -> Option<Q::Answer> {
        let turn = tokio::time::timeout(ANSWER_TIMEOUT, self.readers.acquire_owned()).await.ok()?;
        let work = move |writer: &Writer| {
            let _turn = turn;
            question.answer(writer)
        };
        self.writer.blocking(work).await?
    }
}
