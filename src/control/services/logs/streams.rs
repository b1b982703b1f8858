//! Log streams: those that clients create, and those that nodes have written to.

use serde_json::Value;

use super::{Target, exists_already, input};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Error, Members, Page};
use turnpike_logs::{Scope, Stream};
use turnpike_model::logs::StreamRecord;

/// Maximum number of streams that clients create in a group, and of those deleted lately.
const MAX_STREAMS: usize = 10_000;
/// Maximum number of outdated records of deletions that one deletion removes.
const MAX_PRUNED: usize = 100;

impl Target<'_> {
    /// Creates a stream, to which events can be put through any node.
    pub(super) async fn create_stream(&self) -> Result<Members, Error> {
        let (group, name) = (&self.about.group, self.about.stream.clone());
        if self.has_stream(&self.stream_scope()?).await? {
            return Err(exists_already("stream"));
        }
        if self.control.catalog.read(|it| it.has_at_least(&keys::log_streams(group), MAX_STREAMS)) {
            return Err(Error::limit_exceeded(format!(
                "A log group can have at most {MAX_STREAMS} streams."
            )));
        }
        let record = StreamRecord { name, at: self.control.clock.millis() };
        let edit = Edit::new().create(&keys::log_stream(group, &record.name), &record);
        self.commit(edit.require(&keys::log_group(group))).await
    }

    /// Hides a stream's events. They share their files with others, and go when these do.
    pub(super) async fn delete_stream(&self) -> Result<Members, Error> {
        let (group, name, logs) = (&self.about.group, &self.about.stream, self.logs);
        let stream = logs.streams(&self.stream_scope()?).await?.remove(name);
        let ingested =
            stream.ok_or_else(|| input::missing("stream"))?.times.map_or(0, |it| it.ingested);
        let deleted = self.control.catalog.read(|it| it.list(&keys::deleted_log_streams(group)))?;
        let others = deleted.iter().map(|it| &it.value).filter(|it| it.name != *name);
        let (outdated, needed): (Vec<_>, Vec<_>) =
            others.partition(|it| it.at < logs.stored_from());
        if needed.len() >= MAX_STREAMS {
            return Err(Error::limit_exceeded(format!(
                "Cannot delete the log stream: this log group has reached the limit of \
                 {MAX_STREAMS} recently deleted streams. Try again after their events have \
                 expired."
            )));
        }
        let mut edit =
            Edit::new().require(&keys::log_group(group)).discard(&keys::log_stream(group, name));
        for record in outdated.into_iter().take(MAX_PRUNED) {
            edit = edit.discard(&keys::deleted_log_stream(group, &record.name));
        }
        let record =
            StreamRecord { name: name.clone(), at: self.control.clock.millis().max(ingested) };
        self.commit(edit.put(&keys::deleted_log_stream(group, name), &record)).await
    }

    /// Lists streams by their names, or by the times of their last events.
    pub(super) async fn describe_streams(&self) -> Result<Members, Error> {
        let (page, is_by_time) = (input::page(self.body)?, self.is_by_time()?);
        let is_descending = self.body.boolean("descending")?.unwrap_or_default();
        let mut scope = self.logs.scope(&self.group()?.value)?;
        scope.prefix = self.body.text("logStreamNamePrefix")?.unwrap_or_default();
        let streams = self.logs.streams(&scope).await?;
        let keyed = streams.iter().map(|(name, stream)| {
            let time = stream.times.filter(|_| is_by_time).map_or(0, |times| times.last);
            (format!("{time:020}{name}"), name, stream)
        });
        let order = |a: &str, b: &str| if is_descending { b.cmp(a) } else { a.cmp(b) };
        let is_ahead = |key: &str| page.after().is_none_or(|after| order(key, after).is_gt());
        let mut rest: Vec<_> = keyed.filter(|(key, ..)| is_ahead(key)).collect();
        rest.sort_by(|a, b| order(&a.0, &b.0));
        let next = (rest.len() > page.limit()).then(|| Page::position(&rest[page.limit() - 1].0));
        let shown =
            rest.iter().take(page.limit()).map(|(_, name, stream)| self.shown_stream(name, stream));
        Ok(Members::new().set("logStreams", shown.collect::<Vec<_>>()).some("nextToken", next))
    }

    fn is_by_time(&self) -> Result<bool, Error> {
        let Some(order) = self.body.text("orderBy")? else { return Ok(false) };
        if order == "LastEventTime" && self.body.has("logStreamNamePrefix") {
            return Err(Error::bad_request(
                "Cannot order by LastEventTime with a logStreamNamePrefix.",
            ));
        }
        Ok(order == "LastEventTime")
    }

    fn shown_stream(&self, name: &str, stream: &Stream) -> Value {
        Members::new()
            .set("logStreamName", name)
            .set("creationTime", stream.created)
            .some("firstEventTimestamp", stream.times.map(|times| times.first))
            .some("lastEventTimestamp", stream.times.map(|times| times.last))
            .some("lastIngestionTime", stream.times.map(|times| times.ingested))
            .set("arn", self.stream_arn(name))
            // As at AWS, which reports the bytes of groups only.
            .set("storedBytes", 0)
            .into()
    }

    /// The stream that the call names, which must exist.
    pub(super) async fn stream(&self) -> Result<Scope, Error> {
        let scope = self.stream_scope()?;
        self.has_stream(&scope).await?.then_some(scope).ok_or_else(|| input::missing("stream"))
    }

    fn stream_scope(&self) -> Result<Scope, Error> {
        let mut scope = self.logs.scope(&self.group()?.value)?;
        scope.names = vec![self.about.stream.clone()];
        Ok(scope)
    }

    async fn has_stream(&self, scope: &Scope) -> Result<bool, Error> {
        let key = keys::log_stream(&self.about.group, &self.about.stream);
        Ok(self.control.catalog.read(|it| it.exists(&key))
            || !self.logs.streams(scope).await?.is_empty())
    }
}
