//! `turnpike import`: creates or updates an API from an OpenAPI document, after showing the changes.

mod arguments;
mod next_steps;
mod protection;
mod publish;
mod source;
mod usage_plan;

use anyhow::{Context, bail, ensure};
use serde_json::{Value, json};

use super::apis::ApiType;
use super::output::{self, Output};
use super::remote::Remote;
pub(super) use arguments::Arguments;
use arguments::{BasePath, EndpointType, Mode, word};
use source::Source;
use turnpike_control::text_file;
use turnpike_model::http::{DEFAULT, FEATURES_TAG};
use turnpike_model::json::{items, text};
use turnpike_services::adapter::{self, Document, Operation, Repair};
use turnpike_services::openapi;

/// The call that imports a document.
struct Import {
    /// The id of the API that it changes; none if it makes one.
    known: Option<String>,
    verb: &'static str,
    target: String,
    body: Vec<u8>,
}

/// The document as it is sent to the node.
struct Prepared {
    kind: ApiType,
    source: Source,
    /// `None` if the document can't be parsed; the node then reports why.
    document: Option<Document>,
}

pub(super) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let source = source::read(&arguments.file).await?;
    let remote = arguments.admin.remote()?;
    let Prepared { kind, source, document } = prepare(&remote, &arguments, source).await?;
    let repairs = document.as_ref().map_or(&[][..], Document::repairs);
    let skipped = match arguments.base_path {
        BasePath::Ignore => usize::MAX,
        BasePath::Prepend => 0,
        BasePath::Split => 1,
    };
    let operations = document.as_ref().map(|it| it.operations(skipped)).unwrap_or_default();
    let unproxied = without_integration(&operations, &arguments)?;
    let import = match kind {
        ApiType::Rest => of_rest_api(&remote, &arguments, source.bytes).await?,
        ApiType::Http => of_http_api(&remote, &arguments, &source).await?,
    };
    let known = import.known.clone();
    check_access(&remote, &arguments, (kind, known.as_deref()), &operations).await?;
    let (planned, api) = apply(&remote, &arguments, import, repairs).await?;
    let mut published = None;
    // The output comes first even after a rollback, because a new API key is printed only once.
    let mut waited = Ok(());
    if let Some(stage) = &arguments.stage {
        let key = arguments.requires_key().then_some(arguments.quota.as_ref());
        let created = published.insert(publish::publish(&remote, (kind, &api), stage, key).await?);
        waited = created.wait(&remote, &arguments.wait).await;
    }
    if arguments.output != Output::Table {
        let mut result = json!({
            "api": api, "changes": planned["changes"], "warnings": planned["warnings"],
            "repairs": repairs, "withoutIntegration": unproxied,
        });
        published.inspect(|published| published.extend(&mut result));
        output::json(&result)?;
        return waited;
    }
    let (id, is_changed) = (kind.id(&api), !items(&planned["changes"]).is_empty());
    let mut lines =
        vec![if is_changed { format!("imported as {id}") } else { "nothing to change".to_owned() }];
    if let Some(published) = published {
        lines.extend(published.lines(&operations));
    } else if !unproxied.is_empty() {
        lines.push("these methods have no integration:".to_owned());
        lines.extend(unproxied.iter().map(|method| format!("  {method}")));
        lines.push("to proxy and deploy them, import again with --backend URL --stage NAME".into());
    } else if is_changed {
        lines.extend(next_steps::of(&remote, kind, id, known.is_some()).await);
    }
    output::say(output::lines(lines));
    waited
}

/// Chooses the API's type, and adapts the document to it.
async fn prepare(
    remote: &Remote,
    arguments: &Arguments,
    mut source: Source,
) -> anyhow::Result<Prepared> {
    let invalid = |why: String| anyhow::anyhow!("can't import {}: {why}", source.name);
    let mut document = match Document::parse(&source.bytes) {
        Err(why) if arguments.adapts() => return Err(invalid(why)),
        parsed => parsed.ok(),
    };
    if let (Some(document), Some(backend), None) =
        (&mut document, &arguments.backend, &arguments.api)
    {
        // Without a name, every import would create another API.
        let host = || backend.split('/').nth(2).unwrap_or(backend).to_owned();
        let name = arguments.name.clone().or_else(|| document.title()).unwrap_or_else(host);
        document.set_title(&name);
    }
    let title =
        document.as_ref().and_then(Document::title).or_else(|| openapi::title(&source.bytes));
    let kind = match (arguments.kind, arguments.api.as_ref().or(title.as_ref())) {
        (Some(kind), _) => kind,
        (None, Some(api)) => type_of(remote, api).await?,
        (None, None) => ApiType::Rest,
    };
    ensure!(
        kind == ApiType::Http || arguments.stage.as_deref() != Some(DEFAULT),
        "only HTTP APIs have a $default stage; choose another name or add --type http"
    );
    if let Some(document) = &mut document {
        let mut http_features = (kind == ApiType::Http).then(String::new);
        if kind == ApiType::Http
            && arguments.adapts()
            && let Some(id) = find(remote, arguments, kind, &title.unwrap_or_default()).await?
        {
            let api = remote.call("GET", &kind.path(&id), None).await?;
            http_features = Some(text(&api["tags"][FEATURES_TAG]).to_owned());
        }
        let options = adapter::Options {
            backend: arguments.backend.clone(),
            validate: arguments.validate,
            require_api_key: arguments.requires_key(),
            http_features,
        };
        document.adapt(&options).map_err(invalid)?;
        source.bytes = document.changed().unwrap_or(source.bytes);
    }
    Ok(Prepared { kind, source, document })
}

