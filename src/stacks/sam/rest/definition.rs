//! The definition of a REST API while it is edited.
//!
//! A deployment's logical ID is a hash of the definition as Python 2.7 would print it. There a
//! copy of a dictionary can have another order than the original, and the hashes of AWS are those
//! of a definition that is copied before and after each edit. So the same is done to the order here.

use std::collections::HashMap;

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::json::{Json, children};
use crate::resource::Resource;
use crate::{openapi, python};

/// Bytes of a definition that are put in order, over all edits. Beyond it the order stays as it
/// is: the hash still follows the definition, but is not that of AWS.
const MAX_REORDERED: usize = 4 << 20;

/// A definition, and what decides the order of its maps.
pub(super) struct Definition {
    /// Null for a definition in S3.
    pub body: Value,
    /// The paths, and their methods, that `MergeDefinitions` has made. They keep their order.
    /// The method "" stands for the path itself.
    pub merged: HashMap<String, Vec<String>>,
    /// `OpenApiVersion`.
    version: Option<String>,
    /// Whether nothing was copied since the maps were put in order.
    in_order: bool,
    reordered: usize,
}

impl Definition {
    /// Begins with the API's own definition, or an empty one.
    pub(super) fn new(api: &Resource, version: Option<String>) -> Result<Self> {
        if let Some(version) = &version
            && !matches!(
                version.as_bytes(),
                [b'2' | b'3', b'.', b'0'..=b'9']
                    | [b'2' | b'3', b'.', b'0'..=b'9', b'.', b'0'..=b'9']
            )
        {
            refuse!("The OpenApiVersion value must be of the format '3.0.0'.");
        }
        let body = openapi::begin(api, "swagger", "2.0")?;
        Ok(Self { body, merged: HashMap::new(), version, in_order: false, reordered: 0 })
    }

    /// Gives a generated definition the version that the API asks for.
    pub(super) fn set_version(&mut self) {
        if let Some(version) = self.version.as_deref().filter(|it| it.starts_with('3')) {
            self.body.put("openapi", version);
            self.settle();
            self.body.remove("swagger");
        }
    }

    /// Changes the definition.
    pub(super) fn edit<T>(&mut self, change: impl FnOnce(&mut Value) -> T) -> T {
        self.copy();
        let outcome = change(&mut self.body);
        self.copy();
        outcome
    }

    /// Changes it for a property of the API, which needs a valid definition in the template.
    pub(super) fn edit_for(
        &mut self,
        property: &str,
        change: impl FnOnce(&mut Value) -> Result,
    ) -> Result {
        if self.body.is_null() {
            refuse!(
                "{property} works only with inline Swagger specified in 'DefinitionBody' property."
            );
        }
        if !openapi::is_valid(&self.body) {
            refuse!(
                "Unable to add {property} configuration because 'DefinitionBody' does not contain \
                 a valid Swagger definition."
            );
        }
        self.edit(change)
    }

    /// Moves what edits have written as Swagger 2 to its places in OpenAPI 3.
    pub(super) fn convert(&mut self) {
        let older = self.version.as_ref().is_some_and(|it| it.starts_with('2'));
        if older || self.body["swagger"].is_set() || !openapi::is_version_3(&self.body) {
            return self.settle();
        }
        let moves = [("securityDefinitions", "securitySchemes"), ("definitions", "schemas")];
        for (from, to) in moves {
            let moved = self.body.get_mut(from).map(Value::take).unwrap_or_default();
            for (name, value) in moved.members() {
                self.body.at("components").at(to).put(name, value.clone());
            }
        }
        self.settle();
        for (from, _) in moves {
            self.body.remove(from);
        }
        let items = self.body.get_mut("paths").into_iter().flat_map(children);
        for options in items.filter_map(|item| item.get_mut("options")) {
            options.remove("produces");
            options.remove("consumes");
            // AWS does this at every conversion, so that schemas end up inside schemas.
            for header in
                options.pointer_mut("/responses/200/headers").into_iter().flat_map(children)
            {
                *header = json!({"schema": header});
            }
        }
    }

    /// Gives the maps the order of a copy.
    pub(super) fn copy(&mut self) {
        self.settle();
        self.in_order = false;
    }

    fn settle(&mut self) {
        if std::mem::replace(&mut self.in_order, true) || self.reordered > MAX_REORDERED {
            return;
        }
        self.reordered += self.body.size();
        let mut paths = self.body.get_mut("paths").map(Value::take).unwrap_or_default();
        reorder_all(&mut self.body);
        python::reorder(&mut paths);
        for (path, item) in paths.as_object_mut().into_iter().flatten() {
            let kept =
                |key: &str| self.merged.get(path).is_some_and(|it| it.iter().any(|it| it == key));
            if !kept("") {
                python::reorder(item);
            }
            for (method, operation) in item.as_object_mut().into_iter().flatten() {
                if !kept(method) {
                    python::reorder(operation);
                }
                children(operation).for_each(reorder_all);
            }
        }
        self.body.put("paths", paths);
    }
}

/// Puts all maps of a value in the order of Python 2.7.
pub(super) fn reorder_all(value: &mut Value) {
    python::reorder(value);
    children(value).for_each(reorder_all);
}
