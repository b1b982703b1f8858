//! Adapts the HTTP proxy integrations of a transparent API (docs/services.md).

use std::net::IpAddr;
use std::sync::Arc;

use arc_swap::ArcSwapOption;

use super::integration::{BackendCredential, CompiledHttp, Forwarding, Host};
use super::method::CompiledMethod;
use turnpike_http::client::Origin;
use turnpike_mapping::guards::MethodGuard;
use turnpike_mapping::uri::Uri;
use turnpike_model::access::RoutePattern;
use turnpike_model::http::{Integration, RouteKey};
use turnpike_model::rest::{Strings, Verb};
use turnpike_model::service::{BackendSecrets, Service, origin_of};
use turnpike_model::transparent::{BackendHost, DEFAULT_TIMEOUT, Transparency};

/// The credentials of a stage's backends.
pub(super) struct Credentials<'a> {
    pub(super) secrets: &'a BackendSecrets,
    /// The service, whose routes say which of them get one.
    pub(super) service: Option<&'a Service>,
}

impl Credentials<'_> {
    /// Keeps another spelling of a path from reaching its handler with another route's credential.
    pub(super) fn protect(&self, methods: &[Arc<CompiledMethod>], guards: &mut [MethodGuard]) {
        let has_several =
            |it: &&Service| it.routes.values().any(|it| !it.credential_owner.is_empty());
        let Some(service) = self.service.filter(has_several) else { return };
        for (method, guard) in methods.iter().zip(guards) {
            let pattern = RoutePattern { verb: method.verb, path: method.resource_path.clone() };
            if let Some(route) = service.routes.get(&pattern)
                && let Some(header) = &route.credential_header
            {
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
            Some(service) => {
                let (verb, path) = route.as_method();
                let own = service.routes.get(&RoutePattern { verb, path: path.to_owned() })?;
                (
                    own.credential_header.clone()?,
                    own.credential_owner.as_str(),
                    service.origins_of(&own.backend),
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
    let base = route.base_in(uri);
    if let Some(base) = base {
        http.uri = Uri::compile(base, variables);
        http.host = Host::of(&http.uri);
    }
    let base_path = base.and(http.uri.constant()).and_then(Origin::parse).map_or("", |it| it.1);
    let own_timeout = Some(http.call.timeout).filter(|_| !http.has_default_timeout);
    let chosen_timeout = own_timeout.or(settings.timeout);
    let default_host = if is_hosted(http) { BackendHost::Own } else { BackendHost::Public };
    http.forwarding = Some(Box::new(Forwarding {
        appends_path: base.is_some(),
        base_path: base_path.trim_end_matches('/').to_owned(),
        has_trailing_slash: base.is_some() && uri.ends_with('/'),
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
