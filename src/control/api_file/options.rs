//! Reads the settings that need no other setting: plans, CORS, the cache, the firewall and rollouts.

use std::collections::BTreeMap;

use serde_json::json;

use crate::difference::SettingValues;
use crate::file::{Environment, MAX_PLANS};
use crate::forms::{OrOff, Several};
use crate::settings::{AttackAction, Availability, BackendHost, KeySource, Plan, Portal, Rollout};
use crate::terms;
use crate::values::{
    Count, Flag, HeaderName, Line, Network, Rate, Seconds, TO_BACKEND, suggestion,
};
use crate::yaml::FileError;
use turnpike_model::access::RateLimit;
use turnpike_model::http::{Cors, ResponseCache, ServiceStage};
use turnpike_model::rest::{
    COUNTS_TAG, Measure, RATE_LIMIT_HEADERS_TAG, Sticky, Strings, UsagePlan,
};
use turnpike_model::service::{
    AttackRules, Firewall, Preflights, Service, ServiceAddress, TokenRate,
};
use turnpike_model::tags::{AVAILABILITY_TAG, PREFER_SERVING, PREFIX, Tag};
use turnpike_model::transparent::MAX_TIMEOUT_SECONDS;
use turnpike_model::{key_sources, transparent};
use turnpike_rollouts::plan::{self, PlanError};
use turnpike_sales::Terms;
use turnpike_waf::{ATTACK_GROUPS, attack_rules};

/// Maximum of `cors.max-age`, in seconds.
const MAX_AGE: u64 = 86_400;

/// The format of the access log, unless the file has one.
pub const LOG_FORMAT: &str = concat!(
    r#"{"time":"$context.requestTime","id":"$context.requestId","#,
    r#""address":"$context.identity.sourceIp","key":"$context.identity.apiKeyId","#,
    r#""method":"$context.httpMethod","path":"$context.path","route":"$context.routeKey","#,
    r#""status":"$context.status","bytes":"$context.responseLength","#,
    r#""milliseconds":"$context.responseLatency"}"#,
);

