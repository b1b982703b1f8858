//! Methods, compiled: who may call them, what a request has to contain, and what is called.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use http::StatusCode;

use super::authorizer::CompiledAuthorizer;
use super::cost::CompiledCost;
use super::http_route::{HttpRoute, HttpTarget, OwnResponse, RouteRules};
use super::integration::CompiledIntegration;
use super::monitoring::Logging;
use super::response_variables;
use super::templates::media_type;
use crate::stage::bucket::Bucket;
use crate::stage::cache::CachePolicy;
use turnpike_http::client::Kinds;
use turnpike_mapping::parameters::Source;
use turnpike_mapping::schema::{self, Schema};
use turnpike_model::cost::Costs;
use turnpike_model::http::DEFAULT;
use turnpike_model::id::{AuthorizerId, ResourceId};
use turnpike_model::rest::{AuthorizationType, Method, Snapshot, SnapshotResource, Strings, Verb};

/// A method, ready to run.
pub struct CompiledMethod {
    /// Its place among the methods or routes of its deployment.
    pub number: usize,
    /// The resource's id.
    pub resource: ResourceId,
    /// The resource's path.
    pub resource_path: String,
    /// The operation name of a REST API's method.
    pub operation_name: Option<String>,
    /// The verb, or `ANY`.
    pub verb: Verb,
    /// How callers are authorized.
    pub authorization: AuthorizationType,
    /// The authorizer that decides, for authorization types that have one.
    pub authorizer: Option<Arc<CompiledAuthorizer>>,
    /// OAuth scopes, of which the token of a user pool must have one.
    pub scopes: Vec<String>,
    /// Whether callers need an API key.
    pub api_key_required: bool,
    /// The units that a request costs, if the API's tags set that and callers need a key.
    pub(crate) cost: Option<Arc<CompiledCost>>,
    /// Parameters that are required. Empty without a validator for them.
    pub required: Vec<Required>,
    /// Models of the body by content type. Empty without a validator for it.
    pub models: Vec<(String, BodyModel)>,
    /// What the method calls.
    pub integration: CompiledIntegration,
    /// Status codes that the method declares.
    pub responses: BTreeSet<StatusCode>,
    /// The `$context` variables about the integration's response that its mappings use.
    pub response_variables: Vec<&'static str>,
    /// The stage's settings for this method.
    pub staged: StageSettings,
    /// What it has as a route of an HTTP API.
    pub route: Option<Box<HttpRoute>>,
    /// When this node last served it.
    pub last_use: LastUse,
}

/// The time of a method's latest request, in seconds since 1970; zero if there was none.
#[derive(Default)]
pub struct LastUse(AtomicU64);

impl LastUse {
    /// The time for which a method has traffic after a request, in seconds.
    const RECENT: u64 = 24 * 60 * 60;

    /// Notes a request. The value is written at most once per second, so that workers do not
    /// contend for its cache line.
    #[inline(always)]
    pub fn note(&self, now: Duration) {
        if self.0.load(Ordering::Relaxed) < now.as_secs() {
            self.0.store(now.as_secs(), Ordering::Relaxed);
        }
    }

    /// Whether there was a request within the last day.
    pub fn is_recent(&self, now: Duration) -> bool {
        let last = self.0.load(Ordering::Relaxed);
        last != 0 && now.as_secs().saturating_sub(last) <= Self::RECENT
    }
}

/// A stage's settings for a method, which don't depend on the deployment.
#[derive(Default)]
pub struct StageSettings {
    /// Whether requests are traced.
    pub is_traced: bool,
    /// What the execution log's group gets.
    pub logging: Logging,
    /// How responses are cached, if they are.
    pub cache: Option<CachePolicy>,
    /// The throttle of this method, if it has one.
    pub throttle: Option<Arc<Bucket>>,
    /// Whether CloudWatch has metrics of this method alone.
    pub has_own_metrics: bool,
}

/// A required parameter.
#[derive(Debug, PartialEq)]
pub struct Required {
    /// Its name, as error messages give it.
    pub name: String,
    /// Where it is in a request.
    pub source: Source,
}

/// A model for bodies, or the reason why it can't be used.
pub type BodyModel = Result<Arc<Schema>, schema::Error>;

/// What the methods of a deployment share while they are compiled.
pub(super) struct Shared<'a> {
    pub(super) models: Models,
    pub(super) tls: Kinds<'a>,
    pub(super) authorizers: HashMap<AuthorizerId, Arc<CompiledAuthorizer>>,
    pub(super) costs: Costs,
    /// Number of methods that are compiled.
    pub(super) size: usize,
}

