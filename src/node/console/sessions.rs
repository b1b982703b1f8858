//! Begins and ends the sessions of the console. Only their ends are stored, until they would have
//! expired anyway.

use std::collections::BTreeMap;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use serde::{Deserialize, Serialize};

use super::Browser;
use turnpike_aws::protocol;
use turnpike_catalog::{Document, Edit, Key, keys};
use turnpike_console::{Failure, Host, Login, Person, Proof, READ_ONLY_POLICY, ROOT, Request};
use turnpike_control::wire::Error;
use turnpike_control::{Audited, request_id};
use turnpike_iam::{Caller, PasswordError, Session, SessionOf};

/// Maximum duration of a session, in seconds.
const DURATION: i64 = 12 * 3600;
/// Maximum number of expired sign-outs that a new one removes.
const MAX_REMOVED: usize = 100;
/// Time for which a sign-out is kept beyond its session, in seconds: nodes' clocks differ.
const MARGIN: i64 = 3600;

/// A session that was signed out of.
#[derive(Serialize, Deserialize)]
struct SignOut {
    id: String,
    expires: i64,
}

impl Document for SignOut {}

impl SignOut {
    fn of(login: &Login) -> Self {
        Self { id: login.id.clone(), expires: login.expires }
    }

    fn key(&self) -> Key<Self> {
        keys::sign_out(self.expires, &self.id)
    }
}

impl Browser {
    /// Signs somebody in.
    pub(super) async fn begin(&self, proof: Proof<'_>) -> Result<Login, Failure> {
        let login = match proof {
            Proof::Root => Ok(self.login(&self.shared.control.iam.root(), None)),
            Proof::Key(id, secret, token) => self.by_key(id, secret, token),
            Proof::Password(name, password) => self.by_password(name, password).await,
        };
        // Without a login the call is unsigned, and is recorded as a stranger's.
        let _ = self.record("ConsoleLogin", login.as_ref().ok(), None).await;
        login
    }

    fn by_key(&self, id: &str, secret: &str, token: Option<&str>) -> Result<Login, Failure> {
        let has_secret = |it: &Caller| {
            verify_slices_are_equal(it.secret_access_key().as_bytes(), secret.as_bytes()).is_ok()
        };
        let caller = self.shared.control.iam.caller(id, token).ok().filter(has_secret);
        let wrong = || {
            Failure::new(
                403,
                "The access key ID or secret access key is incorrect or no longer valid.",
            )
        };
        Ok(self.login(&caller.ok_or_else(wrong)?, token))
    }

    async fn by_password(&self, name: &str, password: &str) -> Result<Login, Failure> {
        let iam = &self.shared.control.iam;
        let refused =
            |error| Failure::new(if error == PasswordError::Wrong { 403 } else { 429 }, error);
        let (user, profile) =
            iam.check_password(name, password, self.head.source_ip).await.map_err(refused)?;
        let issued = iam.issue(Session {
            of: SessionOf::Password(user.name, user.id, profile.password.salt),
            issued: self.now(),
            expires: self.now() + DURATION,
            policies: None,
            policy_arns: Vec::new(),
            tags: BTreeMap::new(),
            transitive: Vec::new(),
            source_identity: None,
            federation: BTreeMap::new(),
        });
        let key = &issued.credentials;
        let login = self.by_key(&key.access_key_id, &key.secret_access_key, Some(&issued.token))?;
        Ok(Login { must_change_password: profile.must_change, ..login })
    }

    fn login(&self, caller: &Caller, token: Option<&str>) -> Login {
        Login {
            id: hex::encode(rand::random::<[u8; 16]>()),
            name: caller.principal.arn.rsplit([':', '/']).next().unwrap_or_default().to_owned(),
            expires: caller.expires().unwrap_or(i64::MAX).min(self.now() + DURATION),
            access_key_id: caller.access_key_id().to_owned(),
            fingerprint: self.fingerprint(caller),
            token: token.map(str::to_owned),
            must_change_password: false,
        }
    }

    /// The root user may get another secret for the same key.
    fn fingerprint(&self, caller: &Caller) -> String {
        self.shared.control.catalog.fingerprint(caller.secret_access_key().as_bytes())
    }

    /// Whose session this is, if it is still valid.
    pub(super) fn holder(&self, login: &Login) -> Option<Person> {
        let (iam, catalog) = (&self.shared.control.iam, &self.shared.control.catalog);
        let caller = iam.caller(&login.access_key_id, login.token.as_deref()).ok()?;
        if login.expires <= self.now()
            || login.fingerprint != self.fingerprint(&caller)
            || catalog.read(|documents| documents.exists(&SignOut::of(login).key()))
        {
            return None;
        }
        let found = iam.policies_of(&caller.principal.source_arn).ok().flatten();
        let policies = found.map(|(_, permissions)| permissions.identity).unwrap_or_default();
        let arn = format!("arn:{}:iam::aws:policy/{READ_ONLY_POLICY}", iam.partition());
        let is_read_only = !policies.is_empty() && policies.iter().all(|(name, _)| *name == arn);
        Some(Person { arn: caller.principal.arn, is_read_only })
    }

    /// Signs somebody out, and waits until all nodes know it.
    pub(super) async fn end(&self, login: &Login) -> Result<(), Failure> {
        let (catalog, new) = (&self.shared.control.catalog, SignOut::of(login));
        let oldest = catalog.read(|it| it.piece::<SignOut>(&keys::sign_outs(), None, MAX_REMOVED));
        let over = oldest
            .iter()
            .filter_map(|it| it.read().ok())
            .filter(|it| it.expires + MARGIN < self.now());
        let edit =
            over.fold(Edit::new().put(&new.key(), &new), |edit, old| edit.discard(&old.key()));
        self.record("ConsoleLogout", Some(login), Some(edit))
            .await
            .map_err(|error| Failure::new(503, error))
    }

    /// Leaves an event in the audit trail, with the commit of an edit if there is one.
    async fn record(
        &self,
        name: &str,
        login: Option<&Login>,
        edit: Option<Edit>,
    ) -> Result<(), Error> {
        let (control, path) = (&self.shared.control, format!("{ROOT}/session"));
        let audited = Audited::own(name, "POST", path.clone());
        let message = protocol::Request::new("POST", path);
        let call = self.call(login, Request { service: "apigateway".to_owned(), message });
        let work = async {
            login.ok_or_else(|| Error::access_denied("Failed authentication".to_owned()))?;
            control.authenticate(&call)?;
            let Some(edit) = edit else { return Ok(()) };
            control.settle(control.catalog.commit(edit).await?).await;
            Ok(())
        };
        control.audited((&call, request_id()), Some(audited), work).await
    }
}
