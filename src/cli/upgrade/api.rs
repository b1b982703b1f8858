//! `turnpike upgrade api`: shows what another behavior version changes, and then sets it.

use anyhow::Context;
use clap::Args;
use clap::builder::PossibleValuesParser;
use serde_json::{Value, json};

use super::listed;
use crate::endpoint::Admin;
use crate::output::{self, Output};
use crate::remote::encoded;
use turnpike_model::json::{items, text};
use turnpike_model::rest::behavior::BehaviorVersion;

/// Raise the behavior version of an API.
///
/// The command shows what would change for the deployed stages, and asks before it changes anything.
/// Stages get the new version with their next deployment.
#[derive(Args)]
pub(super) struct Arguments {
    /// ID of the API.
    api: String,
    /// Behavior version to set. It can also be an earlier one.
    #[arg(long, value_name = "VERSION", default_value = BehaviorVersion::NEWEST.as_str(),
        value_parser = PossibleValuesParser::new(BehaviorVersion::NAMES))]
    to: String,
    /// Only show what would change.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
    #[command(flatten)]
    admin: Admin,
}

pub(super) async fn run(
    Arguments { api, to, dry_run, yes, output, admin }: Arguments,
) -> anyhow::Result<()> {
    let (remote, path) = (admin.remote()?, format!("/_turnpike/behavior/{}", encoded(&api)));
    let mut shown = remote.get(&path).await?;
    let version = |name: &str| {
        BehaviorVersion::parse(name).with_context(|| {
            format!("unknown behavior version {name}; use the nodes' release of this command")
        })
    };
    let (from, to) = (version(text(&shown["version"]))?, version(&to)?);
    let names: Vec<Value> = from.differences(to).map(|row| json!(row.difference)).collect();
    let changes: Vec<Value> = items(&shown["differences"])
        .iter()
        .filter(|it| names.contains(&it["name"]))
        .cloned()
        .collect();
    if from != to {
        let changes: String = changes.iter().map(|it| describe(it, to > from)).collect();
        let preview =
            format!("API {api} has the behavior version {from}. Version {to} changes:{changes}\n");
        if matches!(output, Output::Table) {
            output::say(preview)
        } else {
            output::mention(preview)
        }
    }
    let is_applied =
        from != to && !dry_run && (yes || output::confirm(&format!("Set version {to}?"))?);
    if is_applied {
        shown = remote.call("PUT", &path, Some(json!({"version": to}))).await?;
    }
    let result = json!({
        "api": api, "from": from, "to": to, "applied": is_applied, "changes": changes,
        "stages": shown["stages"],
    });
    output.print(&result, summary(&shown))
}

fn describe(difference: &Value, is_raised: bool) -> String {
    let [subject, before, after, remedy] =
        ["subject", "before", "after", "remedy"].map(|name| text(&difference[name]));
    let affected = items(&difference["affected"]);
    if affected.is_empty() {
        return format!("\n\n- {subject}: no deployed stage is affected");
    }
    let (now, then) = if is_raised { (before, after) } else { (after, before) };
    let remedy = if is_raised { format!("\n  first: {remedy}") } else { String::new() };
    let affected = listed(affected.iter().map(text), 4);
    format!("\n\n- {subject}\n  now: {now}\n  then: {then}{remedy}\n  affects:{affected}")
}

fn summary(shown: &Value) -> String {
    let others = items(&shown["stages"]).iter().filter(|it| it["version"] != shown["version"]);
    let others = others.map(|it| {
        format!(
            "\nstage {} has {} until its next deployment",
            text(&it["stage"]),
            text(&it["version"])
        )
    });
    let (api, version) = (text(&shown["api"]), text(&shown["version"]));
    format!("API {api} has the behavior version {version}{}", others.collect::<String>())
}
