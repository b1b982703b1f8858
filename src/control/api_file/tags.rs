//! The settings that become tags, and the CORS configuration.

use serde_json::{Value, json};

use crate::file::Environment;
use crate::forms::Several;
use crate::guards::TokenRate;
use crate::settings::{Availability, BackendHost, Credential, KeySource, Plan, Rollout};
use crate::values::{Flag, HeaderName, Line, Seconds};
use crate::yaml::FileError;
use turnpike_control::tag_limits;
use turnpike_model::cost::COST_TAG;
use turnpike_model::http::{Cors, ResponseCache};
use turnpike_model::json::without_nulls;
use turnpike_model::key_sources::KEY_SOURCES_TAG;
use turnpike_model::rest::{COUNTS_TAG, Measure, Sticky, Strings};
use turnpike_model::tags::{PREFER_SERVING, PREFLIGHTS_OPEN, PREFLIGHTS_TAG};
use turnpike_model::transparent::{
    BACKEND_HOST_TAG, CREDENTIAL_TAG, MAX_REQUEST_TAG, MAX_TIMEOUT_SECONDS, TIMEOUT_TAG,
    TRANSPARENT_TAG, is_credential_header,
};
use turnpike_rollouts::plan::{self, PlanError};

const FEATURES: &str = "turnpike:rest-features";
const CACHE: &str = "turnpike:response-cache";
const ROLLOUT: &str = "turnpike:canary-rollout";
const STICKY: &str = "turnpike:canary-sticky";
const AVAILABILITY: &str = "turnpike:availability";
const LIMIT_HEADERS: &str = "turnpike:rate-limit-headers";
/// Maximum of `cors.max-age`, in seconds.
const MAX_AGE: u64 = 86_400;

/// The setting that each tag stands for, and the unit of its value.
const SETTINGS: [(&str, &str, &str); 11] = [
    (AVAILABILITY, "availability", ""),
    (BACKEND_HOST_TAG, "backend-host", ""),
    (CACHE, "cache", ""),
    (COUNTS_TAG, "counts", ""),
    (CREDENTIAL_TAG, "backend-credential.header", ""),
    (KEY_SOURCES_TAG, "key-sources", ""),
    (LIMIT_HEADERS, "rate-limit-headers", ""),
    (MAX_REQUEST_TAG, "limits.body", "MiB"),
    (ROLLOUT, "rollout", ""),
    (STICKY, "rollout.sticky", ""),
    (TIMEOUT_TAG, "limits.timeout", "s"),
];

/// The settings of a usage plan.
#[derive(Default)]
pub(crate) struct PlanLimits {
    /// The limit and its period.
    pub(crate) quota: Option<(u32, &'static str)>,
    pub(crate) measure: Measure,
    pub(crate) rate: Option<TokenRate>,
    pub(crate) tags: Strings,
}

impl PlanLimits {
    pub(crate) fn new(plan: &Plan, rate: Option<TokenRate>) -> Result<Self, &'static str> {
        let (quota, stated) =
            (plan.quota.as_ref().map(|it| it.0), plan.counts.as_ref().map(|it| it.0));
        let measure = match (stated, quota.and_then(|it| it.2)) {
            (Some(one), Some(other)) if one != other => return Err("this contradicts the quota"),
            (one, other) => one.or(other).unwrap_or_default(),
        };
        let prefers_serving = plan.availability == Some(Availability::PreferServing);
        let tags = collect([
            (AVAILABILITY, prefers_serving.then(|| PREFER_SERVING.to_owned())),
            (COUNTS_TAG, (measure == Measure::Units).then(|| measure.to_string())),
            (LIMIT_HEADERS, (plan.rate_limit_headers == Some(Flag(true))).then(|| "on".to_owned())),
        ]);
        Ok(Self { quota: quota.map(|(limit, period, _)| (limit, period)), measure, rate, tags })
    }
}

