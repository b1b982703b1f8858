//! Who has signed a call, and what policies let that caller do.
//!
//! Both planes ask here. The documents are the control plane's, in `services::iam`; they are read
//! from the catalog when a caller is looked up, so a change counts on a node as soon as the node has
//! it. Whoever keeps callers for longer compares [`Iam::revision`].

mod backup_user;
mod caller;
mod caller_cache;
mod credentials;
mod deleted_roles;
pub mod managed;
mod passwords;
mod service_role;
mod session;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use turnpike_catalog::{Catalog, ChangeListener, keys};
use turnpike_identity::principal::{Kind, Principal};
use turnpike_identity::sigv4::{Credentials, Refusal};
use turnpike_model::arn;
use turnpike_observe::clock::Clock;

pub use backup_user::BackupKey;
pub use caller::{Caller, Permissions};
pub use caller_cache::{CallerCache, KnownCaller};
pub use credentials::{new_access_key, new_id};
pub use passwords::{
    HashQueue, HashSlot, LoginProfile, PasswordError, PasswordHash, limited_address,
};
pub use service_role::{UnreadableTrust, Untrusted, trust_policy};
pub use session::{Issued, Session, SessionOf};

/// The account's identities, as one node knows them. Cheap to clone.
#[derive(Clone)]
pub struct Iam(Arc<Inner>);

struct Inner {
    catalog: Catalog,
    clock: Clock,
    account: String,
    partition: &'static str,
    root: Credentials,
    backup_key: OnceLock<BackupKey>,
    revision: AtomicU64,
    attempts: passwords::Attempts,
}

impl Iam {
    /// The identities of an account whose root user has these credentials.
    pub fn new(
        catalog: Catalog,
        clock: Clock,
        account: &str,
        region: &str,
        root: Credentials,
    ) -> Self {
        Self(Arc::new(Inner {
            catalog,
            clock,
            account: account.to_owned(),
            partition: arn::partition(region),
            root,
            backup_key: OnceLock::new(),
            revision: AtomicU64::new(0),
            attempts: passwords::Attempts::default(),
        }))
    }

    /// The same account with the identities of another catalog. `region` selects the partition.
    #[must_use]
    pub fn with_catalog(&self, catalog: Catalog, region: &str) -> Self {
        let Inner { clock, account, root, .. } = &*self.0;
        Self::new(catalog, clock.clone(), account, region, root.clone())
    }

    /// A number that changes with every identity. A caller that was looked up before may have other
    /// permissions since.
    pub fn revision(&self) -> u64 {
        self.0.revision.load(Ordering::Acquire)
    }

    /// The caller with this access key and, if it is a temporary one, this session token. Its
    /// signature is still to be verified.
    pub fn caller(&self, access_key_id: &str, token: Option<&str>) -> Result<Caller, Refusal> {
        self.caller_at(access_key_id, token, Some(self.now()))
    }

    /// The same at another time, or whether the credentials have expired or not.
    pub fn caller_at(
        &self,
        access_key_id: &str,
        token: Option<&str>,
        at: Option<i64>,
    ) -> Result<Caller, Refusal> {
        match token {
            Some(token) => self.session_caller(access_key_id, token, at),
            None if self.is_root(access_key_id) => Ok(self.root()),
            None if access_key_id == backup_user::ACCESS_KEY_ID => self.backup_caller(),
            None => self.user_caller(access_key_id, at),
        }
    }

    /// The credentials that a signature must have been made with, without what their owner may do:
    /// that is worth reading only once the signature is verified.
    pub fn credentials(
        &self,
        access_key_id: &str,
        token: Option<&str>,
    ) -> Result<Credentials, Refusal> {
        match token {
            Some(token) => {
                let opened = self.open_session(access_key_id, token, Some(self.now()));
                opened.map(|(credentials, _)| credentials)
            }
            None if self.is_root(access_key_id) => Ok(self.0.root.clone()),
            None if access_key_id == backup_user::ACCESS_KEY_ID => self.backup_credentials(),
            None => self.user_credentials(access_key_id),
        }
    }

    /// Whether this is the access key of the root user, which no node has to look up.
    pub fn is_root(&self, access_key_id: &str) -> bool {
        access_key_id == self.0.root.access_key_id
    }

    /// Whether somebody has this long-term access key.
    pub fn has_access_key(&self, id: &str) -> bool {
        let is_users = || self.0.catalog.read(|documents| documents.exists(&keys::access_key(id)));
        self.is_root(id) || is_users()
    }

    /// The account's root user, who may do everything.
    pub fn root(&self) -> Caller {
        let principal = Principal::root(self.0.partition, &self.0.account);
        Caller::new(principal, self.0.root.clone(), Permissions::default())
    }

    /// A caller without credentials, who is allowed nothing.
    pub fn anonymous(&self) -> Caller {
        let (kind, root) = (Kind::User(String::new()), self.root().principal);
        let principal = Principal { kind, arn: String::new(), source_arn: String::new(), ..root };
        let (access_key_id, secret_access_key) = Default::default();
        let credentials = Credentials { access_key_id, secret_access_key };
        Caller::new(principal, credentials, Permissions::default())
    }

    /// The ARN of an identity or a policy of the account: `kind` is `user`, `group`, `role` or
    /// `policy`.
    pub fn arn(&self, kind: &str, path: &str, name: &str) -> String {
        format!("arn:{}:iam::{}:{kind}{path}{name}", self.0.partition, self.0.account)
    }

    /// The partition of the account's ARNs.
    pub fn partition(&self) -> &'static str {
        self.0.partition
    }

    /// The current time, in seconds since 1970.
    pub fn now(&self) -> i64 {
        self.0.clock.seconds()
    }
}

impl ChangeListener for Iam {
    fn changed(&self, key: &str) {
        if keys::is_identity(key) {
            self.reload();
        }
    }

    fn reload(&self) {
        self.0.revision.fetch_add(1, Ordering::Release);
    }
}
