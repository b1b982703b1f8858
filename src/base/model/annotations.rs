//! Annotations: the parts of an imported OpenAPI document that readers need and API Gateway drops.
//!
//! They never affect requests or AWS's operations. Each deployment has a copy.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::rest::{Flags, Location, Method, MethodResponse, Strings, Verb};

/// The annotations of a REST API or an HTTP API. All JSON values are OpenAPI 3.0.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Annotations {
    /// The texts of `info`, and the document's `externalDocs`.
    pub info: Map<String, Value>,
    /// Tag objects, by name.
    pub tags: Map<String, Value>,
    /// The operations, in the document's order.
    pub operations: Vec<AnnotatedOperation>,
    /// Schemas, by name.
    pub schemas: Map<String, Value>,
    /// Security schemes, by name.
    pub security_schemes: Map<String, Value>,
    /// The fingerprints of the imported models, by name. They reveal later changes.
    pub models: Strings,
    /// The fingerprints of all documentation parts that imports wrote.
    pub imported_parts: BTreeSet<String>,
    /// The parts that `x-amazon-apigateway-documentation` listed, with their properties.
    pub listed_parts: Vec<(Location, String)>,
    /// The fingerprints of the parts and values that the documents declared. Everything else in the
    /// API is the operator's. If it is empty, the other members stand in.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub declared: BTreeSet<String>,
    /// The last document's names that look misspelled, each as a warning.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub misspellings: Vec<String>,
}

/// The annotations of one method or route.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AnnotatedOperation {
    /// The path at the gateway.
    pub path: String,
    /// The HTTP method.
    pub verb: Verb,
    /// The ID of the resource or route. A replacement with the same path has another ID.
    pub owner: String,
    /// The method's declarations right after the import. They reveal later changes.
    pub declared: Declarations,
    /// The path that the service's own document has, if `turnpike import` changed it.
    pub original_path: Option<String>,
    /// The texts of the path item.
    pub path_item: Map<String, Value>,
    /// The operation object. Its `security` has only the schemes that the backend checks.
    pub operation: Value,
}

/// The parameters, bodies and responses that a method declares.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Declarations {
    /// The method's `request_parameters`.
    pub parameters: Flags,
    /// The method's `request_models`.
    pub models: Strings,
    /// The method's `responses`.
    pub responses: BTreeMap<String, MethodResponse>,
}

impl Declarations {
    /// Copies a method's declarations.
    pub fn of(method: &Method) -> Self {
        Self {
            parameters: method.request_parameters.clone(),
            models: method.request_models.clone(),
            responses: method.responses.clone(),
        }
    }
}
