//! `turnpike export`: what a stage serves, as an OpenAPI document or an API file.

use std::path::PathBuf;

use anyhow::{Context, anyhow, bail, ensure};
use clap::{Args, ValueEnum};

use super::apply;
use super::endpoint::Admin;
use super::items::explain_stage;
use super::output;
use super::remote::{Remote, encoded};
use turnpike_apigateway::openapi::export::Extensions;
use turnpike_import::apis::{ApiType, find_typed};
use turnpike_model::json::{items, text};

/// Export a stage's deployment as an OpenAPI document, or a service as an API file.
///
/// The document describes the deployed API. It does not include changes made since the deployment,
/// or the settings of stages and usage plans, such as throttles and quotas. With --extensions, it has
/// the URLs of this stage's backends.
#[derive(Args)]
pub(super) struct Arguments {
    /// API ID, or API name if it is unique.
    api: String,
    /// Stage name. If omitted, an HTTP API's current definition is exported.
    stage: Option<String>,
    /// What to write.
    #[arg(long, value_enum, default_value_t = Format::Oas30)]
    format: Format,
    /// Write YAML.
    #[arg(long)]
    yaml: bool,
    /// Write JSON (the default).
    #[arg(long, conflicts_with = "yaml")]
    json: bool,
    /// Comma-separated API Gateway extensions to include: apigateway (all that an import needs),
    /// integrations, authorizers, postman. HTTP APIs support only apigateway.
    #[arg(long, default_value = "")]
    extensions: String,
    /// Write to this file instead of standard output.
    #[arg(long)]
    file: Option<PathBuf>,
    #[command(flatten)]
    admin: Admin,
}

#[derive(Clone, Copy, ValueEnum)]
enum Format {
    /// OpenAPI 3.0
    Oas30,
    /// Swagger 2.0
    Swagger,
    /// The file for `turnpike apply`, of a service or of an imported transparent API
    File,
}

pub(super) async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let remote = arguments.admin.remote()?;
    let document = match arguments.format {
        Format::File => api_file(&remote, arguments).await?.into_bytes(),
        Format::Oas30 | Format::Swagger => openapi(&remote, arguments).await?,
    };
    match &arguments.file {
        Some(file) => std::fs::write(file, document)
            .with_context(|| format!("can't write {}", file.display())),
        None => {
            let text =
                String::from_utf8(document).context("the exported document is not valid UTF-8")?;
            output::document(&format!("{}\n", text.trim_end()));
            Ok(())
        }
    }
}

async fn api_file(remote: &Remote, arguments: &Arguments) -> anyhow::Result<String> {
    ensure!(
        !arguments.json && arguments.extensions.is_empty(),
        "an API file is YAML without extensions; omit --json and --extensions"
    );
    let found = find_typed(remote, &arguments.api).await.ok().filter(|it| it.1 == arguments.api);
    let name = match found {
        Some((kind, id)) => text(&remote.get(&kind.path(&id)).await?["name"]).to_owned(),
        None => arguments.api.clone(),
    };
    let stage = arguments.stage.as_ref().map(|it| format!("&stage={}", encoded(it)));
    let exported = remote
        .get(&format!("{}?format=file{}", apply::path(&name), stage.unwrap_or_default()))
        .await?;
    for setting in items(&exported["missing"]) {
        output::mention(output::lines([format!(
            "warning: a file has no words for {}",
            text(setting)
        )]));
    }
    Ok(text(&exported["file"]).to_owned())
}

async fn openapi(remote: &Remote, arguments: &Arguments) -> anyhow::Result<Vec<u8>> {
    let (kind, api) = find_typed(remote, &arguments.api).await?;
    let export = match kind {
        ApiType::Rest => of_rest_api(arguments)?,
        ApiType::Http => of_http_api(arguments)?,
    };
    let target = kind.path(&api) + &export;
    let accept = if arguments.yaml { "application/yaml" } else { "application/json" };
    let mut document = remote.document(&target, accept).await;
    if let Some(stage) = &arguments.stage {
        document = explain_stage(remote, &api, stage, document).await;
    }
    document
}

/// The target of GetExport, below the API.
fn of_rest_api(arguments: &Arguments) -> anyhow::Result<String> {
    let format = if matches!(arguments.format, Format::Swagger) { "swagger" } else { "oas30" };
    let stage = arguments
        .stage
        .as_ref()
        .context("exporting a REST API requires a stage; add the stage name")?;
    let mut target = format!("/stages/{}/exports/{format}", encoded(stage));
    if !arguments.extensions.is_empty() {
        target.push_str(&format!("?extensions={}", encoded(&arguments.extensions)));
    }
    Ok(target)
}

/// The target of ExportApi, below the API.
fn of_http_api(arguments: &Arguments) -> anyhow::Result<String> {
    if matches!(arguments.format, Format::Swagger) {
        bail!("an HTTP API can only be exported as OpenAPI 3.0; omit --format");
    }
    let extensions = Extensions::parse(&arguments.extensions).map_err(|unknown| {
        anyhow!(
            "unknown extension {unknown}; expected apigateway, integrations, authorizers or \
 postman"
        )
    })?;
    let all = extensions.apigateway;
    if !all && extensions != Extensions::default() {
        bail!(
            "an HTTP API must be exported with all extensions or none; use --extensions apigateway"
        );
    }
    let notation = if arguments.yaml { "YAML" } else { "JSON" };
    let stage = arguments.stage.as_ref().map(|stage| format!("&stageName={}", encoded(stage)));
    let stage = stage.unwrap_or_default();
    Ok(format!("/exports/OAS30?outputType={notation}&includeExtensions={all}{stage}"))
}
