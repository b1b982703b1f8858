//! Gives a new route the protection that the operator has added to its neighbors.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;

use super::outline::{AUTHORIZATION, KEY, SCOPES, is_authorized, verb_of};
use turnpike_model::json::text;

/// A setting that a new route has got from another one.
#[derive(Debug, Serialize)]
pub(crate) struct Inherited {
    /// The new route's key.
    route: String,
    /// The setting, in words.
    setting: &'static str,
    /// The other route's key.
    from: String,
}

type Route<'a> = (&'a String, &'a Value);
type Mappings<'a> = BTreeMap<&'a str, &'a Value>;

/// The routes whose protection is the operator's own.
#[derive(Default)]
pub(super) struct Donors<'a> {
    pub(super) of_authorization: Vec<Route<'a>>,
    pub(super) of_key: Vec<Route<'a>>,
    /// The declared routes, with the operator's own request mappings.
    of_mappings: Vec<(Route<'a>, Mappings<'a>)>,
}

impl<'a> Donors<'a> {
    /// Notes the operator's own request mappings of a declared route.
    pub(super) fn add_mappings(
        &mut self,
        key: &'a String,
        route: &'a Value,
        mut own: Mappings<'a>,
    ) {
        if verb_of(key) == "OPTIONS" {
            return;
        }
        // A new route has neither the variables nor the declared parameters of this one.
        let is_general = |source: &str| {
            !source.starts_with("method.request.") && !source.contains("request.path.")
        };
        own.retain(|_, source| is_general(text(source)));
        self.of_mappings.push(((key, route), own));
    }

    /// The mappings that all of the closest routes with the same type of integration have, and one of
    /// these routes.
    fn common_mappings(&self, key: &str, route: &Value) -> Option<(&'a String, Mappings<'a>)> {
        self.of_mappings.iter().find(|(_, own)| !own.is_empty())?;
        let kind = route["integration"].get("kind")?;
        let alike =
            || self.of_mappings.iter().filter(|((_, it), _)| it["integration"]["kind"] == *kind);
        let most = alike().map(|((other, _), _)| shared_segments(key, other)).max()?;
        let mut closest = alike().filter(|((other, _), _)| shared_segments(key, other) == most);
        let ((from, _), mut common) = closest.next()?.clone();
        closest.for_each(|(_, own)| common.retain(|name, source| own.get(name) == Some(source)));
        (!common.is_empty()).then_some((from, common))
    }

    /// Protects a new route, unless the document declares it open.
    pub(super) fn give(&self, key: &str, route: &mut Value, is_open: bool) -> Vec<Inherited> {
        let mut inherited = Vec::new();
        let mut note = |setting, from: &str| {
            inherited.push(Inherited { route: key.to_owned(), setting, from: from.to_owned() });
        };
        if !is_open
            && !is_authorized(route)
            && let Some((from, donor)) = nearest(key, &self.of_authorization)
        {
            copy_authorization(donor, route);
            note("the authorization", from);
        }
        if !is_open
            && route[KEY] != true
            && let Some((from, _)) = nearest(key, &self.of_key)
        {
            route[KEY] = true.into();
            note("the API key requirement", from);
        }
        if let Some((from, mappings)) = self.common_mappings(key, route) {
            for (name, source) in mappings {
                let own = &mut route["integration"]["request_parameters"][name];
                if own.is_null() {
                    *own = source.clone();
                }
            }
            note("the request mappings", from);
        }
        inherited
    }
}

pub(super) fn copy_authorization(from: &Value, to: &mut Value) {
    for name in AUTHORIZATION.iter().chain([&SCOPES]) {
        if let Some(value) = from.get(name) {
            to[name] = value.clone();
        }
    }
}

/// The donor that shares most of a route's path, and then its method. Browsers send no credentials
/// with `OPTIONS`, so such a route inherits only from others of its kind.
fn nearest<'a>(key: &str, donors: &[Route<'a>]) -> Option<Route<'a>> {
    let verb = verb_of(key);
    let closeness = |(other, _): &Route<'_>| (shared_segments(key, other), verb_of(other) == verb);
    let fits = |(other, _): &Route<'_>| verb != "OPTIONS" || verb_of(other) == verb;
    donors.iter().copied().filter(fits).rev().max_by_key(closeness)
}

/// The number of first segments that the paths of two routes share.
fn shared_segments(key: &str, other: &str) -> usize {
    key.split('/').zip(other.split('/')).skip(1).take_while(|(one, other)| one == other).count()
}