/// A tag's name and value in the file's terms.
pub(crate) fn describe(key: &str, value: &str) -> (String, String) {
    if let Some(route) = key.strip_prefix(COST_TAG) {
        return (format!("routes.{route}.cost"), value.to_owned());
    }
    match SETTINGS.iter().find(|(tag, ..)| *tag == key) {
        Some((_, setting, unit)) => ((*setting).to_owned(), format!("{value}{unit}")),
        None => (format!("tag {key}"), value.to_owned()),
    }
}

fn collect<const N: usize>(tags: [(&str, Option<String>); N]) -> Strings {
    tags.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}

pub(crate) fn credential_header(credential: &Credential) -> &str {
    credential.header.as_ref().map_or("authorization", |it| &it.0)
}

pub(crate) fn of_api(file: &Environment, validates: bool) -> Result<Strings, FileError> {
    let (settings, limits) = (&file.settings, &file.settings.limits);
    if limits.timeout.as_ref().is_some_and(|it| it.0 > u64::from(MAX_TIMEOUT_SECONDS)) {
        return Err(file.error(&["limits", "timeout"], "expected at most 7d"));
    }
    let header = settings.backend_credential.as_deref().map(credential_header);
    if header.is_some_and(|name| !is_credential_header(name)) {
        let keys = ["backend-credential", "header"];
        return Err(file.error(&keys, "expected an end-to-end header, such as x-token"));
    }
    let sources = Several::of(&settings.key_sources).iter().map(|source| match source {
        KeySource::XApiKey => "x-api-key",
        KeySource::Bearer => "bearer",
        KeySource::Basic => "basic",
    });
    let host = settings.backend_host.map(|host| match host {
        BackendHost::Public => "public",
        BackendHost::Own => "own",
    });
    Ok(collect([
        (TRANSPARENT_TAG, Some("on".to_owned())),
        (FEATURES, Some(if validates { "api-keys validation" } else { "api-keys" }.to_owned())),
        (PREFLIGHTS_TAG, Some(PREFLIGHTS_OPEN.to_owned())),
        (KEY_SOURCES_TAG, Some(sources.collect::<Vec<_>>().join(" ")).filter(|it| !it.is_empty())),
        (BACKEND_HOST_TAG, host.map(str::to_owned)),
        (CREDENTIAL_TAG, header.map(str::to_owned)),
        (MAX_REQUEST_TAG, limits.body.as_ref().map(|it| it.0.to_string())),
        (TIMEOUT_TAG, limits.timeout.as_ref().map(|it| it.0.to_string())),
    ]))
}

pub(crate) fn of_stage(file: &Environment) -> Result<Strings, FileError> {
    let cache = file.settings.cache.as_ref().map(|cache| {
        let headers: Vec<_> = Several::of(&cache.headers).iter().map(|it| it.0.as_str()).collect();
        let headers = if headers.is_empty() {
            String::new()
        } else {
            format!(" headers={}", headers.join("+"))
        };
        format!("ttl={}{headers}", cache.ttl.0)
    });
    if cache.as_ref().is_some_and(|it| ResponseCache::parse(it).is_err() || it.contains('*')) {
        return Err(file.error(&["cache"], "expected a duration of at most 1h, and named headers"));
    }
    let rollout = file.settings.rollout.as_deref();
    let sticky = rollout.and_then(|it| it.sticky.as_ref()).map(|it| it.0.clone());
    if sticky.as_deref().is_some_and(|it| Sticky::parse(it).is_none()) {
        let expected = "expected source-ip, api-key, principal or header:NAME";
        return Err(file.error(&["rollout", "sticky"], expected));
    }
    let plan = rollout.map(|rollout| rollout_plan(file, rollout)).transpose()?;
    let tags = collect([(CACHE, cache), (ROLLOUT, plan), (STICKY, sticky)]);
    match tags.iter().find(|(_, value)| value.len() > tag_limits::MAX_VALUE) {
        Some((key, value)) => {
            let limit = tag_limits::MAX_VALUE;
            let problem = format!("the settings take more than {limit} characters; remove some");
            Err(file.error(&[&describe(key, value).0], problem))
        }
        None => Ok(tags),
    }
}

