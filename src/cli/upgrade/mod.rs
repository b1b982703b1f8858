//! `turnpike upgrade`: what an upgrade changes, and the behavior versions of APIs.

mod api;
mod check;

use std::process::ExitCode;

use clap::{Args, Subcommand};

use super::block_on;

/// Prepare an upgrade, and raise the behavior versions of APIs afterwards.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Sub,
}

#[derive(Subcommand)]
enum Sub {
    Check(check::Arguments),
    Api(api::Arguments),
}

impl Arguments {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        match self.command {
            Sub::Check(arguments) => check::run(arguments),
            Sub::Api(arguments) => block_on(api::run(arguments)).map(|()| ExitCode::SUCCESS),
        }
    }
}

/// Maximum number of affected parts that are listed for people. JSON has all of them.
const MAX_LISTED: usize = 10;

/// The first of some lines, indented, and the number of the others.
fn listed(lines: impl ExactSizeIterator<Item = impl std::fmt::Display>, indent: usize) -> String {
    let omitted = lines.len().saturating_sub(MAX_LISTED);
    let more = (omitted > 0).then(|| format!("and {omitted} more; see --output json"));
    // Names come from users, and must not start a line of their own.
    let lines = lines.take(MAX_LISTED).map(|line| line.to_string().replace(char::is_control, " "));
    lines.chain(more).map(|line| format!("\n{:indent$}{line}", "")).collect()
}
