//! The layers of a file: its top-level settings, and the entries of `routes`.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::file::Environment;
use crate::forms::{AnyForm, OrOff, Several};
use crate::pattern::RoutePattern;
use crate::pools::Destination;
use crate::settings::{Auth, Credential, Headers, RouteSettings};
use crate::values::{Flag, HeaderValue, MappedHeader, RouteKey};
use crate::yaml::FileError;
use turnpike_model::access::{Networks, PatternRouter, Routing};
use turnpike_model::rest::Verb;
use turnpike_model::service::{AllowList, HeaderChanges, RouteAuth, TokenCheck};

/// Maximum number of scopes of a route.
const MAX_SCOPES: usize = 10;
/// Maximum number of entries in the `allow` of a route.
const MAX_ALLOWED: usize = 1000;

/// An entry of `routes`, or the top-level settings.
#[derive(Default)]
pub(crate) struct RouteLayer<'a> {
    /// `None` for the top level.
    pub(crate) pattern: Option<RoutePattern>,
    /// The key as it is written.
    pub(crate) key: &'a str,
    pub(crate) settings: Option<&'a RouteSettings>,
    pub(crate) auth: Option<RouteAuth>,
    pub(crate) allow: Option<AllowList>,
    pub(crate) destination: Option<Destination>,
    pub(crate) credential: Option<&'a Credential>,
    headers: Option<&'a Headers>,
    /// The entry's own pattern, if the layer gives its settings to the path above.
    pub(crate) extends: Option<RoutePattern>,
    /// Whether the layer only extends an entry's settings to other paths.
    pub(crate) is_implied: bool,
    /// The position among all layers, from the most general to the most specific.
    rank: usize,
}

/// The layers of a file, indexed by their patterns.
pub(crate) struct Layers<'a> {
    pub(crate) all: &'a [RouteLayer<'a>],
    router: PatternRouter<'a, RouteLayer<'a>>,
}

impl<'a> RouteLayer<'a> {
    /// Reads the layers of a file, from the most general to the most specific.
    pub(crate) fn all(file: &'a Environment) -> Result<Vec<Self>, FileError> {
        let mut layers = Self::written(file)?;
        rank(&mut layers);
        let known = Layers::new(&layers);
        let beside_entries = layers.iter().flat_map(|it| {
            [it.pattern.as_ref().and_then(|own| it.guarding(beside(own), &known)), it.above(&known)]
        });
        let more = Vec::from_iter(beside_entries.flatten());
        layers.extend(more);
        rank(&mut layers);
        let known = Layers::new(&layers);
        let more = Vec::from_iter(layers.iter().flat_map(|it| it.behind_rewrite(&layers, &known)));
        layers.extend(more);
        rank(&mut layers);
        Ok(layers)
    }

    /// The layer that gives other paths this one's `auth` and `allow`, where those are stricter and the
    /// file has none for exactly these paths.
    fn guarding(&self, pattern: RoutePattern, known: &Layers<'_>) -> Option<Self> {
        let is_stated =
            |by: &RouteLayer<'_>| by.pattern.as_ref().is_some_and(|it| it.has_path_of(&pattern));
        let auth = self.auth.clone().filter(|auth| {
            let (deciding, around) = known.deciding(&pattern);
            !is_stated(deciding) && around.admits_more_than(auth)
        });
        let allow =
            self.allow.clone().filter(|it| it.is_some() && !is_stated(known.allowing(&pattern)));
        let (key, pattern) = (self.key, Some(pattern));
        (auth.is_some() || allow.is_some()).then(|| Self {
            pattern,
            key,
            auth,
            allow,
            is_implied: true,
            ..Self::default()
        })
    }