fn rollout_plan(file: &Environment, rollout: &Rollout) -> Result<String, FileError> {
    let number = |it: &Line| match it.0.trim_end_matches(['%', ' ']) {
        // Helm turns `off` into `false`.
        "false" => "off".to_owned(),
        other => other.to_owned(),
    };
    let line = |it: &Option<Line>| it.as_ref().map(number);
    let duration = |it: &Option<Seconds>| match it.as_ref()?.0 {
        seconds if seconds % 60 == 0 => Some(format!("{}m", seconds / 60)),
        seconds => Some(format!("{seconds}s")),
    };
    let steps: Vec<_> = Several::of(&rollout.steps).iter().map(number).collect();
    let steps = if steps.is_empty() { "1/5/25/50".to_owned() } else { steps.join("/") };
    // A tag has no `off` for 4xx responses.
    let client_errors = line(&rollout.max_client_error_rate).map(|it| it.replace("off", "+100"));
    let all = [
        ("steps", Some(steps)),
        ("hold", duration(&rollout.hold)),
        ("interval", duration(&rollout.interval)),
        ("min-requests", rollout.min_requests.as_ref().map(|it| it.0.to_string())),
        ("max-error-rate", line(&rollout.max_error_rate)),
        ("max-client-error-rate", client_errors),
        ("max-slowdown", line(&rollout.max_slowdown)),
        ("max-p99", line(&rollout.max_p99)),
        ("max-outcome-shift", line(&rollout.max_outcome_shift)),
        ("mirror", duration(&rollout.mirror)),
        ("on-failure", line(&rollout.on_failure)),
    ];
    let all: Vec<_> = all.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    match plan::Plan::of(all.iter().map(|(name, value)| (*name, value.as_str()))) {
        Ok(_) => {
            Ok(all.iter().map(|(name, it)| format!("{name}={it}")).collect::<Vec<_>>().join(" "))
        }
        Err(PlanError::Value { name, why, .. }) => Err(file.error(&["rollout", &name], why)),
        Err(other) => Err(file.error(&["rollout"], other)),
    }
}

/// The CORS configuration, as a document has it.
pub(crate) fn cors(file: &Environment) -> Result<Option<Value>, FileError> {
    let Some(own) = &file.settings.cors else { return Ok(None) };
    let mut cors = Cors::for_origins(own.origins.items.iter().map(|it| it.0.as_str()));
    if own.credentials == Some(Flag(true)) {
        if own.origins.items.iter().any(|it| it.0.contains('*')) {
            let problem = "any page could then use its visitor's cookies; name the origins";
            return Err(file.error(&["cors", "credentials"], problem));
        }
        // With credentials, browsers take `*` for a name.
        let list = |names: &[&str]| Some(names.iter().map(|it| (*it).to_owned()).collect());
        cors.allow_methods = list(&["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"]);
        cors.allow_headers = list(&["authorization", "content-type", "x-api-key"]);
        (cors.expose_headers, cors.allow_credentials) = (None, Some(true));
    }
    if own.max_age.as_ref().is_some_and(|it| it.0 > MAX_AGE) {
        return Err(file.error(&["cors", "max-age"], "expected at most 24h"));
    }
    let names = |list: &Several<HeaderName>| list.items.iter().map(|it| it.0.clone()).collect();
    let methods = own.methods.as_ref().map(|all| all.items.iter().map(|it| it.0.clone()).collect());
    Ok(Some(without_nulls(json!({
        "allowOrigins": cors.allow_origins,
        "allowMethods": methods.or(cors.allow_methods),
        "allowHeaders": own.headers.as_ref().map(names).or(cors.allow_headers),
        "exposeHeaders": own.expose.as_ref().map(names).or(cors.expose_headers),
        "maxAge": own.max_age.as_ref().map_or(json!(cors.max_age), |it| json!(it.0)),
        "allowCredentials": cors.allow_credentials,
    }))))
}
