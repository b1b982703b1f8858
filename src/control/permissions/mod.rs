//! What a call needs of its caller's policies: for the operation, and for guarded values that its
//! edits change (docs/aws-behaviour/control-plane.md#permissions).

pub(crate) mod gateway;
mod invocations;
mod members;
mod portals;

use std::sync::Arc;

use super::wire::Error;
use super::{Control, access};
use turnpike_catalog::{Edit, Guarded, GuardedChange, keys};
use turnpike_iam::Caller;
use turnpike_identity::policy::{AccessRequest, ResourcePolicy};

pub(crate) use members::{entries, texts};

/// The values of a condition key that the service has, given its lowercase name. They are looked up
/// only if a policy has the key.
pub(crate) type Context = Box<dyn Fn(&str) -> Vec<String> + Send + Sync>;

/// A call as its caller's policies see it.
pub(crate) struct Permissions {
    /// Who calls.
    pub(crate) caller: Caller,
    /// The ARN of what the call is about.
    pub(crate) resource: String,
    /// The actions that the call needs, each with the ARN of its resource.
    pub(crate) needed: Vec<(String, String)>,
    /// The policy of what the call is about, which may allow it as well.
    pub(crate) of_resource: Option<ResourcePolicy>,
    /// What policies can ask about the call and what it is about.
    pub(crate) context: Context,
}

impl Permissions {
    /// Refuses a caller who may not do all that the call needs.
    pub(crate) fn check(&self) -> Result<(), Error> {
        self.needed.iter().try_for_each(|(action, resource)| self.require(action, resource))
    }

    fn require(&self, action: &str, resource: &str) -> Result<(), Error> {
        let request = AccessRequest { action, resource, context: &self.context };
        access::authorize(&self.caller, &request, self.of_resource.as_ref())
    }

    /// Refuses a change of a guarded value.
    fn require_for(&self, change: &GuardedChange) -> Result<(), Error> {
        let action = match change {
            GuardedChange::Set(Guarded::Role { arn, service }) => {
                let context = |key: &str| match key {
                    "iam:passedtoservice" => vec![(*service).to_owned()],
                    _ => Vec::new(),
                };
                let request =
                    AccessRequest { action: "iam:PassRole", resource: arn, context: &context };
                return access::authorize_role(&self.caller, &request);
            }
            // `invocations` checks backends and variables that are set.
            GuardedChange::Set(Guarded::Backend(_) | Guarded::StageVariables(_))
            | GuardedChange::Removed(
                Guarded::Role { .. } | Guarded::Backend(_) | Guarded::StageVariables(_),
            ) => return Ok(()),
            GuardedChange::Set(Guarded::Object(arn)) => return self.require("s3:GetObject", arn),
            GuardedChange::Set(Guarded::TrustStore(_)) => "apigateway:AddCertificateToDomain",
            GuardedChange::Removed(Guarded::TrustStore(_)) => {
                "apigateway:RemoveCertificateFromDomain"
            }
            GuardedChange::Set(value) | GuardedChange::Removed(value) => match value {
                Guarded::DomainPolicy(_) => "apigateway:UpdateDomainNamePolicy",
                Guarded::DomainManagementPolicy(_) => "apigateway:UpdateDomainNameManagementPolicy",
                _ => "apigateway:UpdateRestApiPolicy",
            },
        };
        self.require(action, &self.resource)
    }
}

impl Control {
    /// The same control plane, whose edits change guarded values only as a caller may.
    pub(crate) fn limited_by(&self, permissions: &Arc<Permissions>) -> Self {
        let (permissions, invocations) = (Arc::clone(permissions), self.invocations());
        let guard = move |key: &str, change: &GuardedChange| {
            let denied = |error: Error| turnpike_catalog::Error::Denied(error.to_string());
            permissions.require_for(change).map_err(denied)?;
            let caller = &permissions.caller;
            match change {
                GuardedChange::Set(Guarded::Backend(backend)) => {
                    return invocations.set_backend(caller, backend);
                }
                GuardedChange::Set(Guarded::StageVariables(variables)) => {
                    if let Some((api, _)) = keys::parse_stage(key).or(keys::parse_api_stage(key)) {
                        invocations.set_variables(caller, &api, variables)?;
                    }
                }
                _ => {}
            }
            Ok(Edit::new())
        };
        Self { catalog: self.catalog.guarded_by(Arc::new(guard)), ..self.clone() }
    }
}
