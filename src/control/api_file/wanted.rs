//! The service that a file describes, with the checks that need more than one setting.

use std::collections::{BTreeMap, BTreeSet};

use crate::costs::FileCosts;
use crate::document::{ApiDocument, PublishedRoute};
use crate::file::{Environment, MAX_PLANS};
use crate::forms::Several;
use crate::options::{self, LOG_FORMAT, PlanLimits, log_format_with_units, token_rate};
use crate::pattern::RoutePattern;
use crate::published;
use crate::routes::{Layers, RouteLayer};
use crate::settings::{KeySource, Portal, Source};
use crate::values::{Flag, RouteKey, suggestion};
use crate::warnings;
use crate::yaml::FileError;
use turnpike_model::access::{PatternRouter, Routing};
use turnpike_model::annotations::Annotations;
use turnpike_model::http::ServiceStage;
use turnpike_model::service::{RouteAuth, RouteRate, Service, ServiceRoute};
use turnpike_model::transparent::is_credential_header;
use turnpike_sales::Terms;

/// Maximum size of an OpenAPI document, in bytes.
pub const MAX_DOCUMENT: usize = 4 << 20;
/// The plan of an API whose file requires keys, and has no plans.
pub const DEFAULT_PLAN: &str = "default";
/// Maximum number of pools.
const MAX_POOLS: usize = 200;
/// Maximum number of routes of a service in a portal, which has a page for each.
const MAX_PAGES: usize = 1000;

/// A service as its file describes it.
pub struct WantedApi {
    /// The file's settings.
    pub file: Environment,
    /// The service, without the addresses of its issuers' keys.
    pub service: Service,
    /// The document's details for reference pages.
    pub annotations: Option<Annotations>,
    /// The settings of the stage, without the firewall's ARN.
    pub stage: ServiceStage,
    /// The plans, by name.
    pub plans: BTreeMap<String, PlanLimits>,
    /// The origins that get each of [`Environment::credentials`], by its route's key.
    pub credential_origins: BTreeMap<String, BTreeSet<String>>,
    /// The settings that are valid, but may not do what their author expects.
    pub warnings: Vec<String>,
    /// The repairs that the OpenAPI document needed.
    pub repairs: Vec<String>,
}

/// Where a file's OpenAPI document is.
pub enum DocumentSource<'a> {
    /// In the file at this path.
    Path(&'a str),
    /// In the API file itself.
    Text(&'a str),
}

/// One `backend-credential` of a file.
pub struct CredentialUse<'a> {
    /// The key of its route; empty at the top level.
    pub route: &'a str,
    /// Where its value is.
    pub source: Source,
    /// The name of its header.
    pub header: &'a str,
}

impl CredentialUse<'_> {
    /// The owner under which its value is stored.
    pub fn owner(&self) -> String {
        crate::pattern::parse(self.route).map(|it| it.shape()).unwrap_or_default()
    }

    /// The keys that lead to the setting.
    pub fn keys(&self) -> Vec<&str> {
        let start = if self.route.is_empty() { &[][..] } else { &["routes", self.route] };
        [start, &["backend-credential"]].concat()
    }
}

