//! `turnpike cluster …`: the members, and changes of them; backups.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use turnpike_cluster::{MAX_VALIDITY, Repaired};

use super::endpoint::Admin;
use super::output::Output;
use super::remote::{Remote, STATUS};
use super::{backup, cluster_status, drain, encryption, members};
use turnpike_identity::sigv4;
use turnpike_model::json::text;

/// Show and change the members of a cluster; back up and restore its documents.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    admin: Admin,
    /// How to print the answer.
    #[arg(long, global = true, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Subcommand)]
enum Command {
    /// Show whether the cluster can commit changes, and each member's role, last applied log entry,
    /// release level and round-trip time.
    Status {
        /// Exit with status 1 if the node has no majority, changes are stalled, or a member does
        /// not respond or is far behind.
        #[arg(long)]
        check: bool,
    },
    /// Print a token with which one node can join, once, without the cluster's secret: start the
    /// node with --join and with the token in TURNPIKE_JOIN_TOKEN. Keep the token secret until
    /// then.
    Token {
        /// How long the token can be used; at most a day.
        #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=MAX_VALIDITY.as_secs() / 60))]
        valid_minutes: u64,
    },
    /// Give a learner a vote.
    Promote {
        /// The node's number, address, or name, such as turnpike-4 of turnpike-4.peers:9400.
        node: String,
    },
    /// Remove a member for good.
    Remove {
        /// The node's number, address, or name, such as turnpike-4 of turnpike-4.peers:9400.
        node: String,
    },
    /// Have a node end, and leave its cluster for good.
    ///
    /// The node that is asked (--admin-url, by default the one on this machine) hands leadership
    /// over, closes its WebSocket connections, finishes its requests, is removed from the members,
    /// and ends with success. It refuses if the others would have no majority. The last member ends
    /// and keeps its data. The data directory of a node that has left can be used for a new one.
    Leave {
        /// Leave when the node is told to stop, and not now. That includes a restart.
        #[arg(long)]
        when_stopped: bool,
        /// Take --when-stopped back.
        #[arg(long, conflicts_with = "when_stopped")]
        undo: bool,
    },
    /// Take a node out of service while it runs, before it is upgraded or removed.
    ///
    /// The node reports that it is not ready (/health/ready), hands over leadership, takes no new
    /// WebSocket connections, and closes those that it has with 1001. The command ends when none is
    /// left; the drain continues if the command is interrupted. Requests that still reach the node
    /// are answered. It stays drained until it is restarted.
    Drain {
        /// The node's number, address, or name, such as turnpike-4 of turnpike-4.peers:9400.
        node: String,
        /// Seconds over which its WebSocket connections are closed, one after the other; without it
        /// the node's own --websocket-drain-seconds. At least twenty are closed a second, so a few
        /// connections take less time.
        #[arg(long, value_parser = clap::value_parser!(u32).range(..=3600))]
        over_seconds: Option<u32>,
        /// Let the node serve again.
        #[arg(long, conflicts_with = "over_seconds")]
        undo: bool,
    },
    /// Protect the cluster's secrets with the operator's new key, while all nodes run.
    ///
    /// Give all nodes the new key first, in the file or by the command that their settings name,
    /// and leave the former key in the line below: a node that starts before this is done needs it.
    /// This has them read both again, and changes nothing if a live one lacks the new key.
    Rekey,
    /// Write all documents of the cluster, and the packages of its functions, into a file, while it
    /// works.
    ///
    /// The file holds everything that was acknowledged before, on any node. Secrets in it are
    /// encrypted with the operator's key, or else with the cluster's secret. Neither is in it: keep
    /// both as well.
    Backup {
        /// The file to write; readable by its owner alone.
        file: PathBuf,
        /// Replace the file if it exists.
        #[arg(long)]
        force: bool,
    },
    /// Check a whole backup; no node is needed.
    Verify {
        /// The backup.
        file: PathBuf,
    },
    /// Restore a backup into an empty cluster.
    ///
    /// The cluster must be a new one, started on empty data directories. It keeps its own members
    /// and root credentials. An interrupted restore can be run again; until it is finished, nothing
    /// else can be changed.
    Restore {
        /// The backup.
        file: PathBuf,
    },
    /// Move a damaged store aside, so that the node can join again as a new one. Run it on the
    /// node's machine while the node is stopped.
    Repair {
        /// The node's data directory.
        #[arg(long, env = "TURNPIKE_DATA")]
        data: PathBuf,
    },
}

