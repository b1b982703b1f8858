//! `turnpike explain`: why a request was answered as it was.

use anyhow::bail;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::apis::find_typed;
use super::endpoint::Admin;
use super::output;
use super::remote::{Remote, encoded};
use turnpike_model::json::written;

/// Show a request trace: what each phase decided and how long it took.
///
/// A request is traced if its method has data tracing enabled (the stage setting
/// logging/dataTrace), or if it carries the header that --allow prints. Each node keeps its last
/// 100 request traces per stage. You can look up a trace through any node.
#[derive(Args)]
pub(super) struct Arguments {
    /// Request ID, from the x-amzn-RequestId or apigw-requestid response header, or from the
    /// requestId field of a WebSocket message.
    #[arg(required_unless_present = "allow", conflicts_with = "allow")]
    request: Option<String>,
    /// Print a header that enables tracing for requests to this stage. API is an ID or a name.
    #[arg(long, value_name = "API/STAGE")]
    allow: Option<String>,
    /// Lifetime of the header, up to one day.
    #[arg(long, value_name = "MINUTES", default_value_t = 10,
        value_parser = clap::value_parser!(i64).range(1..=1440))]
    valid_minutes: i64,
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
        return allow(&remote, place, arguments.valid_minutes).await;
    }
    let request = encoded(arguments.request.as_deref().unwrap_or_default());
    let told = remote.call("GET", &format!("/_turnpike/requests/{request}"), None).await?;
    match arguments.output {
        Output::Json => output::json(&told)?,
        Output::Text => output::say(text(&told)),
    }
    Ok(())
}

async fn allow(remote: &Remote, place: &str, minutes: i64) -> anyhow::Result<()> {
    let Some((api, stage)) = place.rsplit_once('/') else {
        bail!("invalid value '{place}' for --allow: expected API/STAGE")
    };
    let (kind, api) = find_typed(remote, api).await?;
    // So that a wrong name is told here.
    remote.call("GET", &format!("{}/stages/{}", kind.path(&api), encoded(stage)), None).await?;
    let asked = json!({"restApiId": api, "stageName": stage, "validSeconds": minutes * 60});
    let pass = remote.call("POST", "/_turnpike/explain", Some(asked)).await?;
    let part = |name: &str| pass[name].as_str().unwrap_or_default().to_owned();
    output::say(format!("{}: {}", part("header"), part("value")));
    Ok(())
}

/// The trace, for people.
fn text(told: &Value) -> String {
    let trace = &told["story"];
    let mut lines = vec![format!(
        "{} {} on {}/{} ({}), node {}: {} in {} µs",
        written(&trace["verb"]),
        written(&trace["path"]),
        written(&trace["api"]),
        written(&trace["stage"]),
        written(&trace["side"]),
        told["node"],
        trace["status"],
        trace["tookMicros"],
    )];
    if let Some(refusal) = trace["refusal"].as_object() {
        let (kind, reason) = (written(&refusal["responseType"]), written(&refusal["reason"]));
        lines.push(format!("rejected, {kind}: {reason}"));
    }
    lines.push(String::new());
    for step in trace["phases"].as_array().into_iter().flatten() {
        let took = format!("{} µs", step["tookMicros"]);
        let (phase, decision) = (written(&step["phase"]), written(&step["decision"]));
        lines.push(format!("{phase:<22} {took:>10}  {decision}"));
    }
    lines.push(String::new());
    for entry in trace["log"].as_array().into_iter().flatten().map(written) {
        // Bodies have line breaks. The indentation keeps their lines from passing as log entries.
        let indented = |(at, line)| format!("{}{line}", if at == 0 { "" } else { "  " });
        lines.extend(entry.lines().enumerate().map(indented));
    }
    output::lines(lines)
}
