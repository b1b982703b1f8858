//! The API that a file describes, with the checks that need more than one setting.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::costs::FileCosts;
use crate::document::ApiDocument;
use crate::file::Environment;
use crate::forms::Several;
use crate::guards::{AttackRules, StageGuards, TokenRate, attack_rules};
use crate::pattern::RoutePattern;
use crate::pools::{FilePool, digest};
use crate::routes::{RouteBehavior, RouteLayer, Routes};
use crate::settings::{AttackAction, KeySource, Portal, Source};
use crate::tags::{self, PlanLimits};
use crate::values::{Count, Flag, Network, Rate, suggestion};
use crate::warnings;
use crate::yaml::FileError;
use turnpike_apigateway::openapi::extensions::CORS;
use turnpike_apigateway::openapi::problems_of_http_api;
use turnpike_model::rest::Strings;
use turnpike_model::spelling::likely;

/// Maximum number of routes of an HTTP API.
const MAX_ROUTES: usize = 300;
/// Maximum number of plans. Each is an output of the stack.
const MAX_PLANS: usize = 50;
/// The plan of an API whose file requires keys, and has no plans.
const DEFAULT_PLAN: &str = "default";

/// A certificate and its chain, in PEM.
pub struct CertificateChain {
    /// The server's certificate.
    pub certificate: String,
    /// The certificates of its issuers; empty if it is self-signed.
    pub chain: String,
}

/// An API as its file describes it.
pub struct WantedApi {
    pub(crate) file: Environment,
    pub(crate) routes: Routes,
    /// What the top-level settings give the route `ANY /`.
    pub(crate) usual: RouteBehavior,
    /// The document to import.
    pub(crate) document: Value,
    pub(crate) api_tags: Strings,
    pub(crate) stage_tags: Strings,
    /// Identifies all that a deployment contains.
    pub(crate) digest: String,
    pub(crate) pools: Vec<FilePool>,
    pub(crate) guards: StageGuards,
    pub(crate) plans: BTreeMap<String, PlanLimits>,
    /// The domain name's certificate, which the caller reads from [`Environment::certificate`].
    pub certificate: Option<CertificateChain>,
    /// The settings that are valid, but may not do what their author expects.
    pub warnings: Vec<String>,
    /// The repairs that the OpenAPI document needed.
    pub repairs: Vec<String>,
}

impl WantedApi {
    /// `document` is the content of [`Environment::openapi`].
    pub fn new(file: Environment, document: Option<&[u8]>) -> Result<Self, FileError> {
        check(&file)?;
        let (name, settings) = (file.name(), &file.settings);
        let layers = RouteLayer::all(&file)?;
        let by_default = settings.validate != Some(Flag(false));
        let of_some = settings.routes.values().any(|route| route.validate == Some(Flag(true)));
        let validates = document.is_some() && (by_default || of_some);
        let chosen =
            |route: &RoutePattern| RouteLayer::validates(&layers, route).unwrap_or(by_default);
        let read =
            document.map(|bytes| ApiDocument::read(bytes, &name, validates.then_some(chosen)));
        let read = read.transpose().map_err(|why| file.error(&["openapi"], why))?;
        let mut document = read.unwrap_or_else(|| ApiDocument::empty(&name));
        let (mut routes, mut guards) = (Routes::new(), guards(&file)?);
        for (pattern, base, path) in published(&file, &document, &layers)? {
            check_access(&file, &layers, &pattern)?;
            let own = layers.iter().filter(|layer| layer.covers(&pattern));
            for layer in own.filter_map(|it| Some((it.key, it.settings?))) {
                let rate = token_rate(&file, &["routes", layer.0], &layer.1.rate, &layer.1.burst)?;
                guards.route_rates.extend(rate.map(|rate| (pattern.to_string(), rate)));
            }
            let route = RouteBehavior::new(&layers, &pattern, &base, &path);
            routes.insert(pattern, route);
        }
        let plans = plans(&file, routes.values().any(|route| route.access.needs_key))?;
        let costs = FileCosts::new(&file, &layers)?;
        let mut warnings = warnings::all(&file, &document, &routes, &layers);
        warnings.extend(costs.warnings(&routes, &plans));
        let mut pools: Vec<_> =
            layers.iter().filter_map(|it| it.destination.clone()?.pool).collect();
        pools.sort_by(|one, other| one.name.cmp(&other.name));
        pools.dedup();
        let (base, repairs) = (document.base().to_owned(), std::mem::take(&mut document.repairs));
        let mut document = document.with_routes(&routes);
        if let Some(cors) = tags::cors(&file)? {
            document[CORS] = cors;
        }
        let mut api_tags = tags::of_api(&file, validates)?;
        api_tags.extend(costs.tags(&routes)?);
        Ok(Self {
            digest: digest(&json!([document, api_tags]), 32),
            stage_tags: tags::of_stage(&file)?,
            plans,
            usual: RouteBehavior::new(&layers[..1], &RoutePattern::of_key("ANY /"), &base, "/"),
            certificate: None,
            file,
            routes,
            document,
            api_tags,
            pools,
            guards,
            repairs,
            warnings,
        })
    }

