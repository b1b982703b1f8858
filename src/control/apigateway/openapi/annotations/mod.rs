//! Reads the details of an imported document that API Gateway drops and an API reference needs.
//!
//! Reading never fails an import and is not charged to its work budget: invalid fields are
//! omitted, and the size of the result has its own limit. Only known fields are copied, so that
//! no integration or other internal extension reaches callers.

pub(crate) mod fields;
mod keywords;
mod operations;
mod schemas;
mod security;
mod storage;

use serde_json::{Map, Value};

use super::extensions::{ORIGINAL, TAG_VALUE};
use fields::{INFO_TEXTS, PATH_TEXTS, pick};
use operations::Reader;
pub(crate) use operations::concrete;
pub(crate) use schemas::{COMPONENTS, Converter};
pub(crate) use security::{KEY_HEADER, is_gateway_key};
pub use storage::bound;
pub(crate) use storage::{
    AnnotationsChange, Previous, TOO_LARGE, bind, fits, merged, model_fingerprint, part_fingerprint,
};
use turnpike_model::annotations::{AnnotatedOperation, Annotations};
use turnpike_model::json::{items, text};
use turnpike_model::rest::Verb;

/// An operation that the import has turned into a method or a route.
pub(crate) struct Imported<'a> {
    /// The path at the gateway.
    pub(crate) path: String,
    /// The HTTP method.
    pub(crate) verb: Verb,
    /// The path item in the document.
    pub(crate) item: &'a Value,
    /// The operation in the document.
    pub(crate) operation: &'a Value,
}

/// Reads the annotations of a document. Returns `None` if its references expand too much.
pub(crate) fn read<'a>(root: &'a Value, imported: &[Imported<'a>]) -> Option<Annotations> {
    let mut reader = Reader { root, converter: Converter::new(root) };
    let security_schemes = reader.schemes();
    let mut operations = Vec::new();
    for Imported { path, verb, item, operation: written } in imported {
        let mut operation = reader.operation(item, written);
        let requirements = reader.requirements(written, &security_schemes);
        if !requirements.is_empty() {
            operation["security"] = requirements.into();
        }
        let path_item = Value::from(pick(item, PATH_TEXTS));
        operations.push(AnnotatedOperation {
            path: path.clone(),
            verb: *verb,
            owner: String::new(),
            declared: Default::default(),
            original_path: original_path(path, text(&written[ORIGINAL]["path"])),
            path_item: pick(reader.converter.count(&path_item), PATH_TEXTS),
            operation,
        });
    }
    let mut info = pick(&root["info"], INFO_TEXTS);
    info.extend(pick(root, "externalDocs"));
    let (schemas, is_complete) = reader.converter.finish();
    let tags = tags(root);
    let annotations =
        Annotations { info, tags, operations, schemas, security_schemes, ..Default::default() };
    is_complete.then_some(annotations)
}

/// The tags of a document or of an API's documentation part, by name. A tag with a value is one of
/// the API's resource tags, which callers must not see.
pub(crate) fn tags(owner: &Value) -> Map<String, Value> {
    let groups = items(&owner["tags"]).iter().filter(|tag| tag.get(TAG_VALUE).is_none());
    let groups = groups.map(|tag| pick(tag, "name description externalDocs"));
    groups.filter_map(|tag| Some((tag.get("name")?.as_str()?.to_owned(), tag.into()))).collect()
}

/// Replaces the end of a gateway's path with the original, so that a base path stays in front.
fn original_path(path: &str, original: &str) -> Option<String> {
    let (at, _) = path.rmatch_indices('/').nth(original.strip_prefix('/')?.matches('/').count())?;
    Some(format!("{}{original}", &path[..at])).filter(|original| original != path)
}