impl WantedApi {
    /// `document` is the content of the file that [`Environment::openapi`] names.
    pub fn new(file: Environment, document: Option<&str>) -> Result<Self, FileError> {
        check(&file)?;
        let all = RouteLayer::all(&file)?;
        let layers = Layers::new(&all);
        let document = read_document(&file, document, &layers)?;
        let operations = document.operations.iter().map(|it| (&it.pattern, &()));
        let documented = PatternRouter::new(Routing::GreedyLast, operations);
        let (mut service, mut costs) =
            (options::of_service(&file)?, FileCosts::new(&file, &layers)?);
        for published in published::routes(&file, (&document, &documented), &layers, &service.cors)?
        {
            let pattern = published.pattern.clone();
            let mut route = route(&file, &layers, published)?;
            if route.auth.needs_key {
                route.cost = costs.of(&pattern)?;
            }
            service.routes.insert(pattern, route);
        }
        // An entry of `routes` and the document may name a route's variables differently.
        let keys: BTreeMap<_, _> =
            service.routes.keys().map(|it| (it.shape(), it.to_string())).collect();
        for rate in service.routes.values_mut().filter_map(|it| it.rate.as_mut()) {
            if let Some(key) = keys.get(&RoutePattern::of_key(&rate.bucket).shape()) {
                rate.bucket.clone_from(key);
            }
        }
        let pools = all.iter().filter_map(|it| it.destination.as_ref()?.pool.clone());
        service.pools = pools.map(|pool| (pool.name.clone(), pool)).collect();
        if service.pools.len() > MAX_POOLS {
            return Err(
                file.error(&["routes"], format!("a service can have at most {MAX_POOLS} pools"))
            );
        } else if file.portal().is_some() && service.routes.len() > MAX_PAGES {
            return Err(file.error(
                &["portal"],
                format!("a portal can show at most {MAX_PAGES} routes of a service"),
            ));
        }
        let plans = plans(&file, service.routes.values().any(|route| route.auth.needs_key))?;
        let mut warnings = warnings::all(&file, (&document, &documented), &service, &layers);
        warnings.extend(costs.warnings(&plans));
        let (credential_origins, stage) = (credential_origins(&all), options::of_stage(&file)?);
        let ApiDocument { stored, annotations, repairs, .. } = document;
        service.document = stored;
        Ok(Self { file, service, annotations, stage, plans, credential_origins, warnings, repairs })
    }

    /// Whether anyone may call every route.
    pub fn is_open(&self) -> bool {
        self.service.firewall.allow.is_none()
            && self.service.routes.values().all(|route| route.auth.is_open())
    }

    /// The format of the access log, if there is one.
    pub fn log_format(&self) -> Option<String> {
        let has_units = self.plans.values().any(PlanLimits::counts_units);
        let default = if has_units { log_format_with_units() } else { LOG_FORMAT.to_owned() };
        Some(self.file.settings.logs.as_ref()?.format.as_ref().map_or(default, |it| it.0.clone()))
    }
}

impl Environment {
    /// The name of the stage.
    pub fn stage(&self) -> &str {
        self.settings.stage.as_ref().map_or("live", |it| &it.0)
    }

    /// The OpenAPI document.
    pub fn openapi(&self) -> Option<DocumentSource<'_>> {
        let value = self.settings.openapi.as_ref()?.trim();
        Some(if value.contains('\n') || value.starts_with('{') {
            DocumentSource::Text(value)
        } else {
            DocumentSource::Path(value)
        })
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

