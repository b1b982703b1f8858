//! Reads OpenAPI documents: from a text to a [`Description`], with all warnings and all problems at
//! once.

mod authorizers;
mod bodies;
mod documentation;
pub(crate) mod http;
mod integrations;
mod methods;
mod misspellings;
mod node;
mod parameters;
mod paths;
mod problems;
mod references;
mod root;
mod schemas;
mod stated;
mod text;

use std::collections::{BTreeMap, BTreeSet};
pub(crate) use text::parse_verbatim;

use super::annotations::{self, Imported};
use super::dialect::Dialect;
use indexmap::IndexMap;
use node::Node;
pub(crate) use paths::MAX_PATHS;
pub(crate) use problems::Report;
pub(crate) use schemas::DROPPED;
use serde_json::Value;
pub(crate) use stated::{Stated, StatedMember, is_declared_open};
use turnpike_model::annotations::Annotations;
use turnpike_model::id::ApiId;
use turnpike_model::rest::{
    ApiKeySource, Authorizer, EndpointAccessMode, GatewayResponse, GatewayResponseType, Location,
    Method, Model, RequestValidator, Verb,
};
use turnpike_model::work;

/// What is wrong with a document that can't be read at all
/// (docs/internals/aws/openapi.md#errors-and-warnings).
const INVALID: &str = "Invalid OpenAPI input.";
/// What is wrong with a document that doesn't say which version it is of.
const NO_VERSION: &str = "Unable to determine OAS/Swagger version";
/// What is wrong with a file that has nothing in it.
const EMPTY: &str = "Invalid swagger definition - request body was empty";

/// What becomes of `basePath` (docs/internals/aws/openapi.md#base-paths).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum BasePath {
    /// Nothing.
    #[default]
    Ignore,
    /// It comes before every path.
    Prepend,
    /// Its first segment is the stage's; the rest comes before every path.
    Split,
}

/// What an import is told beside the document.
#[derive(Clone, Debug)]
pub(crate) struct Options {
    /// The API that it is for: schemas refer to models by URLs with this in them.
    pub(crate) api: ApiId,
    /// `${AWS::Region}`.
    pub(crate) region: String,
    /// `${AWS::AccountId}`.
    pub(crate) account: String,
    /// What becomes of `basePath`.
    pub(crate) base_path: BasePath,
    /// Whether documentation parts are made.
    pub(crate) documentation: bool,
    /// Whether annotations are read.
    pub(crate) annotate: bool,
    /// The names of the models that the API keeps, beside those of the document.
    pub(crate) models: BTreeSet<String>,
    /// Whether harmless faults that AWS rejects are accepted.
    pub(crate) is_lenient: bool,
    /// Whether `turnpike import` has sent the document.
    pub(crate) is_from_command: bool,
}

impl Options {
    /// For a document alone: no base path, no documentation, no models beside its own.
    pub(crate) fn new(api: ApiId, region: &str, account: &str) -> Self {
        Self {
            api,
            region: region.to_owned(),
            account: account.to_owned(),
            base_path: BasePath::Ignore,
            documentation: false,
            annotate: false,
            models: BTreeSet::new(),
            is_lenient: false,
            is_from_command: false,
        }
    }
}

/// A whole API as a document describes it. Methods name authorizers and request validators, and
/// have an empty cache namespace where it is the resource's: ids come when the description meets
/// the API that there is.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Description {
    /// `info.title`.
    pub(crate) name: Option<String>,
    /// `info.description`.
    pub(crate) description: Option<String>,
    /// `info.version`.
    pub(crate) version: Option<String>,
    /// Where API keys are looked for.
    pub(crate) api_key_source: Option<ApiKeySource>,
    /// Media types that are bytes.
    pub(crate) binary_media_types: Vec<String>,
    /// From which size on answers are compressed.
    pub(crate) minimum_compression_size: Option<u32>,
    /// The resource policy.
    pub(crate) policy: Option<String>,
    /// The TLS policy of the endpoint.
    pub(crate) security_policy: Option<String>,
    /// How strictly the endpoint checks where a call came in.
    pub(crate) endpoint_access_mode: Option<EndpointAccessMode>,
    /// Whether the `execute-api` host is refused.
    pub(crate) disable_execute_api_endpoint: Option<bool>,
    /// VPC endpoints of a private API.
    pub(crate) vpc_endpoint_ids: Option<Vec<String>>,
    /// Path → verb → method. A path without methods is there only if the document has it.
    pub(crate) paths: BTreeMap<String, BTreeMap<Verb, Method>>,
    /// Models by name.
    pub(crate) models: BTreeMap<String, Model>,
    /// Models that schemas refer to and that are not of the document: the API must keep them.
    pub(crate) kept_models: BTreeSet<String>,
    /// Authorizers by name.
    pub(crate) authorizers: BTreeMap<String, Authorizer>,
    /// Request validators by name.
    pub(crate) request_validators: BTreeMap<String, RequestValidator>,
    /// Gateway responses.
    pub(crate) gateway_responses: BTreeMap<GatewayResponseType, GatewayResponse>,
    /// Documentation in the order in which parts are listed: location → properties, a JSON text.
    pub(crate) documentation: IndexMap<Location, String>,
    /// The details for the API reference; `None` if they were not requested or are too large.
    pub(crate) annotations: Option<Annotations>,
    /// The defaults that the document spells out, if `turnpike import` has sent it.
    pub(crate) stated: Stated,
    /// The methods in `paths` that are not of the document: the import keeps them unchanged.
    pub(crate) kept_methods: BTreeSet<(String, Verb)>,
}

