//! A service's settings in the terms of its file, for previews and exports.

use serde_json::{Value, json};

use crate::difference::SettingValues;
use crate::quantities::written_size;
use turnpike_model::cost::{Cost, CostSource};
use turnpike_model::http::Cors;
use turnpike_model::json::without_nulls;
use turnpike_model::service::{
    AttackRules, Firewall, PoolProtocol, Preflights, RouteAction, RouteAuth, Service, ServiceRoute,
    TokenRate,
};

/// Keeps the settings that have a value.
pub(crate) fn present<'a>(all: impl IntoIterator<Item = (&'a str, Value)>) -> SettingValues {
    all.into_iter()
        .filter(|(_, it)| !it.is_null())
        .map(|(name, it)| (name.to_owned(), it))
        .collect()
}

/// The values of `rate` and `burst`.
pub(crate) fn rate(rate: Option<TokenRate>) -> [Value; 2] {
    let burst = rate.filter(|it| it.burst != it.requests).map(|it| it.burst);
    [json!(rate.map(|it| TokenRate::written(it.requests, it.seconds))), json!(burst)]
}

fn duration(seconds: impl Into<i64>) -> String {
    match seconds.into() {
        seconds if seconds % 60 == 0 => format!("{}m", seconds / 60),
        seconds => format!("{seconds}s"),
    }
}

/// The settings that apply to all routes.
pub(crate) fn of_service(service: &Service) -> SettingValues {
    let Service {
        host,
        key_sources,
        cors,
        firewall: Firewall { allow, deny, per_address, attacks },
        rate: shared,
        max_body,
        compresses,
        response,
        timeout_seconds,
        cache,
        routes: _,
        pools: _,
        document: _,
        issuer_keys: _,
    } = service;
    let attacks = attacks.as_ref().map(|AttackRules { blocks, except }| {
        let action = if *blocks { "block" } else { "count" };
        if except.is_empty() { json!(action) } else { json!({"action": action, "except": except}) }
    });
    let cache = cache.as_ref().map(|it| match it.headers.is_empty() {
        true => json!(duration(it.ttl)),
        false => json!({"ttl": duration(it.ttl), "headers": it.headers}),
    });
    let ([rate, burst], own_cors) = (rate(*shared), cors == &Preflights::Backend);
    let mut all = present([
        ("allow", json!(allow)),
        ("attacks", json!(attacks)),
        ("backend-host", json!(host)),
        ("cache", json!(cache)),
        ("unlisted", json!(service.rejects_unlisted().then_some("reject"))),
        ("compress", json!(compresses.then_some("on"))),
        ("cors", json!(own_cors.then_some("backend"))),
        ("deny", json!(Some(deny).filter(|it| !it.is_empty()))),
        ("key-sources", json!(Some(key_sources).filter(|it| !it.is_empty()))),
        ("limits.body", json!(max_body.map(written_size))),
        ("limits.burst", burst),
        ("limits.per-address", json!(address_limits(per_address.iter().copied()))),
        ("limits.rate", rate),
        ("limits.timeout", json!(timeout_seconds.map(duration))),
    ]);
    if let Preflights::Gateway(cors) = cors {
        all.extend(of_cors(cors));
    }
    all.extend(response.iter().map(|(name, it)| (format!("headers.response.{name}"), json!(it))));
    all
}

fn of_cors(cors: &Cors) -> SettingValues {
    present([
        ("cors.credentials", json!(cors.allow_credentials)),
        ("cors.expose", json!(cors.expose_headers)),
        ("cors.headers", json!(cors.allow_headers)),
        ("cors.max-age", json!(cors.max_age.map(duration))),
        ("cors.methods", json!(cors.allow_methods)),
        ("cors.origins", json!(cors.allow_origins)),
    ])
}

fn address_limits(limits: impl Iterator<Item = (u32, u64)>) -> Option<String> {
    limits
        .map(|(requests, seconds)| TokenRate::written(requests, seconds))
        .reduce(|all, it| format!("{all} and {it}"))
}

