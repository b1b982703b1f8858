//! Whether a caller of a management plane may do what it asks for.

use std::collections::BTreeMap;

use super::Control;
use super::wire::Error;
use turnpike_iam::Caller;
use turnpike_identity::policy::{AccessRequest, ResourcePolicy, Ruling};
use turnpike_model::arn;

/// The values of condition keys about a call, by the keys' lowercase names.
pub(crate) type Conditions = BTreeMap<String, Vec<String>>;

impl Control {
    /// Refuses a caller whose policies don't allow an action on a resource.
    pub fn authorize(
        &self,
        caller: &Caller,
        action: &str,
        resource: &str,
        conditions: &Conditions,
    ) -> Result<(), Error> {
        let context = |key: &str| conditions.get(key).cloned().unwrap_or_default();
        authorize(caller, &AccessRequest { action, resource, context: &context }, None)
    }

    /// Refuses a caller whose policies don't allow an action of the node's own, which no service of
    /// AWS has: `turnpike:{action}` on what a path names.
    pub fn authorize_own(&self, caller: &Caller, action: &str, path: &str) -> Result<(), Error> {
        let (region, account) = (&self.settings.region, &self.settings.account);
        let partition = arn::partition(region);
        let resource = format!("arn:{partition}:turnpike:{region}:{account}:{path}");
        self.authorize(caller, &format!("turnpike:{action}"), &resource, &Conditions::new())
    }
}

/// Refuses a caller whose policies don't allow a request, together with the policy of the resource
/// if that has one (docs/aws-behaviour/control-plane.md#permissions).
pub(crate) fn authorize(
    caller: &Caller,
    request: &AccessRequest<'_>,
    of_resource: Option<&ResourcePolicy>,
) -> Result<(), Error> {
    check(caller, request, &caller.decide(request, of_resource))
}

/// Refuses a caller who may not pass a role to a service. Stage variables may name the role later.
pub(crate) fn authorize_role(caller: &Caller, request: &AccessRequest<'_>) -> Result<(), Error> {
    let ruling = match request.resource.contains("${") {
        true => caller.decide_unnamed(request),
        false => caller.decide(request, None),
    };
    check(caller, request, &ruling)
}

fn check(caller: &Caller, request: &AccessRequest<'_>, ruling: &Ruling) -> Result<(), Error> {
    if ruling.is_allowed() {
        return Ok(());
    }
    Err(Error::access_denied(denial(caller, request.action, request.resource, ruling)))
}

/// AWS's message for an action that a caller's policies do not allow.
pub(crate) fn denial(caller: &Caller, action: &str, resource: &str, ruling: &Ruling) -> String {
    let (user, reason) = (&caller.principal.arn, ruling.reason(action));
    format!("User: {user} is not authorized to perform: {action} on resource: {resource}{reason}")
}
