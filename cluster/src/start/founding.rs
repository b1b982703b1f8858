//! Whether a node without data creates a cluster. A supervisor restarts a node with its original
//! flags after the loss of its disk, and a second cluster would serve none of the first one's data.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Platform, joining};
use crate::config::{Config, Start};
use crate::membership::JoinError;
use crate::network::{AskEmpty, Handlers, Hello, Here, Peers, SendError, To};
use crate::repair;
use crate::start_error::StartError;

/// Timeout for a peer's response.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Interval between rounds of questions.
const INTERVAL: Duration = Duration::from_millis(200);
/// Number of rounds between log messages.
const ROUNDS_PER_MESSAGE: u32 = 25;

/// Decides how a node begins that has never been given an ID. Until its real start, the node tells
/// other nodes that it has no data.
pub(super) async fn decide(
    config: &Config,
    platform: &Platform,
    peers: &Peers,
) -> Result<Start, StartError> {
    let in_directory = |source| StartError::Directory { path: config.data.clone(), source };
    let disk = &*platform.disk;
    match &config.start {
        Start::Bootstrap if !platform.tuning.bootstrap_wait.is_zero() => {
            listen_for_members(config, platform).await
        }
        Start::Join(addresses)
            if platform.tuning.may_bootstrap
                && !repair::was_made(disk).map_err(in_directory)? =>
        {
            // The instance survives a restart, so two nodes never both have the lowest rank.
            let rank = joining::joining_identity(config, disk).map_err(in_directory)?.instance;
            serve_as_empty(platform, Handlers::default(), Some(rank));
            let is_first = is_first(peers, addresses, rank, config.timing.join).await;
            let is_first = is_first.map_err(|error| StartError::Join(Box::new(error)))?;
            Ok(if is_first { Start::Bootstrap } else { config.start.clone() })
        }
        Start::Join(_) => {
            serve_as_empty(platform, Handlers::default(), None);
            Ok(config.start.clone())
        }
        Start::Bootstrap | Start::Resume => Ok(config.start.clone()),
    }
}

fn serve_as_empty(platform: &Platform, handlers: Handlers, rank: Option<u128>) -> Arc<Handlers> {
    handlers.set(move |_, AskEmpty()| async move { rank });
    let (hello, handlers) = (Hello { cluster: None, node: 0 }, Arc::new(handlers));
    platform.port.serve(Arc::new(Mutex::new(hello)), Arc::clone(&handlers));
    handlers
}

/// A node that knows no other addresses can only wait for calls. A cluster looks for a missing member
/// twice a second.
async fn listen_for_members(config: &Config, platform: &Platform) -> Result<Start, StartError> {
    let (handlers, (found, mut caller)) = (Handlers::default(), watch::channel(Vec::new()));
    handlers.set(move |_, Here((location, _))| {
        found.send_replace(location.addresses);
        async { None }
    });
    let handlers = serve_as_empty(platform, handlers, Some(0));
    let called = caller.wait_for(|addresses| !addresses.is_empty());
    if let Ok(Ok(addresses)) = tokio::time::timeout(platform.tuning.bootstrap_wait, called).await {
        tracing::warn!(
            member = addresses.join(","),
            "an existing cluster expects a member at this address, so this node joins it; to \
             create a new cluster here instead, first stop that cluster's nodes"
        );
        return Ok(Start::Join(addresses.clone()));
    }
    // A generated secret was lost together with the data.
    let without_secret = handlers.outsiders.without_secret.recent();
    let without_secret = without_secret.filter(|_| config.secret.is_none());
    match handlers.outsiders.with_secret.recent().or(without_secret) {
        Some(caller) => Err(StartError::Join(Box::new(JoinError::Expected(caller)))),
        None => Ok(Start::Bootstrap),
    }
}

/// Whether all nodes at these addresses are without data, and none has a lower rank.
async fn is_first(
    peers: &Peers,
    addresses: &[String],
    rank: u128,
    within: Duration,
) -> Result<bool, JoinError> {
    let (deadline, mut round) = (Instant::now() + within, 0_u32);
    loop {
        let asked = addresses.iter().map(|it| peers.send(To::any(it), &AskEmpty(), TIMEOUT));
        let mut silent: Vec<(&String, SendError)> = Vec::new();
        for (address, response) in addresses.iter().zip(join_all(asked).await) {
            match response {
                Ok(Some(other)) if other < rank => return Ok(false),
                Ok(_) => {}
                // Only a node without data knows the question.
                Err(error) if error.is_unknown_message() => return Ok(false),
                Err(error) => silent.push((address, error)),
            }
        }
        let Some((address, source)) = silent.pop() else { return Ok(true) };
        let address = address.clone();
        if source.is_foreign() {
            return Err(JoinError::Foreign { address, source });
        }
        if Instant::now() >= deadline {
            return Err(JoinError::Undecided { address, within, source });
        }
        if round.is_multiple_of(ROUNDS_PER_MESSAGE) {
            let cause = source.cause();
            tracing::info!(
                address,
                cause,
                "waiting for a member, or for all nodes of a new cluster"
            );
        }
        round += 1;
        tokio::time::sleep(INTERVAL).await;
    }
}
