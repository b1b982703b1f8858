//! `PutLogEvents`: events of clients.

use serde::Deserialize;

use super::Target;
use turnpike_control::wire::{Error, Members};
use turnpike_logs::{EVENT_OVERHEAD, MAX_BYTES, Position};
use turnpike_model::logs::DAY;
use turnpike_observe::log_event::MAX_MESSAGE;

/// Maximum age of an event, in milliseconds.
const MAX_AGE: i64 = 14 * DAY;
/// Maximum time that an event may be ahead of the clock, in milliseconds.
const MAX_AHEAD: i64 = DAY / 12;

/// Read by serde, because the list is longer than those of other calls may be.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Batch {
    log_events: Vec<Event>,
}

#[derive(Deserialize)]
struct Event {
    timestamp: i64,
    message: String,
}

impl Target<'_> {
    /// Stores a batch on this node, without the events that are too old or too new.
    pub(super) async fn put_events(&self) -> Result<Members, Error> {
        let body = &self.context.call.body;
        let mut events = read(body).map_err(Error::bad_request)?;
        let (scope, now) = (self.stream().await?, self.control.clock.millis());
        let before = |time: i64| events.partition_point(|event| event.timestamp < time);
        let (old, expired) = (before(now - MAX_AGE), before(self.group()?.value.kept_from(now)));
        let new = before(now + MAX_AHEAD);
        let rejected = Members::new()
            .some("tooNewLogEventStartIndex", (new < events.len()).then_some(new))
            .some("tooOldLogEventEndIndex", (old > 0).then_some(old))
            .some("expiredLogEventEndIndex", (expired > 0).then_some(expired));
        let taken: Vec<_> =
            events.drain(old.max(expired)..new).map(|it| (it.timestamp, it.message)).collect();
        if matches!(&taken[..], [(first, _), .., (last, _)] if last - first > DAY) {
            return Err(Error::bad_request(
                "The batch of log events in a single PutLogEvents request cannot span more than 24 hours.",
            ));
        }
        let written = self.logs.put(scope, self.about.stream.clone(), taken).await;
        written.map_err(|error| {
            Error::unavailable(format!("Unable to store the log events: {error}."))
        })?;
        // Older clients want a token, which AWS ignores as well.
        let token = Position::before(now).to_string();
        Ok(Members::new()
            .set("nextSequenceToken", token)
            .unless_empty("rejectedLogEventsInfo", rejected))
    }
}

fn read(body: &[u8]) -> Result<Vec<Event>, String> {
    let batch: Batch =
        serde_json::from_slice(body).map_err(|error| format!("Invalid logEvents: {error}"))?;
    let events = batch.log_events;
    if events.iter().any(|event| !(1..=MAX_MESSAGE).contains(&event.message.len())) {
        return Err(format!("The message of a log event must be 1 to {MAX_MESSAGE} bytes long."));
    }
    let size: usize = events.iter().map(|event| event.message.len() + EVENT_OVERHEAD).sum();
    if size > MAX_BYTES {
        return Err(format!("Upload too large: {size} bytes exceeds limit of {MAX_BYTES}"));
    }
    if !events.is_sorted_by_key(|event| event.timestamp) {
        return Err("Log events in a single PutLogEvents request must be in chronological order."
            .to_owned());
    }
    Ok(events)
}
