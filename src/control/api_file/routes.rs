//! What each route does: as a file says it, and as a deployment has it.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::{Value, json};

use crate::difference::words;
use crate::file::Environment;
use crate::forms::{AnyForm, Several};
use crate::pattern::RoutePattern;
use crate::pools::Destination;
use crate::settings::{Auth, Headers, RouteSettings};
use crate::values::{Flag, HeaderValue, MappedHeader};
use crate::yaml::FileError;
use turnpike_model::access::{Callers, RouteAccess};
use turnpike_model::json::{items, members, text};
use turnpike_model::rest::{AuthorizationType, JwtIssuer, Strings};
use turnpike_model::transparent::ANY_STATUS;
use turnpike_rollouts::difference::Parts;

/// Maximum number of scopes of a route.
const MAX_SCOPES: usize = 10;

/// All routes of an API.
pub(crate) type Routes = BTreeMap<RoutePattern, RouteBehavior>;

/// The behavior of one route.
#[derive(Clone, Default, PartialEq, Serialize)]
pub(crate) struct RouteBehavior {
    pub(crate) access: RouteAuth,
    /// The URI of the integration.
    pub(crate) uri: String,
    /// The request's parameter mappings.
    pub(crate) request: Strings,
    /// The response's parameter mappings.
    pub(crate) response: Strings,
}

/// The value of a route's `auth`.
#[derive(Clone, Default, PartialEq, Serialize)]
pub(crate) struct RouteAuth {
    pub(crate) needs_key: bool,
    /// The issuer of tokens, or the name of another kind of authorization.
    pub(crate) issuer: Option<String>,
    pub(crate) audience: BTreeSet<String>,
    pub(crate) scopes: BTreeSet<String>,
}

/// An entry of `routes`, or the top-level settings.
pub(crate) struct RouteLayer<'a> {
    /// `None` for the top level.
    pub(crate) pattern: Option<&'a RoutePattern>,
    /// The key as it is written.
    pub(crate) key: &'a str,
    pub(crate) settings: Option<&'a RouteSettings>,
    pub(crate) access: Option<RouteAuth>,
    pub(crate) destination: Option<Destination>,
    headers: &'a Headers,
}

impl<'a> RouteLayer<'a> {
    /// Whether a route takes some of this layer's requests, although it gets a setting from a more
    /// general layer, whose pattern is `deciding`.
    pub(crate) fn loses_requests_to(
        &self,
        route: &RoutePattern,
        deciding: Option<&RoutePattern>,
    ) -> bool {
        let between = deciding.map(RoutePattern::precedence)..Some(route.precedence());
        let is_bypassed = |pattern: &RoutePattern| {
            let rank = Some(pattern.precedence());
            pattern.overlaps(route) && rank != between.start && between.contains(&rank)
        };
        !self.covers(route) && self.pattern.is_some_and(is_bypassed)
    }

    /// Reads the layers of a file, from the most general to the most specific.
    pub(crate) fn all(file: &'a Environment) -> Result<Vec<Self>, FileError> {
        let (settings, name) = (&file.settings, file.name());
        let missing = || file.error(&["backend"], "add a backend, such as http://localhost:8000");
        let backend = Destination::new(&name, settings.backend.as_ref().ok_or_else(missing)?);
        let usual = match &settings.auth {
            Some(auth) => RouteAuth::new(auth, &RouteAuth::default()),
            None => Ok(RouteAuth { needs_key: file.has_plans, ..Default::default() }),
        };
        let usual = usual.map_err(|why| file.error(&["auth"], why))?;
        let mut layers = vec![Self {
            pattern: None,
            key: "",
            settings: None,
            access: Some(usual.clone()),
            destination: Some(backend.map_err(|why| file.error(&["backend"], why))?),
            headers: &settings.headers,
        }];
        let mut seen: Vec<(RoutePattern, &str)> = Vec::new();
        for key in &file.route_keys {
            let error =
                |keys: &[&str], why: &str| file.error(&[&["routes", key], keys].concat(), why);
            let pattern = crate::pattern::parse(key).map_err(|why| error(&[], &why))?;
            if let Some((_, other)) = seen.iter().find(|(it, _)| it.is_same(&pattern)) {
                return Err(error(&[], &format!("{other} matches the same requests; use one key")));
            }
            let found = settings.routes.iter().find(|(it, _)| it.0 == pattern);
            seen.push((pattern, key));
            let Some((pattern, AnyForm(own))) = found else { continue };
            let access = own.auth.as_ref().map(|auth| RouteAuth::new(auth, &usual));
            let backend = own.backend.as_ref().map(|backend| Destination::new(&name, backend));
            layers.push(Self {
                pattern: Some(&pattern.0),
                key,
                settings: Some(own),
                access: access.transpose().map_err(|why| error(&["auth"], why))?,
                destination: backend.transpose().map_err(|why| error(&["backend"], why))?,
                headers: &own.headers,
            });
        }
        layers.sort_by_key(|layer| layer.pattern.map(RoutePattern::precedence));
        Ok(layers)
    }

