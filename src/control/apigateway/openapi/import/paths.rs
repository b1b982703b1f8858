//! Paths become resources: every path with the base path before it, and the methods that are there.

use std::collections::BTreeMap;

use super::documentation::location;
use super::root::OF_PATHS;
use super::{Dialect, Node, Reader};
use crate::openapi::dialect::verb_of;
use turnpike_model::rest::{LocationType, Method, Verb};
use turnpike_model::work;

/// Maximum number of paths of a document.
pub(crate) const MAX_PATHS: usize = 2000;
/// What a path may have that is no verb.
pub(super) const BESIDE_VERBS: &[&str] =
    &["parameters", "summary", "description", "servers", "$ref"];

impl<'a> Reader<'a> {
    /// The paths as they are written, each with its item.
    pub(super) fn path_items(&mut self) -> Vec<(&'a str, Node<'a>)> {
        let Some(paths) = self.root.get("paths") else {
            if self.dialect == Dialect::OpenApi {
                self.report.warn("paths", "this required field is missing");
            }
            return Vec::new();
        };
        if paths.object().is_none_or(|all| all.len() > MAX_PATHS) {
            self.report
                .refuse(&paths, format!("expected an object with at most {MAX_PATHS} paths"));
            return Vec::new();
        }
        paths.members().into_iter().filter(|(path, _)| !path.starts_with("x-")).collect()
    }

    pub(super) fn read_paths(&mut self) {
        self.warn_of_servers();
        let base = self.base_path();
        for (path, item) in self.path_items() {
            if !path.starts_with('/') {
                self.report.warn_as_aws(format!("Resource {path} should start with /"));
            }
            let segments = base
                .iter()
                .map(String::as_str)
                .chain(path.split('/').filter(|part| !part.is_empty()));
            let full = format!("/{}", segments.collect::<Vec<_>>().join("/"));
            if work::spend(full.len()).is_err() {
                return;
            }
            let Some(item) = self.resolve(item) else { continue };
            let methods = self.read_path(&full, &item);
            let known = self.description.paths.entry(full).or_default();
            for (verb, method) in methods {
                if known.insert(verb, method).is_some() {
                    self.report.refuse(
                        &item,
                        format!("the method {verb} is defined more than once for this path"),
                    );
                }
            }
        }
    }

    fn read_path(&mut self, path: &str, item: &Node<'a>) -> BTreeMap<Verb, Method> {
        let mut methods = BTreeMap::new();
        if item.object().is_none() {
            self.report.refuse(item, "expected an object");
            return methods;
        }
        self.document(location(LocationType::Resource, Some(path), None), item);
        self.warn_of_unknown(item, OF_PATHS);
        for (name, operation) in item.members() {
            match verb_of(name) {
                Some(verb) if operation.object().is_some() => {
                    methods.insert(verb, self.read_method(path, verb, item, &operation));
                }
                Some(_) => self.report.refuse(&operation, "an operation must be an object"),
                None if name.starts_with("x-") || BESIDE_VERBS.contains(&name) => {}
                None if name == "trace" && self.dialect == Dialect::OpenApi => {
                    self.report.warn(
                        &operation,
                        "ignored, because REST APIs do not support this HTTP method",
                    );
                }
                None => self
                    .report
                    .warn(&operation, "ignored, because this is not a valid field of a path item"),
            }
        }
        methods
    }
}
