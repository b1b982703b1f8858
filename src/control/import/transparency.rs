//! The steps of an import that concern a transparent API (docs/services.md).

use anyhow::{Context, bail, ensure};
use serde_json::{Value, json};

use crate::apis::{ApiType, stages};
use crate::backend;
use crate::client::Client;
use crate::options::Options;
use crate::stage_review::changes_backend;
use turnpike_apigateway::adapter::{Document, Guard, Operation};
use turnpike_model::http::DEFAULT;
use turnpike_model::json::items;
use turnpike_model::local_hosts;
use turnpike_model::service::origin_of;
use turnpike_model::transparent::{
    BACKEND_HOST_TAG, BackendHost, CREDENTIAL_TAG, credential_parameter, credential_scope,
    stage_label,
};

/// Fails if the options have settings that this type of API cannot get from an import.
pub(crate) fn check_type(
    options: &Options,
    kind: ApiType,
    name: Option<&String>,
) -> anyhow::Result<()> {
    if kind == ApiType::Http || options.service.tags().is_empty() {
        return Ok(());
    }
    match name.filter(|_| options.kind.is_none()) {
        _ if !options.service.transparent => bail!(
            "these options are for transparent APIs; add --transparent, or for the key sources of \
             a REST API, set its tag turnpike:key-sources"
        ),
        Some(name) => bail!(
            "{name} is a REST API, which cannot be transparent; choose another --name, or update \
             it with its document or its routes"
        ),
        None => bail!(
            "a REST API cannot be transparent; remove --type rest, or name a document or a --route"
        ),
    }
}

/// Adds the tags of the options to the document. Returns a note if a new API's backend turns out to
/// need its own host.
pub(crate) async fn add_tags(
    client: &dyn Client,
    options: &Options,
    document: &mut Document,
    is_new: bool,
) -> Option<String> {
    for (name, value) in options.service.tags() {
        document.set_tag(name, &value);
    }
    let is_undecided = options.service.transparent && options.service.backend_host.is_none();
    let url = options.backend.as_ref().filter(|_| is_new && is_undecided)?;
    // The API has no ID yet, but all of them have the same domain.
    let public = client.host_address("new-api").await;
    let public = local_hosts::without_tls(&public).unwrap_or(public);
    if !backend::rejects_host(url, &public, &client.destinations()?).await {
        return None;
    }
    document.set_tag(BACKEND_HOST_TAG, BackendHost::Own.as_str());
    Some(
        "the backend rejects the public host name, so it gets its own as Host; if you allow the \
         name there, import again with --backend-host public"
            .to_owned(),
    )
}

/// Describes the replacement of an existing API's credential. Fails if the import needs a new one: a
/// credential belongs to a stage and to a backend's origin.
pub(crate) async fn credential_change(
    client: &dyn Client,
    options: &Options,
    (kind, api): (ApiType, &str),
    planned: &Value,
) -> anyhow::Result<Option<String>> {
    let current = async || client.call("GET", &kind.path(api), None).await.unwrap_or_default();
    if options.service.credential.is_none() && current().await["tags"][CREDENTIAL_TAG].is_null() {
        return Ok(None);
    }
    let stages = stages(client, kind, api).await?;
    let is_chosen = |it: &Value| options.stage.as_ref().is_none_or(|name| it["stageName"] == *name);
    let is_moved = items(&planned["differences"]).iter().any(changes_backend);
    let Some(credential) = &options.service.credential else {
        ensure!(
            !is_moved && (stages.is_empty() || stages.iter().any(is_chosen)),
            "the API's credential is not meant for another backend or stage; add --backend-credential-file"
        );
        return Ok(None);
    };
    let input = json!({"Names": [credential_parameter(api)], "WithDecryption": true});
    // A user who may not read the parameter must assume that it differs.
    if let Ok(found) = client.parameter_store("GetParameters", input).await
        && items(&found["Parameters"]).iter().all(|it| {
            it["Value"] == credential.value
                && it["Description"].as_str().is_none_or(|it| it == scope(options))
        })
    {
        return Ok(None);
    }
    let stage =
        options.stage.as_ref().map_or("all stages".to_owned(), |it| format!("the stage {it}"));
    Ok(Some(format!("replaces the backend's credential at once, in {stage}")))
}

/// The warnings about options that presume a protected API.
pub(crate) fn warnings(options: &Options, operations: &[Operation]) -> Vec<String> {
    let is_open = operations.iter().any(|it| it.guards.is_empty());
    let has_keys = operations.iter().any(|it| it.guards.contains(&Guard::ApiKey));
    let mut warnings = Vec::new();
    if options.service.credential.is_some() && is_open {
        warnings.push("anyone can use the backend's credential through an open route");
    }
    if !options.service.key_sources.is_empty() && !has_keys {
        warnings.push("--key-sources has no effect, because no route requires a key");
    }
    warnings.iter().map(|it| format!("{it}; add --quota or --require-api-key")).collect()
}

fn scope(options: &Options) -> String {
    credential_scope(options.stage.as_deref(), options.backend.as_deref().map(origin_of))
}

/// Stores the backend's credential, if the options have one.
pub(crate) async fn store_credential(
    client: &dyn Client,
    options: &Options,
    api: &str,
) -> anyhow::Result<()> {
    let Some(credential) = &options.service.credential else { return Ok(()) };
    let name = credential_parameter(api);
    let input = json!({
        "Name": name, "Value": credential.value, "Description": scope(options), "Type": "SecureString", "Overwrite": true,
    });
    let stored = client.parameter_store("PutParameter", input).await;
    stored.map(drop).with_context(|| format!("can't store the credential in the parameter {name}"))
}

/// The URL of the host whose root is a stage. Returns `None` if the node has no host names for APIs.
pub async fn root_url(client: &dyn Client, api: &str, stage: &str) -> Option<String> {
    let label = if stage == DEFAULT { api.to_owned() } else { stage_label(api, stage)? };
    let url = client.host_address(&label).await;
    // Few clients trust the quickstart's authority, and browsers treat localhost as secure anyway.
    url.contains(&format!("://{label}.")).then(|| local_hosts::without_tls(&url).unwrap_or(url))
}
