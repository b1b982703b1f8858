//! Adapts the HTTP proxy integrations of a transparent API (docs/services.md).

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;

use super::integration::{BackendCredential, CompiledHttp, Forwarding, Host};
use super::method::CompiledMethod;
use super::service_rules::RuleCompiler;
use turnpike_http::client::Origin;
use turnpike_mapping::guards::MethodGuard;
use turnpike_mapping::path_template::PathTemplate;
use turnpike_mapping::uri::Uri;
use turnpike_model::http::{Integration, RouteKey};
use turnpike_model::rest::{Strings, Verb};
use turnpike_model::service::{BackendSecrets, RouteAction, origin_of};
use turnpike_model::transparent::{BackendHost, DEFAULT_TIMEOUT, Transparency};

/// The credentials of a stage's backends.
pub(super) struct Credentials<'a> {
    pub(super) secrets: &'a BackendSecrets,
    /// The service, whose routes say which of them get one.
    pub(super) service: Option<&'a RuleCompiler<'a>>,
}

impl Credentials<'_> {
    /// Keeps another spelling of a path from reaching its handler past a route's rules, or with another
    /// route's credential.
    pub(super) fn protect(&self, methods: &[Arc<CompiledMethod>], guards: &mut [MethodGuard]) {
        let Some(rules) = self.service else { return };
        let has_several = rules.service.routes.values().any(|it| !it.credential_owner.is_empty());
        for (method, guard) in methods.iter().zip(guards) {
            let Some(route) = rules.route(RouteKey::Path(method.verb, &method.resource_path))
            else {
                continue;
            };
            rules.checks(route).for_each(|name| guard.add_check(name));
            if let Some(header) = route.credential_header.as_ref().filter(|_| has_several) {
                guard.add_credential(header, &route.credential_owner);
            }
        }
    }

    fn of(
        &self,
        http: &CompiledHttp,
        route: RouteKey<'_>,
        settings: &Transparency,
    ) -> Option<(String, BackendCredential)> {
        let (header, owner, origins) = match self.service {
            Some(rules) => {
                let own = rules.route(route)?;
                (
                    own.credential_header.clone()?,
                    own.credential_owner.as_str(),
                    rules.service.origins_of(&own.backend),
                )
            }
            None => {
                let is_constant = matches!(http.host, Host::Constant { .. });
                let origin = if is_constant { origin_of(http.uri.constant_start()) } else { "" };
                (settings.credential_header.clone()?, "", [origin.to_owned()].into())
            }
        };
        let values = origins.iter().map(|it| self.secrets.find(owner, it, &header));
        let credential = match values.collect::<Option<Vec<_>>>() {
            Some(values) => match &values[..] {
                [first, rest @ ..] if rest.iter().all(|it| it == first) => {
                    BackendCredential::Value((*first).to_owned())
                }
                _ => {
                    let targets = origins.iter().zip(values);
                    let targets = targets
                        .filter_map(|(it, value)| Some((Origin::parse(it)?.0, value.to_owned())));
                    BackendCredential::ByTarget(targets.collect())
                }
            },
            None if self.service.is_some() || self.secrets.0.is_empty() => {
                BackendCredential::Missing
            }
            None => BackendCredential::Withheld,
        };
        Some((header, credential))
    }
}

/// Makes a compiled integration forward the requests of a route unchanged.
pub(super) fn adapt(
    http: &mut CompiledHttp,
    integration: &Integration,
    route: RouteKey<'_>,
    (settings, credentials): (&Transparency, &Credentials<'_>),
    variables: &Strings,
) {
    let uri = integration.uri.as_deref().unwrap_or_default();
    let own = credentials.service.and_then(|it| it.route(route));
    let base = own.map(|it| it.backend.as_str()).or_else(|| route.base_in(uri));
    let rewrite = own.and_then(|it| match &it.action {
        Some(RouteAction::Rewrite(template)) => {
            Some(PathTemplate::new(template, route.as_method().1))
        }
        _ => None,
    });
    if let Some(base) = base {
        http.uri = Uri::compile(base, variables);
        http.host = Host::of(&http.uri);
    }
    let base_path = base.and(http.uri.constant()).and_then(Origin::parse).map_or("", |it| it.1);
    let own_timeout = Some(http.call.timeout).filter(|_| !http.has_default_timeout);
    let of_route = own.and_then(|it| it.timeout_seconds).map(|it| Duration::from_secs(it.into()));
    let chosen_timeout = own_timeout.or(of_route).or(settings.timeout);
    let default_host = if is_hosted(http) { BackendHost::Own } else { BackendHost::Public };
    http.forwarding = Some(Box::new(Forwarding {
        appends_path: base.is_some(),
        base_path: base_path.trim_end_matches('/').to_owned(),
        rewrite,
        has_trailing_slash: own
            .map_or(base.is_some() && uri.ends_with('/'), |it| it.has_trailing_slash),
        host: settings.host.unwrap_or(default_host),
        rejected_host: ArcSwapOption::empty(),
        chosen_timeout,
        credential: credentials.of(http, route, settings),
    }));
    // The route also gets `HEAD`, which stays what it is.
    if matches!(route, RouteKey::Path(Verb::Get, _)) {
        http.call.verb.take_if(|verb| *verb == "GET");
    }
    http.call.timeout = chosen_timeout.unwrap_or(DEFAULT_TIMEOUT);
    http.streams = !http.asks_to_buffer;
}

/// Whether a backend is addressed by a name over HTTPS. Such a server selects the site by `Host`.
fn is_hosted(http: &CompiledHttp) -> bool {
    let Host::Constant { origin, .. } = &http.host else { return false };
    http.via.is_none() && origin.secure && origin.host.parse::<IpAddr>().is_err()
}