pub(super) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let (remote, output) = (|| arguments.admin.remote(), arguments.output);
    let (response, describe): (Value, fn(&Value) -> String) = match &arguments.command {
        Command::Status { check } => {
            let status = remote()?.call("GET", STATUS, None).await?;
            output.print(&status, cluster_status::table(&status))?;
            return if *check { cluster_status::check(&status) } else { Ok(()) };
        }
        Command::Token { valid_minutes } => {
            let asked = json!({"validSeconds": valid_minutes * 60});
            let made = remote()?.call("POST", "/_turnpike/cluster/token", Some(asked)).await?;
            return output.print(&made, text(&made["token"]));
        }
        Command::Rekey => {
            (remote()?.call("POST", "/_turnpike/cluster/rekey", None).await?, encryption::rekeyed)
        }
        Command::Promote { node } => {
            return change(&arguments, node, "promote", "has a vote").await;
        }
        Command::Remove { node } => {
            return change(&arguments, node, "remove", "is no longer a member").await;
        }
        Command::Leave { when_stopped, undo } => {
            (leave(&remote()?, *when_stopped, *undo).await?, left)
        }
        Command::Drain { node, over_seconds, undo } => {
            let remote = remote()?;
            let node = members::find(&remote, node).await?;
            match undo {
                true => (drain::undo(&remote, node).await?, drain::told),
                false => (drain::make(&remote, node, *over_seconds).await?, drain::told),
            }
        }
        Command::Backup { file, force } => {
            (backup::make(&remote()?, file, *force).await?, backup::table)
        }
        Command::Verify { file } => (backup::verify(file)?, backup::table),
        Command::Restore { file } => (backup::restore(&remote()?, file).await?, backup::restored),
        Command::Repair { data } => return repair(data, output),
    };
    output.print(&response, describe(&response))
}

/// Needs no other node: the one that is repaired is down, and the others need not be up.
fn repair(data: &Path, output: Output) -> anyhow::Result<()> {
    let Repaired { aside, node, has_secret } = turnpike_cluster::repair(data)?;
    let was =
        node.map_or("a node whose number can't be read".to_owned(), |it| format!("node {it}"));
    let number = node.map_or("N".to_owned(), |it| it.to_string());
    let secret = if has_secret { "; the cluster's secret stays here" } else { "" };
    let text = format!(
        "moved the damaged store of {was} to {}{secret}\n\
         next, start it again: turnpike serve --data {} --join ADDRESS …\n\
         it joins under a new number, and takes its former place once it has everything\n\
         if its address is another one now, let the others forget the old one: \
         turnpike cluster remove {number}",
        aside.display(),
        data.display()
    );
    output.print(&json!({"aside": aside, "node": node}), text)
}

/// Changes the membership of a node.
async fn change(arguments: &Arguments, node: &str, action: &str, done: &str) -> anyhow::Result<()> {
    let remote = arguments.admin.remote()?;
    let node = members::find(&remote, node).await?;
    remote.call("POST", &format!("/_turnpike/cluster/members/{node}/{action}"), None).await?;
    arguments.output.print(&json!({ "node": node }), format!("node {node} {done}"))
}

/// Has the node that is asked leave; it answers when it has, however long its drains take.
async fn leave(remote: &Remote, when_stopped: bool, undo: bool) -> anyhow::Result<Value> {
    let asked = json!({ "whenStopped": when_stopped, "undo": undo }).to_string();
    let hash = sigv4::hex_sha256(asked.as_bytes());
    remote.upload("/_turnpike/cluster/leave", &hash, asked.into()).await
}

/// What came of it, in words.
fn left(answer: &Value) -> String {
    let node = &answer["node"];
    match answer["state"].as_str() {
        Some("last") => format!("node {node} was the last member; it ends, and keeps its data"),
        Some("stays") => format!("node {node} stays in the cluster when it is told to stop"),
        Some("when-stopped") => format!("node {node} leaves the cluster when it is told to stop"),
        _ => format!("node {node} has left the cluster, and ends"),
    }
}
