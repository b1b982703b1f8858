//! The options of an import. They are flags of the command and fields of the console.

use clap::{Args, Command, FromArgMatches, ValueEnum};
use reqwest::Url;
use serde_json::Value;

use crate::apis::ApiType;
use crate::service::{BackendCredential, ServiceOptions};
use crate::source::Source;
use crate::usage_plan::Quota;
use turnpike_mapping::query::encoded;
use turnpike_model::http::{Cors, DEFAULT};
use turnpike_model::json::members;
use turnpike_model::rest::Verb;
use turnpike_model::text::is_alphanumeric_or;

/// The options of an import.
#[derive(Args)]
pub struct Options {
    /// Proxy every operation that has no integration to this URL; without a document, proxy all requests.
    #[arg(long, value_name = "URL", value_parser = backend)]
    pub backend: Option<String>,
    /// Deploy the API to this stage, and print its URL.
    #[arg(long, value_name = "NAME", value_parser = stage)]
    pub stage: Option<String>,
    /// Also proxy a route that the document lacks, such as 'GET /ws' or 'ANY /{proxy+}'; repeatable.
    #[arg(long, value_name = "ROUTE", value_parser = route, requires = "backend")]
    pub(crate) route: Vec<(Verb, String)>,
    /// Pass WebSocket connections through to the backend, by tagging the stage.
    #[arg(long, requires = "stage")]
    pub(crate) websocket_passthrough: bool,
    /// Reject requests that lack a required parameter or whose JSON body is invalid.
    #[arg(long)]
    pub(crate) validate: bool,
    /// Require an API key on every operation; with --stage, create a usage plan and a key if needed.
    #[arg(long)]
    pub(crate) require_api_key: bool,
    /// Limit the requests of each key, such as 1000/day; implies --require-api-key.
    #[arg(long, value_name = "COUNT/PERIOD", value_parser = Quota::parse, requires = "stage")]
    pub(crate) quota: Option<Quota>,
    /// Let web pages of this origin call the API, such as `https://example.com` or '*'; repeatable.
    #[arg(long, value_name = "ORIGIN", value_parser = origin, value_delimiter = ',')]
    pub(crate) cors: Vec<String>,
    /// Import even if that lets more callers in, or if a guard such as `security` is misspelled.
    #[arg(long)]
    pub(crate) allow_unprotected: bool,
    /// Type of the API [default: the existing API's type; for a new API, rest, or http if it is transparent].
    #[arg(long = "type", value_name = "TYPE", value_enum)]
    pub(crate) kind: Option<ApiType>,
    /// Update the API that has this ID.
    #[arg(long, conflicts_with = "name")]
    pub(crate) api: Option<String>,
    /// Create an API, even if one already has its name.
    #[arg(long, conflicts_with = "api")]
    pub(crate) new: bool,
    /// Name of the API; without --backend, it must equal the document's title [default: the title].
    #[arg(long)]
    pub(crate) name: Option<String>,
    /// How to treat parts of the API that are not in the document.
    #[arg(long, value_enum, default_value_t = Mode::Update)]
    pub(crate) mode: Mode,
    /// Whether the document's base path becomes part of the API's paths.
    #[arg(long, value_enum, default_value_t = BasePath::Ignore)]
    pub(crate) base_path: BasePath,
    /// Endpoint type of a new REST API; an import cannot change it later [default: edge].
    #[arg(long, value_enum)]
    pub(crate) endpoint_type: Option<EndpointType>,
    /// Fail without changing anything if the import has a warning.
    #[arg(long)]
    pub(crate) fail_on_warnings: bool,
    #[command(flatten)]
    pub(crate) service: ServiceOptions,
    /// Whether neither a document nor a route was given, so that the API has all of the backend's paths.
    #[arg(skip)]
    pub is_whole_service: bool,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum Mode {
    /// Remove those that an earlier import declared, and keep those that were added otherwise
    Update,
    /// Keep them all
    Merge,
    /// Remove them all
    Overwrite,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum BasePath {
    /// Leave it out
    Ignore,
    /// Put it before every path
    Prepend,
    /// Put all but its first segment before every path
    Split,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum EndpointType {
    /// Edge-optimized
    Edge,
    /// Regional
    Regional,
    /// Reachable only through VPC endpoints
    Private,
}

fn backend(text: &str) -> Result<String, &'static str> {
    let url = Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
    let url = url.ok_or("expected an http or https URL, such as http://localhost:8000")?;
    if text.contains(['?', '#', ' ']) || url.authority().contains('@') {
        return Err("the URL must not contain credentials, a query, a fragment or a space");
    }
    // The parser would lowercase the name of a stage variable in the host, or escape it in the path.
    if text.contains("${") {
        return Ok(text.to_owned());
    }
    // The parser adds a slash, but a slash that the user wrote turns off the base path.
    let has_path = text.split_once("//").is_some_and(|(_, rest)| rest.contains('/'));
    Ok(url.origin().ascii_serialization() + if has_path { url.path() } else { "" })
}

/// Reads the origin of a web page, and returns it as browsers send it.
pub fn origin(text: &str) -> Result<String, &'static str> {
    let text = text.trim().trim_end_matches('/');
    if !Cors::is_page_origin(text) || text.contains(['?', '#', '@']) {
        return Err("expected an origin without a path, such as https://app.example.com, or *");
    }
    // Browsers omit the default port.
    let url = Url::parse(text).ok().filter(|url| url.origin().is_tuple() && !text.contains('*'));
    Ok(url.map_or_else(|| text.to_owned(), |url| url.origin().ascii_serialization()))
}

fn route(text: &str) -> Result<(Verb, String), &'static str> {
    if text == DEFAULT {
        return Err(
            "to proxy every path, omit the document and --route, or use --route 'ANY /' --route 'ANY /{proxy+}'",
        );
    }
    let parsed = match text.split_whitespace().collect::<Vec<_>>()[..] {
        [verb, path] if path.starts_with('/') && !path.contains(['?', '#']) => {
            Verb::parse(&verb.to_ascii_uppercase()).map(|verb| (verb, path.to_owned()))
        }
        _ => None,
    };
    parsed.ok_or("expected an HTTP method or ANY, and a path without a query, such as 'POST /shop.Orders/{method}'")
}

