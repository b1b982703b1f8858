//! Sessions of the roles that integrations name. A role is assumed at its first use, and all
//! integrations that name it share the session.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use arc_swap::ArcSwap;
use tokio::runtime::Handle;

use super::Error;
use super::credentials_cache::{CredentialsCache, Fetch};
use super::session::Session;
use super::sts::{Role, Sts};

/// Maximum number of cached sessions. Those that were not used for longest are dropped first.
const MAX_SESSIONS: usize = 1000;
/// API Gateway's name for its sessions (docs/internals/aws/integrations.md#credentials).
const SESSION_NAME: &str = "BackplaneAssumeRoleSession";

/// The sessions of this node.
pub(super) struct Roles {
    node: CredentialsCache,
    sts: Sts,
    runtime: Handle,
    known: ArcSwap<HashMap<String, Arc<Known>>>,
}

struct Known {
    session: CredentialsCache,
    /// Time of the last use, in seconds since 1970.
    used: AtomicI64,
}

impl Roles {
    /// An empty cache. Roles are assumed with the node's credentials.
    pub(super) fn new(node: CredentialsCache, sts: Sts, runtime: Handle) -> Self {
        Self { node, sts, runtime, known: ArcSwap::default() }
    }

    /// The session of a role.
    pub(super) async fn get(&self, arn: &str) -> Result<Arc<Session>, Error> {
        self.find(arn).session.get().await
    }

    fn find(&self, arn: &str) -> Arc<Known> {
        let now = self.sts.clock.seconds();
        if let Some(known) = self.known.load().get(arn) {
            known.used.store(now, Ordering::Relaxed);
            return Arc::clone(known);
        }
        let session =
            CredentialsCache::new(self.fetch(arn), self.sts.clock.clone(), self.runtime.clone());
        let made = Arc::new(Known { session, used: AtomicI64::new(now) });
        self.known.rcu(|known| with(known, arn, &made));
        // Another thread may have been faster: its entry counts, so that a role is assumed once.
        self.known.load().get(arn).map_or(made, Arc::clone)
    }

    fn fetch(&self, arn: &str) -> Fetch {
        let (node, sts, arn) = (self.node.clone(), self.sts.clone(), arn.to_owned());
        Arc::new(move || {
            let (node, sts, arn) = (node.clone(), sts.clone(), arn.clone());
            Box::pin(async move {
                let by = node.get().await?;
                let role = Role {
                    arn: &arn,
                    session_name: SESSION_NAME,
                    external_id: None,
                    duration: None,
                    mfa: None,
                };
                sts.assume(&by, &role).await.map_err(|why| Error::Role { role: arn.clone(), why })
            })
        })
    }
}

/// The entries with one more, if it is missing, and without the oldest if there are too many.
fn with(
    known: &HashMap<String, Arc<Known>>,
    arn: &str,
    made: &Arc<Known>,
) -> HashMap<String, Arc<Known>> {
    let mut known = known.clone();
    if known.len() >= MAX_SESSIONS && !known.contains_key(arn) {
        let oldest = known.iter().min_by_key(|(_, known)| known.used.load(Ordering::Relaxed));
        if let Some(oldest) = oldest.map(|(arn, _)| arn.clone()) {
            known.remove(&oldest);
        }
    }
    known.entry(arn.to_owned()).or_insert_with(|| Arc::clone(made));
    known
}

#[cfg(test)]
mod tests {
    use super::*;
    use turnpike_observe::clock::Clock;

    #[tokio::test]
    async fn the_role_that_was_used_longest_ago_is_forgotten() {
        let made = |used: i64| {
            let fetch: Fetch = Arc::new(|| Box::pin(async { Err(Error::Stopped) }));
            let session = CredentialsCache::new(fetch, Clock::fixed(0), Handle::current());
            Arc::new(Known { session, used: AtomicI64::new(used) })
        };
        let mut known = HashMap::new();
        for number in 0..MAX_SESSIONS {
            known = with(&known, &number.to_string(), &made(i64::try_from(number).expect("few")));
        }
        known["0"].used.store(5_000, Ordering::Relaxed);
        let known = with(&known, "new", &made(6_000));
        assert_eq!(known.len(), MAX_SESSIONS);
        assert!(known.contains_key("0") && !known.contains_key("1") && known.contains_key("new"));
        assert!(
            Arc::ptr_eq(&with(&known, "new", &made(7_000))["new"], &known["new"]),
            "the first stays"
        );
    }
}