impl Shared<'_> {
    /// The cost of a method. Without a key, nobody could be charged.
    pub(super) fn cost(
        &self,
        verb: Verb,
        path: &str,
        needs_key: bool,
    ) -> Option<Arc<CompiledCost>> {
        self.costs.get(verb, path).filter(|_| needs_key).map(CompiledCost::new)
    }
}

/// Models that bodies are checked against, each compiled once.
#[derive(Default)]
pub(super) struct Models(HashMap<String, BodyModel>);

impl Models {
    /// The model with this name. `text` gives the schema of a name.
    pub(super) fn get(&mut self, name: &str, text: &impl Fn(&str) -> Option<String>) -> BodyModel {
        if let Some(known) = self.0.get(name) {
            return known.clone();
        }
        let compiled = Schema::compile(name, text).map(Arc::new);
        self.0.insert(name.to_owned(), compiled.clone());
        compiled
    }
}

impl CompiledMethod {
    /// Its integration, if it is a route of an HTTP API.
    pub fn target(&self) -> Option<&HttpTarget> {
        self.route.as_ref()?.target.as_deref()
    }

    /// Its rules, if it is the route of a service and has any.
    #[inline]
    pub(crate) fn rules(&self) -> Option<&RouteRules> {
        self.route.as_ref()?.rules.as_deref()
    }

    /// Its response, if it is the route of a service and has no backend.
    pub(crate) fn own_response(&self) -> Option<&OwnResponse> {
        self.rules()?.response.as_ref()
    }

    /// Whether it is the route `$default` of an HTTP API.
    pub fn is_default_route(&self) -> bool {
        self.route.as_ref().is_some_and(|route| route.key == DEFAULT)
    }

    /// The model for bodies of a content type. None if they are not checked. Source:
    /// docs/internals/aws/requests.md#bodies.
    pub fn model(&self, content_type: Option<&str>) -> Option<&BodyModel> {
        if self.models.is_empty() {
            return None;
        }
        let media_type = media_type(content_type);
        let find = |wanted: &str| {
            self.models.iter().find(|(known, _)| known == wanted).map(|(_, model)| model)
        };
        find(&media_type).or_else(|| find("$default"))
    }

    /// Compiles a method of a deployment's snapshot.
    pub(super) fn new(
        snapshot: &Snapshot,
        resource: &SnapshotResource,
        method: &Method,
        variables: &Strings,
        shared: &mut Shared<'_>,
        staged: StageSettings,
    ) -> Self {
        let validator = method.request_validator_id.as_ref();
        let validator = validator.and_then(|id| {
            snapshot.request_validators.iter().find(|known| known.id.as_str() == id)
        });
        let checks_parameters = validator.is_some_and(|validator| validator.validate_parameters);
        let schema = |name: &str| {
            let model = snapshot.models.iter().find(|model| model.name == name)?;
            model.schema.clone()
        };
        let checked = method
            .request_models
            .iter()
            .filter(|_| validator.is_some_and(|known| known.validate_body));
        let number = shared.size;
        shared.size += 1;
        Self {
            number,
            resource: resource.id.clone(),
            resource_path: resource.path.clone(),
            operation_name: method.operation_name.clone(),
            verb: method.verb,
            authorization: method.authorization_type,
            authorizer: method
                .authorizer_id
                .as_deref()
                .and_then(|id| shared.authorizers.get(id))
                .map(Arc::clone),
            scopes: method.authorization_scopes.clone(),
            api_key_required: method.api_key_required,
            cost: shared.cost(method.verb, &resource.path, method.api_key_required),
            required: required(method.request_parameters.iter().filter(|_| checks_parameters)),
            models: checked
                .map(|(content_type, name)| {
                    (content_type.to_ascii_lowercase(), shared.models.get(name, &schema))
                })
                .collect(),
            integration: CompiledIntegration::new(
                method.integration.as_ref(),
                variables,
                &mut shared.tls,
            ),
            responses: method.responses.keys().filter_map(|code| code.parse().ok()).collect(),
            response_variables: response_variables::of_method(method.integration.as_ref()),
            staged,
            route: None,
            last_use: LastUse::default(),
        }
    }
}

/// The parameters that a method requires, in the order in which AWS lists them in errors: that of
/// their full expressions.
pub(super) fn required<'p>(
    parameters: impl Iterator<Item = (&'p String, &'p bool)>,
) -> Vec<Required> {
    let required = parameters.filter(|(_, required)| **required);
    let source = |(expression, _): (&String, &bool)| {
        let source = Source::parse(expression, &Strings::new())?;
        let name = match &source {
            Source::Path(name) | Source::Query(name) | Source::QueryAll(name) => name,
            Source::Header(name) | Source::HeaderAll(name) => name,
            Source::Context(_) | Source::Constant(_) | Source::Body(_) => return None,
        };
        Some(Required { name: name.clone(), source })
    };
    required.filter_map(source).collect()
}
