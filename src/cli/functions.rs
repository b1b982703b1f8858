//! `turnpike functions`: what the functions of a cluster print.

use anyhow::Context;
use clap::{Args, Subcommand};
use serde_json::Value;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::endpoint::Admin;
use super::output;
use super::remote::encoded;

/// Show function logs.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    admin: Admin,
}

#[derive(Subcommand)]
enum Command {
    /// Print the most recent lines of a function's log, from all nodes.
    Log {
        /// Name of the function.
        function: String,
    },
}

pub(super) async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let remote = arguments.admin.remote()?;
    let Command::Log { function } = &arguments.command;
    let target = format!("/_turnpike/functions/{}/log", encoded(function));
    let told = remote.call("GET", &target, None).await?;
    for line in told["lines"].as_array().into_iter().flatten() {
        output::say(shown(line)?);
    }
    Ok(())
}

fn shown(line: &Value) -> anyhow::Result<String> {
    let millis =
        line["timestamp"].as_i64().context("the node returned a log line without a timestamp")?;
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(millis) * 1_000_000)?
        .format(&Rfc3339)?;
    Ok(format!("{time} {}", line["message"].as_str().unwrap_or_default()))
}
