//! Sessions of roles, for callers who sign.

use super::Target;
use super::role_request::{RoleRequest, seconds};
use turnpike_control::wire::Error;
use turnpike_control::wire::query::Output;
use turnpike_iam::Session;
use turnpike_identity::principal::Kind;

/// Maximum duration of a session that another role's session begins, in seconds.
const CHAINED: i64 = 3600;

impl Target<'_> {
    /// The same refusal for a role that isn't there and for one that doesn't trust the caller.
    pub(super) fn assume_role(&self) -> Output {
        self.refuse_mfa()?;
        let request = RoleRequest::read(self.control, self.form)?;
        // Federated users assume no roles.
        let request = request.filter(|_| self.caller.principal.kind != Kind::FederatedUser);
        let mut request = request.ok_or_else(|| self.refusal("sts:AssumeRole"))?;
        request.session = self.chained(request.session)?;
        let conditions = request.conditions();
        for action in request.actions("sts:AssumeRole") {
            if !self.is_trusted(&request.role, action, &conditions) {
                return Err(self.refusal(action));
            }
        }
        request.grant().map(Some)
    }

    fn refusal(&self, action: &str) -> Error {
        let (caller, arn) = (&self.caller.principal.arn, self.text("RoleArn"));
        Error::access_denied(format!(
            "User: {caller} is not authorized to perform: {action} on resource: {arn}"
        ))
    }

    /// A session with what the caller's own passes on, which can't be changed.
    fn chained(&self, session: Session) -> Result<Session, Error> {
        let caller = &self.caller.principal;
        if caller.kind == Kind::AssumedRole && seconds(self.form) > CHAINED {
            return Err(Error::validation(
                "The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role chaining",
            ));
        }
        let mut session = self.within_own(session);
        for (key, value) in &caller.transitive_tags {
            if session.tags.keys().any(|given| given.eq_ignore_ascii_case(key)) {
                return Err(Error::told(
                    400,
                    "InvalidParameterValue",
                    "One of the specified transitive tag keys can't be set because it conflicts with a transitive tag key \
                     from the calling session.",
                ));
            }
            session.tags.insert(key.clone(), value.clone());
            session.transitive.push(key.clone());
        }
        let given = self.form.get("SourceIdentity").filter(|text| !text.is_empty());
        session.source_identity = match (&caller.source_identity, given) {
            (Some(known), Some(given)) if known != given => {
                return Err(Error::access_denied(
                    "The source identity of a session cannot be changed when the session assumes \
                     another role.",
                ));
            }
            (Some(known), _) => Some(known.clone()),
            (None, given) => given.map(str::to_owned),
        };
        Ok(session)
    }

    /// There are no providers whose assertions could be verified.
    pub(super) fn assume_role_with_saml(&self) -> Output {
        Err(Error::told(
            400,
            "InvalidIdentityToken",
            "Turnpike does not support SAML providers. Use AssumeRole or \
             AssumeRoleWithWebIdentity.",
        ))
    }
}