/// The default format for an API with a plan that counts units.
pub fn log_format_with_units() -> String {
    format!(r#"{},"units":"$context.units"}}"#, LOG_FORMAT.trim_end_matches('}'))
}

/// The settings of a usage plan.
#[derive(Default, PartialEq)]
pub struct PlanLimits {
    /// The limit, and its period as usage plans name it.
    pub quota: Option<(u64, &'static str)>,
    /// The rate of each key.
    pub rate: Option<TokenRate>,
    /// The other settings.
    pub tags: Strings,
}

impl PlanLimits {
    pub(crate) fn new(plan: &Plan, rate: Option<TokenRate>) -> Result<Self, &'static str> {
        let (quota, stated) =
            (plan.quota.as_ref().map(|it| it.0), plan.counts.as_ref().map(|it| it.0));
        let measure = match (stated, quota.and_then(|it| it.2)) {
            (Some(one), Some(other)) if one != other => return Err("this contradicts the quota"),
            (one, other) => one.or(other).unwrap_or_default(),
        };
        let tags = [
            (
                AVAILABILITY_TAG,
                PREFER_SERVING,
                plan.availability == Some(Availability::PreferServing),
            ),
            (COUNTS_TAG, measure.as_str(), measure == Measure::Units),
            (RATE_LIMIT_HEADERS_TAG, "on", plan.rate_limit_headers == Some(Flag(true))),
        ];
        let tags = tags
            .into_iter()
            .filter(|it| it.2)
            .map(|(name, it, _)| (name.to_owned(), it.to_owned()));
        Ok(Self {
            quota: quota.map(|(limit, period, _)| (limit.into(), period)),
            rate,
            tags: tags.collect(),
        })
    }

    /// The settings that a usage plan has.
    pub fn of(plan: &UsagePlan) -> Self {
        let tags = plan
            .tags
            .iter()
            .filter(|(name, _)| name.starts_with(PREFIX) && Tag::named(name).is_some());
        Self {
            quota: plan.quota.map(|it| (it.limit, it.period.as_str())),
            rate: plan.throttle.as_ref().and_then(RateLimit::of_plan).map(TokenRate::of_limit),
            tags: tags.map(|(name, value)| (name.clone(), value.clone())).collect(),
        }
    }

    /// Whether the plan counts the costs of routes.
    pub fn counts_units(&self) -> bool {
        self.tags.get(COUNTS_TAG).is_some_and(|it| it == Measure::Units.as_str())
    }

    /// The settings in the file's terms.
    pub fn settings(&self) -> SettingValues {
        let quota =
            self.quota.map(|(limit, period)| format!("{limit}/{}", period.to_ascii_lowercase()));
        let [rate, burst] = terms::rate(self.rate);
        let tags = self.tags.iter().map(|(name, it)| (name.trim_start_matches(PREFIX), json!(it)));
        terms::present(
            [("quota", json!(quota)), ("rate", rate), ("burst", burst)].into_iter().chain(tags),
        )
    }
}

/// A rate with its burst. `keys` lead to both.
pub(crate) fn token_rate(
    file: &Environment,
    keys: &[&str],
    rate: &Option<Rate>,
    burst: &Option<Count>,
) -> Result<Option<TokenRate>, FileError> {
    if rate.is_none() && burst.is_some() {
        return Err(file.error(
            &[keys, &["burst"]].concat(),
            "a burst needs a rate, and per-address has none",
        ));
    }
    Ok(rate.as_ref().map(|&Rate((requests, seconds))| TokenRate {
        requests,
        seconds,
        burst: burst.as_ref().map_or(requests, |it| it.0),
    }))
}

/// A timeout in seconds. `keys` lead to it.
pub(crate) fn timeout(file: &Environment, keys: &[&str], seconds: u64) -> Result<u32, FileError> {
    let seconds = u32::try_from(seconds).ok().filter(|it| *it <= MAX_TIMEOUT_SECONDS);
    seconds.ok_or_else(|| file.error(keys, "expected at most 7d"))
}

/// The plans of a file, without the shared ones that it names.
pub(crate) fn plans(file: &Environment) -> Result<BTreeMap<String, PlanLimits>, FileError> {
    if file.settings.plans.len() + file.shared_plans.len() > MAX_PLANS {
        return Err(file.error(&["plans"], format!("a file can have at most {MAX_PLANS} plans")));
    }
    let mut all = BTreeMap::new();
    for (name, plan) in &file.settings.plans {
        let rate = token_rate(file, &["plans", &name.0], &plan.rate, &plan.burst)?;
        let limits = PlanLimits::new(plan, rate);
        all.insert(
            name.0.clone(),
            limits.map_err(|why| file.error(&["plans", &name.0, "counts"], why))?,
        );
    }
    Ok(all)
}

/// Checks the offers of a file that has these plans.
pub(crate) fn check_offers(
    file: &Environment,
    plans: &BTreeMap<String, PlanLimits>,
) -> Result<(), FileError> {
    for (plan, offer) in file.portal().into_iter().flat_map(Portal::offers) {
        let problem = match offer.terms().after(Terms::default()) {
            Err(error) => error.to_string().replace("checkoutUrl", "checkout"),
            Ok(_) if file.shared_plans.iter().any(|it| it == plan) => {
                "offer a shared plan in the file that defines it".to_owned()
            }
            Ok(_) if plans.contains_key(plan) => continue,
            Ok(_) => format!(
                "there is no such plan; {}",
                suggestion(plan, plans.keys().map(String::as_str))
            ),
        };
        return Err(file.error(&["portal", "offers", plan], problem));
    }
    Ok(())
}

/// A service without routes.
pub(crate) fn of_service(file: &Environment) -> Result<Service, FileError> {
    let (settings, limits) = (&file.settings, &file.settings.limits);
    let timeout = limits.timeout.as_ref().map(|it| timeout(file, &["limits", "timeout"], it.0));
    let response = settings
        .headers
        .response
        .iter()
        .map(|(name, it)| (name.0.clone(), it.clone().map(|it| it.0)));
    let sources = Several::of(&settings.key_sources).iter().map(|source| match source {
        KeySource::XApiKey => key_sources::KeySource::Header,
        KeySource::Bearer => key_sources::KeySource::Bearer,
        KeySource::Basic => key_sources::KeySource::Basic,
    });
    Ok(Service {
        host: settings.backend_host.map(|host| match host {
            BackendHost::Public => transparent::BackendHost::Public,
            BackendHost::Own => transparent::BackendHost::Own,
        }),
        key_sources: sources.collect(),
        cors: cors(file)?,
        firewall: firewall(file)?,
        rate: token_rate(file, &["limits"], &limits.rate, &limits.burst)?,
        max_body: limits.body.as_ref().map(|it| it.0),
        compresses: settings.compress == Some(Flag(true)),
        response: response.collect(),
        timeout_seconds: timeout.transpose()?,
        cache: cache(file)?,
        ..Service::default()
    })
}

fn cache(file: &Environment) -> Result<Option<ResponseCache>, FileError> {
    let Some(own) = &file.settings.cache else { return Ok(None) };
    let headers: Vec<_> = Several::of(&own.headers).iter().map(|it| it.0.clone()).collect();
    match ResponseCache::parse(&format!("ttl={}", own.ttl.0)) {
        Ok(cache) if headers.iter().all(|it| it != "*") => {
            Ok(Some(ResponseCache { headers, ..cache }))
        }
        _ => Err(file.error(&["cache"], "expected a duration of at most 1h, and named headers")),
    }
}

fn firewall(file: &Environment) -> Result<Firewall, FileError> {
    let settings = &file.settings;
    let blocks = |list: &[Network]| list.iter().map(|it| it.0).collect();
    let attacks = settings.attacks.as_ref().map(|attacks| AttackRules {
        blocks: attacks.action == AttackAction::Block,
        except: Several::of(&attacks.except).iter().map(|it| it.0.clone()).collect(),
    });
    let known = || ATTACK_GROUPS.into_iter().flat_map(attack_rules);
    if let Some(name) =
        attacks.iter().flat_map(|it| &it.except).find(|name| known().all(|it| it != *name))
    {
        let problem = format!("unknown rule {name}; {}", suggestion(name, known()));
        return Err(file.error(&["attacks", "except"], problem));
    }
    Ok(Firewall {
        allow: settings.allow.as_ref().map(|list| blocks(&list.items)),
        deny: blocks(Several::of(&settings.deny)),
        per_address: settings.limits.per_address.iter().map(|it| it.0).collect(),
        attacks,
    })
}

/// The settings of the stage, without the firewall's ARN.
pub(crate) fn of_stage(file: &Environment) -> Result<ServiceStage, FileError> {
    let rollout = file.settings.rollout.as_deref();
    let sticky = rollout.and_then(|it| it.sticky.as_ref()).map(|it| it.0.clone());
    if sticky.as_deref().is_some_and(|it| Sticky::parse(it).is_none()) {
        let expected = "expected source-ip, api-key, principal or header:NAME";
        return Err(file.error(&["rollout", "sticky"], expected));
    }
    let rollout = rollout.map(|rollout| rollout_plan(file, rollout)).transpose()?;
    let mut domains = Several::of(&file.settings.domain).iter();
    let is_closed = file.settings.domain_only == Some(Flag(true))
        || domains.any(|it| OrOff::of(&it.clients).is_some());
    let only_hosts = file.addresses().filter(|_| is_closed).map(|it| it.host.clone()).collect();
    let is_public = matches!(file.settings.backend_host, Some(BackendHost::Public));
    let trusts_any_host =
        is_public && file.addresses().any(|it| it.host == ServiceAddress::ANY_HOST);
    Ok(ServiceStage { rollout, sticky, firewall_arn: String::new(), only_hosts, trusts_any_host })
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
    // A plan has no `off` for 4xx responses.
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

fn cors(file: &Environment) -> Result<Preflights, FileError> {
    let Some(own) = &file.settings.cors else { return Ok(Preflights::Protected) };
    if own.origins.items.iter().any(|it| it.0 == TO_BACKEND) {
        let lists =
            [&own.headers, &own.expose].into_iter().any(Option::is_some) || own.methods.is_some();
        if own.origins.items.len() > 1
            || lists
            || own.credentials.is_some()
            || own.max_age.is_some()
        {
            return Err(
                file.error(&["cors"], "the backend then decides; write only `cors: backend`")
            );
        }
        return Ok(Preflights::Backend);
    }
    let mut cors = Cors::for_origins(own.origins.items.iter().map(|it| it.0.as_str()));
    if own.credentials == Some(Flag(true)) {
        if own.origins.items.iter().any(|it| it.0.ends_with('*')) {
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
    Ok(Preflights::Gateway(Cors {
        allow_methods: methods.or(cors.allow_methods),
        allow_headers: own.headers.as_ref().map(names).or(cors.allow_headers),
        expose_headers: own.expose.as_ref().map(names).or(cors.expose_headers),
        max_age: own.max_age.as_ref().map(|it| it.0 as i64).or(cors.max_age),
        ..cors
    }))
}
