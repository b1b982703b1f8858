//! The state machine of a shard. It is deterministic, and does no I/O.

mod ack_ids;
mod audiences;
mod entry;
mod queues;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::operation::{
    Batch, Completion, Conditions, Ending, LinkId, Operation, Output, Payload, Pressure, Process,
    Results, Submission,
};
use crate::execute::ResumeRecord;
use crate::websocket::messages::{
    BroadcastCounts, Command, CommandError, DELETED, ListQuery, StageKey,
};
use crate::websocket::sdk_retries::{Attempt, Generations};
use crate::websocket::stage_connections::{Audience, MAX_GROUPS, is_group_name};
use audiences::Audiences;
use entry::MEMBERSHIP;
use queues::Store;
use turnpike_model::connection::ConnectionId;

pub(super) use entry::Entry;

/// Time for which the results of a process's last submission are kept.
pub(super) const RESULTS_LIFETIME: Duration = Duration::from_secs(3600);
/// Maximum size of a queue that takes posts while memory is short, in bytes.
const SHORT_QUEUE: usize = 32 << 10;
/// A connection ends rather than miss a message whose sender cannot repeat it.
const OVERFLOW: (u16, &str) = (1008, "Too many unacknowledged messages");
/// The sequence number of a change that has no message.
pub(super) const NO_MESSAGE: u64 = u64::MAX;

type Applied = Result<Output, CommandError>;

/// The connections of a shard.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct State {
    /// The index of the last batch.
    pub(super) index: u64,
    pub(super) conditions: Conditions,
    pub(super) entries: BTreeMap<ConnectionId, Box<Entry>>,
    pub(super) store: Store,
    /// Connections that wait for their `$disconnect`.
    pub(super) ended: VecDeque<(Arc<ResumeRecord>, Ending)>,
    audiences: Audiences,
    /// The sequence number, the time and the results of each process's last submission.
    submitted: BTreeMap<Process, (u64, Duration, Results)>,
    sdk_retries: Generations,
    /// The memory of `entries` and `ended`, in bytes.
    size: usize,
    /// The links that the current operation affects, with their first new sequence numbers.
    #[serde(skip)]
    changed: Vec<(LinkId, u64)>,
}

impl State {
    /// Applies a batch, and reports each link that has new messages or has to close.
    pub(super) fn apply(&mut self, batch: &Batch, changed: &mut dyn FnMut(LinkId, u64)) {
        let now = batch.conditions.now;
        self.index = batch.index;
        self.conditions = batch.conditions;
        self.submitted.retain(|_, (_, time, _)| now < *time + RESULTS_LIFETIME);
        let mut run = |state: &mut Self, operation| {
            let result = state.run(operation);
            state.changed.drain(..).for_each(|(link, from)| changed(link, from));
            result
        };
        batch.upkeep.iter().for_each(|operation| drop(run(self, operation)));
        for submission in &batch.submissions {
            let Submission { from, sequence, received, operations } = &**submission;
            if self.submitted.get(from).is_some_and(|(last, ..)| last >= sequence) {
                continue;
            }
            for (id, received) in received {
                if let Some(entry) = self.entries.get_mut(id) {
                    self.store.trim(&mut entry.queue, *received);
                }
            }
            let results = operations.iter().map(|operation| run(self, operation)).collect();
            self.submitted.insert(*from, (*sequence, now, results));
        }
    }

    /// The results of an applied submission, unless its sender has sent a later one.
    pub(super) fn results(&self, submission: &Submission) -> Option<Results> {
        let (sequence, _, results) = self.submitted.get(&submission.from)?;
        (*sequence == submission.sequence).then(|| results.clone())
    }

    /// Its approximate memory, in bytes.
    pub(super) fn size(&self) -> usize {
        self.size + self.store.size
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty() && self.ended.is_empty()
    }

    /// The stages that have open connections.
    pub(super) fn stages(&self) -> Vec<StageKey> {
        self.audiences.stages()
    }

