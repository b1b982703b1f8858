//! The replicated state of one connection.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::ack_ids::AckIds;
use super::queues::Queue;
use crate::execute::ResumeRecord;
use crate::websocket::handle::Description;
use crate::websocket::messages::{ConnectionInfo, Resumption, StageKey};
use crate::websocket::resume::operation::{Conditions, Ending, LinkId};
use crate::websocket::stage_connections::Audience;

/// The memory of a connection without its record, groups and messages, in bytes.
const ENTRY: usize = 512;
/// The memory of a membership in a group of one, with a long name, in bytes.
pub(super) const MEMBERSHIP: usize = 512;

/// A connection. Times are the shard's.
#[derive(Serialize, Deserialize)]
pub(in crate::websocket::resume) struct Entry {
    pub(in crate::websocket::resume) record: Arc<ResumeRecord>,
    pub(super) token: u128,
    pub(super) groups: Vec<Box<str>>,
    pub(in crate::websocket::resume) queue: Queue,
    pub(super) acks: AckIds,
    /// `None` while the connection waits for its client.
    pub(in crate::websocket::resume) link: Option<LinkId>,
    /// The link that is running a message. It may have been replaced since.
    pub(in crate::websocket::resume) running: Option<LinkId>,
    /// Set if the connection has ended, and its link only sends the last messages.
    pub(in crate::websocket::resume) ending: Option<Ending>,
    pub(in crate::websocket::resume) opened: Duration,
    /// The time at which it lost its link, or ended.
    pub(in crate::websocket::resume) since: Duration,
    /// The time of the last message.
    pub(in crate::websocket::resume) active: Duration,
    pub(super) resumes: u64,
    pub(super) messages_in: u64,
    pub(super) bytes_in: u64,
    pub(super) bytes_out: u64,
}

impl Entry {
    pub(super) fn new(link: LinkId, token: u128, record: Arc<ResumeRecord>, now: Duration) -> Self {
        Self {
            record,
            token,
            groups: Vec::new(),
            queue: Queue::default(),
            acks: AckIds::default(),
            link: Some(link),
            running: None,
            ending: None,
            opened: now,
            since: now,
            active: now,
            resumes: 0,
            messages_in: 0,
            bytes_in: 0,
            bytes_out: 0,
        }
    }

    pub(in crate::websocket::resume) fn stage(&self) -> StageKey {
        StageKey::new(&self.record.api, &self.record.stage)
    }

    pub(in crate::websocket::resume) fn is_of(&self, stage: &StageKey) -> bool {
        self.record.api.as_str() == &*stage.api && self.record.stage.as_str() == &*stage.stage
    }

    pub(super) fn audiences(&self) -> impl Iterator<Item = Audience> {
        let principal = self.record.principal().map(|it| Audience::Principal(it.into()));
        self.groups.iter().cloned().map(Audience::Group).chain(principal).chain([Audience::All])
    }

    /// Its approximate memory without the queue, in bytes.
    pub(in crate::websocket::resume) fn size(&self) -> usize {
        ENTRY + self.record.size + self.groups.len() * MEMBERSHIP + self.acks.size()
    }

    pub(super) fn describe(&self, conditions: &Conditions) -> (ConnectionInfo, Resumption) {
        let record = &self.record;
        let idle = conditions.now.saturating_sub(self.active).as_millis() as u64;
        let connected_at = record.connected_at.as_millis() as u64;
        let description = Description {
            connected_at,
            last_active_at: conditions.wall.saturating_sub(idle).max(connected_at),
            source: record.source,
            user_agent: record.user_agent.clone(),
            principal: record.principal().map(Box::from),
            messages_in: self.messages_in,
            messages_out: self.queue.last(),
            bytes_in: self.bytes_in,
            bytes_out: self.bytes_out,
        };
        let resumption = Resumption {
            node: self.link.map(|link| link.process.node),
            resumes: self.resumes,
            queued: self.queue.since(0).count(),
        };
        (ConnectionInfo { id: record.id, description, groups: self.groups.clone() }, resumption)
    }
}
