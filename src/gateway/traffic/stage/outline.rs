//! Summarizes the backends and the protection of a compiled stage.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::compiled::{CompiledIntegration, CompiledMethod, CompiledStage, Host};
use super::pool_users::names_in;
use crate::balancers::Balancers;
use turnpike_model::rest::AuthorizationType;

/// Something that a stage's integrations call.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "type", content = "name", rename_all = "kebab-case")]
pub enum StageBackend {
    /// A declared pool, by its name.
    Pool(String),
    /// A server, by its scheme, host and port. The rest of a URI may contain secrets.
    Url(String),
    /// A function, by its name.
    Function(String),
    /// An AWS service.
    AwsService,
    /// A backend that the request selects.
    Dynamic,
    /// A response from templates.
    Mock,
    /// An integration that cannot work.
    Invalid,
}

/// A summary of a stage's own deployment.
#[derive(Debug, Default)]
pub struct StageOutline {
    /// The backends of the deployment and of the canary.
    pub backends: BTreeSet<StageBackend>,
    /// The number of methods or routes.
    pub routes: usize,
    /// The number of routes that require an API key.
    pub keyed_routes: usize,
    /// The number of routes for each type of authorization.
    pub authorized_routes: BTreeMap<&'static str, usize>,
    /// The number of routes with neither. Only `$connect` can guard a WebSocket API.
    pub open_routes: usize,
    /// The name of the web ACL.
    pub web_acl: Option<String>,
    /// Whether the API has a resource policy.
    pub has_resource_policy: bool,
    /// Whether only private networks reach the API.
    pub is_private: bool,
}

impl CompiledStage {
    /// Summarizes the stage.
    pub fn outline(&self, balancers: &Balancers) -> StageOutline {
        let mut outline = StageOutline {
            web_acl: self.web_acls.last().map(|acl| acl.shared.name.clone()),
            has_resource_policy: self.base.resource_policy.is_some(),
            is_private: self.base.is_private,
            ..StageOutline::default()
        };
        let of_canary = self.canary.iter().flat_map(|canary| canary.deployed.methods());
        for method in self.base.methods().chain(of_canary) {
            outline.backends.extend(backends_of(method, balancers));
        }
        let connect = self.base.routes.as_ref().and_then(|it| it.of_connection(super::CONNECT));
        for method in self.base.methods() {
            let guard: &CompiledMethod = connect.map_or(method, |it| &it.method);
            outline.routes += 1;
            outline.keyed_routes += usize::from(guard.api_key_required);
            match guard.authorization {
                AuthorizationType::None => {
                    outline.open_routes += usize::from(!guard.api_key_required);
                }
                other => *outline.authorized_routes.entry(other.as_str()).or_default() += 1,
            }
        }
        outline
    }
}

fn backends_of(method: &CompiledMethod, balancers: &Balancers) -> Vec<StageBackend> {
    let port = match &method.integration {
        CompiledIntegration::Http(http) if let Host::Constant { origin, .. } = &http.host => {
            Some(origin.port)
        }
        _ => None,
    };
    let mut groups = names_in(method).into_iter().map(|name| balancers.groups_behind(name, port));
    if let Some(groups) = groups.find(|groups| !groups.is_empty()) {
        return groups.into_iter().map(StageBackend::Pool).collect();
    }
    let function = |arn: &str| {
        let name = arn.split_once(":function:").map_or(arn, |(_, name)| name);
        StageBackend::Function(name.to_owned())
    };
    vec![match &method.integration {
        CompiledIntegration::Http(http) => match &http.host {
            Host::Constant { origin, .. } => {
                let scheme = if origin.secure { "https" } else { "http" };
                StageBackend::Url(format!("{scheme}://{}", origin.authority))
            }
            Host::Dynamic => StageBackend::Dynamic,
            Host::Invalid => StageBackend::Invalid,
        },
        CompiledIntegration::Lambda(lambda) => {
            lambda.function.as_ref().map_or(StageBackend::Invalid, |it| function(&it.name))
        }
        CompiledIntegration::Aws(aws) => match &aws.function {
            Some(name) => name.constant().map_or(StageBackend::Dynamic, function),
            None => StageBackend::AwsService,
        },
        CompiledIntegration::Mock(_) => StageBackend::Mock,
        CompiledIntegration::Unsupported(_) => StageBackend::Invalid,
    }]
}