    fn run(&mut self, operation: &Operation) -> Applied {
        match operation {
            Operation::Open { link, token, record, groups } => self
                .open(Entry::new(*link, *token, Arc::clone(record), self.conditions.now), groups),
            Operation::Verify { id, token } => {
                let entry = Some(self.find(*id)?).filter(|entry| entry.token == *token);
                entry.map(|it| Output::Record(Arc::clone(&it.record))).ok_or(CommandError::Gone)
            }
            Operation::Attach { link, source } => self.attach(*link, *source),
            Operation::Detach { link, ending } => self.detach(*link, ending.as_ref()),
            Operation::Begin { link, ack, length } => self.begin(*link, *ack, *length),
            Operation::Complete { link, completion } => self.complete(*link, completion),
            Operation::Post { stage, id, payload, attempt } => {
                self.post(stage, *id, payload, *attempt)
            }
            Operation::Broadcast { stage, audience, payload, except } => {
                let members = self.audiences.members(stage, audience).iter().copied();
                let members: Vec<_> = members.filter(|id| Some(*id) != *except).collect();
                Ok(Output::Counts(self.deliver_or_end(&members, payload)))
            }
            Operation::Command { stage, id, command } => self.command(stage, *id, command),
            Operation::Count { stage, audience } => {
                Ok(Output::Count(self.audiences.members(stage, audience).len() as u64))
            }
            Operation::List { stage, query } => Ok(self.list(stage, query)),
            Operation::End { id, ending } => self.end(*id, ending.clone()),
            Operation::Collect(limit) => {
                let ended: Vec<_> = self.ended.drain(..self.ended.len().min(*limit)).collect();
                self.size -= ended.iter().map(|(record, _)| record.size).sum::<usize>();
                Ok(Output::Ended(ended))
            }
        }
    }

    /// A connection that has not ended.
    fn find(&mut self, id: ConnectionId) -> Result<&mut Entry, CommandError> {
        let entry = self.entries.get_mut(&id).filter(|entry| entry.ending.is_none());
        entry.map(Box::as_mut).ok_or(CommandError::Gone)
    }

    fn check_stage(&mut self, stage: &StageKey, id: ConnectionId) -> Result<(), CommandError> {
        self.find(id)?.is_of(stage).then_some(()).ok_or(CommandError::Gone)
    }

    fn open(&mut self, entry: Entry, groups: &[Box<str>]) -> Applied {
        let id = entry.record.id;
        if self.conditions.pressure == Pressure::Exceeded || self.entries.contains_key(&id) {
            return Err(CommandError::Busy);
        }
        entry.audiences().for_each(|audience| self.audiences.add(entry.stage(), audience, id));
        self.size += entry.size();
        self.entries.insert(id, Box::new(entry));
        groups.iter().for_each(|group| drop(self.join(id, group)));
        Ok(Output::Done)
    }

    fn attach(&mut self, link: LinkId, source: IpAddr) -> Applied {
        let entry = self.find(link.connection)?;
        entry.resumes += 1;
        if entry.record.source != source {
            Arc::make_mut(&mut entry.record).source = source;
        }
        let replaced = entry.link.replace(link).map(|old| (old, NO_MESSAGE));
        self.changed.extend(replaced.into_iter().chain([(link, 0)]));
        Ok(Output::Done)
    }

    fn detach(&mut self, link: LinkId, ending: Option<&Ending>) -> Applied {
        let id = link.connection;
        let entry = self.entries.get_mut(&id).ok_or(CommandError::Gone)?;
        entry.running.take_if(|running| *running == link);
        entry.link.take_if(|current| *current == link).ok_or(CommandError::Gone)?;
        entry.since = self.conditions.now;
        self.changed.push((link, NO_MESSAGE));
        let ending = entry.ending.as_ref().or(ending).cloned();
        ending.map_or(Ok(Output::Done), |ending| self.end(id, ending))
    }

    /// Ends a connection. It is removed once it has no link. The first ending counts.
    fn end(&mut self, id: ConnectionId, ending: Ending) -> Applied {
        let entry = self.entries.get_mut(&id).ok_or(CommandError::Gone)?;
        if entry.ending.is_none() {
            entry.since = self.conditions.now;
            entry.audiences().for_each(|it| self.audiences.remove(&entry.stage(), &it, id));
        }
        let ending = entry.ending.get_or_insert(ending).clone();
        if let Some(link) = entry.link {
            self.changed.push((link, NO_MESSAGE));
        } else {
            self.store.trim(&mut entry.queue, u64::MAX);
            self.size -= entry.size() - entry.record.size;
            self.ended.push_back((Arc::clone(&entry.record), ending));
            self.entries.remove(&id);
        }
        Ok(Output::Done)
    }

    /// Only the current link may run a message, and only after the previous message.
    fn begin(&mut self, link: LinkId, ack: Option<u64>, length: usize) -> Applied {
        let now = self.conditions.now;
        let entry = self.find(link.connection)?;
        if entry.link != Some(link) {
            return Err(CommandError::Gone);
        }
        if ack.is_some_and(|ack| entry.acks.contains(ack)) {
            return Ok(Output::Duplicate);
        }
        if entry.running.is_some() {
            return Err(CommandError::Busy);
        }
        entry.running = Some(link);
        entry.active = now;
        entry.messages_in += 1;
        entry.bytes_in += length as u64;
        Ok(Output::Done)
    }

