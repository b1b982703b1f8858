//! `turnpike upgrade check`: reads a backup or a running cluster, and lists what an upgrade changes.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::Args;
use serde_json::{Value, json};
use turnpike_cluster::backup;

use super::listed;
use crate::cluster::backup::download;
use crate::endpoint::Admin;
use crate::output::{self, Output};
use crate::remote::{Remote, STATUS};
use crate::{block_on, serve};
use turnpike_control::bodies::DEFAULT_BUDGET;
use turnpike_model::json::{items, text};
use turnpike_upgrade::{
    CatalogBudget, Evidence, Finding, Inventory, MemberProblems, NodeSettings, Outbound, Release,
    Severity, Subject,
};

/// The exit status if a finding needs action. A failure of the check itself has the status 1.
const NEEDS_ACTION: u8 = 3;

/// List what will behave differently after an upgrade to this release.
///
/// Run the new binary with the settings and the environment that the upgraded nodes will have. It
/// downloads a backup from the running cluster, or reads one from a file, and changes nothing. The
/// exit status is 3 if a finding needs action.
#[derive(Args)]
#[group(skip)]
pub(super) struct Arguments {
    /// Read this backup instead of a running cluster.
    #[arg(long, value_name = "FILE")]
    backup: Option<PathBuf>,
    /// Skip the check if all nodes already run this release.
    #[arg(long, conflicts_with = "backup")]
    if_older: bool,
    /// Exit with status 0 even if a finding needs action.
    #[arg(long)]
    accept_findings: bool,
    /// Memory of the smallest node, from which default budgets follow [default: this machine's].
    #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u64).range(1..1 << 30))]
    node_memory_mib: Option<u64>,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
    #[command(flatten)]
    node: Admin,
    #[command(flatten)]
    serve: Box<serve::Arguments>,
}

/// The contents of a backup.
#[derive(Default)]
struct Contents {
    /// The version of the node that made the backup.
    release: String,
    inventory: Inventory,
    evidence: Evidence,
    /// The keys of the served deployments that need a second pass. They precede their stages in a backup.
    missing: BTreeSet<String>,
}

pub(super) fn run(arguments: Arguments) -> anyhow::Result<ExitCode> {
    let accepts = arguments.accept_findings;
    let needs_action = block_on(check(arguments))?;
    if !needs_action || accepts {
        return Ok(ExitCode::SUCCESS);
    }
    output::mention(
        "After you have dealt with the findings, pass --accept-findings to continue. With Helm, set \
         upgradeCheck.acceptFindings=true.",
    );
    Ok(NEEDS_ACTION.into())
}

/// Prints the findings, and returns whether one needs action.
async fn check(arguments: Arguments) -> anyhow::Result<bool> {
    let Arguments { backup, if_older, node_memory_mib, output, node, serve, .. } = arguments;
    let mut listeners = vec![serve.admin, serve.metrics, serve.cluster];
    listeners.extend(serve.tls_admin.into_iter().chain(serve.tls_metrics));
    let mut releases = Vec::new();
    let mut problems = MemberProblems::default();
    let mut member_count = 0;
    let contents = if let Some(file) = &backup {
        load(async |contents| {
            let input =
                File::open(file).with_context(|| format!("can't open {}", file.display()))?;
            read(input, contents).with_context(|| format!("invalid backup {}", file.display()))
        })
        .await?
    } else {
        let remote = node.remote()?;
        // The backup user may not read the status, and the check works without it.
        let status = remote.get(STATUS).await.unwrap_or_default();
        let members = items(&status["members"]);
        releases.extend(members.iter().filter_map(|it| it["release"].as_str().map(str::to_owned)));
        if if_older
            && !releases.is_empty()
            && releases.iter().all(|it| it == env!("CARGO_PKG_VERSION"))
        {
            let result = json!({"from": releases[0], "to": releases[0], "needsAction": false, "findings": []});
            output.print(&result, "All nodes already run this release.")?;
            return Ok(false);
        }
        member_count = members.len();
        problems = member_problems(&status);
        listeners = of_members(&remote, members, &listeners);
        load(async |contents| fetch(&remote, contents).await).await?
    };
    releases.push(contents.release);
    let from = releases.into_iter().min_by_key(|it| Release::of(it)).unwrap_or_default();
    let nodes = node_settings(*serve, node_memory_mib, listeners, member_count);
    let (origins, release) = (contents.evidence.origins().unwrap_or_default(), Release::of(&from));
    let findings =
        turnpike_upgrade::check(&contents.inventory, &origins, release, &nodes, &problems).await?;
    let urgent = findings.iter().filter(|it| it.severity < Severity::Notice).count();
    // 0.2.0 reports the version 0.1.0.
    let from = if release == Release::V0_2 { "0.2.0 or earlier" } else { &from };
    let to = env!("CARGO_PKG_VERSION");
    let described: String = findings.iter().map(describe).collect();
    output.print(
        &json!({"from": from, "to": to, "needsAction": urgent > 0, "findings": findings}),
        format!(
            "Upgrade from {from} to {to}{described}\n\n{urgent} of {} findings need action.",
            findings.len()
        ),
    )?;
    Ok(urgent > 0)
}

