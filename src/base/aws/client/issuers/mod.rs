//! Issuers of tokens, and their keys.
//!
//! A node has one [`Issuers`], which its workers share. It does nothing until a token needs a key.

mod discovery;
mod key_cache;
pub mod open_id;
mod stand_in;
mod user_pools;

use std::sync::{Arc, OnceLock};

use futures_util::future::BoxFuture;
use quick_cache::sync::Cache;
use tokio::runtime::Handle;

use super::Aws;
use key_cache::KeyCache;
use turnpike_http::client::Destinations;
use turnpike_identity::jwks::KeySet;
use turnpike_observe::clock::Clock;

pub use stand_in::{StandIn, check_url};
pub use user_pools::user_pool_issuer;

/// Maximum number of issuers whose keys are kept.
const MAX_ISSUERS: usize = 1000;

/// Fetches the keys of issuers. Cheap to clone; all workers share what it keeps.
#[derive(Clone)]
pub struct Issuers(Arc<Inner>);

struct Inner {
    destinations: Destinations,
    clock: Clock,
    runtime: Handle,
    stand_ins: Vec<StandIn>,
    /// The node's endpoints, one of which may be an emulator of Cognito.
    aws: OnceLock<Aws>,
    /// The keys by the issuer's URL.
    known: Cache<String, Arc<KeyCache>>,
}

/// Why the keys of an issuer can't be had.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("failed to fetch the keys of {issuer}: {why}")]
pub struct Unavailable {
    /// The issuer's URL.
    pub issuer: String,
    /// The reason.
    pub why: String,
}

impl Issuers {
    /// Knows which issuers stand in for user pools. Keys are fetched in the runtime that calls
    /// this function.
    pub fn new(clock: Clock, stand_ins: Vec<StandIn>, destinations: Destinations) -> Self {
        Self(Arc::new(Inner {
            destinations,
            clock,
            runtime: Handle::current(),
            stand_ins,
            aws: OnceLock::new(),
            known: Cache::new(MAX_ISSUERS),
        }))
    }

    /// Fetches the keys of user pools from the Cognito endpoint of `aws`, if that is an emulator.
    #[must_use]
    pub fn with_endpoints(self, aws: &Aws) -> Self {
        self.0.aws.get_or_init(|| aws.clone());
        self
    }

    /// The addresses that the node may connect to.
    pub fn destinations(&self) -> &Destinations {
        &self.0.destinations
    }

    /// The URL of the issuer that stands in for the user pool with this ARN.
    pub fn stand_in(&self, arn: &str) -> Option<&str> {
        let stand_in = self.0.stand_ins.iter().find(|stand_in| stand_in.pool == arn)?;
        Some(&stand_in.issuer)
    }

    /// The keys of an issuer, if the one with this ID is among them. They are fetched if that is
    /// due. They are where the issuer's metadata say; without metadata they are where Cognito has
    /// them.
    pub fn keys<'a>(
        &'a self,
        issuer: &'a str,
        has_metadata: bool,
        key: &'a str,
    ) -> BoxFuture<'a, Result<Option<Arc<KeySet>>, Unavailable>> {
        Box::pin(async move {
            let new = || Ok::<_, Unavailable>(Arc::new(self.cache(issuer, has_metadata)));
            let keys = self.0.known.get_or_insert_with(issuer, new)?.get(key).await;
            keys.map_err(|why| Unavailable { issuer: issuer.to_owned(), why })
        })
    }

    /// Where the keys of an issuer are, by its metadata.
    pub fn address_of_keys<'a>(&'a self, issuer: &'a str) -> BoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let (destinations, issuer) = (self.0.destinations.clone(), issuer.to_owned());
            // In the runtime of all fetches: the client's connections belong to it.
            let aws = self.0.aws.get().cloned();
            let found = self.0.runtime.spawn(async move {
                match user_pools::keys(aws.as_ref(), &issuer).await {
                    Some(keys) => keys.map(|_| format!("{issuer}{}", user_pools::KEYS_PATH)),
                    None => discovery::address(&destinations, &issuer).await,
                }
            });
            found.await.unwrap_or_else(|_| Err("the node is stopping".to_owned()))
        })
    }

    fn cache(&self, issuer: &str, has_metadata: bool) -> KeyCache {
        let (destinations, issuer) = (self.0.destinations.clone(), issuer.to_owned());
        let aws = self.0.aws.get().cloned();
        let fetch = move || {
            let (destinations, issuer, aws) = (destinations.clone(), issuer.clone(), aws.clone());
            Box::pin(async move {
                let keys = match user_pools::keys(aws.as_ref(), &issuer).await {
                    Some(keys) => keys,
                    None => discovery::keys(&destinations, &issuer, has_metadata).await,
                };
                if let Err(why) = &keys {
                    tracing::warn!(issuer, why, "the keys of a token issuer could not be fetched");
                }
                keys
            }) as _
        };
        KeyCache::new(Arc::new(fetch), self.0.clock.clone(), self.0.runtime.clone())
    }
}
