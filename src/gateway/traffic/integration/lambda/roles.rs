//! Checks the role with which an integration or an authorizer invokes a function on the cluster.
//!
//! A role that the cluster has must trust API Gateway, and its current policies must allow the
//! invocation. For any other role, the control plane has checked the caller who configured it.

use std::sync::Arc;

use quick_cache::sync::Cache;

use super::Error;
use super::built_in::PRINCIPAL;
use turnpike_aws::client::Error as AwsError;
use turnpike_catalog::Catalog;
use turnpike_functions::{ArnScope, policy};
use turnpike_iam::{Caller, Iam};
use turnpike_identity::circumstances::Circumstances;
use turnpike_identity::policy::AccessRequest;

/// The name of API Gateway's sessions (docs/internals/aws/integrations.md#credentials).
pub(crate) const SESSION: &str = "BackplaneAssumeRoleSession";
/// Duration of a session, in seconds. Its credentials are only used to look up its policies.
const SESSION_SECONDS: i64 = 3600;
/// Maximum number of sessions that a node caches.
const MAX_SESSIONS: usize = 1000;

/// The cluster's roles, as API Gateway assumes them.
pub struct Roles {
    iam: Iam,
    catalog: Catalog,
    /// Sessions by the role's ARN, each with the revision of all identities that it is valid for.
    sessions: Cache<String, (u64, Arc<Caller>)>,
}

impl Roles {
    /// Creates an empty cache of sessions.
    pub fn new(iam: Iam, catalog: Catalog) -> Self {
        Self { iam, catalog, sessions: Cache::new(MAX_SESSIONS) }
    }

    /// Checks that a role may invoke a function.
    pub(super) fn check(&self, role: &str, scope: &ArnScope, function: &str) -> Result<(), Error> {
        // The invocation parses the name in the same way, and reports the error.
        let Ok(named) = scope.parse(function, None) else { return Ok(()) };
        let arn = scope.arn(&named.name, named.qualifier.as_deref());
        let Some(session) = self.session(role)? else {
            return match self.iam.missing_role_may_invoke(role, &arn) {
                Ok(true) => Ok(()),
                Ok(false) => Err(not_assumable(role, "the role was deleted")),
                Err(error) => Err(not_assumable(role, error)),
            };
        };
        let (arrived, region) = (self.iam.now(), Some(scope.region.as_str().into()));
        let circumstances = Circumstances { secure: true, arrived, region, ..Default::default() };
        let ruling = policy::decide(&self.catalog, (&named, &arn), |request, of_function| {
            let context = |key: &str| match circumstances.value(key) {
                Some(value) => vec![value],
                None => (request.context)(key),
            };
            session.decide(&AccessRequest { context: &context, ..*request }, of_function)
        });
        if ruling.is_allowed() {
            return Ok(());
        }
        Err(Error::Denied(format!("{role} may not invoke {arn}{}", ruling.reason(policy::ACTION))))
    }

    /// API Gateway's session of a role. Returns `None` if the cluster does not have the role.
    fn session(&self, role: &str) -> Result<Option<Arc<Caller>>, Error> {
        // Read first, so that a change during the lookup invalidates its result.
        let revision = self.iam.revision();
        if let Some((_, session)) = self.sessions.get(role).filter(|known| known.0 == revision) {
            return Ok(Some(session));
        }
        if self.iam.role(role).map_err(|error| not_assumable(role, error))?.is_none() {
            return Ok(None);
        }
        let issued = self.iam.assume_for(PRINCIPAL, role, SESSION, SESSION_SECONDS);
        let issued = issued.map_err(|error| not_assumable(role, error))?;
        let session = issued
            .and_then(|it| self.iam.caller(&it.credentials.access_key_id, Some(&it.token)).ok());
        let session = Arc::new(session.ok_or_else(|| not_assumable(role, "the role was deleted"))?);
        self.sessions.insert(role.to_owned(), (revision, Arc::clone(&session)));
        Ok(Some(session))
    }
}

fn not_assumable(role: &str, why: impl ToString) -> Error {
    AwsError::Role { role: role.to_owned(), why: why.to_string() }.into()
}
