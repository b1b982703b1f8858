//! `turnpike audit`: who has changed what, and whether the files of trails are as they were written.

use std::path::PathBuf;

use anyhow::{Context, ensure};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::endpoint::Admin;
use super::output::{self, Output, Progress, table};
use super::remote::encoded;
use turnpike_audit::{Expected, files_in};
use turnpike_model::json::items;

/// Show the audit trail of changes and denied calls, newest first.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Show only calls by this user or session.
    #[arg(long, value_name = "NAME", group = "attribute")]
    user: Option<String>,
    /// Show only calls to this operation, such as DeleteRestApi.
    #[arg(long, value_name = "NAME", group = "attribute")]
    operation: Option<String>,
    /// Show only changes to the resource with this ID or name.
    #[arg(long, group = "attribute")]
    resource: Option<String>,
    /// Maximum number of events to show.
    #[arg(long, value_name = "N", default_value_t = 50)]
    limit: usize,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Subcommand)]
enum Command {
    Verify(Verify),
}

/// Verify that no file of a trail was modified, removed or added.
#[derive(Args)]
struct Verify {
    /// A bucket's subdirectory of --audit-directory, or a local copy of an S3 bucket.
    directory: PathBuf,
    /// Name of the bucket, if it differs from the directory's name.
    #[arg(long, value_name = "NAME")]
    bucket: Option<String>,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

pub(super) async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    match &arguments.command {
        Some(Command::Verify(arguments)) => verify(arguments).await,
        None => list(arguments).await,
    }
}

async fn list(arguments: &Arguments) -> anyhow::Result<()> {
    let remote = arguments.admin.remote()?.of_service("cloudtrail");
    let attributes = [
        ("Username", &arguments.user),
        ("EventName", &arguments.operation),
        ("ResourceName", &arguments.resource),
    ];
    let attributes = attributes
        .iter()
        .filter(|(_, value)| value.is_some())
        .map(|(key, value)| json!({"AttributeKey": key, "AttributeValue": value}));
    let (mut input, mut events) =
        (json!({"LookupAttributes": attributes.collect::<Value>()}), Vec::new());
    loop {
        let page = remote.operation("CloudTrail_20131101.LookupEvents", &input).await?;
        events.extend(items(&page["Events"]).iter().cloned());
        input["NextToken"] = page["NextToken"].clone();
        if events.len() >= arguments.limit || input["NextToken"].is_null() {
            break;
        }
    }
    events.truncate(arguments.limit);
    let head = ["TIME", "WHO", "FROM", "OPERATION", "RESULT", "CHANGED"];
    let rows: Vec<_> = events.iter().map(row).collect();
    arguments.output.print(&events.iter().map(record).collect::<Value>(), table(&head, &rows))
}

fn record(event: &Value) -> Value {
    serde_json::from_str(event["CloudTrailEvent"].as_str().unwrap_or_default()).unwrap_or_default()
}

fn row(event: &Value) -> Vec<String> {
    let record = record(event);
    let changed = items(&event["Resources"]).iter().filter_map(|it| it["ResourceName"].as_str());
    let cells = [
        &record["eventTime"],
        &event["Username"],
        &record["sourceIPAddress"],
        &record["eventName"],
    ]
    .map(|it| it.as_str().unwrap_or("-"));
    let end =
        [record["errorCode"].as_str().unwrap_or("done"), &changed.collect::<Vec<_>>().join(" ")];
    cells.into_iter().chain(end).map(str::to_owned).collect()
}

async fn verify(Verify { directory, bucket, admin, output }: &Verify) -> anyhow::Result<()> {
    let files =
        files_in(directory).with_context(|| format!("can't list {}", directory.display()))?;
    let folder =
        directory.canonicalize()?.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let bucket = bucket.as_ref().unwrap_or(&folder);
    let target = format!("/_turnpike/digests/{}", encoded(bucket));
    let expected = admin.remote()?.get(&target).await?;
    let expected: Expected = serde_json::from_value(expected)?;
    ensure!(
        !expected.is_empty(),
        "no trail has written to the bucket {bucket} yet; use --bucket to specify a different \
         bucket"
    );
    let (progress, all) = (Progress::new(), files.len());
    let report = turnpike_audit::verify(directory, files, expected, move |report| {
        progress.show(format!("{} of {all} files", report.digests + report.logs))
    });
    let problems = report.problems.iter().map(|(file, problem)| format!("{file} {problem}"));
    let intact = format!("{} digests and {} logs are intact", report.digests, report.logs);
    output.print(&report, output::lines(problems.chain([intact])))?;
    ensure!(report.problems.is_empty(), "{} files failed verification", report.problems.len());
    Ok(())
}
