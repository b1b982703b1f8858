//! References: `$ref` to another place of the same document, and the names of models that are
//! referred to.

use percent_encoding::percent_decode_str;

use super::{Dialect, Node, Reader};
use crate::openapi::dialect::{MAX_HOPS, local_pointer};
use turnpike_model::json::{segment_name, weight};
use turnpike_model::rest::schema;
use turnpike_model::work;

/// Steps for each value that a reference repeats: roughly the bytes that a copy of it takes.
const VALUE_STEPS: usize = 64;

impl<'a> Reader<'a> {
    /// What a node stands for: itself, or what it refers to. What can't be found is a problem.
    pub(super) fn resolve(&mut self, node: Node<'a>) -> Option<Node<'a>> {
        let start = node.clone();
        let mut current = node;
        for _ in 0..MAX_HOPS {
            let Some(reference) = current.value.get("$ref") else { return Some(current) };
            let Some(pointer) = reference.as_str().and_then(local_pointer) else {
                self.report.refuse(
                    &current,
                    format!(
                        "the reference {reference} points outside the document; external \
                         references are not supported"
                    ),
                );
                return None;
            };
            let Some(value) = self.root.value.pointer(&pointer) else {
                self.report.refuse(
                    &current,
                    format!("the target of the reference {reference} does not exist"),
                );
                return None;
            };
            work::spend(weight(value, VALUE_STEPS)).ok()?;
            current = Node::at(value, place_of(&pointer));
        }
        self.report.refuse(start, "the reference is circular");
        None
    }

    /// The local references without a target that a node contains, or reaches through others.
    pub(super) fn missing_targets(&mut self, node: &Node<'_>) -> Vec<String> {
        let (mut missing, mut rest) = (Vec::new(), vec![node.value]);
        while let Some(value) =
            rest.pop().filter(|value| work::spend(weight(value, VALUE_STEPS)).is_ok())
        {
            for reference in schema::references(value) {
                let Some(pointer) = reference.strip_prefix('#') else { continue };
                match self.root.value.pointer(&percent_decode_str(pointer).decode_utf8_lossy()) {
                    None => missing.push(reference.to_owned()),
                    Some(target) if self.followed.insert(pointer.to_owned()) => rest.push(target),
                    Some(_) => {}
                }
            }
        }
        missing
    }

    /// The name of the model that a schema refers to. `None` if nothing is there, which has been
    /// told.
    pub(super) fn model_named(&mut self, schema: &Node<'a>) -> Option<String> {
        let reference = schema.value.get("$ref")?.as_str().unwrap_or_default();
        if let Some(name) = self.named_model(reference) {
            if self.schemas().is_some_and(|schemas| schemas.get(&name).is_some()) {
                return Some(name);
            }
            if self.options.models.contains(&name) {
                self.description.kept_models.insert(name.clone());
                return Some(name);
            }
            self.warn_of_missing(name);
            return None;
        }
        let Some(pointer) = local_pointer(reference) else {
            self.report.refuse(
                schema,
                format!(
                    "Model reference must be in canonical form: \"{reference}\" points outside the \
                     document; external references are not supported"
                ),
            );
            return None;
        };
        match self.root.value.pointer(&pointer) {
            Some(target) if target.is_object() => Some(self.model_at(&pointer, target)),
            _ => {
                self.report.warn_as_aws(format!(
                    "Unknown or invalid reference specified by '{reference}'. Ignoring."
                ));
                None
            }
        }
    }

    /// The name in a reference to a schema of the document that has one, or to a model of an API.
    fn named_model(&self, reference: &str) -> Option<String> {
        let start = self.dialect.schema("");
        match (reference.strip_prefix(&start), schema::Reference::parse(reference)) {
            (Some(name), _) if !name.contains('/') => {
                let name = percent_decode_str(name).decode_utf8_lossy();
                Some(segment_name(&name))
            }
            (_, schema::Reference::Model { name, place: "", .. }) => Some(name.to_owned()),
            _ => None,
        }
    }

    /// AWS looks for a model twice in OpenAPI 3, and tells it each time.
    fn warn_of_missing(&mut self, name: String) {
        let line = format!("Reference to model '{name}' not found. Ignoring.");
        if self.dialect == Dialect::OpenApi {
            self.report.warn_as_aws(line.clone());
        }
        self.report.warn_as_aws(line);
    }

    /// The schemas that have names.
    pub(super) fn schemas(&self) -> Option<Node<'a>> {
        match self.dialect {
            Dialect::Swagger => self.root.get("definitions"),
            Dialect::OpenApi => self.root.within(&["components", "schemas"]),
        }
    }
}

/// A place as it is told, for a JSON pointer.
pub(super) fn place_of(pointer: &str) -> String {
    let parts = pointer.split('/').skip(1);
    parts.map(segment_name).collect::<Vec<_>>().join(".")
}
