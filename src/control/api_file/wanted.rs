//! The service that a file describes, with the checks that need more than one setting.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::costs::FileCosts;
use crate::document::ApiDocument;
use crate::file::Environment;
use crate::hosts::{self, HostSettings};
use crate::inputs::{DocumentSource, InputKind};
use crate::options::{self, LOG_FORMAT, PlanLimits, log_format_with_units};
use crate::pattern::RoutePattern;
use crate::routes::{Layers, RouteLayer};
use crate::settings::Headers;
use crate::values::{Flag, MappedHeader};
use crate::yaml::FileError;
use crate::{combined, published, warnings};
use turnpike_model::access::{PatternRouter, Routing};
use turnpike_model::annotations::Annotations;
use turnpike_model::http::ServiceStage;
use turnpike_model::rest::Strings;
use turnpike_model::service::{PoolTls, Service};
use turnpike_model::transparent::is_credential_header;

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
    /// The inputs that backends get.
    pub secrets: Vec<SecretUse>,
    /// The name of the file.
    pub file_name: String,
    /// The values of the file's inputs, as far as its reader has sent them.
    pub inputs: Strings,
    /// The settings that are valid, but may not do what their author expects.
    pub warnings: Vec<String>,
    /// The repairs that the OpenAPI document needed.
    pub repairs: Vec<String>,
}

/// An input that is stored as a secret of some backends.
pub struct SecretUse {
    /// The input's [setting](crate::FileInput::setting).
    pub setting: String,
    /// The owner under which its value is stored.
    pub owner: String,
    /// The name of its header, or of its part of the TLS settings.
    pub name: String,
    /// The origins that get it.
    pub origins: BTreeSet<String>,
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
            let mut route = combined::route((&file, &service), &layers, published)?;
            if route.auth.needs_key {
                route.cost = costs.of(&pattern)?;
            }
            service.routes.insert(pattern, route);
        }
        published::drop_redundant(&mut service, &layers);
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
        check_counts(&file, &service)?;
        let mut plans = options::plans(&file)?;
        let needs_key = service.routes.values().any(|it| it.auth.needs_key);
        if needs_key && plans.is_empty() && file.shared_plans.is_empty() {
            plans.insert(DEFAULT_PLAN.to_owned(), PlanLimits::default());
        }
        options::check_offers(&file, &plans)?;
        let mut warnings = warnings::all(&file, (&document, &documented), &service, &layers);
        warnings.extend(costs.warnings(&plans));
        let (secrets, stage) = (secrets(&file, &all)?, options::of_stage(&file)?);
        let ApiDocument { stored, annotations, repairs, .. } = document;
        service.document = stored;
        let (file_name, inputs) = Default::default();
        Ok(Self {
            file,
            service,
            annotations,
            stage,
            plans,
            secrets,
            file_name,
            inputs,
            warnings,
            repairs,
        })
    }

    /// The host of each of the file's [addresses](Environment::addresses).
    pub fn hosts(&self) -> impl Iterator<Item = HostSettings<'_>> {
        hosts::all(&self.file, &self.inputs)
    }

    /// Whether the file's top level says what callers need.
    pub fn states_auth(&self) -> bool {
        self.file.settings.auth.is_some()
    }

    /// Whether the service has plans of its own or shared ones.
    pub fn has_plans(&self) -> bool {
        !self.plans.is_empty() || !self.file.shared_plans.is_empty()
    }

    /// Whether anyone may call every route.
    pub fn is_open(&self) -> bool {
        let service = &self.service;
        self.hosts().all(|it| it.needs_clients != Some(true))
            && service.routes.values().all(|it| it.auth.is_open() && service.allow_of(it).is_none())
    }

    /// The format of the access log, if there is one. A shared plan may count units.
    pub fn log_format(&self) -> Option<String> {
        let has_units =
            !self.file.shared_plans.is_empty() || self.plans.values().any(PlanLimits::counts_units);
        let default = if has_units { log_format_with_units() } else { LOG_FORMAT.to_owned() };
        Some(self.file.settings.logs.as_ref()?.format.as_ref().map_or(default, |it| it.0.clone()))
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
    for input in file.inputs() {
        input.source.check().map_err(|why| file.error(&input.path(), why))?;
        if matches!(input.kind, InputKind::Credential(header) if !is_credential_header(header)) {
            let keys = [&input.path()[..], &["header"]].concat();
            return Err(file.error(&keys, "expected an end-to-end header, such as x-token"));
        }
    }
    let name = MappedHeader("authorization".to_owned());
    let sets_token = |it: &Headers| {
        it.request.get(&name).is_some_and(Option::is_some) || it.response.contains_key(&name)
    };
    let of_route =
        settings.routes.iter().find(|it| sets_token(&it.1.headers)).map(|it| it.0.0.to_string());
    if sets_token(&settings.headers) || of_route.is_some() {
        let start = of_route.as_ref().map_or(vec![], |it| vec!["routes", it]);
        let problem = "a request's authorization can only be null; to send the backend a token, use backend-credential";
        return Err(file.error(&[&start[..], &["headers"]].concat(), problem));
    } else if settings.backend.is_none() && settings.backend_credential.is_some() {
        return Err(
            file.error(&["backend-credential"], "add the backend that gets this credential")
        );
    }
    hosts::check(file)
}