/// The methods that lack an integration. They are an error if the API is to be deployed.
fn without_integration(
    operations: &[Operation],
    arguments: &Arguments,
) -> anyhow::Result<Vec<String>> {
    let lacking = operations.iter().filter(|operation| !operation.has_integration);
    let lacking: Vec<String> = lacking.map(|it| format!("{} {}", it.method, it.path)).collect();
    if arguments.stage.is_some() {
        ensure!(!operations.is_empty(), "can't deploy the API: the document has no operations");
        ensure!(
            lacking.is_empty(),
            "can't deploy the API, because these methods have no integration: {}; add --backend URL \
             to proxy them",
            lacking.join(", ")
        );
    }
    Ok(lacking)
}

/// Fails before any change if the import would open protected methods, or lock callers out.
async fn check_access(
    remote: &Remote,
    arguments: &Arguments,
    (kind, known): (ApiType, Option<&str>),
    operations: &[Operation],
) -> anyhow::Result<()> {
    if arguments.stage.is_some() && arguments.requires_key() {
        let listed = remote.call("GET", "/usageplans?limit=1", None).await;
        listed.context("can't provide an API key: failed to read the usage plans")?;
    }
    // Scripts that use none of the newer options keep working as before.
    let Some(api) = known.filter(|_| arguments.adapts() && !arguments.allow_unprotected) else {
        return Ok(());
    };
    let losses = protection::losses(remote, (kind, api), operations).await;
    let losses = losses.context(
        "can't check which methods are protected; add --allow-unprotected to skip the check",
    )?;
    ensure!(
        losses.is_empty(),
        "this import would remove the protection of {}; add --require-api-key, declare the \
         authorizer in the document, or confirm with --allow-unprotected",
        losses.join(", ")
    );
    Ok(())
}

/// Shows the changes and makes them. Returns the result of the dry run, and the API.
async fn apply(
    remote: &Remote,
    arguments: &Arguments,
    Import { known, verb, target, body }: Import,
    repairs: &[Repair],
) -> anyhow::Result<(Value, Value)> {
    let planned = remote.send_document(verb, &dry(&target), body.clone()).await?;
    if arguments.output == Output::Table {
        output::say(difference(&planned, known.as_deref(), repairs));
    }
    if known.is_some() && items(&planned["changes"]).is_empty() {
        let api = remote.call("GET", target.split('?').next().unwrap_or_default(), None).await?;
        return Ok((planned, api));
    }
    // A new API replaces nothing, so the one-command form needs no confirmation for it.
    let is_confirmed = arguments.yes || (known.is_none() && arguments.adapts());
    ensure!(
        is_confirmed || output::confirm("Apply these changes?")?,
        "the import was canceled; nothing was changed"
    );
    let api = remote.send_document(verb, &target, body).await?;
    Ok((planned, api))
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
        output::mention(
            "the document has a payloadFormatVersion, which only HTTP APIs use; add --type http to create one",
        );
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
    source: &Source,
) -> anyhow::Result<Import> {
    if arguments.mode == Mode::Merge || arguments.endpoint_type.is_some() {
        bail!("--mode merge and --endpoint-type are only for REST APIs, but this is an HTTP API");
    }
    let text =
        text_file::decode(&source.bytes).with_context(|| format!("can't read {}", source.name))?;
    let title = openapi::title(&source.bytes).unwrap_or_default();
    let known = find(remote, arguments, ApiType::Http, &title).await?;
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

/// Fails if the requested endpoint type differs from the existing API's.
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
            "the API's endpoint type is {found}, and an import cannot change it; use \
             `aws apigateway update-rest-api`"
        );
    }
    Ok(())
}

/// The target of a dry run, which reports the changes without making them.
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
            "--name must equal the document's title, '{name}'; to update an API with a different \
             name, use --api ID"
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
            "{} APIs are named '{name}': {}; choose one with --api ID",
            found.len(),
            found.join(", ")
        );
    }
    Ok(found.pop())
}

/// What would change, for people: a line each, with a sign before it.
fn difference(planned: &Value, known: Option<&str>, repairs: &[Repair]) -> String {
    let name = planned["name"].as_str().unwrap_or_default();
    let changes = items(&planned["changes"]);
    let head = match known {
        Some(id) if changes.is_empty() => format!("{name} ({id}) already matches the document"),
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
    if !repairs.is_empty() {
        lines.push("adapted the document:".to_owned());
        lines.extend(repairs.iter().map(|it| format!("  * {}: {}", it.place, it.change)));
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
            difference(&planned, Some("x1"), &[]),
            "Pets (x1) changes:\n  + method GET /a\n  ~ method PUT /a\n  - method ANY /b\n  ! paths./a: odd"
        );
        let same = json!({"name": "Pets", "changes": []});
        assert_eq!(difference(&same, Some("x1"), &[]), "Pets (x1) already matches the document");
        assert_eq!(difference(&same, None, &[]), "Pets is new:");
    }
}