fn stage(text: &str) -> Result<String, &'static str> {
    match text == DEFAULT || ((1..=128).contains(&text.len()) && is_alphanumeric_or(text, "_-")) {
        true => Ok(text.to_owned()),
        false => Err("expected up to 128 letters, digits, hyphens and underscores, or $default"),
    }
}

impl Options {
    /// Reads an object whose members are named like the flags, with the command's own parser.
    pub fn from_members(object: &Value) -> anyhow::Result<Self> {
        let words = members(object).map(|(name, value)| match value.as_str() {
            Some(text) => format!("--{name}={text}"),
            None => format!("--{name}"),
        });
        let command = Self::augment_args(Command::new("import").no_binary_name(true));
        let parsed = command.try_get_matches_from(words).and_then(|it| Self::from_arg_matches(&it));
        parsed.map_err(|error| {
            let text = error.to_string();
            let first = text.trim_start_matches("error: ").split("\n\n").next().unwrap_or_default();
            anyhow::anyhow!(first.split_whitespace().collect::<Vec<_>>().join(" "))
        })
    }

    /// Returns the source for an import without a document. If the options name no routes either, they
    /// now ask for a transparent API with all paths of the backend.
    pub fn without_document(&mut self) -> anyhow::Result<Source> {
        anyhow::ensure!(
            self.backend.is_some(),
            "name an OpenAPI document, or publish a whole service with --backend URL"
        );
        if self.route.is_empty() {
            self.route = ["/", "/{proxy+}"].map(|path| (Verb::Any, path.to_owned())).into();
            self.service.transparent = true;
            self.is_whole_service = true;
        }
        Ok(Source::empty())
    }

    /// Makes the import store a credential that the gateway sends to the backend.
    pub fn set_backend_credential(&mut self, credential: BackendCredential) {
        self.service.credential = Some(credential);
    }

    pub(crate) fn requires_key(&self) -> bool {
        self.require_api_key || self.quota.is_some()
    }

    /// The parameters that make AWS's import operation act for this command.
    pub(crate) fn command_parameters(&self, mode: Mode) -> String {
        let keep = match mode {
            Mode::Overwrite => "nothing",
            Mode::Update | Mode::Merge => "all",
        };
        let mut parameters = format!("&turnpike-keep={keep}");
        if let Some(stage) = &self.stage {
            parameters += &format!("&turnpike-stage={}", encoded(stage));
        }
        if !self.cors.is_empty() {
            parameters += &format!("&turnpike-cors={}", encoded(&self.cors.join(" ")));
        }
        parameters
    }

    /// Returns `true` if an option needs the document's content, and not only its bytes.
    pub fn adapts(&self) -> bool {
        self.backend.is_some()
            || self.stage.is_some()
            || self.validate
            || self.requires_key()
            || !self.service.tags().is_empty()
    }
}

impl BasePath {
    /// The number of the base path's first segments that are left out.
    pub(crate) fn skipped(self) -> usize {
        match self {
            Self::Ignore => usize::MAX,
            Self::Prepend => 0,
            Self::Split => 1,
        }
    }
}

impl EndpointType {
    /// AWS's word.
    pub(crate) fn as_aws(self) -> String {
        word(self).to_ascii_uppercase()
    }
}

/// The word of a choice, as it is on the command line and on the wire.
pub(crate) fn word(choice: impl ValueEnum) -> String {
    choice.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}