fn check_counts(file: &Environment, service: &Service) -> Result<(), FileError> {
    let (key, problem) = match () {
        () if service.routes.is_empty() && file.settings.backend.is_none() => {
            ("backend", "add a backend, such as http://localhost:8000".to_owned())
        }
        () if service.routes.is_empty() => {
            ("unlisted", "the service would reject all requests; add routes".to_owned())
        }
        () if service.pools.len() > MAX_POOLS => {
            ("routes", format!("a service can have at most {MAX_POOLS} pools"))
        }
        () if file.portal().is_some() && service.routes.len() > MAX_PAGES => {
            ("portal", format!("a portal can show at most {MAX_PAGES} routes of a service"))
        }
        () => return Ok(()),
    };
    Err(file.error(&[key], problem))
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
        let own = layers
            .covering(route)
            .into_iter()
            .rev()
            .filter(|it| !it.is_implied)
            .find_map(|it| it.settings?.validate.as_ref());
        own.map_or(by_default, |it| it.0)
    };
    ApiDocument::read(text.as_bytes(), &file.name(), (by_default || of_some).then_some(chosen))
        .map_err(error)
}

/// The inputs that backends get. A server has one set of TLS settings, whichever route calls it.
fn secrets(file: &Environment, layers: &[RouteLayer<'_>]) -> Result<Vec<SecretUse>, FileError> {
    let by_key: HashMap<_, _> = layers
        .iter()
        .filter(|it| it.destination.is_some() && !it.is_implied)
        .map(|it| (it.key, it))
        .collect();
    let (mut all, mut sources) = (Vec::new(), HashMap::new());
    for input in file.inputs().into_iter().filter(|it| it.keys[0] != "domain") {
        let Some(layer) = by_key.get(input.route()) else { continue };
        let origins = layer.destination.as_ref().map(|it| it.origins()).unwrap_or_default();
        let (owner, name) = match input.kind {
            InputKind::Credential(header) => (
                layer.pattern.as_ref().map(RoutePattern::shape).unwrap_or_default(),
                header.to_owned(),
            ),
            _ => (PoolTls::OWNER.to_owned(), input.keys[input.keys.len() - 1].clone()),
        };
        let mut differs = |origin: &&String| {
            *sources
                .entry((owner.clone(), name.clone(), (*origin).clone()))
                .or_insert(input.source.clone())
                != input.source
        };
        if let Some(origin) = origins.iter().find(&mut differs) {
            return Err(file.error(
                &input.path(),
                format!("another backend gives {origin} another {name}; use the same"),
            ));
        }
        all.push(SecretUse { setting: input.setting(), owner, name, origins });
    }
    Ok(all)
}
