//! Carries out messages and commands for the connections of this node, whether they come from a
//! caller of this node or from another node.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesOrdered;
use tokio::sync::Semaphore;

use super::handle::{CloseConnection, DeliveryError};
use super::messages::{
    BroadcastCounts, Command, CommandError, ConnectionInfo, DELETED, ListQuery, Post, StageKey,
};
use super::registry::Registry;
use super::sdk_retries::{Attempt, SdkRetries};
use super::stage_connections::{Audience, StageConnections};
use turnpike_http::websocket;
use turnpike_model::connection::ConnectionId;
use turnpike_model::id::{ApiId, StageName};

/// Number of connections that a broadcast delivers to before it yields to other tasks.
const BROADCAST_BATCH: usize = 256;
/// Maximum number of concurrent broadcasts; further ones are refused.
const MAX_BROADCASTS: usize = 64;
/// Number of connections that a listing describes concurrently.
const LIST_BATCH: usize = 256;

/// The connections of this node. Cheap to clone.
#[derive(Clone)]
pub(super) struct LocalConnections {
    registry: Registry,
    broadcasts: Arc<Semaphore>,
    sdk_retries: Arc<SdkRetries>,
}

impl LocalConnections {
    pub(super) fn new(registry: Registry) -> Self {
        Self {
            registry,
            broadcasts: Arc::new(Semaphore::new(MAX_BROADCASTS)),
            sdk_retries: Arc::default(),
        }
    }

    fn stage(&self, stage: &StageKey) -> Option<Arc<StageConnections>> {
        self.registry.stage(&stage.api, &stage.stage)
    }

    /// Counts messages that this node has accepted for resumable connections.
    pub(super) fn count_deliveries(&self, stage: &StageKey, delivered: u64, full: u64) {
        let connections =
            self.registry.open_stage(&ApiId::new(&*stage.api), &StageName::new(&*stage.stage));
        connections.metrics().delivered(delivered, full);
    }

    /// Sends a text message to a connection, unless another attempt at the same call has done so.
    pub(super) async fn post(
        &self,
        stage: &StageKey,
        id: &ConnectionId,
        text: &[u8],
        attempt: Option<Attempt>,
    ) -> Result<(), CommandError> {
        if attempt.is_some_and(|attempt| self.sdk_retries.is_repeated(attempt, *id)) {
            return Ok(());
        }
        let connections = self.stage(stage).ok_or(CommandError::Gone)?;
        let delivered = connections.deliver(id, websocket::text(text)).await;
        let metrics = connections.metrics();
        match delivered {
            Ok(()) => {
                metrics.delivered(1, 0);
                if let Some(attempt) = attempt {
                    self.sdk_retries.record(attempt, *id);
                }
            }
            Err(DeliveryError::QueueFull) => metrics.delivered(0, 1),
            Err(DeliveryError::Gone) => {}
        }
        delivered.map_err(|error| match error {
            DeliveryError::QueueFull => CommandError::QueueFull,
            DeliveryError::Gone => CommandError::Gone,
        })
    }

    /// Sends a text message that another node has received for a connection of this one.
    pub(super) async fn forwarded_post(
        &self,
        Post { stage, id, text, attempt }: &Post,
    ) -> Result<(), CommandError> {
        if let Some(connections) = self.stage(stage) {
            connections.metrics().forwarded();
        }
        self.post(stage, id, text, *attempt).await
    }

    /// Carries out a command. Only [`Command::Describe`] has a result.
    pub(super) async fn run(
        &self,
        stage: &StageKey,
        id: &ConnectionId,
        command: Command,
    ) -> Result<Option<ConnectionInfo>, CommandError> {
        let connections = self.stage(stage).ok_or(CommandError::Gone)?;
        let exists = |exists: bool| if exists { Ok(None) } else { Err(CommandError::Gone) };
        match command {
            Command::Describe => {
                describe(&connections, *id).await.map(Some).ok_or(CommandError::Gone)
            }
            Command::Close => {
                // Removed first, so that nobody finds the connection after this call has returned.
                let handle = connections.remove(id).ok_or(CommandError::Gone)?;
                let (code, reason) = DELETED;
                handle
                    .close(CloseConnection { code, reason: reason.into(), skip_disconnect: false })
                    .await;
                Ok(None)
            }
            Command::JoinGroup(group) if connections.join_group(id, &group) => Ok(None),
            Command::JoinGroup(_) => {
                exists(connections.handle(id).is_some()).and(Err(CommandError::InvalidGroup))
            }
            Command::LeaveGroup(group) => exists(connections.leave_group(id, &group)),
        }
    }

    /// Sends a text message to an audience. It is encoded once, and takes its place in each send
    /// queue behind the messages that were sent before.
    pub(super) async fn broadcast(
        &self,
        stage: &StageKey,
        audience: &Audience,
        text: &[u8],
    ) -> Result<BroadcastCounts, CommandError> {
        let _permit = self.broadcasts.try_acquire().map_err(|_| CommandError::Busy)?;
        let mut counts = BroadcastCounts::default();
        let Some(connections) = self.stage(stage) else { return Ok(counts) };
        let frames = websocket::text(text);
        for handles in connections.handles(audience).chunks(BROADCAST_BATCH) {
            let sent = handles.iter().map(|handle| handle.deliver(Bytes::clone(&frames)));
            for result in join_all(sent).await {
                match result {
                    Ok(()) => counts.delivered += 1,
                    Err(DeliveryError::QueueFull) => counts.full += 1,
                    Err(DeliveryError::Gone) => counts.gone += 1,
                }
            }
            tokio::task::yield_now().await;
        }
        connections.metrics().broadcast();
        connections.metrics().delivered(counts.delivered, counts.full);
        Ok(counts)
    }

    /// The number of connections in an audience.
    pub(super) fn count(&self, stage: &StageKey, audience: &Audience) -> u64 {
        self.stage(stage).map_or(0, |connections| connections.count(audience) as u64)
    }

    /// Lists connections, sorted by id.
    pub(super) async fn list(&self, stage: &StageKey, query: &ListQuery) -> Vec<ConnectionInfo> {
        let Some(connections) = self.stage(stage) else { return Vec::new() };
        let matches = |info: &ConnectionInfo| match &query.source {
            Some(source) => info.description.source.to_string() == **source,
            None => true,
        };
        let (mut listed, mut after) = (Vec::new(), query.after);
        while listed.len() < query.limit {
            let ids = connections.ids(&query.audience, after, LIST_BATCH);
            let Some(last) = ids.last() else { break };
            after = Some(*last);
            let mut described: FuturesOrdered<_> =
                ids.into_iter().map(|id| describe(&connections, id)).collect();
            while let Some(info) = described.next().await {
                listed.extend(info.filter(matches));
            }
        }
        listed.truncate(query.limit);
        listed
    }
}

async fn describe(connections: &StageConnections, id: ConnectionId) -> Option<ConnectionInfo> {
    let handle = connections.handle(&id)?;
    let description = handle.describe().await?;
    Some(ConnectionInfo { id, description, groups: connections.groups(&id) })
}
