//! `turnpike convert`: an HTTP API made from a REST API, or a REST API from an HTTP API.
//!
//! A node writes the new API as an OpenAPI document, which is then imported like any other: in one
//! commit, and with the permissions that an import needs.

use anyhow::{Context, bail};
use clap::Args;
use serde_json::{Value, json};

use super::endpoint::Admin;
use super::import::first_steps;
use super::output::{self, Output};
use super::remote::{Remote, encoded};
use turnpike_import::apis::{ApiType, find_typed};
use turnpike_import::dry;
use turnpike_model::json::{items, text};

/// Create an HTTP API from a REST API, or a REST API from an HTTP API.
///
/// The command reads the source API's current definition and does not change it. It lists everything
/// that can't be converted. The new API has no stage, so it serves no requests until you deploy it.
#[derive(Args)]
pub(super) struct Arguments {
    /// API ID, or API name if it is unique.
    api: String,
    /// Name of the new API [default: the source name with the suffix -http or -rest].
    #[arg(long)]
    name: Option<String>,
    /// Keep API keys, request validation and mapping templates, which HTTP APIs don't have at AWS.
    #[arg(long)]
    rest_features: bool,
    /// Use AWS_IAM authorization for routes that would lose their protection, instead of failing.
    #[arg(long)]
    lock_routes: bool,
    /// List everything that can't be converted, without creating the API.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

pub(super) async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let remote = arguments.admin.remote()?;
    let (from, source) = find_typed(&remote, &arguments.api).await?;
    let (kind, word) = match from {
        ApiType::Rest => (ApiType::Http, "http"),
        ApiType::Http => (ApiType::Rest, "rest"),
    };
    let target =
        format!("/_turnpike/conversions/{source}?restFeatures={}", arguments.rest_features);
    let mut conversion = remote.get(&target).await?;
    let title = &mut conversion["document"]["info"]["title"];
    let name = arguments.name.clone().unwrap_or_else(|| format!("{}-{word}", text(title)));
    *title = name.as_str().into();
    // The findings are printed whether the API is made or not: they say why it isn't.
    let made = make(&remote, arguments, kind, &conversion).await;
    let id = made.as_ref().ok().and_then(Option::as_deref);
    let findings = &conversion["findings"];
    if arguments.output == Output::Json {
        let answer =
            json!({"source": source, "type": word, "name": name, "id": id, "findings": findings});
        output::json(&answer)?;
        return made.map(drop);
    }
    let row = |finding: &Value| {
        ["effect", "place", "what"].map(|it| text(&finding[it]).to_owned()).to_vec()
    };
    let rows: Vec<_> = findings.as_array().into_iter().flatten().map(row).collect();
    output::say(output::table(&["EFFECT", "PLACE", "WHAT"], &rows));
    output::say(match made? {
        Some(id) => format!("\ncreated {name} as {id}\n{}", first_steps(&remote, kind, &id).await),
        None => format!("\n{name} was not created: this is a dry run"),
    });
    Ok(())
}

/// Imports the new API and gives its id; a dry run only has it checked.
async fn make(
    remote: &Remote,
    arguments: &Arguments,
    kind: ApiType,
    conversion: &Value,
) -> anyhow::Result<Option<String>> {
    let document = conversion["document"].clone();
    // A warning would be a loss that the findings don't name.
    let (verb, target, body) = match kind {
        ApiType::Http => {
            ("PUT", "/v2/apis?failOnWarnings=true", json!({"body": document.to_string()}))
        }
        ApiType::Rest => (
            "POST",
            "/restapis?mode=import&failonwarnings=true&ignore=documentation\
             &endpointConfigurationTypes=REGIONAL",
            document,
        ),
    };
    if arguments.dry_run {
        remote.call(verb, &dry(target), Some(body)).await.context("the API can't be converted")?;
        return Ok(None);
    }
    let mut findings = items(&conversion["findings"]).iter();
    if findings.any(|finding| finding["effect"] == "locked") && !arguments.lock_routes {
        bail!(
            "no API was created, because the routes listed as locked would lose their \
             protection; add --lock-routes to protect them with AWS_IAM authorization"
        );
    }
    let made = remote.call(verb, target, Some(body)).await.context("the API can't be converted")?;
    let id = kind.id(&made);
    // Documents of REST APIs have no tags.
    if let Some(tags) = conversion.get("tags") {
        let arn = format!("arn:aws:apigateway:{}::/restapis/{id}", text(&conversion["region"]));
        let target = format!("/tags/{}", encoded(&arn));
        let tagged = remote.call("PUT", &target, Some(json!({"tags": tags}))).await;
        tagged.with_context(|| {
            format!("the API was created as {id}, but its tags could not be set")
        })?;
    }
    Ok(Some(id.to_owned()))
}