fn node_settings(
    serve: serve::Arguments,
    memory_mib: Option<u64>,
    listeners: Vec<SocketAddr>,
    member_count: usize,
) -> NodeSettings {
    // The defaults of both budgets follow a quarter of the node's memory.
    let quarter = memory_mib.map_or_else(serve::memory_for_bodies, |mib| (mib << 20) / 4);
    NodeSettings {
        is_public_url_secure: serve.public_url.map(|url| url.endpoint("api").scheme == "https"),
        has_several_members: member_count > 1,
        has_tls: serve.tls_gateway.is_some(),
        has_trusted_proxies: !serve.trusted_proxies.is_empty(),
        has_proxy_protocol: serve.proxy_protocol,
        has_lower_control_budget: serve.control_bodies_mib.is_none() && quarter < DEFAULT_BUDGET,
        catalog_budget: match (serve.catalog_mib, memory_mib) {
            (Some(mib), _) => CatalogBudget::Stated(mib << 20),
            (None, Some(_)) => CatalogBudget::Stated(quarter),
            (None, None) => CatalogBudget::Assumed(quarter),
        },
        has_emulator: serve.aws_endpoint.is_some(),
        keeps_buckets: serve.keep_buckets,
        further_actions: Vec::new(),
        outbound: Outbound {
            reaches_private_apis: serve.outbound.integrations_reach_private_apis,
            destinations: serve.outbound.destinations(),
            listeners: Some(listeners),
        },
    }
}

fn member_problems(status: &Value) -> MemberProblems {
    let members = items(&status["members"]);
    let down = members.iter().filter(|member| member["live"] == false);
    let learners = members.iter().filter(|member| member["role"] == "learner");
    let learners: Vec<_> = learners.filter_map(|member| member["id"].as_u64()).collect();
    let minority_of_voters = (members.len() - learners.len()) / 2;
    let can_outvote = (learners.len() + minority_of_voters) * 2 > members.len();
    // Earlier releases report this only as text.
    let is_expected = |problem: &Value| text(problem).starts_with("another cluster's node at ");
    let is_expected = items(&status["health"]["problems"]).iter().any(is_expected);
    MemberProblems {
        down: down.filter_map(|member| member["id"].as_u64()).collect(),
        outvoting: if can_outvote { learners } else { Vec::new() },
        expected_elsewhere: status["node"]["id"].as_u64().filter(|_| is_expected),
    }
}

/// Reads a backup in one pass, or in two if it has many deployments.
async fn load(
    pass: impl AsyncFn(Contents) -> anyhow::Result<Contents>,
) -> anyhow::Result<Contents> {
    let mut contents = pass(Contents::default()).await?;
    contents.missing = contents.inventory.missing()?;
    if contents.missing.is_empty() {
        return Ok(contents);
    }
    let contents = pass(contents).await.context(
        "failed to read the backup a second time; one with many deployments can't come from a pipe",
    )?;
    if let Some(key) = contents.inventory.missing()?.first() {
        anyhow::bail!("the deployment {key} was deleted during the check; run the check again");
    }
    Ok(contents)
}

fn read(input: impl Read, mut contents: Contents) -> Result<Contents, backup::Error> {
    let summary = backup::inspect(input, |key, value| {
        if contents.missing.is_empty() {
            contents.inventory.add(key, value);
            contents.evidence.add(key, value);
        } else if contents.missing.contains(key) {
            contents.inventory.insert(key, value);
        }
    })?;
    Ok(Contents { release: summary.header.release, ..contents })
}

/// Reads a backup while it is downloaded. It has secrets and may be large, so it is never stored.
async fn fetch(remote: &Remote, contents: Contents) -> anyhow::Result<Contents> {
    let (input, mut pipe) = io::pipe()?;
    let reading = tokio::task::spawn_blocking(move || read(input, contents));
    // If the reader has stopped, its own error is the cause.
    let write = move |piece: &[u8]| {
        let _ = pipe.write_all(piece);
        Ok(())
    };
    download(remote, write).await?;
    reading.await?.context("the node sent an invalid backup; run the check again")
}

/// The internal listeners of all members, if they have the same ports as the `own` ones.
fn of_members(remote: &Remote, members: &[Value], own: &[SocketAddr]) -> Vec<SocketAddr> {
    let admin = remote.endpoint().split_once("://").map(|(_, authority)| authority);
    let known = members.iter().map(|member| text(&member["address"])).chain(admin);
    let known: Vec<_> = known.flat_map(|it| it.to_socket_addrs().into_iter().flatten()).collect();
    let assumed =
        known.iter().flat_map(|host| own.iter().map(|it| SocketAddr::new(host.ip(), it.port())));
    assumed.chain(known.iter().chain(own).copied()).collect()
}

fn describe(Finding { check, severity, message, remedy, subjects }: &Finding) -> String {
    let label = match severity {
        Severity::Access => "CAN LET SOMEONE IN",
        Severity::Action => "ACTION",
        Severity::Notice => "NOTICE",
    };
    let title = |Subject { kind, id, name, .. }: &Subject| match name {
        Some(name) => format!("{kind} {id} ({name})"),
        None => format!("{kind} {id}"),
    };
    // A subject that needs action is never left out.
    let subjects =
        if *severity == Severity::Notice && subjects.iter().all(|it| it.details.is_empty()) {
            listed(subjects.iter().map(title), 4)
        } else {
            let lines = |it| listed([title(it)].iter(), 4) + &listed(it.details.iter(), 6);
            subjects.iter().map(lines).collect()
        };
    format!("\n\n{label}: {check}\n  {message}\n  {remedy}{subjects}")
}
