//! The commands: a node to serve, and a client of the nodes that do.

mod api_summary;
mod apis;
mod apply;
mod audit;
mod backends;
mod canary;
mod canary_view;
#[cfg(test)]
mod chart_schema;
mod cluster;
mod completions;
mod config;
mod connections;
mod convert;
mod counted;
mod deployments;
mod differences;
mod docs;
mod doctor;
mod durations;
mod emulator;
mod endpoint;
mod env;
mod explain;
mod export;
mod failures;
mod feed;
mod function_process;
mod functions;
mod headings;
mod help;
mod import;
mod incomplete;
mod items;
mod keys;
mod log;
mod logs;
#[cfg(test)]
mod manual;
mod migrate;
mod output;
mod petstore;
mod portal;
mod ports;
mod quickstart;
mod remote;
mod rollout_wait;
mod secrets;
mod serve;
mod settings;
mod settings_file;
mod signer;
mod status;
mod template;
mod top;
mod unflagged;
mod upgrade;
mod usage;
mod users;
mod variables;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::{ArgMatches, CommandFactory, FromArgMatches, Parser, Subcommand};

use settings_file::SettingsFile;
use turnpike_apigateway::mistakes::Mistake;

/// A self-hosted implementation of Amazon API Gateway.
///
/// The AWS CLI, the AWS SDKs and Terraform work with Turnpike unchanged. To get started, run
/// `turnpike quickstart`.
#[derive(Parser)]
#[command(name = "turnpike", version, propagate_version = true)]
#[command(mut_subcommands = incomplete::add_flags)]
struct Command {
    #[command(subcommand)]
    command: Sub,
}

/// The commands; the help of each is the description of its arguments.
#[derive(Subcommand)]
enum Sub {
    Quickstart(quickstart::Arguments),
    Serve(Box<serve::Arguments>),
    Config(config::Arguments),
    Doctor(doctor::Arguments),
    Upgrade(upgrade::Arguments),
    Env(env::Arguments),
    Cluster(cluster::Arguments),
    Apply(apply::Apply),
    Diff(apply::Diff),
    Delete(apply::Delete),
    Import(import::Arguments),
    Apis(apis::Arguments),
    Keys(keys::Arguments),
    Export(export::Arguments),
    Migrate(migrate::Arguments),
    Convert(convert::Arguments),
    Docs(docs::Arguments),
    Status(status::Arguments),
    Logs(logs::Arguments),
    Explain(explain::Arguments),
    Failures(failures::Arguments),
    Counted(counted::Arguments),
    Canary(canary::Arguments),
    Deployments(deployments::History),
    Rollback(deployments::Rollback),
    Template(template::Arguments),
    Connections(connections::Arguments),
    Backends(backends::Arguments),
    Functions(functions::Arguments),
    /// Supervise a function process (used internally by nodes).
    #[command(hide = true)]
    FunctionProcess(function_process::Arguments),
    Top(top::Arguments),
    Audit(audit::Arguments),
    Usage(usage::Arguments),
    Portal(portal::Arguments),
    Users(users::Arguments),
    Completions(completions::Completions),
    Man(completions::Manual),
}

/// Carries the command line out. What goes wrong is told in one line, with its causes.
pub fn run() -> ExitCode {
    let words = std::env::args_os().collect();
    let completed = match settings::complete(&Command::command(), words) {
        Ok(completed) => completed,
        Err(error) => {
            output::complain(&error);
            return ExitCode::from(2);
        }
    };
    let parsed = help::arranged(Command::command()).try_get_matches_from(completed.words).and_then(
        |matches| {
            let command = Command::from_arg_matches(&matches)?;
            Ok((command, matches))
        },
    );
    let (command, matches) = match parsed {
        Ok(parsed) => parsed,
        Err(error) if error.use_stderr() => {
            let told = in_one_line(&error.to_string());
            // It speaks of flags that the settings file may have said.
            let said = completed.file.map(|file| file.places_in(&error)).unwrap_or_default();
            output::complain(&anyhow::anyhow!("{told}{said}"));
            return ExitCode::from(2);
        }
        Err(help) => {
            // Help and version go to standard output, in colours on a terminal.
            let _ = help.print();
            return ExitCode::SUCCESS;
        }
    };
    let mistakes = variables::mistakes(&Command::command());
    // `doctor` has the mistakes in its table, and a function's process has the function's variables.
    if !matches!(command.command, Sub::Doctor(_) | Sub::FunctionProcess(_)) {
        for Mistake { problem, remedy, .. } in &mistakes {
            output::mention(format!("turnpike: warning: {problem}; {remedy}"));
        }
    }
    match carry_out(command, &matches, completed.file.as_ref(), mistakes) {
        Ok(_) if output::has_failed() => ExitCode::FAILURE,
        Ok(status) => incomplete::exit_status(status, &matches),
        Err(error) => {
            output::complain(&error);
            // As for a wrong command line: systemd doesn't try these again.
            if serve::is_misconfigured(&error) { ExitCode::from(2) } else { ExitCode::FAILURE }
        }
    }
}

