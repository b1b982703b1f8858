//! Reads events. A token is a position among them, so it is good on every node and at any time.

use serde_json::{Value, json};

use super::{Target, input};
use turnpike_control::wire::{Error, Members};
use turnpike_logs::{Event, Pattern, Position, Query};

/// Maximum number of events in a page.
const MAX_EVENTS: usize = 10_000;

impl Target<'_> {
    /// A page of one stream. At either end, the token that was given comes back.
    pub(super) async fn get_events(&self) -> Result<Members, Error> {
        let (limit, (start, end)) = (input::limit(self.body, MAX_EVENTS)?, self.times()?);
        let (is_backward, after) = self.direction(false)?;
        let (scope, time) = (self.stream().await?, start..=end - 1);
        let query = Query { scope, time, pattern: String::new(), is_backward, after, limit };
        let (mut page, missing) = self.logs.search(&query).await;
        let here = after.unwrap_or(Position::before(start));
        let near = page.events.first().map_or(here, |event| event.position);
        let far = page.end.or(page.events.last().map(|event| event.position)).unwrap_or(here);
        let (first, last) = if is_backward { (far, near) } else { (near, far) };
        if is_backward {
            page.events.reverse();
        }
        Ok(Members::new()
            .set("events", page.events.iter().map(shown).collect::<Vec<_>>())
            .set("nextForwardToken", token(false, last))
            .set("nextBackwardToken", token(true, first))
            .unless_empty("missingNodes", missing))
    }

    /// A page of the events of a group that match a pattern. It may be empty and not the last.
    pub(super) async fn filter_events(&self) -> Result<Members, Error> {
        let (limit, (start, end)) = (input::limit(self.body, MAX_EVENTS)?, self.times()?);
        let (is_backward, after) = self.direction(true)?;
        let pattern = self.body.text("filterPattern")?.unwrap_or_default();
        Pattern::parse(&pattern).map_err(|error| Error::bad_request(error.to_string()))?;
        input::exclusive(self.body, "logStreamNames", "logStreamNamePrefix")?;
        let mut scope = self.logs.scope(&self.group()?.value)?;
        scope.names = self.body.texts("logStreamNames")?.unwrap_or_default();
        scope.prefix = self.body.text("logStreamNamePrefix")?.unwrap_or_default();
        let query = Query { scope, time: start..=end, pattern, is_backward, after, limit };
        let (page, missing) = self.logs.search(&query).await;
        let shown = |event: &Event| -> Value {
            shown(event)
                .set("logStreamName", &*event.stream)
                .set("eventId", event.position.to_string())
                .into()
        };
        Ok(Members::new()
            .set("events", page.events.iter().map(shown).collect::<Vec<_>>())
            .set("searchedLogStreams", json!([]))
            .some("nextToken", page.end.map(|end| token(is_backward, end)))
            .unless_empty("missingNodes", missing))
    }

    /// `startTime` and `endTime`.
    fn times(&self) -> Result<(i64, i64), Error> {
        let start = self.body.integer("startTime")?.unwrap_or(0);
        let end = self.body.integer("endTime")?.unwrap_or(i64::MAX);
        if end < start {
            return Err(Error::bad_request("The end time must not be before the start time."));
        }
        Ok((start, end))
    }

    /// Whether the call reads backward, and from where. `from_head` is the operation's default.
    fn direction(&self, from_head: bool) -> Result<(bool, Option<Position>), Error> {
        let Some(token) = self.body.text("nextToken")? else {
            return Ok((!self.body.boolean("startFromHead")?.unwrap_or(from_head), None));
        };
        match token.split_once('/').map(|(way, position)| (way, Position::parse(position))) {
            Some((way @ ("f" | "b"), after @ Some(_))) => Ok((way == "b", after)),
            _ => Err(input::invalid_token()),
        }
    }
}

fn token(is_backward: bool, position: Position) -> String {
    format!("{}/{position}", if is_backward { 'b' } else { 'f' })
}

fn shown(event: &Event) -> Members {
    Members::new()
        .set("timestamp", event.position.timestamp())
        .set("message", &*event.message)
        .set("ingestionTime", event.position.ingested())
}
