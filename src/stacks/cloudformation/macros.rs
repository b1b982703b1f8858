//! Macros: functions that transform a template, or a part of one.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::Stacks;
use crate::client::{Client, Request, segment};
use crate::store::new_id;
use crate::template::{Secrets, check_size, text};
use turnpike_catalog::{Document, keys};
use turnpike_control::wire::Error;
use turnpike_model::text::is_alphanumeric_or;

/// Maximum length of a macro's name.
const MAX_NAME: usize = 255;
/// Maximum time for all macros of a template, in seconds. The call that has sent the template
/// waits too, and AWS's SDKs repeat it after a minute.
const MAX_SECONDS: i64 = 50;

/// A macro, stored under its name.
#[derive(Serialize, Deserialize)]
pub(crate) struct Macro {
    /// The name or ARN of its function.
    pub(crate) function: String,
    /// The token of the step that stored it, by which a repeated step recognizes it.
    pub(crate) step: String,
}

impl Document for Macro {}

impl Macro {
    /// Rejects a name that a macro cannot have. The names of built-in transforms have colons.
    pub(crate) fn check_name(name: &str) -> Result<(), Error> {
        match (1..=MAX_NAME).contains(&name.len()) && is_alphanumeric_or(name, "-_") {
            true => Ok(()),
            false => Err(Error::validation(format!(
                "The name of a macro must have 1 to {MAX_NAME} letters, digits, hyphens and \
                 underscores."
            ))),
        }
    }
}

/// Invokes a macro with the permissions of `client`, and returns the new fragment. `event` has the
/// members that come from the template, which may contain `secrets`. The time limit counts from
/// `began`, in milliseconds since 1970.
pub(crate) async fn run(
    stacks: &Stacks,
    client: &Client<'_>,
    name: &str,
    (mut event, secrets): (Value, Secrets),
    began: i64,
) -> Result<Value, Error> {
    let account = stacks.control.settings.account.as_str();
    let name = name.strip_prefix(&format!("{account}::")).unwrap_or(name);
    let id = format!("{account}::{name:.MAX_NAME$}");
    let found = Macro::check_name(name).ok().map(|()| keys::stack_macros::<Macro>().key(name));
    let found = found.map(|key| stacks.store.get(&key)).transpose()?.flatten();
    let found =
        found.ok_or_else(|| Error::validation(format!("No transform named {id} found.")))?;
    event["accountId"] = json!(account);
    event["region"] = json!(client.region);
    event["requestId"] = json!(new_id());
    event["transformId"] = json!(id);
    let failed = |how: &str| Error::validation(format!("Transform {id} failed {how}"));
    let path = format!("/2015-03-31/functions/{}/invocations", segment(&found.value.function));
    let late = || {
        failed(&format!(
            "to respond in time. A template's macros have {MAX_SECONDS} seconds in all."
        ))
    };
    let left = MAX_SECONDS * 1000 - (stacks.store.clock.millis() - began).max(0);
    let left = Duration::from_millis(u64::try_from(left).map_err(|_| late())?);
    let call = tokio::time::timeout(left, client.send(Request::new("POST", path).json(&event)));
    let response = call.await.map_err(|_| late())??;
    let mut body: Value = serde_json::from_slice(&response.body).unwrap_or_default();
    // `Invoke` returns its rejections as responses.
    if response.status >= 400 {
        return Err(failed(&format!(
            "with: {}",
            text(body.get("Message").unwrap_or(&body["message"]))
        )));
    }
    let is_success = body["status"].as_str().map(|it| it.eq_ignore_ascii_case("success"));
    match (is_success.filter(|_| body["requestId"] == event["requestId"]), &body["errorMessage"]) {
        (Some(true), _) if !body["fragment"].is_null() => {
            check_size(&body["fragment"]).map(|()| body["fragment"].take())
        }
        (Some(false), Value::String(why)) => {
            secrets.withhold(&format!("Transform {id}"), Err(failed(&format!("with: {why:.1024}"))))
        }
        (Some(false), _) => Err(failed("without an error message.")),
        _ => Err(Error::validation(format!(
            "Received malformed response from transform {id}. Expected requestId, status and \
             fragment. Check the function's logs."
        ))),
    }
}
