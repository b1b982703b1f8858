//! Looks up events, and the keys of digests.

use serde_json::{Value, json};

use super::Target;
use turnpike_audit::{Event, Lookup, PublicKey};
use turnpike_catalog::keys;
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::typed::Typed;
use turnpike_control::wire::{Error, Members, Page};

/// Maximum number of events on a page.
const MAX_RESULTS: i64 = 50;

impl Target<'_> {
    pub(super) async fn look_up(&self) -> Result<Value, Error> {
        let range: (f64, f64) = (
            self.input.get("StartTime")?.unwrap_or(0.0),
            self.input.get("EndTime")?.unwrap_or(f64::MAX),
        );
        if range.0 > range.1 {
            return Err(told(
                "InvalidTimeRangeException",
                "The start time must precede the end time.",
            ));
        }
        let limit = match self.input.get("MaxResults")?.unwrap_or(MAX_RESULTS) {
            limit @ 1..=MAX_RESULTS => limit as usize,
            _ => {
                return Err(told(
                    "InvalidMaxResultsException",
                    format!("MaxResults must be between 1 and {MAX_RESULTS}."),
                ));
            }
        };
        let page = Page::behind(self.input.get::<String>("NextToken")?.as_deref(), limit);
        let page = page.ok_or_else(|| {
            told("InvalidNextTokenException", "The value of NextToken is not valid.")
        })?;
        let lookup = Lookup {
            range: (range.0 as i64, range.1 as i64),
            attribute: self.attribute()?,
            after: page.after().map(str::to_owned),
            limit: limit + 1,
        };
        if self.input.0["EventCategory"] == "insight" {
            return Ok(json!({"Events": []}));
        }
        let audit = self.control.audit.clone();
        let events = tokio::task::spawn_blocking(move || audit.look_up(&lookup))
            .await
            .map_err(|_| Error::internal())??;
        let next = (events.len() > limit).then(|| Page::position(&events[limit - 1].name()));
        Ok(Members::new()
            .set("Events", events.iter().take(limit).map(shown).collect::<Value>())
            .some("NextToken", next)
            .into())
    }

    fn attribute(&self) -> Result<Option<(String, String)>, Error> {
        let mut all = self.input.list("LookupAttributes")?;
        let Some(last) = all.pop().map(Typed) else { return Ok(None) };
        let name: String = last.required("AttributeKey")?;
        if !all.is_empty() || !Event::ATTRIBUTES.contains(&name.as_str()) {
            return Err(told(
                "InvalidLookupAttributesException",
                format!(
                    "Specify one of the following attributes: {}.",
                    Event::ATTRIBUTES.join(", ")
                ),
            ));
        }
        Ok(Some((name, last.required("AttributeValue")?)))
    }

    pub(super) fn list_public_keys(&self) -> Result<Value, Error> {
        let all = self.control.catalog.values(&keys::audit_keys::<PublicKey>())?;
        Ok(json!({"PublicKeyList": all}))
    }
}

fn shown(event: &Event) -> Members {
    let attributes = Event::ATTRIBUTES
        .iter()
        .fold(Members::new(), |all, name| all.some(name, event.attribute(name)));
    attributes
        .set("EventTime", event.seconds())
        .set("Resources", json!(event.resources))
        .set("CloudTrailEvent", event.record.to_string())
}