/// The settings of one route. A header that is removed has the value null.
pub(crate) fn of_route(service: &Service, route: &ServiceRoute) -> SettingValues {
    let ServiceRoute {
        auth,
        backend,
        action,
        allow,
        per_address,
        max_body,
        timeout_seconds,
        credential_header,
        request,
        response,
        cost,
        rate: own_rate,
        documentation,
        has_trailing_slash: _,
        credential_owner: _,
    } = route;
    let [rate, burst] = rate(own_rate.as_ref().map(|it| it.limit));
    let limits = per_address
        .as_ref()
        .map(|all| address_limits(all.iter().map(|it| (it.requests, it.seconds))));
    let action = action.as_ref().map_or(("rewrite", Value::Null), |it| match it {
        RouteAction::Rewrite(template) => ("rewrite", json!(template)),
        RouteAction::Redirect(status, to) => ("redirect", json!({"to": to, "status": status})),
        RouteAction::Respond(status, body) => ("respond", json!({"status": status, "body": body})),
    });
    let mut all = present([
        action,
        ("allow", json!(allow.as_ref().map(|it| it.as_ref().map_or(json!("off"), |it| json!(it))))),
        ("limits.body", json!(max_body.map(written_size))),
        ("limits.per-address", json!(limits.map(|it| it.unwrap_or("off".to_owned())))),
        ("limits.timeout", json!(timeout_seconds.map(duration))),
        ("auth", of_auth(auth)),
        ("backend", if backend.is_empty() { Value::Null } else { of_backend(service, backend) }),
        ("backend-credential.header", json!(credential_header)),
        ("burst", burst),
        ("cost", json!(cost.as_ref().map(of_cost))),
        ("rate", rate),
        (
            "validate",
            json!(documentation.as_ref().is_some_and(|it| !it.is_validated).then_some(false)),
        ),
    ]);
    for (side, changes) in [("request", request), ("response", response)] {
        let own = changes
            .iter()
            .filter(|(name, it)| side == "request" || service.response.get(*name) != Some(it));
        all.extend(own.map(|(name, it)| (format!("headers.{side}.{name}"), json!(it))));
    }
    all
}

fn of_auth(RouteAuth { needs_key, token }: &RouteAuth) -> Value {
    let Some(token) = token else { return json!(if *needs_key { "key" } else { "none" }) };
    let scopes = Some(&token.scopes).filter(|it| !it.is_empty());
    let jwt = json!({"issuer": token.issuer, "audience": token.audience, "scopes": scopes});
    without_nulls(json!({"key": needs_key.then_some(true), "jwt": without_nulls(jwt)}))
}

fn of_backend(service: &Service, url: &str) -> Value {
    let Some(pool) = service.pool_of(url) else { return json!(url) };
    let path = url.strip_prefix(&pool.origin()).unwrap_or_default();
    let urls: Value = pool.target_origins().map(|origin| origin + path).collect();
    let long = without_nulls(json!({
        "url": urls,
        "health": pool.health,
        "protocol": Some(pool.protocol).filter(|it| *it != PoolProtocol::Http1),
        "sticky": pool.sticky,
        "tls": pool.tls.map(|it| without_nulls(json!({
            "ca": it.has_ca.then_some("backend-ca.pem"),
            "certificate": it.has_certificate.then_some("gateway.pem"),
            "key": it.has_certificate.then_some("gateway.key"),
        }))),
        "verify": pool.is_unverified.then_some(false),
    }));
    if long == json!({"url": urls}) { urls } else { long }
}

fn of_cost(cost: &Cost) -> Value {
    let (name, place) = match cost.source() {
        None => return cost.reserve().into(),
        Some(CostSource::Header(name)) => ("header", json!(name)),
        Some(CostSource::Json(paths)) => ("json", paths.iter().map(ToString::to_string).collect()),
    };
    without_nulls(json!({name: place, "reserve": Some(cost.reserve()).filter(|it| *it != 1)}))
}
