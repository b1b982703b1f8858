//! Has all secrets encrypted with the current key, in the background: the data key, or else the key
//! of the cluster secret in use.
//!
//! The node that leads does it, in small transactions. What is done stands in the secrets
//! themselves: whoever leads next goes on from there. Secrets that were written meanwhile with a
//! former key, or came with a backup, are found by a later walk.

use std::time::{Duration, Instant};

use serde::Serialize;

use super::members::{Holder, told};
use turnpike_catalog::{Error, Protection, SecretWalk};
use turnpike_observe::job_failed;
use turnpike_observe::metrics;

/// Interval between looks whether this node is to do something, and between walks while it does.
const BUSY: Duration = Duration::from_secs(1);
/// Interval between walks of the node that leads when nothing is left.
const IDLE: Duration = Duration::from_secs(60);

/// The secrets that are not encrypted with the data key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub(super) struct Left {
    /// Secrets that are still to be encrypted again.
    pub(super) left: usize,
    /// Secrets that can't be decrypted here: they came with another cluster's backup.
    pub(super) unreadable: usize,
}

/// Runs until the node ends.
pub(super) async fn run(holder: Holder) {
    let (mut waiting, mut is_busy) = (String::new(), false);
    loop {
        let leads = holder.cluster.leads();
        if !leads {
            metrics::gauge_of(metrics::OUTDATED_SECRETS).set(0.0);
        }
        let secret = holder.cluster.secret_state().current;
        let is_done = leads
            && round(&holder, &mut waiting, &mut is_busy).await.unwrap_or_else(|error| {
                // As while a backup is restored, or without a majority.
                job_failed!("encryption", %error, "postponed the re-encryption of secrets");
                false
            });
        let due = Instant::now() + if is_done { IDLE } else { BUSY };
        while Instant::now() < due && holder.cluster.secret_state().current == secret {
            tokio::time::sleep(BUSY).await;
        }
    }
}

/// Does what can be done now; returns whether nothing is left.
async fn round(holder: &Holder, waiting: &mut String, is_busy: &mut bool) -> Result<bool, Error> {
    let key = match holder.catalog.protection()? {
        Protection::ClusterSecret => {
            begin(holder, waiting).await?;
            if !holder.catalog.has_inherited_keys() {
                return Ok(holder.catalog.operator_keys().is_none());
            }
            "new cluster secret"
        }
        // This node can't encrypt anything, and is about to end.
        Protection::Locked(_) => return Ok(false),
        Protection::OperatorKey(_) => "encryption key",
    };
    let Left { left, unreadable } = count(holder).await?;
    metrics::gauge_of(metrics::OUTDATED_SECRETS).set(left as f64);
    if left > 0 {
        tracing::info!(left, "re-encrypting secrets with the {key}");
        *is_busy = true;
        renew(holder).await?;
    } else if std::mem::take(is_busy) {
        tracing::info!(unreadable, "all secrets are encrypted with the {key}");
    }
    Ok(left == 0)
}

/// Makes the data key once all members have the operator's key, and says for whom it waits.
pub(super) async fn begin(holder: &Holder, waiting: &mut String) -> Result<(), Error> {
    let Some(keys) = holder.catalog.operator_keys() else { return Ok(()) };
    let lacking = told(&holder.lacking(keys.id(), false).await);
    if !lacking.is_empty() {
        if *waiting != lacking {
            let key = keys.id();
            tracing::info!(
                key,
                lacking,
                "waiting for all nodes to have the encryption key before using it"
            );
            *waiting = lacking;
        }
        return Ok(());
    }
    holder.catalog.make_data_key().await?;
    Ok(())
}

/// Encrypts all secrets again that need it. The next walk finds those that were changed meanwhile.
async fn renew(holder: &Holder) -> Result<(), Error> {
    let mut walk = SecretWalk::default();
    while let Some(outdated) = holder.catalog.next_outdated(&mut walk)? {
        let renewals = holder.catalog.renewals(&outdated);
        let count = renewals.len() as f64;
        if renewals.is_empty() {
            tokio::task::yield_now().await;
            continue;
        }
        match holder.catalog.commit(renewals.into_iter().collect()).await {
            Ok(_) => metrics::gauge_of(metrics::OUTDATED_SECRETS).decrement(count),
            Err(Error::Conflict { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Counts the secrets that are not encrypted with the data key.
pub(super) async fn count(holder: &Holder) -> Result<Left, Error> {
    let (mut walk, mut found) = (SecretWalk::default(), Left::default());
    while let Some(outdated) = holder.catalog.next_outdated(&mut walk)? {
        let left = outdated.iter().filter(|secret| holder.catalog.opens(secret)).count();
        found.left += left;
        found.unreadable += outdated.len() - left;
        tokio::task::yield_now().await;
    }
    Ok(found)
}
