//! Combines the layers that cover a route, and rejects a route that would get around another one's guards.

use crate::document::PublishedRoute;
use crate::file::Environment;
use crate::forms::{OrOff, Several};
use crate::options::{timeout, token_rate};
use crate::pattern::RoutePattern;
use crate::routes::{Layers, RouteLayer, is_within};
use crate::settings::{KeySource, RouteSettings};
use crate::yaml::FileError;
use turnpike_model::rest::{PathPart, Verb};
use turnpike_model::service::{
    AddressLimit, RouteAction, RouteAuth, RouteRate, Service, ServiceRoute,
};
use turnpike_model::transparent::{DEFAULT_REQUEST, DEFAULT_TIMEOUT};

/// Maximum length of the body of `respond`, in bytes.
const MAX_BODY: usize = 32 << 10;

/// A route with the settings of its layers. `service` has those of the top level.
pub(crate) fn route(
    (file, service): (&Environment, &Service),
    layers: &Layers<'_>,
    published: PublishedRoute,
) -> Result<ServiceRoute, FileError> {
    let PublishedRoute { pattern, base, has_trailing_slash, documentation } = published;
    let auth = checked_auth(file, layers, &pattern)?;
    let mut route =
        ServiceRoute { auth, has_trailing_slash, documentation, ..ServiceRoute::default() };
    let (mut rewrite, mut response, mut deciding) = (None, None, None);
    for layer in layers.covering(&pattern) {
        if layer.destination.is_some() {
            set_backend(&mut route, layer, &layers.all[0], &base);
        }
        layer.add_headers(&mut route.request, &mut route.response);
        let Some((own, wider)) = layer.settings.zip(layer.written_pattern()) else { continue };
        set_limits(&mut route, file, (layer.key, wider), own)?;
        let [new_rewrite, new_response] = actions(file, layer, own)?
            .map(|it| it.map(|it| it.map(|it| it.narrowed(wider, &pattern))));
        deciding = new_response.as_ref().and(layer.pattern.as_ref()).or(deciding);
        (rewrite, response) = (new_rewrite.unwrap_or(rewrite), new_response.unwrap_or(response));
    }
    route.action = response.or(rewrite);
    check_loop(file, &pattern, &route)?;
    if route.own_status().is_some() {
        (route.backend, route.credential_header, route.credential_owner) = Default::default();
    } else if route.backend.is_empty() {
        return Err(file.error(
            &["backend"],
            format!("add a backend for {pattern}, such as http://localhost:8000"),
        ));
    }
    let rejects = |it: &RouteLayer<'_>| {
        let status = it.settings.and_then(|it| OrOff::of(&it.respond)?.status.as_ref());
        !route.rejects() && status.is_some_and(|it| (400..500).contains(&it.0))
    };
    check_bypass((file, layers), (&pattern, deciding), "respond", rejects)?;
    let allowing = layers.allowing(&pattern);
    let allow = allowing.allow.clone().flatten();
    let is_stricter = |it: &RouteLayer<'_>| {
        it.pattern.is_some() && it.allow.as_ref().is_some_and(|it| !is_within(&allow, it))
    };
    check_bypass((file, layers), (&pattern, allowing.pattern.as_ref()), "allow", is_stricter)?;
    route.allow = Some(allow).filter(|it| *it != service.firewall.allow);
    route.max_body.take_if(|it| *it == service.max_body.unwrap_or(DEFAULT_REQUEST));
    route.timeout_seconds.take_if(|it| Some(*it) == service.timeout_seconds);
    Ok(route)
}

/// Rejects a redirect to the route itself, which also matches its path with a trailing slash.
fn check_loop(
    file: &Environment,
    pattern: &RoutePattern,
    route: &ServiceRoute,
) -> Result<(), FileError> {
    let Some(RouteAction::Redirect(status, to)) = &route.action else { return Ok(()) };
    let keeps_method = *status > 303 || [Verb::Any, Verb::Get, Verb::Head].contains(&pattern.verb);
    let path = to.split(['?', '#']).next().unwrap_or(to).trim_end_matches('/');
    match keeps_method && path == pattern.backend_path().trim_end_matches('/') {
        true => Err(file.error(
            &["routes"],
            format!("{pattern} would redirect to itself, because it also matches {to}"),
        )),
        false => Ok(()),
    }
}

fn set_backend(route: &mut ServiceRoute, layer: &RouteLayer<'_>, top: &RouteLayer<'_>, base: &str) {
    let Some(backend) = &layer.destination else { return };
    route.backend = format!("{}{}", backend.origin, backend.path.as_deref().unwrap_or(base));
    // The top level's credential goes only to the top level's servers.
    let is_theirs = || {
        top.destination.as_ref().is_some_and(|it| {
            it.origin == backend.origin || backend.origins().is_subset(&it.origins())
        })
    };
    let credential = layer.credential.or(top.credential.filter(|_| is_theirs()));
    route.credential_header = credential.map(|it| it.header().to_owned());
    let owner = layer.credential.and(layer.written_pattern());
    route.credential_owner = owner.map(RoutePattern::shape).unwrap_or_default();
}

