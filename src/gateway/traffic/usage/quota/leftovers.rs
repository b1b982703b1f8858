//! Tokens that a stopping node of 0.4.0 could not return, usually because its majority had stopped
//! first. They count as used until the next process returns them from its file.
//!
//! A leftover applies only if the node has recorded nothing else for its key since. It therefore never
//! counts twice: not after a late commit, a downgrade, or a second reading of the file.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use serde::Deserialize;

use crate::usage::days::day::{Day, date};
use crate::usage::host::Host;
use turnpike_catalog::{Documents, Edit, Error, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::Usage;
use turnpike_observe::job_failed;

/// Maximum number of leftovers in a commit.
const MAX_BATCH: usize = 500;
/// Delay before another attempt to return leftovers.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// One line of the file.
#[derive(Deserialize, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Leftover {
    plan: UsagePlanId,
    key: ApiKeyId,
    day: Day,
    tokens: u64,
    node: u64,
    /// The numbers of the node's last batch and last lease in the key's usage.
    posted: Option<u64>,
    leased: Option<u64>,
    /// The sum of the grants in that usage.
    granted: i64,
}

fn granted(usage: &Usage) -> i64 {
    usage.days.values().fold(0, |sum, day| sum.wrapping_add(day.granted))
}

/// Reads the file's leftovers, sorted.
pub(crate) fn load(file: &Path) -> Option<Vec<Leftover>> {
    let lines = fs::read(file)
        .inspect_err(|error| {
            if error.kind() != io::ErrorKind::NotFound {
                tracing::warn!(%error, ?file, "failed to read unused quota tokens");
            }
        })
        .ok()?;
    // A line is incomplete if the node was killed while it wrote the file.
    let mut all =
        Vec::from_iter(lines.split(|byte| *byte == b'\n').flat_map(serde_json::from_slice));
    all.sort_unstable();
    Some(all)
}

/// Returns the file's leftovers as soon as the cluster is available, and then deletes the file.
pub(crate) async fn return_saved(host: &impl Host, file: PathBuf, all: Vec<Leftover>) {
    // A batch that conflicts is halved, so that one busy key does not hold up the others.
    let mut batches = Vec::from_iter(all.chunks(MAX_BATCH));
    while let Some(batch) = batches.pop() {
        match record(host, batch).await {
            Ok(()) => {}
            Err(Error::Conflict { .. }) => batches.extend(batch.chunks(batch.len().div_ceil(2))),
            Err(error) => {
                job_failed!("quota-tokens", %error, "failed to return the quota tokens of the last stop");
                batches.push(batch);
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
    let _ = fs::remove_file(file);
}

/// Returns sorted leftovers in one commit.
async fn record(host: &impl Host, leftovers: &[Leftover]) -> Result<(), Error> {
    host.fresh().await?;
    let (node, number) = (host.node(), host.random());
    let edit = host.read(|documents| edit(documents, leftovers, node, number))?;
    if let Some(edit) = edit {
        host.commit(edit).await?;
    }
    Ok(())
}

fn edit(
    documents: &Documents<'_>,
    leftovers: &[Leftover],
    node: u64,
    number: u64,
) -> Result<Option<Edit>, Error> {
    let dated = leftovers.iter().filter_map(|it| Some((date(it.day)?, it)));
    let named =
        Vec::from_iter(dated.map(|(date, it)| (keys::usage(&it.plan, &it.key, date), date, it)));
    let mut edit = None;
    for group in named.chunk_by(|one, next| one.0.as_str() == next.0.as_str()) {
        let name = &group[0].0;
        let Some(found) = documents.get(name)? else { continue };
        let mut usage = found.value.clone();
        // A backup has deducted the unspent tokens already, and has removed their holders.
        let (was_held, posted) =
            (usage.held.contains_key(&node), usage.posted.insert(node, number));
        for (_, date, leftover) in group {
            if was_held && (leftover.node, leftover.posted) == (node, posted) {
                let day = usage.days.entry(date.day()).or_default();
                day.used = day.used.saturating_sub(leftover.tokens);
                // `UpdateUsage` has set the remaining requests while these tokens counted as used.
                if granted(&found.value) != leftover.granted {
                    day.granted = day.granted.saturating_sub_unsigned(leftover.tokens);
                }
                if usage.leased.get(&node) == leftover.leased.as_ref() {
                    usage.held.remove(&node);
                }
            }
        }
        if usage.days != found.value.days {
            edit = Some(edit.unwrap_or_else(Edit::new).update(name, &found, &usage));
        }
    }
    Ok(edit)
}
