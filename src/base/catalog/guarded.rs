//! Values that not everybody may change who may change their document: policies ask for permissions
//! of their own (docs/internals/aws/control-plane.md#permissions).
//!
//! An [`Edit`](super::Edit) knows which of them it changes, whether it comes from a single call, a
//! patch or an import. [`Catalog::guarded_by`](super::Catalog::guarded_by) has a guard decide.

use turnpike_model::http;
use turnpike_model::rest::{self, IntegrationType, Served, Strings};

/// What stands for the caller's own credentials where there could be a role.
const CALLERS_OWN: &str = "arn:aws:iam::*:user/*";

/// A guarded value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Guarded {
    /// A role that a service assumes.
    Role {
        /// The role's ARN.
        arn: String,
        /// The service, such as `apigateway.amazonaws.com`.
        service: &'static str,
    },
    /// The target of an integration or an authorizer, which may be a function.
    Backend(Backend),
    /// The variables of a stage or its canary, which may select a backend's function or role.
    StageVariables(Strings),
    /// The resource policy of a REST API.
    ApiPolicy(String),
    /// The policy for calling a private domain name.
    DomainPolicy(String),
    /// The policy for managing a private domain name.
    DomainManagementPolicy(String),
    /// The trust store of a domain name.
    TrustStore(String),
    /// The ARN of an object in S3 that the node reads with its own credentials.
    Object(String),
    /// The ARN of an ACM certificate whose private key authenticates calls to backends.
    ClientCertificate(String),
    /// A setting that policies can test, by the lowercase name after `apigateway:Request/`.
    Setting(&'static str, String),
}

/// The settings of an integration or an authorizer that select a function, and the role that
/// invokes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Backend {
    /// The URI, which may contain stage variables and placeholders.
    pub uri: String,
    /// The credentials, which may contain stage variables. Empty if there are none.
    pub credentials: String,
    /// The mappings and templates, if the URI has placeholders for them to fill.
    mappings: Option<(Strings, Option<rest::Templates>)>,
}

impl Backend {
    /// The backend of an integration, if it calls a service of AWS.
    pub fn of_integration(integration: &rest::Integration) -> Option<Self> {
        if !matches!(integration.kind, IntegrationType::Aws | IntegrationType::AwsProxy) {
            return None;
        }
        let uri = integration.uri.clone()?;
        let has_placeholders = uri.matches('{').count() > uri.matches("${").count();
        let mappings = has_placeholders.then(|| {
            (integration.request_parameters.clone(), integration.request_templates.clone())
        });
        Some(Self {
            uri,
            credentials: integration.credentials.clone().unwrap_or_default(),
            mappings,
        })
    }

    /// Whether a mapping or a template may fill the URI's placeholders from stage variables.
    pub fn maps_stage_variables(&self) -> bool {
        self.mappings.iter().any(|(parameters, templates)| {
            let templates = templates.iter().flatten().filter_map(|(_, text)| text.as_ref());
            parameters.values().chain(templates).any(|text| text.contains("stageVariables"))
        })
    }

    /// The backend of an HTTP or WebSocket API's integration, if it calls a service of AWS.
    pub fn of_v2_integration(integration: &http::Integration) -> Option<Self> {
        let templates = integration.request_templates.clone().into_iter().flatten();
        let request_templates = Some(templates.map(|(key, text)| (key, Some(text))).collect());
        Self::of_integration(&rest::Integration { request_templates, ..integration.as_rest() })
    }

    /// The backend of an authorizer, if it invokes a function.
    pub fn of_authorizer(authorizer: &rest::Authorizer) -> Option<Self> {
        let uri = authorizer.uri.clone().filter(|_| authorizer.kind.has_function())?;
        let credentials = authorizer.credentials.clone().unwrap_or_default();
        Some(Self { uri, credentials, mappings: None })
    }
}

impl Guarded {
    /// A setting with its value as responses show it.
    pub(super) fn setting(name: &'static str, value: impl ToString) -> Self {
        Self::Setting(name, value.to_string())
    }

