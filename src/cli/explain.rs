//! `turnpike explain`: why a request was answered as it was.

use anyhow::bail;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::durations;
use super::endpoint::Admin;
use super::items::api_with_stage;
use super::output;
use super::remote::{Remote, encoded};
use turnpike_model::duration::DurationUnit::Minutes;
use turnpike_model::json::{items, written};
use turnpike_observe::clock::rfc3339;

/// Explain a request's response: why it failed, or what each phase decided.
///
/// Each node records the reasons of each stage's recent failures, without any setting. A full trace
/// with all phases exists if the method has data tracing enabled (the stage setting
/// logging/dataTrace), or if the request carries the header that --allow prints. You can look up a
/// request through any node.
#[derive(Args)]
pub(super) struct Arguments {
    /// Request ID, from the x-amzn-RequestId, x-amz-apigw-id or apigw-requestid response header,
    /// or from the requestId field of a WebSocket message.
    #[arg(required_unless_present = "allow", conflicts_with = "allow")]
    request: Option<String>,
    /// Print a header that enables tracing for requests to this stage. API is an ID or a name.
    #[arg(long, value_name = "API/STAGE")]
    allow: Option<String>,
    /// Lifetime of the header, up to one day.
    #[arg(long = "valid-minutes", value_name = "MINUTES", default_value = "10",
        value_parser = durations::lifetime(Minutes, 1440))]
    valid_seconds: u32,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum Output {
    /// Human-readable text.
    Text,
    /// JSON, for scripts.
    Json,
}

pub(super) async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let remote = arguments.admin.remote()?;
    if let Some(place) = &arguments.allow {
        return allow(&remote, place, arguments.valid_seconds).await;
    }
    let request = encoded(arguments.request.as_deref().unwrap_or_default());
    let told = remote.get(&format!("/_turnpike/requests/{request}")).await?;
    match arguments.output {
        Output::Json => output::json(&told)?,
        Output::Text => output::say(text(&told)),
    }
    Ok(())
}

async fn allow(remote: &Remote, place: &str, seconds: u32) -> anyhow::Result<()> {
    let Some((api, stage)) = place.rsplit_once('/') else {
        bail!("invalid value '{place}' for --allow: expected API/STAGE")
    };
    let api = api_with_stage(remote, api, stage).await?;
    let asked = json!({"restApiId": api, "stageName": stage, "validSeconds": seconds});
    let pass = remote.call("POST", "/_turnpike/explain", Some(asked)).await?;
    let part = |name: &str| pass[name].as_str().unwrap_or_default().to_owned();
    output::say(format!("{}: {}", part("header"), part("value")));
    Ok(())
}

/// The first line: the request, where it ran, and its status.
fn headline(trace: &Value, node: &Value) -> String {
    let field = |name: &str| written(&trace[name]);
    let stage = match trace["api"] == "" {
        true => String::new(),
        false => format!(" on {}/{} ({})", field("api"), field("stage"), field("side")),
    };
    let (verb, path, status) = (field("verb"), field("path"), field("status"));
    format!("{verb} {path}{stage}, node {node}: {status} in {} µs", trace["tookMicros"])
}

/// The trace, for people.
fn text(told: &Value) -> String {
    let (trace, failure) = (&told["story"], &told["failure"]);
    let mut lines = vec![headline(trace, &told["node"])];
    if let Some(refusal) = trace["refusal"].as_object() {
        let (kind, reason) = (written(&refusal["responseType"]), written(&refusal["reason"]));
        let is_client_error = trace["status"].as_u64().is_some_and(|status| status < 500);
        let result = if is_client_error { "rejected" } else { "failed" };
        lines.push(format!("{result}, {kind}: {reason}"));
    } else if failure.is_object() {
        lines.push(format!("failed: {}", written(&failure["reason"])));
    }
    if failure.is_object() {
        lines.extend(failure["cause"].as_str().map(|cause| format!("cause: {cause}")));
        let seconds = trace["arrived"].as_i64().unwrap_or_default() / 1000;
        lines.push(format!("received: {}", rfc3339(seconds)));
        if trace["api"] != "" {
            let stage = format!("{}/{}", written(&trace["api"]), written(&trace["stage"]));
            lines.push(String::new());
            lines.push(format!(
                "To see every phase, repeat the request with the header from: turnpike explain \
                 --allow '{stage}'"
            ));
        }
        return output::lines(lines);
    }
    lines.push(String::new());
    // The last step of a rejected request is not a phase, and only repeats the reason.
    let steps = items(&trace["phases"]).iter();
    for step in steps.filter(|step| step["phase"] != "refusal") {
        let took = format!("{} µs", step["tookMicros"]);
        let (phase, decision) = (written(&step["phase"]), written(&step["decision"]));
        lines.push(format!("{phase:<22} {took:>10}  {decision}"));
    }
    lines.push(String::new());
    for entry in items(&trace["log"]).iter().map(written) {
        // Bodies have line breaks. The indentation keeps their lines from passing as log entries.
        let indented = |(at, line)| format!("{}{line}", if at == 0 { "" } else { "  " });
        lines.extend(entry.lines().enumerate().map(indented));
    }
    output::lines(lines)
}