    /// Finds the faults of the document that an apply would leave to the cluster.
    pub fn check_document(&self) -> Result<(), FileError> {
        match problems_of_http_api(&self.document.to_string(), &self.api_tags) {
            problems if problems.is_empty() => Ok(()),
            problems => Err(self.file.error(&["openapi"], problems.join("; "))),
        }
    }

    /// The file's settings.
    pub fn file(&self) -> &Environment {
        &self.file
    }

    /// Whether anyone may call every route.
    pub fn is_open(&self) -> bool {
        self.guards.allow.is_none() && self.routes.values().all(|route| route.access.is_open())
    }
}

impl Environment {
    /// The name of the stage.
    pub fn stage(&self) -> &str {
        self.settings.stage.as_ref().map_or("live", |it| &it.0)
    }

    /// The path of the OpenAPI document.
    pub fn openapi(&self) -> Option<&str> {
        self.settings.openapi.as_ref().map(|it| it.0.as_str())
    }

    /// The domain name.
    pub fn domain(&self) -> Option<&str> {
        self.settings.domain.as_ref().map(|it| it.name.0.as_str())
    }

    /// Whether the domain name's certificate comes from the cluster's authority.
    pub fn uses_acme(&self) -> bool {
        let mut domain = self.settings.domain.iter();
        domain.any(|it| it.certificate.is_none() && it.tls != Some(Flag(false)))
    }

    /// Where the domain name's certificate and its key are.
    pub fn certificate(&self) -> Option<(&Source, &Source)> {
        let domain = self.settings.domain.as_ref()?;
        domain.certificate.as_deref().zip(domain.key.as_deref())
    }

    /// Where the backend's credential is, and the name of its header.
    pub fn credential(&self) -> Option<(Source, &str)> {
        let credential = self.settings.backend_credential.as_ref()?;
        let [env, file] = [&credential.env, &credential.file].map(|it| it.clone().map(|it| it.0));
        Some((Source { env, file }, tags::credential_header(credential)))
    }

    /// The portal that shows the API.
    pub fn portal(&self) -> Option<&Portal> {
        self.settings.portal.as_deref()
    }

    /// Whether changes go through a rollout.
    pub fn has_rollout(&self) -> bool {
        self.settings.rollout.is_some()
    }
}

/// Rejects the settings that contradict each other, or that would have no effect.
fn check(file: &Environment) -> Result<(), FileError> {
    let settings = &file.settings;
    let mut validations =
        settings.routes.values().map(|it| &it.validate).chain([&settings.validate]);
    if validations.any(|it| *it == Some(Flag(true))) && settings.openapi.is_none() {
        return Err(file.error(&["validate"], "validation needs a document; add the key openapi"));
    }
    if settings.plans.len() > MAX_PLANS {
        return Err(file.error(&["plans"], format!("an API can have at most {MAX_PLANS} plans")));
    }
    if let Some((source, _)) = file.credential() {
        source.check().map_err(|why| file.error(&["backend-credential"], why))?;
    }
    let Some(domain) = &settings.domain else { return Ok(()) };
    let problem = match file.certificate() {
        _ if domain.certificate.is_some() != domain.key.is_some() => "set both certificate and key",
        Some(_) if domain.tls == Some(Flag(false)) => "remove the certificate, or `tls: false`",
        Some((certificate, key)) => {
            certificate.check().map_err(|why| file.error(&["domain", "certificate"], why))?;
            return key.check().map_err(|why| file.error(&["domain", "key"], why));
        }
        None => return Ok(()),
    };
    Err(file.error(&["domain"], problem))
}