    /// The settings of a method or a route.
    pub(super) fn of_route(authorization: &str, needs_key: bool) -> Vec<Self> {
        let authorization = Self::setting("routeauthorizationtype", authorization);
        vec![authorization, Self::setting("apikeyrequired", needs_key)]
    }

    /// The settings of an API of any type.
    pub(super) fn of_api(name: &str, is_endpoint_disabled: bool) -> Vec<Self> {
        let endpoint = Self::setting("disableexecuteapiendpoint", is_endpoint_disabled);
        vec![Self::setting("apiname", name), endpoint]
    }

    /// The role and the backend of an integration or an authorizer.
    pub(super) fn of_backend(role: Option<&String>, backend: Option<Backend>) -> Vec<Self> {
        Self::role_of_gateway(role).into_iter().chain(backend.map(Self::Backend)).collect()
    }

    /// The name of a stage, and the variables of both its sides.
    pub(super) fn of_stage(name: &str, served: &Served) -> Vec<Self> {
        let variables = served.variable_sets().into_iter().map(Self::StageVariables);
        variables.chain([Self::setting("stagename", name)]).collect()
    }

    /// The role that API Gateway assumes, if a document names one.
    pub(super) fn role_of_gateway(arn: Option<&String>) -> Vec<Self> {
        let arn = arn.filter(|arn| !arn.is_empty() && *arn != CALLERS_OWN);
        let role =
            |arn: &String| Self::Role { arn: arn.clone(), service: "apigateway.amazonaws.com" };
        arn.map(role).into_iter().collect()
    }
}

/// What an edit does to a guarded value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum GuardedChange {
    /// It was not there before.
    Set(Guarded),
    /// It is not there any more, though its document is.
    Removed(Guarded),
}

impl GuardedChange {
    /// The changes from one document's values to those of the document that replaces it.
    pub(super) fn between(before: Vec<Guarded>, after: Vec<Guarded>) -> Vec<Self> {
        let removed = before.iter().filter(|value| !after.contains(value)).cloned();
        let removed: Vec<_> = removed.map(Self::Removed).collect();
        let set = after.into_iter().filter(|value| !before.contains(value)).map(Self::Set);
        set.chain(removed).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{Edit, Error, Guard, Stored, keys};
    use turnpike_model::rest::Account;

    fn account(role: Option<&str>) -> Account {
        Account { cloudwatch_role_arn: role.map(str::to_owned) }
    }

    fn changes(edit: Edit) -> Vec<GuardedChange> {
        edit.guarded.into_iter().map(|(_, change)| change).collect()
    }

    #[test]
    fn an_edit_knows_which_guarded_values_it_changes() {
        let role =
            |arn: &str| Guarded::Role { arn: arn.to_owned(), service: "apigateway.amazonaws.com" };
        for (before, after, expected) in [
            (None, Some("r"), vec![GuardedChange::Set(role("r"))]),
            (Some("r"), Some("r"), vec![]),
            (
                Some("r"),
                Some("s"),
                vec![GuardedChange::Set(role("s")), GuardedChange::Removed(role("r"))],
            ),
            (Some("r"), None, vec![GuardedChange::Removed(role("r"))]),
            (None, Some(CALLERS_OWN), vec![]),
            (None, Some(""), vec![]),
        ] {
            let found = Stored { revision: 1, value: account(before) };
            let edit = Edit::new().update(&keys::account(), &found, &account(after));
            assert_eq!(changes(edit), expected, "{before:?} {after:?}");
        }
        let both = Edit::new().and(Edit::new().create(&keys::account(), &account(Some("r"))));
        assert_eq!(changes(both), [GuardedChange::Set(role("r"))]);
    }

    #[test]
    fn a_guard_stops_an_edit() {
        let guard: Guard = Arc::new(|_, change| Err(Error::Denied(format!("not {change:?}"))));
        let edit = || Edit::new().create(&keys::account(), &account(Some("r")));
        let refused = edit().check(Some(&guard)).err().expect("refused").to_string();
        assert!(refused.starts_with("not Set(Role"), "{refused}");
        assert!(edit().check(None).is_ok() && Edit::new().check(Some(&guard)).is_ok());
    }
}