    /// Whether the layer's settings apply to a route.
    pub(crate) fn covers(&self, route: &RoutePattern) -> bool {
        self.pattern.is_none_or(|pattern| pattern.covers(route))
    }

    /// The layer whose `auth` a route gets, with that value.
    pub(crate) fn deciding<'b>(
        layers: &'b [Self],
        route: &RoutePattern,
    ) -> Option<(&'b Self, &'b RouteAuth)> {
        let own = layers.iter().filter(|layer| layer.covers(route));
        own.filter_map(|layer| Some((layer, layer.access.as_ref()?))).reduce(|before, next| {
            let is_meant = next.0.pattern.is_none_or(|it| it.includes(route));
            if is_meant || !next.1.admits_more_than(before.1) { next } else { before }
        })
    }

    /// Whether the layers have a route validated, if they say so.
    pub(crate) fn validates(layers: &[Self], route: &RoutePattern) -> Option<bool> {
        let mut own = layers.iter().rev().filter(|layer| layer.covers(route));
        own.find_map(|layer| Some(layer.settings?.validate.as_ref()?.0))
    }
}

impl RouteAuth {
    /// `usual` is what the API's other routes need.
    fn new(auth: &Auth, usual: &Self) -> Result<Self, &'static str> {
        let needs_key = auth.key == Some(Flag(true));
        let Some(jwt) = &auth.jwt else {
            let access = auth.key.as_ref().map(|_| Self { needs_key, ..Self::default() });
            return access.ok_or("the mapping is empty; expected key, none or jwt");
        };
        let base = if jwt.issuer.is_some() { &Self::default() } else { usual };
        let own_or = |own: BTreeSet<String>, base: &BTreeSet<String>| match own.is_empty() {
            true => base.clone(),
            false => own,
        };
        let audience = Several::of(&jwt.audience).iter().map(|it| it.0.clone()).collect();
        let scopes = Several::of(&jwt.scopes).iter().map(|it| it.0.clone()).collect();
        let access = Self {
            needs_key,
            issuer: jwt.issuer.as_ref().map(|it| it.0.clone()).or_else(|| base.issuer.clone()),
            audience: own_or(audience, &base.audience),
            scopes: own_or(scopes, &base.scopes),
        };
        if access.issuer.is_none() || access.audience.is_empty() {
            Err(
                "tokens need an issuer and an audience, as in {jwt: {issuer: URL, audience: NAME}}; \
                 to require a key as well, add `key: true` beside jwt",
            )
        } else if access.scopes.len() > MAX_SCOPES {
            Err("a route can have at most 10 scopes")
        } else {
            Ok(access)
        }
    }

    /// Whether anyone may call the route.
    pub(crate) fn is_open(&self) -> bool {
        !self.needs_key && self.issuer.is_none()
    }

    /// Whether this may admit a caller that `other` rejects.
    pub(crate) fn admits_more_than(&self, other: &Self) -> bool {
        !self.callers().openings(&other.callers()).is_empty()
    }

    /// An authorization for which a file has no word counts as another issuer.
    fn callers(&self) -> Callers {
        let Self { needs_key, issuer, audience, scopes } = self;
        let mut callers = Callers { needs_key: *needs_key, ..Callers::default() };
        if let Some(url) = issuer {
            let audiences = audience.iter().cloned().collect();
            let issuer = JwtIssuer { url: url.clone(), audiences, ..JwtIssuer::default() };
            callers.authorization = AuthorizationType::Jwt;
            callers.authorizer.tokens.issuers.push(issuer);
            callers.scopes.extend(scopes.iter().cloned());
        }
        callers
    }

    /// The value of `auth`.
    pub(crate) fn describe(&self) -> String {
        let token = self.issuer.as_ref().map(|issuer| {
            let mut details = json!({"issuer": issuer, "audience": self.audience});
            if !self.scopes.is_empty() {
                details["scopes"] = json!(self.scopes);
            }
            if self.audience.is_empty() {
                issuer.clone()
            } else {
                format!("jwt {}", words(&details))
            }
        });
        match (self.needs_key, token) {
            (false, None) => "none".to_owned(),
            (true, None) => "key".to_owned(),
            (false, Some(token)) => token,
            (true, Some(token)) => format!("key and {token}"),
        }
    }
}

