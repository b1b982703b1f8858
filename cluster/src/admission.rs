//! Admission by join token: a node that lacks the cluster's secret is given it, once per token.
//!
//! A redemption is recorded in the document `cluster/tokens/{id}`, with the instance that redeemed
//! the token. The transaction that writes it has the condition that the document does not exist
//! yet. The member that is asked checks the expiry by its own clock, so that applying the
//! transaction stays deterministic. Expired records are removed by later redemptions.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::clock::Clock;
use crate::cluster::Cluster;
use crate::disk;
use crate::membership::{self, JoinError};
use crate::network::{Handed, Peers, Redeem, Refused, SKEW, Ticket};
use crate::node::Inner;
use crate::secret::Secret;
use crate::token::JoinToken;
use crate::transaction::{Condition, TransactError, Transaction};

const TOKENS: &str = "cluster/tokens/";
/// Maximum number of redemptions on record. While that many have not expired, no further token can
/// be redeemed.
const MAX_REDEMPTIONS: usize = 1024;
/// Time for which a redemption stays on record after its token has expired, as the clocks of
/// members differ.
const RETENTION: Duration = SKEW;

/// The record of a redeemed token.
#[derive(Serialize, Deserialize)]
struct Redemption {
    instance: u128,
    expires: u64,
}

/// Asks members for the cluster's secret until one returns it or the time is over.
pub(crate) async fn request_secret(
    token: &JoinToken,
    addresses: &[String],
    instance: u128,
    within: Duration,
) -> Result<Secret, JoinError> {
    let clock = Clock::system();
    if is_expired(token.expires(), &clock) {
        return Err(JoinError::Token(expired()));
    }
    let unusable = |error: &dyn std::fmt::Display| JoinError::Token(error.to_string());
    let peers = Peers::of_token(token.credentials(clock).map_err(|error| unusable(&error))?);
    let (Handed(secret), _) =
        membership::ask_members(&peers, addresses, &Redeem(instance), within).await?;
    Secret::new(secret).map_err(|error| unusable(&error))
}

/// Returns the cluster's secret to the holder of a token, unless another instance has redeemed that
/// token.
pub(crate) async fn redeem(
    inner: Arc<Inner>,
    clock: &Clock,
    ticket: Ticket,
    instance: u128,
) -> Result<Handed, Refused> {
    if is_expired(ticket.expires, clock) {
        return Err(Refused::Final(expired()));
    }
    let cluster = Cluster { inner };
    let (redeemed, outdated) = redemptions(&cluster, clock);
    if redeemed >= MAX_REDEMPTIONS {
        return Err(Refused::Final(format!(
            "reached the limit of {MAX_REDEMPTIONS} recently used join tokens; wait until \
             some have expired"
        )));
    }
    let key = format!("{TOKENS}{:032x}", ticket.id);
    let redemption = Redemption { instance, expires: ticket.expires };
    let value = disk::pack(&redemption).map_err(|error| Refused::Final(error.to_string()))?;
    let first = Transaction::new().when(Condition::Absent(key.clone())).put(&key, value);
    let transaction = outdated.into_iter().fold(first, |transaction, key| transaction.delete(key));
    match cluster.transact(transaction).await {
        Ok(_) => {}
        // A node that crashed before it had stored the secret asks again, as the same instance.
        Err(TransactError::Conflict { .. }) if redeemer(&cluster, &key) == Some(instance) => {}
        Err(TransactError::Conflict { .. }) => {
            return Err(Refused::Final(
                "the join token was already used by another node; create a new token".to_owned(),
            ));
        }
        Err(_) => return Err(Refused::NotLeader),
    }
    tracing::info!("a node redeemed a join token");
    let current = cluster.read(|view| cluster.inner.secrets.current(view.state));
    Ok(Handed(current.secret.bytes().to_vec()))
}

fn is_expired(expires: u64, clock: &Clock) -> bool {
    expires <= clock.seconds()
}

fn expired() -> String {
    "the join token has expired; create a new token".to_owned()
}

/// The number of redemptions on record that are still needed, and the keys of those that can be
/// removed.
fn redemptions(cluster: &Cluster, clock: &Clock) -> (usize, Vec<String>) {
    let now = clock.seconds();
    cluster.read(|view| {
        let is_old = |value: &[u8]| {
            disk::unpack(value).is_ok_and(|known: Redemption| {
                known.expires.saturating_add(RETENTION.as_secs()) <= now
            })
        };
        let (old, kept): (Vec<_>, Vec<_>) =
            view.scan(TOKENS).partition(|(_, document)| is_old(&document.value));
        (kept.len(), old.into_iter().map(|(key, _)| key.to_string()).collect())
    })
}

/// The instance that has redeemed a token.
fn redeemer(cluster: &Cluster, key: &str) -> Option<u128> {
    let document = cluster.read(|view| view.get(key))?;
    disk::unpack(&document.value).ok().map(|known: Redemption| known.instance)
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::*;

    const NOW: u64 = 1_800_000_000;
    const HOUR: u64 = 3600;

    async fn ask(
        cluster: &Cluster,
        now: u64,
        id: u128,
        expires: u64,
        instance: u128,
    ) -> Result<(), String> {
        let clock = Clock::set_by(move || UNIX_EPOCH + Duration::from_secs(now));
        let asked =
            redeem(Arc::clone(&cluster.inner), &clock, Ticket { id, expires }, instance).await;
        asked.map(drop).map_err(|refused| refused.to_string())
    }

    fn count(cluster: &Cluster) -> u64 {
        cluster.read(|view| view.count(TOKENS))
    }

    #[tokio::test]
    async fn redemptions_are_remembered_until_nobody_can_repeat_them_and_only_so_many() {
        let cluster = Cluster::start_alone().await;
        let expires = NOW + HOUR;
        ask(&cluster, NOW, 1, expires, 10).await.expect("redeemed");
        ask(&cluster, NOW, 1, expires, 10).await.expect("redeemed again, by the same");
        assert!(
            ask(&cluster, NOW, 1, expires, 11).await.is_err_and(|why| why.contains("already used"))
        );
        assert!(
            ask(&cluster, expires, 1, expires, 10).await.is_err_and(|why| why.contains("expired"))
        );
        assert_eq!(count(&cluster), 1);
        // Another member's clock may be late by this much; it would still refuse the token.
        let almost = expires + RETENTION.as_secs() - 1;
        ask(&cluster, almost, 2, almost + HOUR, 10).await.expect("redeemed");
        assert!(
            ask(&cluster, NOW, 1, expires, 11).await.is_err_and(|why| why.contains("already used"))
        );
        assert_eq!(count(&cluster), 2);
        ask(&cluster, almost + 1, 3, almost + HOUR, 10).await.expect("redeemed");
        assert_eq!(count(&cluster), 2, "the first is forgotten");

        let value =
            disk::pack(&Redemption { instance: 1, expires: almost + HOUR }).expect("packed");
        let many = (2..MAX_REDEMPTIONS)
            .fold(Transaction::new(), |many, n| many.put(format!("{TOKENS}{n}"), value.clone()));
        cluster.transact(many).await.expect("committed");
        assert!(
            ask(&cluster, almost, 4, almost + HOUR, 1).await.is_err_and(|why| why.contains("wait"))
        );
        let later = almost + HOUR + RETENTION.as_secs();
        ask(&cluster, later, 4, later + HOUR, 1).await.expect("redeemed");
        assert_eq!(count(&cluster), 1);
    }
}