/// A document while it is read.
struct Reader<'a> {
    root: Node<'a>,
    dialect: Dialect,
    options: &'a Options,
    description: Description,
    report: Report,
    /// Where the schema of each model is.
    places: BTreeMap<String, String>,
    /// Schemas that were referred to by their place, with the names of their models.
    referred: BTreeMap<String, String>,
    /// Those of them that are still to be read.
    unread: Vec<(String, Node<'a>)>,
    /// The targets of references that have been searched for missing targets.
    followed: BTreeSet<String>,
    /// The operations that became methods or routes.
    imported: Vec<Imported<'a>>,
}

/// Reads a document. `Err` is for what is no OpenAPI document; everything else that is wrong is in
/// the report.
pub(crate) fn read(bytes: &[u8], options: &Options) -> Result<(Description, Report), String> {
    let document = parse(bytes, options)?;
    let mut reader = Reader::new(&document, options)?;
    reader.read();
    work::check().map_err(|exhausted| exhausted.to_string())?;
    Ok((reader.description, reader.report))
}

/// `info.title` of a file, if it can be read and has one.
pub fn title(bytes: &[u8]) -> Option<String> {
    let document = parse(bytes, &Options::new(ApiId::new(""), "", "")).ok()?;
    Node::root(&document).get("info")?.text_of("title")
}

fn parse(bytes: &[u8], options: &Options) -> Result<Value, String> {
    if bytes.trim_ascii().is_empty() {
        return Err(EMPTY.to_owned());
    }
    text::parse(bytes, options).map_err(|why| format!("{INVALID}\n\t{why}"))
}

fn dialect(root: &Node<'_>) -> Result<Dialect, String> {
    if root.object().is_none() {
        return Err(format!("{INVALID}\n\tthe document must be an object"));
    }
    let version = |name: &str| root.get(name).and_then(|node| node.spelled());
    let (kind, version) = match (version("swagger"), version("openapi")) {
        (None, None) => return Err(NO_VERSION.to_owned()),
        (Some(_), Some(_)) => {
            return Err(format!("{INVALID}\n\tthe document has both swagger and openapi fields"));
        }
        (Some(version), None) if matches!(version.as_str(), "2" | "2.0") => {
            return Ok(Dialect::Swagger);
        }
        (None, Some(version)) if version == "3.0" || version.starts_with("3.0.") => {
            return Ok(Dialect::OpenApi);
        }
        (Some(version), None) => ("Swagger", version),
        (None, Some(version)) => ("OpenAPI", version),
    };
    Err(format!(
        "{INVALID}\n\tfound {kind} {version}: only Swagger 2.0 and OpenAPI 3.0 can be imported"
    ))
}

impl<'a> Reader<'a> {
    fn new(document: &'a Value, options: &'a Options) -> Result<Self, String> {
        let root = Node::root(document);
        Ok(Self {
            dialect: dialect(&root)?,
            root,
            options,
            description: Description::default(),
            report: Report::new(options.is_lenient),
            places: BTreeMap::new(),
            referred: BTreeMap::new(),
            unread: Vec::new(),
            followed: BTreeSet::new(),
            imported: Vec::new(),
        })
    }

    /// Reads the annotations, and reports misspelled names.
    fn annotations(&mut self) -> Option<Annotations> {
        let misspellings = self.report_misspellings();
        let is_wanted = self.options.annotate && work::check().is_ok();
        let read = is_wanted.then(|| annotations::read(self.root.value, &self.imported))??;
        Some(Annotations { misspellings, ..read })
    }

    /// Notes an operation for the annotations.
    fn note(&mut self, path: &str, verb: Verb, item: &Node<'a>, operation: &Node<'a>) {
        let (item, operation) = (item.value, operation.value);
        self.imported.push(Imported { path: path.to_owned(), verb, item, operation });
    }

    fn read(&mut self) {
        self.read_root();
        self.read_models();
        self.read_authorizers();
        self.read_paths();
        self.read_referred_models();
        self.check_models();
        self.description.annotations = self.annotations();
        self.description.stated = self.stated();
        if self.options.documentation {
            self.read_documentation();
        } else {
            self.description.documentation.clear();
        }
    }
}

#[cfg(test)]
mod tests;
