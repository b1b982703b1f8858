//! `turnpike explain`: why a request was answered as it was.

use anyhow::bail;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::apis::find_typed;
use super::endpoint::Admin;
use super::output;
use super::remote::{Remote, encoded};
use turnpike_model::json::written;

/// Show why a request was answered as it was: what each phase decided, and how long it took.
///
/// Traces are kept for methods whose data trace is on (the stage's setting logging/dataTrace), and
/// for requests that show a pass: see --allow. The last hundred of each stage are kept, on the node
/// that answered; any node finds them.
#[derive(Args)]
pub(super) struct Arguments {
    /// The request's id, which its answer has in x-amzn-RequestId or apigw-requestid, and a frame of
    /// a WebSocket connection in requestId.
    #[arg(required_unless_present = "allow", conflicts_with = "allow")]
    request: Option<String>,
    /// Print a header instead, with which the requests of a stage's callers are traced: API/STAGE,
    /// the API by id or name.
    #[arg(long, value_name = "API/STAGE")]
    allow: Option<String>,
    /// How long the header is valid; at most a day.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(i64).range(1..=1440))]
    valid_minutes: i64,
    #[command(flatten)]
    admin: Admin,
    /// How to print the trace.
    #[arg(long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum Output {
    /// For people.
    Text,
    /// For scripts.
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
        bail!("--allow wants API/STAGE, not {place}")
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
        lines.push(format!("refused, {kind}: {reason}"));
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