fn set_limits(
    route: &mut ServiceRoute,
    file: &Environment,
    (key, pattern): (&str, &RoutePattern),
    RouteSettings { rate, burst, limits, .. }: &RouteSettings,
) -> Result<(), FileError> {
    let limit = token_rate(file, &["routes", key], rate, burst)?;
    if let Some(limit) =
        limit.or(token_rate(file, &["routes", key, "limits"], &limits.rate, &limits.burst)?)
    {
        route.rate = Some(RouteRate { bucket: pattern.to_string(), limit });
    }
    if let Some(OrOff(own)) = &limits.per_address {
        let limit = own.iter().map(|it| AddressLimit {
            owner: pattern.shape(),
            requests: it.0.0,
            seconds: it.0.1,
        });
        route.per_address = Some(limit.collect());
    }
    if let Some(OrOff(own)) = &limits.body {
        route.max_body = Some(own.as_ref().map_or(DEFAULT_REQUEST, |it| it.0));
    }
    if let Some(OrOff(own)) = &limits.timeout {
        let seconds = own.as_ref().map_or(DEFAULT_TIMEOUT.as_secs(), |it| it.0);
        route.timeout_seconds =
            Some(timeout(file, &["routes", key, "limits", "timeout"], seconds)?);
    }
    Ok(())
}

/// An entry's rewrite and its own response, each unless the entry leaves it to the wider entries.
fn actions(
    file: &Environment,
    layer: &RouteLayer<'_>,
    own: &RouteSettings,
) -> Result<[Option<Option<RouteAction>>; 2], FileError> {
    let error = |setting: &str, why: String| file.error(&["routes", layer.key, setting], why);
    let checked = |setting: &str, template: &String| {
        let known = Vec::from_iter(layer.key.split('/').filter_map(PathPart::name_in));
        let mut used = template.split('{').skip(1).filter_map(|it| Some(it.split_once('}')?.0));
        match used.find(|name| known.iter().filter(|it| *it == name).count() != 1) {
            Some(name) => Err(error(
                setting,
                format!(
                    "the route needs exactly one variable {{{name:.100}}}, as in /old/{{{name:.100}+}}"
                ),
            )),
            None => Ok(template.clone()),
        }
    };
    let of_backend = layer.destination.as_ref().map(|it| it.rewrite.as_ref());
    let rewrite = match (of_backend.flatten(), OrOff::of(&own.rewrite)) {
        (Some(_), Some(_)) => {
            return Err(error("rewrite", "the backend's URL has variables too; keep one".into()));
        }
        (Some(template), None) => Some(checked("backend", template)?),
        (None, own) => own.map(|it| checked("rewrite", &it.0)).transpose()?,
    };
    let mut response = None;
    if let Some(it) = OrOff::of(&own.redirect) {
        response = Some(RouteAction::Redirect(
            it.status.as_ref().map_or(308, |it| it.0),
            checked("redirect", &it.to.0)?,
        ));
    } else if let Some(it) = OrOff::of(&own.respond) {
        let (status, body) =
            (it.status.as_ref().map_or(200, |it| it.0), it.body.clone().unwrap_or_default());
        if body.len() > MAX_BODY || [204, 205, 304].contains(&status) && !body.is_empty() {
            return Err(error(
                "respond",
                format!(
                    "a body can have {MAX_BODY} bytes, and none with the status 204, 205 or 304"
                ),
            ));
        }
        response = Some(RouteAction::Respond(status, body));
    }
    let forwards = of_backend.is_some() || rewrite.is_some();
    Ok([
        (forwards || own.rewrite.is_some()).then(|| rewrite.map(RouteAction::Rewrite)),
        (forwards || own.redirect.is_some() || own.respond.is_some()).then_some(response),
    ])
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
        |it: &RouteLayer<'_>| it.auth.as_ref().is_some_and(|own| auth.admits_more_than(own));
    check_bypass((file, layers), (route, deciding.pattern.as_ref()), "auth", is_stricter)?;
    Ok(auth)
}

/// Rejects a route that takes requests of a stricter entry, and has a setting from the `deciding` one.
fn check_bypass(
    (file, layers): (&Environment, &Layers<'_>),
    (route, deciding): (&RoutePattern, Option<&RoutePattern>),
    setting: &str,
    is_stricter: impl Fn(&RouteLayer<'_>) -> bool,
) -> Result<(), FileError> {
    let mut overlapping = layers.overlapping(route).into_iter();
    overlapping.find(|it| is_stricter(it) && it.loses_requests_to(route, deciding)).map_or(Ok(()), |layer| {
        let problem = format!("the route {route} takes some of these requests without this {setting}; give it its own {setting}");
        Err(file.error(&["routes", layer.key], problem))
    })
}