    /// The credentials for backends.
    pub fn credentials(&self) -> Vec<CredentialUse<'_>> {
        let of_routes = self.route_keys.iter().filter_map(|key| {
            let own = self.settings.routes.get(&RouteKey(crate::pattern::parse(key).ok()?))?;
            Some((key.as_str(), own.backend_credential.as_ref()?))
        });
        let all = self.settings.backend_credential.iter().map(|it| ("", it)).chain(of_routes);
        all.map(|(route, it)| CredentialUse { route, source: it.source(), header: it.header() })
            .collect()
    }

    /// Whether the file itself has a plan with this name.
    pub fn names_plan(&self, name: &str) -> bool {
        self.settings.plans.keys().any(|it| it.0 == name)
    }

    /// The portal that shows the API.
    pub fn portal(&self) -> Option<&Portal> {
        self.settings.portal.as_deref()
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
    for credential in file.credentials() {
        credential.source.check().map_err(|why| file.error(&credential.keys(), why))?;
        if !is_credential_header(credential.header) {
            let keys = [&credential.keys()[..], &["header"]].concat();
            return Err(file.error(&keys, "expected an end-to-end header, such as x-token"));
        }
    }
    for (plan, offer) in file.portal().into_iter().flat_map(Portal::offers) {
        let (price, checkout, requires_approval) = offer.terms();
        let terms = Terms {
            requires_approval,
            price: price.map(Into::into),
            checkout_url: checkout.map(Into::into),
        };
        let problem = |it: turnpike_sales::Error| it.to_string().replace("checkoutUrl", "checkout");
        terms
            .after(Terms::default())
            .map_err(|it| file.error(&["portal", "offers", plan], problem(it)))?;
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

fn read_document(
    file: &Environment,
    given: Option<&str>,
    layers: &Layers<'_>,
) -> Result<ApiDocument, FileError> {
    let error = |why: String| file.error(&["openapi"], why);
    let text = match file.openapi() {
        None => return Ok(ApiDocument::default()),
        Some(DocumentSource::Text(text)) => text,
        Some(DocumentSource::Path(_)) => {
            given.ok_or_else(|| error("the document is missing".into()))?
        }
    };
    let by_default = file.settings.validate != Some(Flag(false));
    let of_some = file.settings.routes.values().any(|route| route.validate == Some(Flag(true)));
    let chosen = |route: &RoutePattern| {
        let own =
            layers.covering(route).into_iter().rev().find_map(|it| it.settings?.validate.as_ref());
        own.map_or(by_default, |it| it.0)
    };
    ApiDocument::read(text.as_bytes(), &file.name(), (by_default || of_some).then_some(chosen))
        .map_err(error)
}

/// Combines the layers that cover a route.
fn route(
    file: &Environment,
    layers: &Layers<'_>,
    published: PublishedRoute,
) -> Result<ServiceRoute, FileError> {
    let PublishedRoute { pattern, base, has_trailing_slash, documentation } = published;
    let auth = checked_auth(file, layers, &pattern)?;
    let mut route =
        ServiceRoute { auth, has_trailing_slash, documentation, ..ServiceRoute::default() };
    let top = &layers.all[0];
    for layer in layers.covering(&pattern) {
        if let Some(backend) = &layer.destination {
            route.backend = format!("{}{}", backend.origin, backend.path.as_ref().unwrap_or(&base));
            // The top level's credential goes only to the top level's servers.
            let is_theirs = || {
                top.destination.as_ref().is_some_and(|it| {
                    it.origin == backend.origin || backend.origins().is_subset(&it.origins())
                })
            };
            let credential = layer.credential.or(top.credential.filter(|_| is_theirs()));
            route.credential_header = credential.map(|it| it.header().to_owned());
            let owner = layer.credential.and(layer.pattern.as_ref());
            route.credential_owner = owner.map(RoutePattern::shape).unwrap_or_default();
        }
        layer.add_headers(&mut route.request, &mut route.response);
        if let Some((own, pattern)) = layer.settings.zip(layer.pattern.as_ref()) {
            let limit = token_rate(file, &["routes", layer.key], &own.rate, &own.burst)?;
            route.rate =
                limit.map(|limit| RouteRate { bucket: pattern.to_string(), limit }).or(route.rate);
        }
    }
    Ok(route)
}

/// Rejects a route that no caller could use, or that would take requests past another route's `auth`.
fn checked_auth(
    file: &Environment,
    layers: &Layers<'_>,
    route: &RoutePattern,
) -> Result<RouteAuth, FileError> {
    let (deciding, auth) = layers.deciding(route);
    let sources = Several::of(&file.settings.key_sources);
    let lacks_header = !sources.is_empty() && !sources.contains(&KeySource::XApiKey);
    if auth.needs_key && auth.token.is_some() && lacks_header {
        let problem = "add x-api-key, because a token takes the Authorization header";
        return Err(file.error(&["key-sources"], problem));
    }
    let is_stricter =
        |it: &&RouteLayer<'_>| it.auth.as_ref().is_some_and(|own| auth.admits_more_than(own));
    let mut stricter = layers.overlapping(route).into_iter().filter(is_stricter);
    let Some(layer) = stricter.find(|it| it.loses_requests_to(route, deciding.pattern.as_ref()))
    else {
        return Ok(auth);
    };
    let problem = format!(
        "the route {route} takes some of these requests without this auth; give it its own auth"
    );
    Err(file.error(&["routes", layer.key], problem))
}

fn credential_origins(layers: &[RouteLayer<'_>]) -> BTreeMap<String, BTreeSet<String>> {
    let with_credential = layers.iter().filter(|layer| layer.credential.is_some());
    with_credential
        .filter_map(|it| Some((it.key.to_owned(), it.destination.as_ref()?.origins())))
        .collect()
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
