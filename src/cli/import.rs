//! `turnpike import FILE`: an API made or changed after an OpenAPI document, once what would change
//! was shown.

use std::io::{IsTerminal, Write};
use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::apis::ApiType;
use super::endpoint::Admin;
use super::output::{self, Output};
use super::remote::Remote;
use turnpike_control::text_file;
use turnpike_control::wire::MAX_BODY;
use turnpike_model::json::{items, text};
use turnpike_services::openapi;

/// Create an API from an OpenAPI document, or update the one that has the document's title.
///
/// Swagger 2.0 and OpenAPI 3.0, JSON and YAML, with API Gateway's extensions. What would change is
/// shown first. Stages serve what was deployed before until the next deployment, unless they have
/// auto-deploy.
#[derive(Args)]
pub(super) struct Arguments {
    /// The document.
    file: PathBuf,
    /// The type of the API [default: that of the API which is updated; rest, for a new one].
    #[arg(long = "type", value_name = "TYPE", value_enum)]
    kind: Option<ApiType>,
    /// Update this API, by its id.
    #[arg(long, conflicts_with = "name")]
    api: Option<String>,
    /// Refuse a document with another title: an import names the API after the title.
    #[arg(long)]
    name: Option<String>,
    /// What happens to parts of the API that the document doesn't have.
    #[arg(long, value_enum, default_value_t = Mode::Overwrite)]
    mode: Mode,
    /// What happens to the document's base path.
    #[arg(long, value_enum, default_value_t = BasePath::Ignore)]
    base_path: BasePath,
    /// The endpoint's type, which an import doesn't change [default: edge, for a new API].
    #[arg(long, value_enum)]
    endpoint_type: Option<EndpointType>,
    /// Change nothing if there is a warning.
    #[arg(long)]
    fail_on_warnings: bool,
    /// Don't ask.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    admin: Admin,
    /// How to print the answer.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Mode {
    /// They stay
    Merge,
    /// They are removed
    Overwrite,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum BasePath {
    /// It is ignored
    Ignore,
    /// It comes before every path
    Prepend,
    /// It comes before every path, without its first segment
    Split,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum EndpointType {
    /// For callers everywhere
    Edge,
    /// For callers of one region
    Regional,
    /// For callers inside a VPC
    Private,
}

impl EndpointType {
    /// AWS's word.
    fn as_aws(self) -> String {
        word(self).to_ascii_uppercase()
    }
}

/// The word of a choice, as it is on the command line and on the wire.
fn word(choice: impl ValueEnum) -> String {
    choice.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

/// The call that imports a document.
struct Import {
    /// The id of the API that it changes; none if it makes one.
    known: Option<String>,
    verb: &'static str,
    target: String,
    body: Vec<u8>,
}

pub(super) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let document = read(&arguments)?;
    let remote = arguments.admin.remote()?;
    let title = openapi::title(&document);
    let kind = match (arguments.kind, arguments.api.as_ref().or(title.as_ref())) {
        (Some(kind), _) => kind,
        (None, Some(api)) => type_of(&remote, api).await?,
        (None, None) => ApiType::Rest,
    };
    let Import { known, verb, target, body } = match kind {
        ApiType::Rest => of_rest_api(&remote, &arguments, document).await?,
        ApiType::Http => of_http_api(&remote, &arguments, &document, title.as_deref()).await?,
    };
    let planned = remote.send_document(verb, &dry(&target), body.clone()).await?;
    let shown = arguments.output == Output::Table;
    if shown {
        output::say(difference(&planned, known.as_deref()));
    }
    let nothing = planned["changes"].as_array().is_none_or(Vec::is_empty);
    let answer = if nothing {
        remote.call("GET", target.split('?').next().unwrap_or_default(), None).await?
    } else {
        if !arguments.yes && !ask()? {
            bail!("nothing was changed");
        }
        remote.send_document(verb, &target, body).await?
    };
    let id = kind.id(&answer);
    if !shown {
        let answer =
            json!({"api": answer, "changes": planned["changes"], "warnings": planned["warnings"]});
        return Ok(output::json(&answer)?);
    }
    output::say(if nothing {
        "nothing to change".to_owned()
    } else if kind == ApiType::Http && known.is_some() {
        format!("imported as {id}\nstages with auto-deploy serve it; others need a deployment")
    } else {
        format!("imported as {id}\n{}", kind.first_steps(&remote, id).await)
    });
    Ok(())
}

/// REST, unless only an HTTP API has this name or id.
async fn type_of(remote: &Remote, api: &str) -> anyhow::Result<ApiType> {
    let is_http = ApiType::Rest.visible(remote, api).await?.is_empty()
        && !ApiType::Http.visible(remote, api).await?.is_empty();
    Ok(if is_http { ApiType::Http } else { ApiType::Rest })
}

async fn of_rest_api(
    remote: &Remote,
    arguments: &Arguments,
    body: Vec<u8>,
) -> anyhow::Result<Import> {
    let has_payloads =
        text_file::decode(&body).is_ok_and(|text| text.contains("payloadFormatVersion"));
    if has_payloads && arguments.kind.is_none() {
        output::mention("only HTTP APIs have a payloadFormatVersion: --type http makes one");
    }
    let settings = settings(arguments);
    let create = |kind: EndpointType| {
        format!("/restapis?mode=import&{settings}&endpointConfigurationTypes={}", kind.as_aws())
    };
    // Tells the document's title, and what is wrong with it, whichever API it is for: only private
    // ones may have all that documents can say.
    let any = create(EndpointType::Private);
    let planned = remote.send_document("POST", &dry(&any), body.clone()).await?;
    let title = planned["name"].as_str().unwrap_or_default();
    let known = find(remote, arguments, ApiType::Rest, title).await?;
    let (verb, target) = match &known {
        Some(id) => {
            let api = ApiType::Rest.path(id);
            check_type(remote, &api, arguments.endpoint_type).await?;
            ("PUT", format!("{api}?mode={}&{settings}", word(arguments.mode)))
        }
        None => ("POST", create(arguments.endpoint_type.unwrap_or(EndpointType::Edge))),
    };
    Ok(Import { known, verb, target, body })
}

async fn of_http_api(
    remote: &Remote,
    arguments: &Arguments,
    document: &[u8],
    title: Option<&str>,
) -> anyhow::Result<Import> {
    if arguments.mode == Mode::Merge || arguments.endpoint_type.is_some() {
        bail!("--mode merge and --endpoint-type are for REST APIs, and this is an HTTP API");
    }
    let text = text_file::decode(document)
        .with_context(|| format!("can't read {}", arguments.file.display()))?;
    let known = find(remote, arguments, ApiType::Http, title.unwrap_or_default()).await?;
    let api = known.as_ref().map_or_else(|| "/v2/apis".to_owned(), |id| ApiType::Http.path(id));
    let (base_path, fail) = (word(arguments.base_path), arguments.fail_on_warnings);
    let target = format!("{api}?basepath={base_path}&failOnWarnings={fail}");
    Ok(Import { known, verb: "PUT", target, body: json!({"body": text}).to_string().into() })
}

/// The parameters that say how the document is read.
fn settings(arguments: &Arguments) -> String {
    let base_path = word(arguments.base_path);
    format!("basepath={base_path}&failonwarnings={}", arguments.fail_on_warnings)
}

/// Refuses another type than that of the API there is.
async fn check_type(
    remote: &Remote,
    api: &str,
    wanted: Option<EndpointType>,
) -> anyhow::Result<()> {
    let Some(wanted) = wanted else { return Ok(()) };
    let answer = remote.call("GET", api, None).await?;
    let found = answer["endpointConfiguration"]["types"][0].as_str().unwrap_or_default();
    if found != wanted.as_aws() {
        bail!(
            "the API's endpoint type is {found}, which an import leaves as it is: \
             aws apigateway update-rest-api changes it"
        );
    }
    Ok(())
}

fn read(arguments: &Arguments) -> anyhow::Result<Vec<u8>> {
    let file = &arguments.file;
    let size =
        std::fs::metadata(file).with_context(|| format!("can't read {}", file.display()))?.len();
    if size > MAX_BODY as u64 {
        bail!(
            "{} has {}: a document may have 6 MiB; split the API",
            file.display(),
            output::size(size)
        );
    }
    std::fs::read(file).with_context(|| format!("can't read {}", file.display()))
}

/// The same import, that only tells what it would change.
pub(super) fn dry(target: &str) -> String {
    format!("{target}&turnpike-dry-run=true")
}

/// The API that a document with this title is for, if there is one; two of the same name are for
/// the caller to tell apart.
async fn find(
    remote: &Remote,
    arguments: &Arguments,
    kind: ApiType,
    name: &str,
) -> anyhow::Result<Option<String>> {
    if arguments.name.as_ref().is_some_and(|wanted| wanted != name) {
        bail!(
            "the document's title is '{name}', and an import names the API after it; say --api ID to change another"
        );
    }
    if arguments.api.is_some() {
        return Ok(arguments.api.clone());
    }
    let mut found = kind.named(remote, name).await?;
    // A title is a name, even if it reads like the id of another API.
    found.retain(|id| id != name);
    if found.len() > 1 {
        bail!(
            "{} APIs are named '{name}': {}; say which with --api ID",
            found.len(),
            found.join(", ")
        );
    }
    Ok(found.pop())
}

fn ask() -> anyhow::Result<bool> {
    let mut terminal = std::io::stderr();
    if !std::io::stdin().is_terminal() {
        bail!("nobody can be asked whether to go on: look at the changes and say --yes");
    }
    write!(terminal, "Go on? [y/N] ")?;
    terminal.flush()?;
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    Ok(matches!(answer.trim().to_ascii_lowercase().as_str(), "y" | "yes"))
}

/// What would change, for people: a line each, with a sign before it.
fn difference(planned: &Value, known: Option<&str>) -> String {
    let name = planned["name"].as_str().unwrap_or_default();
    let changes = items(&planned["changes"]);
    let head = match known {
        Some(id) if changes.is_empty() => format!("{name} ({id}) is as the document says"),
        Some(id) => format!("{name} ({id}) changes:"),
        None => format!("{name} is new:"),
    };
    let mut lines = vec![head];
    for change in changes {
        let sign = match change["change"].as_str() {
            Some("added") => '+',
            Some("removed") => '-',
            _ => '~',
        };
        lines.push(format!("  {sign} {} {}", text(&change["kind"]), text(&change["name"])));
    }
    for (sign, list) in [('!', "warnings"), ('i', "importInfo")] {
        lines.extend(items(&planned[list]).iter().map(|it| format!("  {sign} {}", text(it))));
    }
    output::lines(lines)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differences_are_readable() {
        let change = |how: &str, name: &str| json!({"change": how, "kind": "method", "name": name});
        let planned = json!({"name": "Pets", "warnings": ["paths./a: odd"], "changes": [
            change("added", "GET /a"), change("changed", "PUT /a"), change("removed", "ANY /b"),
        ]});
        assert_eq!(
            difference(&planned, Some("x1")),
            "Pets (x1) changes:\n  + method GET /a\n  ~ method PUT /a\n  - method ANY /b\n  ! paths./a: odd"
        );
        let same = json!({"name": "Pets", "changes": []});
        assert_eq!(difference(&same, Some("x1")), "Pets (x1) is as the document says");
        assert_eq!(difference(&same, None), "Pets is new:");
    }
}