    /// The layer that gives `/a` the other settings of `/a/{rest+}`. It ranks below an entry for `/a`
    /// with the same method, and must not take requests from one for all methods.
    fn above(&self, known: &Layers<'_>) -> Option<Self> {
        let own = self.pattern.as_ref().filter(|it| it.is_greedy())?;
        let is_stated = |it: &&RouteLayer<'_>| {
            it.pattern
                .as_ref()
                .is_some_and(|it| it.verb != own.verb && it.has_path_of(&beside(own)))
        };
        let RouteSettings { headers, limits, rate, .. } = self.settings?;
        let has_limit = [
            rate.is_some(),
            limits.rate.is_some(),
            limits.per_address.is_some(),
            limits.body.is_some(),
            limits.timeout.is_some(),
        ]
        .contains(&true);
        let has_headers = !headers.request.is_empty() || !headers.response.is_empty();
        if !(self.has_destination() || has_limit || has_headers)
            || known.covering(&beside(own)).iter().any(is_stated)
        {
            return None;
        }
        Some(Self {
            pattern: Some(beside(own)),
            extends: Some(own.clone()),
            destination: self.destination.clone(),
            auth: None,
            allow: None,
            is_implied: true,
            ..*self
        })
    }

    /// If this entry replaces the start of its paths, the layers that keep the other entries' guards on the
    /// paths that it leads to.
    fn behind_rewrite(&self, all: &[Self], known: &Layers<'_>) -> Vec<Self> {
        let Some((own, start, destination)) = self.replaced_start(known) else { return Vec::new() };
        let (parent, mut found) = (beside(own), Vec::new());
        for other in
            all.iter().filter(|it| it.key != self.key && (it.auth.is_some() || it.allow.is_some()))
        {
            let Some(pattern) = other.pattern.as_ref().filter(|it| it.shares_method(own)) else {
                continue;
            };
            let theirs = known.destination(pattern).filter(|it| {
                it.rewrite.is_none() && !it.origins().is_disjoint(&destination.origins())
            });
            let Some(path) = theirs
                .map(|it| format!("{}{}", it.path.as_deref().unwrap_or_default(), pattern.path))
            else {
                continue;
            };
            if let Some(rest) = path.strip_prefix(&start).filter(|it| !it.is_empty()) {
                let verb = if own.verb == Verb::Any { pattern.verb } else { own.verb };
                let path = format!("{}/{rest}", parent.path.trim_end_matches('/'));
                found.extend(other.guarding(RoutePattern { verb, path }, known));
            }
        }
        found
    }

    /// The entry's pattern, the start that its paths get at the backend, and that backend.
    fn replaced_start<'k>(
        &self,
        known: &Layers<'k>,
    ) -> Option<(&RoutePattern, String, &'k Destination)> {
        let own = self.pattern.as_ref().filter(|it| it.is_greedy())?;
        let of_backend = self.destination.as_ref().and_then(|it| it.rewrite.as_ref());
        let template = of_backend.or(OrOff::of(&self.settings?.rewrite).map(|it| &it.0))?;
        let (start, name) = template.split('?').next()?.strip_suffix('}')?.split_once('{')?;
        let destination =
            known.destination(own).filter(|_| own.path.ends_with(&format!("{{{name}+}}")))?;
        let base = destination.path.as_deref().filter(|_| of_backend.is_none());
        Some((own, format!("{}{start}", base.unwrap_or_default()), destination))
    }

    fn written(file: &'a Environment) -> Result<Vec<Self>, FileError> {
        let (settings, name) = (&file.settings, file.name());
        let backend = settings.backend.as_ref().map(|it| Destination::new(&name, it, None));
        let backend = backend.transpose().map_err(|why| file.error(&["backend"], why))?;
        if backend.as_ref().is_some_and(|it| it.rewrite.is_some()) {
            return Err(file
                .error(&["backend"], "only the backend of an entry of routes can have variables"));
        }
        let usual = match &settings.auth {
            Some(auth) => route_auth(auth, &RouteAuth::default()),
            None => Ok(RouteAuth { needs_key: file.has_plans, token: None }),
        };
        let usual = usual.map_err(|why| file.error(&["auth"], why))?;
        let mut layers = vec![Self {
            auth: Some(usual.clone()),
            allow: Some(
                settings.allow.as_ref().map(|list| list.items.iter().map(|it| it.0).collect()),
            ),
            destination: backend,
            credential: settings.backend_credential.as_deref(),
            headers: Some(&settings.headers),
            ..Self::default()
        }];
        let mut seen = HashMap::new();
        for key in &file.route_keys {
            let error =
                |keys: &[&str], why: &str| file.error(&[&["routes", key], keys].concat(), why);
            let pattern = crate::pattern::parse(key).map_err(|why| error(&[], &why))?;
            if let Some(other) = seen.insert(pattern.shape(), key) {
                return Err(error(&[], &format!("{other} matches the same requests; use one key")));
            }
            let Some(AnyForm(own)) = settings.routes.get(&RouteKey(pattern.clone())) else {
                continue;
            };
            check_entry(own).map_err(|(key, why)| error(&[key], why))?;
            let auth = own.auth.as_ref().map(|auth| route_auth(auth, &usual));
            let backend = own
                .backend
                .as_ref()
                .map(|it| Destination::new(&name, it, layers[0].destination.as_ref()));
            layers.push(Self {
                pattern: Some(pattern),
                key,
                settings: Some(own),
                auth: auth.transpose().map_err(|why| error(&["auth"], why))?,
                allow: own
                    .allow
                    .as_ref()
                    .map(|it| it.0.as_ref().map(|list| list.items.iter().map(|it| it.0).collect())),
                destination: backend.transpose().map_err(|why| error(&["backend"], why))?,
                credential: own.backend_credential.as_deref(),
                headers: Some(&own.headers),
                ..Self::default()
            });
        }
        Ok(layers)
    }

    /// The pattern for which the layer's settings were written.
    pub(crate) fn written_pattern(&self) -> Option<&RoutePattern> {
        self.extends.as_ref().or(self.pattern.as_ref())
    }

    /// Whether the layer's own pattern is a route, even if no wider one has its requests.
    pub(crate) fn is_published(&self) -> bool {
        let has_action = |it: &RouteSettings| {
            OrOff::of(&it.rewrite).is_some()
                || OrOff::of(&it.redirect).is_some()
                || OrOff::of(&it.respond).is_some()
        };
        !self.is_implied || self.destination.is_some() || self.settings.is_some_and(has_action)
    }

    /// Whether the layer says where its requests go.
    pub(crate) fn has_destination(&self) -> bool {
        let has_action = |it: &RouteSettings| {
            it.rewrite.is_some() || it.redirect.is_some() || it.respond.is_some()
        };
        self.destination.is_some() || self.settings.is_some_and(has_action)
    }

    /// Whether the layer's settings apply to a route. Those for `GET` also apply to `HEAD`.
    pub(crate) fn covers(&self, route: &RoutePattern) -> bool {
        self.pattern.as_ref().is_none_or(|pattern| pattern.covers(&as_seen(route, pattern.verb)))
    }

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
        !self.is_implied && !self.covers(route) && self.pattern.as_ref().is_some_and(is_bypassed)
    }

    /// Adds the layer's headers to those of a request and of a response.
    pub(crate) fn add_headers(&self, request: &mut HeaderChanges, response: &mut HeaderChanges) {
        let add = |all: &mut HeaderChanges, own: &BTreeMap<MappedHeader, Option<HeaderValue>>| {
            all.extend(own.iter().map(|(name, it)| (name.0.clone(), it.clone().map(|it| it.0))));
        };
        if let Some(headers) = self.headers {
            add(request, &headers.request);
            add(response, &headers.response);
        }
    }
}

