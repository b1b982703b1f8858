//! The command line of `turnpike import`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use reqwest::Url;

use super::usage_plan::Quota;
use crate::cli::apis::ApiType;
use crate::cli::endpoint::Admin;
use crate::cli::output::Output;
use crate::cli::rollout_wait::Wait;
use turnpike_model::http::DEFAULT;

/// Create or update an API from an OpenAPI document.
///
/// The document can be Swagger 2.0, OpenAPI 3.0 or OpenAPI 3.1, in JSON or YAML. The command repairs
/// what AWS would reject and reports each change. If an API is named after the document's title,
/// the command shows the differences and updates that API. Without --stage, existing stages keep
/// their deployments unless they use auto-deploy.
#[derive(Args)]
pub(in crate::cli) struct Arguments {
    /// Path or URL of the document.
    pub(super) file: PathBuf,
    /// Proxy every operation that has no integration to this URL.
    #[arg(long, value_name = "URL", value_parser = backend)]
    pub(super) backend: Option<String>,
    /// Deploy the API to this stage, and print its URL.
    #[arg(long, value_name = "NAME", value_parser = stage)]
    pub(super) stage: Option<String>,
    #[command(flatten)]
    pub(super) wait: Wait,
    /// Reject requests that lack a required parameter or whose JSON body is invalid.
    #[arg(long)]
    pub(super) validate: bool,
    /// Require an API key on every operation; with --stage, create a usage plan and a key if needed.
    #[arg(long)]
    pub(super) require_api_key: bool,
    /// Limit the requests of each key, such as 1000/day; implies --require-api-key.
    #[arg(long, value_name = "COUNT/PERIOD", value_parser = Quota::parse, requires = "stage")]
    pub(super) quota: Option<Quota>,
    /// Allow an update to remove a method's API key requirement or authorizer.
    #[arg(long)]
    pub(super) allow_unprotected: bool,
    /// Type of the API [default: the existing API's type, or rest for a new API].
    #[arg(long = "type", value_name = "TYPE", value_enum)]
    pub(super) kind: Option<ApiType>,
    /// Update the API that has this ID.
    #[arg(long, conflicts_with = "name")]
    pub(super) api: Option<String>,
    /// Name of the API; without --backend, it must equal the document's title [default: the title].
    #[arg(long)]
    pub(super) name: Option<String>,
    /// How to treat parts of the API that are not in the document.
    #[arg(long, value_enum, default_value_t = Mode::Overwrite)]
    pub(super) mode: Mode,
    /// Whether the document's base path becomes part of the API's paths.
    #[arg(long, value_enum, default_value_t = BasePath::Ignore)]
    pub(super) base_path: BasePath,
    /// Endpoint type of a new REST API; an import cannot change it later [default: edge].
    #[arg(long, value_enum)]
    pub(super) endpoint_type: Option<EndpointType>,
    /// Fail without changing anything if the import has a warning.
    #[arg(long)]
    pub(super) fail_on_warnings: bool,
    /// Apply the changes without confirmation.
    #[arg(long)]
    pub(super) yes: bool,
    #[command(flatten)]
    pub(super) admin: Admin,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    pub(super) output: Output,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(super) enum Mode {
    /// Keep them
    Merge,
    /// Remove them
    Overwrite,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(super) enum BasePath {
    /// Leave it out
    Ignore,
    /// Put it before every path
    Prepend,
    /// Put all but its first segment before every path
    Split,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(super) enum EndpointType {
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
    // The parser adds a slash, but a slash that the user wrote turns off the base path.
    let has_path = text.split_once("//").is_some_and(|(_, rest)| rest.contains('/'));
    Ok(url.origin().ascii_serialization() + if has_path { url.path() } else { "" })
}

fn stage(text: &str) -> Result<String, &'static str> {
    let is_valid = |c: char| c.is_ascii_alphanumeric() || "_-".contains(c);
    match text == DEFAULT || ((1..=128).contains(&text.len()) && text.chars().all(is_valid)) {
        true => Ok(text.to_owned()),
        false => Err("expected up to 128 letters, digits, hyphens and underscores, or $default"),
    }
}

impl Arguments {
    pub(super) fn requires_key(&self) -> bool {
        self.require_api_key || self.quota.is_some()
    }

    /// Returns `true` if an option needs the document's content, and not only its bytes.
    pub(super) fn adapts(&self) -> bool {
        self.backend.is_some() || self.stage.is_some() || self.validate || self.requires_key()
    }
}

impl EndpointType {
    /// AWS's word.
    pub(super) fn as_aws(self) -> String {
        word(self).to_ascii_uppercase()
    }
}

/// The word of a choice, as it is on the command line and on the wire.
pub(super) fn word(choice: impl ValueEnum) -> String {
    choice.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}