/// `file` is the settings file, if the command takes one and it is given. `mistakes` are those of the
/// environment.
fn carry_out(
    command: Command,
    matches: &ArgMatches,
    file: Option<&SettingsFile>,
    mistakes: Vec<Mistake>,
) -> anyhow::Result<ExitCode> {
    match command.command {
        Sub::Quickstart(arguments) => quickstart::run(arguments),
        Sub::Serve(arguments) => serve::run(*arguments, matches, file, mistakes),
        Sub::Config(arguments) => config::run(&arguments, matches, file),
        Sub::Doctor(arguments) => return doctor::run(arguments, file, &mistakes),
        Sub::Upgrade(arguments) => return arguments.run(),
        Sub::Env(arguments) => env::run(&arguments),
        Sub::Cluster(arguments) => block_on(cluster::run(arguments)),
        Sub::Apply(arguments) => block_on(Box::pin(arguments.run())),
        Sub::Diff(arguments) => return block_on(Box::pin(arguments.run())),
        Sub::Delete(arguments) => block_on(Box::pin(arguments.run())),
        Sub::Import(arguments) => block_on(import::run(arguments)),
        Sub::Apis(arguments) => block_on(arguments.run()),
        Sub::Keys(arguments) => block_on(arguments.run()),
        Sub::Export(arguments) => block_on(export::run(&arguments)),
        Sub::Migrate(arguments) => block_on(Box::pin(arguments.run())),
        Sub::Convert(arguments) => block_on(convert::run(&arguments)),
        Sub::Docs(arguments) => block_on(docs::run(&arguments)),
        Sub::Status(arguments) => return block_on(arguments.run()),
        Sub::Logs(arguments) => block_on(logs::run(&arguments)),
        Sub::Counted(arguments) => block_on(counted::run(&arguments)),
        Sub::Failures(arguments) => block_on(failures::run(&arguments)),
        Sub::Explain(arguments) => block_on(explain::run(&arguments)),
        Sub::Canary(arguments) => block_on(canary::run(arguments)),
        Sub::Deployments(arguments) => block_on(deployments::show(arguments)),
        Sub::Rollback(arguments) => block_on(deployments::roll_back(arguments)),
        Sub::Template(arguments) => template::run(&arguments),
        Sub::Connections(arguments) => block_on(connections::run(arguments)),
        Sub::Backends(arguments) => block_on(arguments.run()),
        Sub::Functions(arguments) => block_on(functions::run(&arguments)),
        Sub::FunctionProcess(arguments) => return Ok(function_process::run(arguments)),
        Sub::Top(arguments) => block_on(top::run(&arguments)),
        Sub::Audit(arguments) => block_on(audit::run(&arguments)),
        Sub::Usage(arguments) => block_on(usage::run(&arguments)),
        Sub::Portal(arguments) => block_on(arguments.run()),
        Sub::Users(arguments) => block_on(arguments.run()),
        Sub::Completions(arguments) => arguments.run(),
        Sub::Man(arguments) => arguments.run(),
    }?;
    Ok(ExitCode::SUCCESS)
}

/// What is wrong with the command line, and what would be right, in one line: without the summary
/// of all flags.
fn in_one_line(error: &str) -> String {
    let lines = error.lines().map(str::trim).filter(|line| !line.is_empty());
    let told: Vec<&str> = lines
        .take_while(|line| !line.starts_with("Usage:"))
        .filter(|line| !line.starts_with("For more"))
        .collect();
    let told = told.join(" ");
    format!("{}; see --help", told.strip_prefix("error: ").unwrap_or(&told))
}

/// Runs a command that only calls nodes, on this thread.
fn block_on<T>(command: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(command)
}

/// The directory that the quickstart keeps its node in.
fn default_data() -> PathBuf {
    PathBuf::from(".turnpike")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_command_line_is_told_in_one_line() {
        for (words, expected) in [
            (
                &["serve", "--gateway", "x"][..],
                "invalid value 'x' for '--gateway <IP:PORT>': expected an IP address and a port, \
                 such as 127.0.0.1:8080; see --help",
            ),
            (&["serve", "--xyzzy"], "unexpected argument '--xyzzy' found; see --help"),
            (
                &["cluster", "status", "--output", "xml"],
                "invalid value 'xml' for '--output <OUTPUT>' [possible values: table, json]; see \
                 --help",
            ),
        ] {
            let error =
                Command::try_parse_from([&["turnpike"], words].concat()).err().expect("refused");
            assert_eq!(in_one_line(&error.to_string()), expected);
        }
    }
}
