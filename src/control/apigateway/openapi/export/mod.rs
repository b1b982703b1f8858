//! What a deployment holds, as an OpenAPI document. Source: docs/internals/aws/openapi.md#exports.
//!
//! With all extensions a document says everything about an API that an import can take: importing
//! it makes the same API. Swagger 2.0 has one body and one answer per status for all media types;
//! what is more stays behind.

mod documentation;
pub(crate) mod http;
mod integrations;
pub mod json;
mod operations;
mod schemas;
mod security;
mod settings;
#[cfg(test)]
mod tests;
pub mod yaml;

use serde_json::{Map, Value, json};

pub use super::dialect::Dialect;
use super::extensions::{DOCUMENTATION, ENDPOINT_CONFIGURATION};
pub use documentation::Documentation;
use schemas::Schemas;
pub(crate) use schemas::local_schema;
use security::Names;
use turnpike_control::ApiAddress;
use turnpike_control::wire::Members;
use turnpike_model::id::StageName;
use turnpike_model::rest::{LocationType, Snapshot};
use turnpike_observe::clock::rfc3339;

/// What is exported.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    /// What the stage's deployment holds.
    pub snapshot: &'a Snapshot,
    /// The stage.
    pub stage: &'a StageName,
    /// Its documentation.
    pub documentation: &'a Documentation,
    /// Where callers reach the API.
    pub endpoint: &'a ApiAddress,
}

/// How it is exported.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// In which version of OpenAPI.
    pub dialect: Dialect,
    /// With which extensions.
    pub extensions: Extensions,
}

/// Which of API Gateway's extensions a document has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Extensions {
    /// What operations call.
    pub integrations: bool,
    /// What authorizers call.
    pub authorizers: bool,
    /// All of them.
    pub apigateway: bool,
}

/// Why a deployment can't be exported.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Problem {
    /// A document has schemas of JSON, and of nothing else.
    #[error(
        "Models must be of type application/json to be exported: model {model} is of type {content_type}"
    )]
    NotJson {
        /// The model.
        model: String,
        /// What it describes.
        content_type: String,
    },
}

impl Extensions {
    /// Reads AWS's names, with commas between them. The word that is none of them is the error.
    /// `postman` is known and adds nothing: it asks for what Postman wants to know, which is what
    /// all documents say.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut found = Self::default();
        for word in text.split(',').map(str::trim) {
            match word {
                "integrations" => found.integrations = true,
                "authorizers" => found.authorizers = true,
                "apigateway" => found.apigateway = true,
                "" | "postman" | "documentation" => {}
                unknown => return Err(unknown.to_owned()),
            }
        }
        Ok(found)
    }

    fn shows_integrations(self) -> bool {
        self.integrations || self.apigateway
    }

    fn shows_authorizers(self) -> bool {
        self.authorizers || self.apigateway
    }
}

/// The version that a document names: the API's own, else the time at which the API was made.
pub fn version(snapshot: &Snapshot) -> String {
    let own = snapshot.api.version.clone().filter(|version| !version.is_empty());
    own.unwrap_or_else(|| rfc3339(snapshot.api.created))
}

/// The document.
pub fn document(subject: &Subject<'_>, options: Options) -> Result<Value, Problem> {
    let mut schemas =
        Schemas::of(subject.snapshot, options.dialect, options.extensions.apigateway)?;
    for model in &subject.snapshot.models {
        schemas.change(&model.name, |schema| {
            subject.documentation.named(LocationType::Model, &model.name, schema)
        });
    }
    let names = Names::of(&subject.snapshot.authorizers);
    Ok(Writer { subject, options, schemas, names }.write())
}

/// A document under construction.
struct Writer<'a> {
    subject: &'a Subject<'a>,
    options: Options,
    schemas: Schemas,
    names: Names,
}

impl Writer<'_> {
    fn write(self) -> Value {
        let Subject { snapshot, stage, documentation, endpoint } = self.subject;
        let mut info = info(snapshot);
        let mut root = Map::new();
        documentation.api(&mut info, &mut root);
        let paths = snapshot
            .resources
            .iter()
            .map(|resource| (resource.path.clone(), self.path_item(resource)));
        let paths: Map<String, Value> = paths.collect();
        let configuration =
            self.options.extensions.apigateway.then(|| settings::endpoint(snapshot)).flatten();
        let authorizers = self.options.extensions.shows_authorizers();
        let schemes = self.names.schemes(self.subject, authorizers);
        let members = match self.options.dialect {
            Dialect::Swagger => Members::new()
                .set("swagger", "2.0")
                .set("info", info)
                .set("host", endpoint.host.as_str())
                .set("basePath", format!("{}/{stage}", endpoint.path))
                .set("schemes", json!([endpoint.scheme]))
                .some(ENDPOINT_CONFIGURATION, configuration)
                .set("paths", paths)
                .unless_empty("securityDefinitions", schemes)
                .unless_empty("definitions", self.schemas.into_value()),
            Dialect::OpenApi => {
                let components = Members::new()
                    .unless_empty("schemas", self.schemas.into_value())
                    .unless_empty("securitySchemes", schemes);
                let server = Members::new()
                    .set("url", format!("{endpoint}/{{basePath}}"))
                    .set("variables", json!({"basePath": {"default": stage.as_str()}}))
                    .some(ENDPOINT_CONFIGURATION, configuration);
                Members::new()
                    .set("openapi", "3.0.1")
                    .set("info", info)
                    .set("servers", vec![Value::from(server)])
                    .set("paths", paths)
                    .set("components", components)
            }
        };
        let extensions = if self.options.extensions.apigateway {
            settings::settings(snapshot)
        } else {
            Members::new()
        };
        let extensions = extensions.some(DOCUMENTATION, documentation.extension());
        let mut document = Map::new();
        for part in [members.into(), Value::Object(root), extensions.into()] {
            if let Value::Object(part) = part {
                document.extend(part);
            }
        }
        Value::Object(document)
    }
}

/// Title, description and version.
fn info(snapshot: &Snapshot) -> Map<String, Value> {
    let api = &snapshot.api;
    let mut info = Map::new();
    info.insert("title".to_owned(), api.name.as_str().into());
    if let Some(description) = api.description.as_deref().filter(|text| !text.is_empty()) {
        info.insert("description".to_owned(), description.into());
    }
    info.insert("version".to_owned(), version(snapshot).into());
    info
}
