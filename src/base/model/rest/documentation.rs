//! Documentation: texts about parts of an API, and versions of all of them.

use serde::{Deserialize, Serialize};

use super::spelled;
use crate::id::DocumentationPartId;

/// A text that documents one part of an API.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DocumentationPart {
    /// The ID.
    pub id: DocumentationPartId,
    /// The part of the API that it documents. Each location has at most one text.
    pub location: Location,
    /// A JSON object as text; members that OpenAPI knows are included in exports.
    pub properties: String,
}

/// The part of an API that a text documents.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Location {
    /// The type of the location.
    pub kind: LocationType,
    /// Its path, for example `/pets/{petId}`; `/` where the kind has one and none was given.
    pub path: Option<String>,
    /// Its verb; `*` is all of them.
    pub method: Option<String>,
    /// Its status code; `*` is all of them.
    pub status_code: Option<String>,
    /// Its name.
    pub name: Option<String>,
}

/// An immutable snapshot of all documentation parts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DocumentationVersion {
    /// The version, as its owner named it.
    pub version: String,
    /// The description.
    pub description: Option<String>,
    /// Time of creation, in seconds since 1970.
    pub created: i64,
    /// The parts.
    pub parts: Vec<DocumentationPart>,
}

spelled!(
    /// The types of locations.
    LocationType {
        /// The API.
        Api = "API",
        /// An authorizer.
        Authorizer = "AUTHORIZER",
        /// A model.
        Model = "MODEL",
        /// A resource.
        Resource = "RESOURCE",
        /// A method.
        Method = "METHOD",
        /// A path parameter.
        PathParameter = "PATH_PARAMETER",
        /// A query parameter.
        QueryParameter = "QUERY_PARAMETER",
        /// A request's header.
        RequestHeader = "REQUEST_HEADER",
        /// A request's body.
        RequestBody = "REQUEST_BODY",
        /// A response.
        Response = "RESPONSE",
        /// A response's header.
        ResponseHeader = "RESPONSE_HEADER",
        /// A response's body.
        ResponseBody = "RESPONSE_BODY",
    }
);