impl RouteBehavior {
    /// Combines the layers that cover a route. `base` is the document's base path, and `path`
    /// follows it in the integration's URI.
    pub(crate) fn new(
        layers: &[RouteLayer<'_>],
        pattern: &RoutePattern,
        base: &str,
        path: &str,
    ) -> Self {
        let access = RouteLayer::deciding(layers, pattern).map(|(_, access)| access.clone());
        let mut route = Self { access: access.unwrap_or_default(), ..Self::default() };
        for layer in layers.iter().filter(|layer| layer.covers(pattern)) {
            if let Some(Destination { origin, path: own, .. }) = &layer.destination {
                route.uri = format!("{origin}{}{path}", own.as_deref().unwrap_or(base));
            }
            add_mappings(&mut route.request, &layer.headers.request);
            add_mappings(&mut route.response, &layer.headers.response);
        }
        route
    }

    /// Reads the routes of a deployment.
    pub(crate) fn of_parts(parts: &Parts) -> Routes {
        let strings = |all: &Value| members(all).map(|(k, v)| (k.clone(), words(v))).collect();
        let set = |list: &Value| items(list).iter().map(words).collect();
        let routes = parts.iter().filter_map(|(name, it)| Some((name.strip_prefix("route ")?, it)));
        let routes = routes.map(|(key, part)| {
            let name = format!("authorizer {}", text(&part["authorizer"]));
            let jwt = parts.get(&name).map_or(&Value::Null, |authorizer| &authorizer["jwt"]);
            let issuer = match text(&part["authorization"]) {
                "NONE" => None,
                "JWT" => Some(text(&jwt["issuer"]).to_owned()),
                "CUSTOM" => Some(name),
                other => Some(other.to_owned()),
            };
            let access = RouteAuth {
                needs_key: part["apiKeyRequired"] == true,
                audience: if issuer.is_some() { set(&jwt["audience"]) } else { BTreeSet::new() },
                scopes: set(&part["authorizationScopes"]),
                issuer,
            };
            let integration = &part["integration"]["integration"];
            let route = Self {
                access,
                uri: text(&integration["uri"]).to_owned(),
                request: strings(&integration["requestParameters"]),
                response: strings(&integration["responseParameters"][ANY_STATUS]),
            };
            (RoutePattern::of_key(key), route)
        });
        routes.collect()
    }

    /// The route's guards, for a table.
    pub(crate) fn guards(&self, pattern: &RoutePattern) -> RouteAccess {
        RouteAccess::new(pattern.to_string(), self.access.callers(), &self.request)
    }
}

/// The header that a mapping sets or removes, or else the mapping's key.
pub(crate) fn header_of(key: &str) -> &str {
    let name = key.strip_prefix("overwrite:header.").or_else(|| key.strip_prefix("remove:header."));
    name.unwrap_or(key)
}

fn add_mappings(all: &mut Strings, headers: &BTreeMap<MappedHeader, Option<HeaderValue>>) {
    for (MappedHeader(name), value) in headers {
        all.retain(|key, _| header_of(key) != name);
        match value {
            Some(value) => all.insert(format!("overwrite:header.{name}"), value.0.clone()),
            None => all.insert(format!("remove:header.{name}"), "''".to_owned()),
        };
    }
}