/// Rejects a route that no caller could use, or that would take requests past another route's `auth`.
fn check_access(
    file: &Environment,
    layers: &[RouteLayer<'_>],
    route: &RoutePattern,
) -> Result<(), FileError> {
    let Some((deciding, access)) = RouteLayer::deciding(layers, route) else { return Ok(()) };
    let sources = Several::of(&file.settings.key_sources);
    let lacks_header = !sources.is_empty() && !sources.contains(&KeySource::XApiKey);
    if access.needs_key && access.issuer.is_some() && lacks_header {
        let problem = "add x-api-key, because a token takes the Authorization header";
        return Err(file.error(&["key-sources"], problem));
    }
    let mut stricter = layers
        .iter()
        .filter(|it| it.access.as_ref().is_some_and(|own| access.admits_more_than(own)));
    match stricter.find(|it| it.loses_requests_to(route, deciding.pattern)) {
        Some(layer) => {
            let problem = format!(
                "the route {route} takes some of these requests without this auth; give it its own auth"
            );
            Err(file.error(&["routes", layer.key], problem))
        }
        None => Ok(()),
    }
}

/// The API's routes, each with the two parts of its backend's path.
fn published(
    file: &Environment,
    document: &ApiDocument,
    layers: &[RouteLayer<'_>],
) -> Result<Vec<(RoutePattern, String, String)>, FileError> {
    let documented = document.operations.iter();
    let mut all: Vec<_> =
        documented.map(|it| (it.pattern.clone(), it.base.clone(), it.path.clone())).collect();
    let whole = ["ANY /", "ANY /{proxy+}"].map(RoutePattern::of_key);
    let whole = if all.is_empty() { &whole[..] } else { &[] };
    for pattern in whole.iter().chain(layers.iter().filter_map(|layer| layer.pattern)) {
        if !all.iter().any(|(known, ..)| known.is_same(pattern)) {
            // With this slash, the route also takes its path with a trailing slash, as it was sent.
            let slash = if pattern.path.ends_with("+}") || pattern.path == "/" { "" } else { "/" };
            all.push((pattern.clone(), document.base().to_owned(), pattern.backend_path() + slash));
        }
    }
    for layer in layers.iter().filter(|layer| layer.destination.is_none()) {
        if let Some(meant) = layer.pattern.and_then(|pattern| near_miss(pattern, document)) {
            let advice = "to add a route with this similar path, give it a backend";
            let problem = format!("the document has no such route; did you mean {meant}? {advice}");
            return Err(file.error(&["routes", layer.key], problem));
        }
    }
    if all.len() > MAX_ROUTES {
        let problem = format!("the API has {} routes, but the limit is {MAX_ROUTES}", all.len());
        return Err(
            file.error(&[if file.openapi().is_some() { "openapi" } else { "routes" }], problem)
        );
    }
    Ok(all)
}

/// The documented route that a pattern resembles, if the pattern covers none. A misspelled path would
/// leave that route without its settings.
fn near_miss<'a>(pattern: &RoutePattern, document: &'a ApiDocument) -> Option<&'a RoutePattern> {
    let plain = |it: &RoutePattern| {
        let parts =
            it.path.split('/').map(|part| if part.starts_with('{') { "{any}" } else { part });
        parts.collect::<Vec<_>>().join("/")
    };
    let documented = document.operations.iter().map(|it| &it.pattern);
    if documented.clone().any(|it| pattern.covers(it)) {
        return None;
    }
    let paths: BTreeMap<_, _> =
        documented.filter(|it| it.shares_method(pattern)).map(|it| (plain(it), it)).collect();
    paths.get(likely(&plain(pattern), paths.keys().map(String::as_str))?).copied()
}

fn token_rate(
    file: &Environment,
    keys: &[&str],
    rate: &Option<Rate>,
    burst: &Option<Count>,
) -> Result<Option<TokenRate>, FileError> {
    if rate.is_none() && burst.is_some() {
        return Err(file.error(&[keys, &["burst"]].concat(), "a burst needs a rate"));
    }
    let burst = burst.as_ref().map(|it| it.0);
    Ok(rate.as_ref().map(|Rate(rate)| TokenRate { rate: *rate, burst: burst.unwrap_or(rate.0) }))
}

fn guards(file: &Environment) -> Result<StageGuards, FileError> {
    let (settings, limits) = (&file.settings, &file.settings.limits);
    let blocks = |list: &[Network]| list.iter().map(|it| it.0.to_string()).collect();
    let attacks = settings.attacks.as_ref().map(|attacks| AttackRules {
        blocks: attacks.action == AttackAction::Block,
        except: Several::of(&attacks.except).iter().map(|it| it.0.clone()).collect(),
    });
    let mut exempt = attacks.iter().flat_map(|it| &it.except);
    if let Some(name) = exempt.find(|name| attack_rules().all(|known| known != *name)) {
        let problem = format!("unknown rule {name}; {}", suggestion(name, attack_rules()));
        return Err(file.error(&["attacks", "except"], problem));
    }
    Ok(StageGuards {
        allow: settings.allow.as_ref().map(|list| blocks(&list.items)),
        deny: blocks(Several::of(&settings.deny)),
        per_address: limits.per_address.iter().map(|it| it.0).collect(),
        attacks,
        rate: token_rate(file, &["limits"], &limits.rate, &limits.burst)?,
        route_rates: BTreeMap::new(),
    })
}

fn plans(file: &Environment, has_keys: bool) -> Result<BTreeMap<String, PlanLimits>, FileError> {
    let mut all = BTreeMap::new();
    for (name, plan) in &file.settings.plans {
        let rate = token_rate(file, &["plans", &name.0], &plan.rate, &plan.burst)?;
        let limits = PlanLimits::new(plan, rate);
        let limits = limits.map_err(|why| file.error(&["plans", &name.0, "counts"], why))?;
        all.insert(name.0.clone(), limits);
    }
    if has_keys && all.is_empty() {
        all.insert(DEFAULT_PLAN.to_owned(), PlanLimits::default());
    }
    let mut offered = file.portal().into_iter().flat_map(Portal::offers).map(|(plan, _)| plan);
    match offered.find(|plan| !all.contains_key(*plan)) {
        Some(plan) => {
            let advice = suggestion(plan, all.keys().map(String::as_str));
            Err(file.error(&["portal", "offers", plan], format!("there is no such plan; {advice}")))
        }
        None => Ok(all),
    }
}