impl<'a> Layers<'a> {
    pub(crate) fn new(all: &'a [RouteLayer<'a>]) -> Self {
        let entries = all.iter().filter_map(|layer| Some((layer.pattern.as_ref()?, layer)));
        Self { all, router: PatternRouter::new(Routing::GreedyLast, entries) }
    }

    /// The top level and the entries that match some of a route's requests, in their order.
    pub(crate) fn overlapping(&self, route: &RoutePattern) -> Vec<&'a RouteLayer<'a>> {
        let mut found = self.router.overlapping(route);
        if route.verb == Verb::Head {
            found.extend(self.router.overlapping(&as_seen(route, Verb::Get)));
        }
        let mut found: Vec<_> = found.into_iter().map(|(_, it)| it).chain(&self.all[..1]).collect();
        found.sort_by_key(|layer| layer.rank);
        found.dedup_by_key(|layer| layer.rank);
        found
    }

    /// The layers whose settings apply to a route, in their order.
    pub(crate) fn covering(&self, route: &RoutePattern) -> Vec<&'a RouteLayer<'a>> {
        self.overlapping(route).into_iter().filter(|layer| layer.covers(route)).collect()
    }

    /// Where a route's requests go.
    fn destination(&self, route: &RoutePattern) -> Option<&'a Destination> {
        self.covering(route).into_iter().rev().find_map(|it| it.destination.as_ref())
    }

    /// The layer from which a route's `allow` comes.
    pub(crate) fn allowing(&self, route: &RoutePattern) -> &'a RouteLayer<'a> {
        self.covering(route).into_iter().fold(&self.all[0], |found, layer| {
            let is_meant =
                layer.pattern.as_ref().is_none_or(|it| it.includes(&as_seen(route, it.verb)));
            let both = layer.allow.as_ref().zip(found.allow.as_ref());
            if both.is_some_and(|(own, wider)| is_meant || is_within(own, wider)) {
                layer
            } else {
                found
            }
        })
    }

    /// A route's `auth`, and the layer from which it comes.
    pub(crate) fn deciding(&self, route: &RoutePattern) -> (&'a RouteLayer<'a>, RouteAuth) {
        let mut found = (&self.all[0], RouteAuth::default());
        for layer in self.covering(route) {
            let Some(auth) = layer.auth.clone() else { continue };
            let is_meant =
                layer.pattern.as_ref().is_none_or(|it| it.includes(&as_seen(route, it.verb)));
            if layer.is_implied {
                // Nobody has written this path, so it keeps the checks that it would have had.
                let needs_key = auth.needs_key || found.1.needs_key;
                found = (layer, RouteAuth { needs_key, token: auth.token.or(found.1.token) });
            } else if is_meant || !auth.admits_more_than(&found.1) {
                found = (layer, auth);
            }
        }
        found
    }
}

