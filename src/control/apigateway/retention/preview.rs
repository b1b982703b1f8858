//! The part of a dry run's response that only `turnpike import` asks for.

use std::collections::BTreeSet;

use serde::Serialize;
use serde_json::{Value, json};

use super::inheritance::Inherited;
use super::outline::{KEY, Outline, is_authorized};
use turnpike_control::wire::Members;
use turnpike_model::rest::Strings;
use turnpike_rollouts::difference::{Difference, MAX_DIFFERENCES, Parts, differences, part};

/// What an import changes and keeps.
#[derive(Default)]
pub(crate) struct Preview {
    differences: Vec<Difference>,
    kept: Vec<Value>,
    inherited: Vec<Inherited>,
    /// The keys of the routes that require an API key afterwards.
    keyed: Vec<String>,
    /// The keys of the routes that have an authorization afterwards.
    authorized: Vec<String>,
    new_uris: BTreeSet<String>,
}

impl Preview {
    /// Compares the API `before` the import, as the document has `described` it, and `after` the
    /// import. `route` is the start of a route's name, and `apis` are the API's own documents.
    pub(crate) fn new(
        [before, described, after]: [&Outline; 3],
        route: &str,
        apis: [Value; 2],
        inherited: Vec<Inherited>,
    ) -> Self {
        let keys = |is_meant: fn(&Value) -> bool| {
            after.routes.iter().filter(|(_, it)| is_meant(it)).map(|(key, _)| key.clone()).collect()
        };
        let (mut old, mut new) = (parts(before, route), parts(after, route));
        let kept = differences(&parts(described, route), &new).into_iter();
        let kept = kept.map(|it| json!({"of": it.of, "member": it.member})).collect();
        let [old_api, new_api] = apis;
        old.insert("API".to_owned(), old_api);
        new.insert("API".to_owned(), new_api);
        Self {
            differences: differences(&old, &new),
            kept,
            inherited,
            keyed: keys(|route| route[KEY] == true),
            authorized: keys(is_authorized),
            new_uris: &uris(after) - &uris(before),
        }
    }

    /// The integrations' URIs that the API did not have before.
    pub(crate) fn new_uris(&self) -> &BTreeSet<String> {
        &self.new_uris
    }

    /// An API's own document as a part, with its tags.
    pub(crate) fn api(api: &impl Serialize, tags: &Strings) -> Value {
        let mut shown = part(api);
        shown["tags"] = json!(tags);
        shown
    }

    /// Adds the preview to a response. A caller who may only import does not see the API's values.
    pub(crate) fn extend(mut self, members: Members, may_read: bool) -> Members {
        if !may_read {
            for difference in &mut self.differences {
                for value in [&mut difference.before, &mut difference.after].into_iter().flatten() {
                    *value = "(hidden)".into();
                }
            }
        }
        members
            .set("isTruncated", self.differences.len() >= MAX_DIFFERENCES)
            .set("differences", json!(self.differences))
            .set("kept", self.kept)
            .set("inherited", json!(self.inherited))
            .set("keyedRoutes", self.keyed)
            .set("authorizedRoutes", self.authorized)
    }
}

fn uris(outline: &Outline) -> BTreeSet<String> {
    let uris = outline.routes.values().filter_map(|route| route["integration"]["uri"].as_str());
    uris.map(str::to_owned).collect()
}

fn parts(outline: &Outline, route: &str) -> Parts {
    let routes = outline.routes.iter().map(|(key, it)| (format!("{route}{key}"), part(it)));
    let named = outline.named.iter().map(|((kind, name), it)| (format!("{kind} {name}"), part(it)));
    routes.chain(named).chain([("API".to_owned(), part(&outline.settings))]).collect()
}
