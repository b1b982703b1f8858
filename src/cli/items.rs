//! Finds stages, usage plans and API keys by name or ID, and formats lists of a node's responses.

use anyhow::{Context, bail};
use serde_json::Value;

use super::output;
use super::remote::{Remote, encoded};
use turnpike_import::apis::{ApiType, find_any, find_typed, stages};
use turnpike_import::{Client, all};
use turnpike_model::json::text;
use turnpike_model::spelling::likely;
use turnpike_observe::clock::rfc3339;

/// The ID of the API with this name or ID, which may be a WebSocket API. Fails unless the API has
/// the stage.
pub(super) async fn api_with_stage(
    remote: &Remote,
    wanted: &str,
    stage: &str,
) -> anyhow::Result<String> {
    let (kind, api) = match find_typed(remote, wanted).await {
        Ok(found) => found,
        // The stages of a WebSocket API have the same paths as those of an HTTP API.
        Err(error) => (ApiType::Http, find_any(remote, wanted).await.map_err(|_| error)?),
    };
    let found = remote.get(&format!("{}/stages/{}", kind.path(&api), encoded(stage))).await;
    explain_stage(remote, &api, stage, found).await?;
    Ok(api)
}

/// Passes on the result of a call about a stage. If the call has failed because the API with this ID
/// has no such stage, the error lists the API's stages.
pub(super) async fn explain_stage<T>(
    remote: &Remote,
    api: &str,
    stage: &str,
    result: anyhow::Result<T>,
) -> anyhow::Result<T> {
    if result.as_ref().is_err_and(|error| matches!(remote.status_of(error), Some(400 | 404))) {
        require_stage(remote, api, stage).await?;
    }
    result
}

/// Fails if the API with this ID has no such stage. A caller who may not list the stages passes.
pub(super) async fn require_stage(remote: &Remote, api: &str, stage: &str) -> anyhow::Result<()> {
    let listed = match stages(remote, ApiType::Rest, api).await {
        Err(_) => stages(remote, ApiType::Http, api).await,
        listed => listed,
    };
    let Ok(listed) = listed else { return Ok(()) };
    let names: Vec<&str> = listed.iter().map(|it| text(&it["stageName"])).collect();
    let advice = match likely(stage, names.iter().copied()) {
        _ if names.contains(&stage) => return Ok(()),
        _ if names.is_empty() => "Deploy it first".to_owned(),
        Some(meant) => format!("Expected {}; did you mean {meant}?", names.join(", ")),
        None => format!("Expected {}", names.join(", ")),
    };
    // The message begins with AWS's own, which the AWS CLI shows for the same mistake.
    bail!(
        "Invalid stage identifier specified: the stage does not exist. The API {api} has no deployed \
         stage {stage}. {advice}"
    )
}

/// The ID of the usage plan with this name or ID.
pub(super) async fn plan(remote: &Remote, wanted: &str) -> anyhow::Result<String> {
    let plans = all(remote, "/usageplans?", "item").await?;
    choose("usage plan", &plans, ["/id", "/name"], wanted)?.with_context(|| {
        format!("no usage plan has the ID or name {wanted}; see `aws apigateway get-usage-plans`")
    })
}

/// The ID of the API key with this name or ID.
pub(super) async fn api_key(remote: &Remote, wanted: &str) -> anyhow::Result<String> {
    let by_id = remote.get(&format!("/apikeys/{}", encoded(wanted))).await;
    if by_id.is_ok_and(|key| key["id"] == wanted) {
        return Ok(wanted.to_owned());
    }
    let keys = all(remote, &format!("/apikeys?name={}&", encoded(wanted)), "item").await?;
    // The argument is not repeated, because it may be a key's value.
    choose("API key", &keys, ["/id", "/name"], wanted)?
        .context("no API key has this ID or name; see `turnpike keys list`")
}

/// The ID of the item whose ID or unique name is `wanted`. `id` and `name` are JSON pointers.
pub(super) fn choose(
    noun: &str,
    all: &[Value],
    [id, name]: [&str; 2],
    wanted: &str,
) -> anyhow::Result<Option<String>> {
    let ids_where = |member: &str| -> Vec<_> {
        let found = all.iter().filter(|it| it.pointer(member).is_some_and(|it| it == wanted));
        found.filter_map(|it| it.pointer(id)).map(text).collect()
    };
    match (&ids_where(id)[..], &ids_where(name)[..]) {
        ([only, ..], _) | ([], [only]) => Ok(Some((*only).to_owned())),
        ([], []) => Ok(None),
        ([], ids) => bail!(
            "{} {noun}s are named {wanted}; specify one by its ID: {}",
            ids.len(),
            ids.join(" or ")
        ),
    }
}

/// A table of items, or `advice` if there are none. A column is a title and a JSON pointer.
pub(super) fn table(columns: &[(&str, &str)], rows: &[Value], advice: &str) -> String {
    if rows.is_empty() {
        return advice.to_owned();
    }
    let cell = |row: &Value, pointer: &str| {
        let value = row.pointer(pointer).unwrap_or(&Value::Null);
        let is_time = ["created", "Date", "expires", "resets", "since", "start", "end", "lastUsed"]
            .iter()
            .any(|it| pointer.ends_with(it));
        if is_time { time(value) } else { output::cell(value) }
    };
    let cells = |row| columns.iter().map(|(_, pointer)| cell(row, pointer)).collect();
    let head: Vec<_> = columns.iter().map(|(title, _)| *title).collect();
    output::table(&head, &rows.iter().map(cells).collect::<Vec<_>>())
}

/// A time of the admin API, which uses seconds since 1970.
pub(super) fn time(seconds: &Value) -> String {
    seconds.as_i64().map_or_else(|| "-".to_owned(), rfc3339)
}