/// Whether a list has no address that another one lacks.
pub(crate) fn is_within(list: &AllowList, outer: &AllowList) -> bool {
    outer.as_ref().is_none_or(|outer| {
        list.as_ref()
            .is_some_and(|it| it == outer || Networks::new(outer).covers(&Networks::new(it)))
    })
}

/// Finds a setting of an entry that would have no effect, or that is too long.
fn check_entry(own: &RouteSettings) -> Result<(), (&'static str, &'static str)> {
    let (redirects, responds) =
        (OrOff::of(&own.redirect).is_some(), OrOff::of(&own.respond).is_some());
    let forwards = own.backend.is_some() || OrOff::of(&own.rewrite).is_some();
    let has_rate = [
        own.rate.is_some() || own.burst.is_some(),
        own.limits.rate.is_some() || own.limits.burst.is_some(),
    ];
    Err(match () {
        () if own.backend_credential.is_some() && own.backend.is_none() => {
            ("backend-credential", "add the backend that gets this credential")
        }
        () if redirects && (responds || forwards) => {
            ("redirect", "a route that redirects has no backend, rewrite or respond; remove one")
        }
        () if has_rate == [true; 2] => {
            ("limits", "the route also has a rate or a burst beside limits; keep one")
        }
        () if OrOff::of(&own.allow).is_some_and(|it| it.items.len() > MAX_ALLOWED) => {
            ("allow", "a route can have at most 1000 entries")
        }
        () => return Ok(()),
    })
}

fn rank(layers: &mut [RouteLayer<'_>]) {
    layers.sort_by_cached_key(|layer| {
        layer.pattern.as_ref().map(|it| (it.precedence(), it.verb == Verb::Head, !layer.is_implied))
    });
    layers.iter_mut().enumerate().for_each(|(rank, layer)| layer.rank = rank);
}

/// A route as a layer for this method sees it.
pub(crate) fn as_seen(route: &RoutePattern, verb: Verb) -> RoutePattern {
    let is_included = (route.verb, verb) == (Verb::Head, Verb::Get);
    RoutePattern { verb: if is_included { verb } else { route.verb }, path: route.path.clone() }
}

/// The paths below a pattern's path, or the path above them if the pattern has all of those.
pub(crate) fn beside(pattern: &RoutePattern) -> RoutePattern {
    let path = match pattern.path.rsplit_once('/') {
        Some(("", _)) if pattern.is_greedy() => "/".to_owned(),
        Some((parent, _)) if pattern.is_greedy() => parent.to_owned(),
        _ => format!("{}/{{rest+}}", pattern.path.trim_end_matches('/')),
    };
    RoutePattern { verb: pattern.verb, path }
}

/// `usual` is what the API's other routes need.
fn route_auth(auth: &Auth, usual: &RouteAuth) -> Result<RouteAuth, &'static str> {
    let needs_key = auth.key == Some(Flag(true));
    let Some(jwt) = &auth.jwt else {
        let auth = auth.key.as_ref().map(|_| RouteAuth { needs_key, token: None });
        return auth.ok_or("the mapping is empty; expected key, none or jwt");
    };
    let base = usual.token.as_ref().filter(|_| jwt.issuer.is_none());
    let own_or = |own: BTreeSet<String>, base: Option<&BTreeSet<String>>| {
        base.filter(|_| own.is_empty()).cloned().unwrap_or(own)
    };
    let audience = Several::of(&jwt.audience).iter().map(|it| it.0.clone()).collect();
    let audience = own_or(audience, base.map(|it| &it.audience));
    let scopes = Several::of(&jwt.scopes).iter().map(|it| it.0.clone()).collect();
    let scopes = own_or(scopes, base.map(|it| &it.scopes));
    let issuer = jwt.issuer.as_ref().map(|it| &it.0).or(base.map(|it| &it.issuer));
    let Some(issuer) = issuer.filter(|_| !audience.is_empty()).cloned() else {
        return Err("tokens need an issuer and an audience, as in {jwt: {issuer: URL, audience: \
                    NAME}}; to require a key as well, add `key: true` beside jwt");
    };
    if scopes.len() > MAX_SCOPES {
        return Err("a route can have at most 10 scopes");
    }
    Ok(RouteAuth { needs_key, token: Some(TokenCheck { issuer, audience, scopes }) })
}