    /// A link that was presumed dead may complete too, which can still prevent a repetition.
    fn complete(&mut self, link: LinkId, completion: &Completion) -> Applied {
        let id = link.connection;
        // The route itself may have deleted the connection.
        let Ok(entry) = self.find(id) else { return Ok(Output::Done) };
        entry.running.take_if(|running| *running == link);
        if let Some(ack) = completion.ack {
            if entry.acks.contains(ack) {
                return Ok(Output::Duplicate);
            }
            let before = entry.size();
            entry.acks.insert(ack);
            self.size = entry.size() + self.size - before;
        }
        completion.join.iter().for_each(|group| drop(self.join(id, group)));
        completion.leave.iter().for_each(|group| drop(self.leave(id, group)));
        if let Some(reply) = &completion.reply {
            self.deliver_or_end(&[id], reply);
        }
        Ok(Output::Done)
    }

    fn post(
        &mut self,
        stage: &StageKey,
        id: ConnectionId,
        payload: &Payload,
        attempt: Option<Attempt>,
    ) -> Applied {
        if attempt.is_some_and(|attempt| self.sdk_retries.is_repeated(attempt, id)) {
            return Ok(Output::Duplicate);
        }
        self.check_stage(stage, id)?;
        let Conditions { queue, pressure, .. } = self.conditions;
        let limit = if pressure == Pressure::Low { queue } else { queue.min(SHORT_QUEUE) };
        let key = self.store.new_key();
        if !self.deliver(id, key, payload, limit) {
            return Err(CommandError::QueueFull);
        }
        if let Some(attempt) = attempt {
            self.sdk_retries.record(attempt, id);
        }
        Ok(Output::Done)
    }

    fn deliver_or_end(&mut self, ids: &[ConnectionId], payload: &Payload) -> BroadcastCounts {
        let key = self.store.new_key();
        let mut counts = BroadcastCounts::default();
        for id in ids {
            if self.deliver(*id, key, payload, self.conditions.queue) {
                counts.delivered += 1;
            } else if self.end(*id, Ending::new(OVERFLOW)).is_ok() {
                counts.full += 1;
            }
        }
        counts
    }

    /// Returns whether the queue had room.
    fn deliver(&mut self, id: ConnectionId, key: u64, payload: &Payload, limit: usize) -> bool {
        let entry = self.entries.get_mut(&id).filter(|it| it.queue.has_room(payload.len(), limit));
        let Some(entry) = entry else { return false };
        self.store.push(&mut entry.queue, key, payload);
        entry.active = self.conditions.now;
        entry.bytes_out += payload.len() as u64;
        self.changed.extend(entry.link.map(|link| (link, entry.queue.last())));
        true
    }

    fn command(&mut self, stage: &StageKey, id: ConnectionId, command: &Command) -> Applied {
        self.check_stage(stage, id)?;
        match command {
            Command::Describe => {
                Ok(Output::Connections(vec![self.entries[&id].describe(&self.conditions)]))
            }
            Command::Close => self.end(id, Ending::new(DELETED)),
            Command::JoinGroup(group) => self.join(id, group),
            Command::LeaveGroup(group) => self.leave(id, group),
        }
    }

    fn join(&mut self, id: ConnectionId, group: &str) -> Applied {
        let entry = self.find(id)?;
        if let Err(at) = entry.groups.binary_search_by_key(&group, |known| known) {
            if !is_group_name(group) || entry.groups.len() >= MAX_GROUPS {
                return Err(CommandError::InvalidGroup);
            }
            entry.groups.insert(at, group.into());
            let stage = entry.stage();
            self.audiences.add(stage, Audience::Group(group.into()), id);
            self.size += MEMBERSHIP;
        }
        Ok(Output::Done)
    }

    fn leave(&mut self, id: ConnectionId, group: &str) -> Applied {
        let entry = self.find(id)?;
        if let Ok(at) = entry.groups.binary_search_by_key(&group, |known| known) {
            let stage = entry.stage();
            let audience = Audience::Group(entry.groups.remove(at));
            self.audiences.remove(&stage, &audience, id);
            self.size -= MEMBERSHIP;
        }
        Ok(Output::Done)
    }

    fn list(&self, stage: &StageKey, query: &ListQuery) -> Output {
        let start = query.after.map_or(Bound::Unbounded, Bound::Excluded);
        let ids = self.audiences.members(stage, &query.audience).range((start, Bound::Unbounded));
        let source = query.source.as_ref().map(|source| source.parse::<IpAddr>().ok());
        let entries = ids.map(|id| &self.entries[id]);
        let entries =
            entries.filter(|entry| source.is_none_or(|it| it == Some(entry.record.source)));
        Output::Connections(
            entries.take(query.limit).map(|it| it.describe(&self.conditions)).collect(),
        )
    }
}
