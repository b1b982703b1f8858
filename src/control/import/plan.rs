//! Plans an import with dry runs, and applies it.

use std::collections::BTreeSet;

use anyhow::{Context, bail, ensure};
use futures_util::future::LocalBoxFuture;
use serde_json::{Value, json};

use crate::apis::ApiType;
use crate::client::Client;
use crate::options::{EndpointType, Mode, Options, word};
use crate::publish::{self, Published};
use crate::source::Source;
use crate::stage_review::StageReview;
use crate::{advice, transparency, usage_plan};
use turnpike_apigateway::adapter::{self, Document, Guard, Operation, Repair};
use turnpike_apigateway::openapi;
use turnpike_catalog::migrations::tag_in_response;
use turnpike_control::text_file;
use turnpike_model::access::{RoutePattern, refusal};
use turnpike_model::http::{DEFAULT, FEATURES_TAG};
use turnpike_model::json::{items, text};

/// The call that imports a document.
struct Import {
    /// The id of the API that it changes; none if it makes one.
    known: Option<String>,
    verb: &'static str,
    /// AWS's call, without the command's own parameters.
    target: String,
    body: Vec<u8>,
}

/// The document as it is sent to the node.
struct Prepared {
    kind: ApiType,
    source: Source,
    /// `None` if the document can't be parsed; the node then reports why.
    document: Option<Document>,
    /// The warnings about options that affect nothing.
    warnings: Vec<String>,
    /// The note about a setting that the import has chosen automatically.
    note: Option<String>,
}

/// An import that has changed nothing yet.
pub struct Plan {
    /// The API's type.
    pub kind: ApiType,
    /// The response to the dry run, with the API's `name`, its `changes`, their `differences`, what is
    /// `kept`, and `warnings`.
    pub planned: Value,
    /// How the import may let more callers in, in words that follow "it would".
    pub openings: Vec<String>,
    /// The changes that were made to the document.
    pub repairs: Vec<Repair>,
    /// The methods that have no integration.
    pub unproxied: Vec<String>,
    /// Advice about the options.
    pub notes: Vec<String>,
    /// Describes the change of an existing plan's quota.
    pub quota_change: Option<String>,
    /// Describes the replacement of the backend's credential.
    pub credential_change: Option<String>,
    /// What the import means for the stages of an existing API.
    pub stages: StageReview,
    operations: Vec<Operation>,
    import: Import,
}

/// The result of an import.
pub struct Imported {
    /// The API.
    pub api: Value,
    /// The stage, if the options name one.
    pub published: Option<Published>,
}

impl Plan {
    /// Adapts the document, and asks the control plane what it would change.
    pub fn new<'a>(
        client: &'a dyn Client,
        options: &'a Options,
        source: Source,
    ) -> LocalBoxFuture<'a, anyhow::Result<Self>> {
        Box::pin(async move {
            let Prepared { kind, source, document, mut warnings, note } =
                prepare(client, options, source).await?;
            let skipped = options.base_path.skipped();
            let mut operations =
                document.as_ref().map(|it| it.operations(skipped)).unwrap_or_default();
            let mut serious = Vec::new();
            if let Some(document) = &document {
                warnings.extend(advice::unused_options(options, document, &operations));
                serious.extend(advice::unused_backend(options, document));
            }
            let document = document.filter(|_| !options.is_whole_service);
            let repairs = document.map(Document::into_repairs).unwrap_or_default();
            let unproxied = without_integration(&operations, options)?;
            let import = match kind {
                ApiType::Rest => of_rest_api(client, options, source.bytes).await?,
                ApiType::Http => of_http_api(client, options, &source).await?,
            };
            check_plans(client, options).await?;
            let mut planned = import.rehearse(client, options).await?;
            add_kept_guards(&mut operations, &planned);
            warnings.extend(transparency::warnings(options, &operations));
            let mut stages = StageReview::default();
            let (mut quota_change, mut credential_change) = (None, None);
            if let Some(api) = &import.known {
                stages =
                    StageReview::new(client, (kind, api), options.stage.as_deref(), &planned).await;
                credential_change =
                    transparency::credential_change(client, options, (kind, api), &planned).await?;
                if let Some((stage, quota)) = options.stage.as_ref().zip(options.quota.as_ref()) {
                    quota_change = usage_plan::change(client, (api, stage), quota).await?;
                }
            }
            serious.extend(stages.misspelling.clone());
            warnings.extend(advice::kept_protection(options, &planned));
            add_warnings(&mut planned, options, serious, warnings)?;
            let mut notes = notes(client, options, kind, &planned, &import.body).await?;
            notes.extend(advice::missing_root(options, &operations).into_iter().chain(note));
            notes.append(&mut stages.notes);
            Ok(Self {
                kind,
                openings: openings(&planned, options, import.known.is_some()),
                planned,
                repairs,
                unproxied,
                notes,
                quota_change,
                credential_change,
                stages,
                operations,
                import,
            })
        })
    }

    /// The ID of the API that the import updates, unless it creates one.
    pub fn known(&self) -> Option<&str> {
        self.import.known.as_deref()
    }

    /// Whether the import creates or changes an API.
    pub fn changes_api(&self) -> bool {
        self.import.known.is_none() || !items(&self.planned["changes"]).is_empty()
    }

    /// One line for each setting that the import keeps although the document does not have it.
    pub fn kept(&self) -> Vec<String> {
        advice::kept(&self.planned)
    }

    /// One line for each setting that new routes get from an existing one.
    pub fn inherited(&self) -> Vec<String> {
        advice::inherited(&self.planned)
    }

    /// Fails if the import may let more callers in, unless the options confirm that.
    pub fn check_access(&self, options: &Options) -> anyhow::Result<()> {
        ensure!(
            self.openings.is_empty() || options.allow_unprotected,
            refusal("import", &self.openings)
        );
        Ok(())
    }

    /// Imports the document, and deploys the API if the options name a stage.
    pub fn apply<'a>(
        &'a self,
        client: &'a dyn Client,
        options: &'a Options,
    ) -> LocalBoxFuture<'a, anyhow::Result<Imported>> {
        Box::pin(async move {
            self.check_access(options)?;
            let Import { verb, target, body, .. } = &self.import;
            // Even without changes, the node has to record what this document declares.
            let target = format!("{target}{}", options.command_parameters(options.mode));
            // An auto-deploy stage serves the change at once, so the credential is stored first.
            if let Some(id) = self.known() {
                transparency::store_credential(client, options, id).await?;
            }
            let api = client.send_document(verb, &target, body.clone()).await?;
            if self.known().is_none() {
                transparency::store_credential(client, options, self.kind.id(&api)).await?;
            }
            let Some(stage) = &options.stage else { return Ok(Imported { api, published: None }) };

            let published =
                publish::publish(client, (self.kind, &api), stage, options, &self.operations)
                    .await?;
            Ok(Imported { api, published: Some(published) })
        })
    }

    /// The plan and its result as JSON.
    pub fn to_json(&self, Imported { api, published }: &Imported) -> Value {
        let mut result = json!({
            "api": api, "changes": self.planned["changes"], "warnings": self.planned["warnings"],
            "repairs": self.repairs, "withoutIntegration": self.unproxied,
            "openings": self.openings,
        });
        for member in ["differences", "kept", "inherited"] {
            result[member] = items(&self.planned[member]).into();
        }
        result["undeployed"] = json!(self.stages.undeployed);
        if let Some(change) = &self.quota_change {
            result["quotaChange"] = json!(change);
        }
        if let Some(change) = &self.credential_change {
            result["credentialChange"] = json!(change);
        }
        if let Some(published) = published {
            published.extend(&mut result);
        }
        result
    }
}

impl Import {
    /// Makes the dry run.
    async fn rehearse(&self, client: &dyn Client, options: &Options) -> anyhow::Result<Value> {
        let send = |mode| {
            let target = format!("{}{}", self.target, options.command_parameters(mode));
            client.send_document(self.verb, &dry(&target), self.body.clone())
        };
        let error = match send(options.mode).await {
            Ok(planned) => return Ok(planned),
            Err(error) => error,
        };
        let keeps = self.known.is_some() && options.mode != Mode::Overwrite;
        if keeps && client.status_of(&error) == Some(400) && send(Mode::Overwrite).await.is_ok() {
            bail!(
                "the document conflicts with a setting that was added to the API; change that \
                 setting, or remove all such settings with --mode overwrite: {error:#}"
            );
        }
        Err(error)
    }
}

/// Adds the command's own warnings to those of the dry run. The `serious` ones concern who gets the
/// requests, so they fail with `--fail-on-warnings`.
fn add_warnings(
    planned: &mut Value,
    options: &Options,
    mut serious: Vec<String>,
    others: Vec<String>,
) -> anyhow::Result<()> {
    serious.extend(items(&planned["misspelledPools"]).iter().map(|it| text(it).to_owned()));
    ensure!(
        serious.is_empty() || !options.fail_on_warnings,
        "Warnings found during import: {}",
        serious.join("; ")
    );
    let own = serious.into_iter().chain(others).map(Value::from);
    planned["warnings"] = items(&planned["warnings"]).iter().cloned().chain(own).collect();
    Ok(())
}

async fn notes(
    client: &dyn Client,
    options: &Options,
    kind: ApiType,
    planned: &Value,
    body: &[u8],
) -> anyhow::Result<Vec<String>> {
    let (mut notes, name) = (Vec::new(), text(&planned["name"]));
    let has_payloads =
        || text_file::decode(body).is_ok_and(|text| text.contains("payloadFormatVersion"));
    if kind == ApiType::Rest && options.kind.is_none() && has_payloads() {
        notes.push(
            "the document has a payloadFormatVersion, which only HTTP APIs use; add --type http to \
             create one".to_owned(),
        );
    }
    if options.new
        && let Some(id) = kind.visible(client, name).await?.first()
    {
        notes.push(format!("the API {id} is also named {name}; this import creates another API"));
    }
    Ok(notes)
}

/// Chooses the API's type, and adapts the document to it.
async fn prepare(
    client: &dyn Client,
    options: &Options,
    mut source: Source,
) -> anyhow::Result<Prepared> {
    let invalid = |why: String| anyhow::anyhow!("can't import {}: {why}", source.name);
    let mut document = match Document::parse(&source.bytes) {
        Err(why) if options.adapts() => return Err(invalid(why)),
        parsed => parsed.ok(),
    };
    if let (Some(document), Some(backend), None) = (&mut document, &options.backend, &options.api) {
        // Without a name, every import would create another API.
        let host = || backend.split('/').nth(2).unwrap_or(backend).to_owned();
        let name = options.name.clone().or_else(|| document.title()).unwrap_or_else(host);
        document.set_title(&name);
    }
    let title =
        document.as_ref().and_then(Document::title).or_else(|| openapi::title(&source.bytes));
    let kind = choose_type(client, options, options.api.as_ref().or(title.as_ref())).await?;
    let (mut warnings, mut note) = (Vec::new(), None);
    if let Some(document) = &mut document {
        warnings = add_routes(options, document);
        let mut http_features = (kind == ApiType::Http).then(String::new);
        let mut known = None;
        if kind == ApiType::Http && options.adapts() {
            known = find(client, options, kind, &title.unwrap_or_default()).await?;
            note = transparency::add_tags(client, options, document, known.is_none()).await;
        }
        if let Some(id) = known {
            let api = client.call("GET", &kind.path(&id), None).await?;
            http_features =
                Some(tag_in_response(&api["tags"], FEATURES_TAG).unwrap_or_default().to_owned());
        }
        let additions = adapter::Options {
            backend: options.backend.clone(),
            validate: options.validate,
            require_api_key: options.requires_key(),
            http_features,
            max_copied: source.max_expansion,
        };
        document.adapt(&additions).map_err(invalid)?;
        source.bytes = document.changed().unwrap_or(source.bytes);
    }
    Ok(Prepared { kind, source, document, warnings, note })
}

/// Fails if the import would deploy an API for which it cannot provide a key.
async fn check_plans(client: &dyn Client, options: &Options) -> anyhow::Result<()> {
    if options.stage.is_some() && options.requires_key() {
        let listed = client.call("GET", "/usageplans?limit=1", None).await;
        listed.context("can't provide an API key: failed to read the usage plans")?;
    }
    Ok(())
}

/// The type in the options, or else the existing API's type.
async fn choose_type(
    client: &dyn Client,
    options: &Options,
    api: Option<&String>,
) -> anyhow::Result<ApiType> {
    let kind = match (options.kind, api) {
        (Some(kind), _) => kind,
        (None, Some(api)) if !options.new => type_of(client, api, options).await?,
        (None, _) if options.service.transparent => ApiType::Http,
        (None, _) => ApiType::Rest,
    };
    transparency::check_type(options, kind, api)?;
    ensure!(
        kind == ApiType::Http || options.stage.as_deref() != Some(DEFAULT),
        "only HTTP APIs have a $default stage; choose another name or add --type http"
    );
    Ok(kind)
}

/// Adds the routes of the options, and returns the warnings.
fn add_routes(options: &Options, document: &mut Document) -> Vec<String> {
    let mut warnings = Vec::new();
    for (verb, path) in &options.route {
        if !document.add_route(*verb, path) {
            warnings.push(format!(
                "--route '{verb} {path}' has no effect, because the document has it"
            ));
        }
    }
    warnings.extend(advice::other_backends(options, document));
    warnings
}

/// The methods that lack an integration. They are an error if the API is to be deployed.
fn without_integration(operations: &[Operation], options: &Options) -> anyhow::Result<Vec<String>> {
    let lacking = operations.iter().filter(|operation| !operation.has_integration);
    let lacking: Vec<String> = lacking.map(|it| format!("{} {}", it.method, it.path)).collect();
    if options.stage.is_some() {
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

/// The openings and the ignored guards in the dry run's response.
fn openings(planned: &Value, options: &Options, is_update: bool) -> Vec<String> {
    let texts = |list: &Value| Vec::from_iter(items(list).iter().map(|it| text(it).to_owned()));
    let of_api = match planned.get("openings") {
        // Without a stage, a document that is imported as it is only replaces a draft.
        Some(_) if planned["hasStages"] == false && !options.adapts() => Vec::new(),
        Some(found) => texts(found),
        // A node of 0.5.0 only marks the differences.
        None => {
            let all = items(&planned["differences"]).iter();
            let marked = all.filter(|it| is_update && it["opensAccess"] == true);
            let place = |it: &Value| format!("change {} {}", text(&it["of"]), text(&it["member"]));
            marked.map(|it| place(it).trim_end().to_owned()).collect()
        }
    };
    [texts(&planned["ignoredGuards"]), of_api].concat()
}

/// Adds the protection that the node keeps to the operations. `planned` is the dry run's response.
fn add_kept_guards(operations: &mut [Operation], planned: &Value) {
    let routes = |list: &str| -> BTreeSet<RoutePattern> {
        items(&planned[list]).iter().map(|key| RoutePattern::of_key(text(key))).collect()
    };
    let (keyed, authorized) = (routes("keyedRoutes"), routes("authorizedRoutes"));
    for Operation { method, path, guards, .. } in operations {
        let route = RoutePattern::of_key(&format!("{method} /{}", path.trim_matches('/')));
        guards.extend(keyed.contains(&route).then_some(Guard::ApiKey));
        if authorized.contains(&route) && guards.iter().all(|it| *it == Guard::ApiKey) {
            guards.insert(Guard::Authorizer(String::new(), String::new()));
        }
    }
}

/// REST, unless only an HTTP API has this name or id. For a transparent API, it is the other way round.
async fn type_of(client: &dyn Client, api: &str, options: &Options) -> anyhow::Result<ApiType> {
    let lacks_rest = ApiType::Rest.visible(client, api).await?.is_empty();
    let has_http = async || anyhow::Ok(!ApiType::Http.visible(client, api).await?.is_empty());
    let is_http = match options.service.transparent {
        true => lacks_rest || has_http().await?,
        false => lacks_rest && has_http().await?,
    };
    Ok(if is_http { ApiType::Http } else { ApiType::Rest })
}

async fn of_rest_api(
    client: &dyn Client,
    options: &Options,
    body: Vec<u8>,
) -> anyhow::Result<Import> {
    let settings = settings(options);
    let create = |kind: EndpointType| {
        format!("/restapis?mode=import&{settings}&endpointConfigurationTypes={}", kind.as_aws())
    };
    let mut known = options.api.clone();
    if known.is_none() && (!options.new || options.name.is_some()) {
        // This finds the document's title and its errors. Only a private API can have all that a
        // document can contain.
        let any = create(EndpointType::Private);
        let planned = client.send_document("POST", &dry(&any), body.clone()).await?;
        known = find(client, options, ApiType::Rest, text(&planned["name"])).await?;
    }
    let (verb, target) = match &known {
        Some(id) => {
            let api = ApiType::Rest.path(id);
            check_type(client, &api, options.endpoint_type).await?;
            let mode = if options.mode == Mode::Merge { Mode::Merge } else { Mode::Overwrite };
            ("PUT", format!("{api}?mode={}&{settings}", word(mode)))
        }
        None => ("POST", create(options.endpoint_type.unwrap_or(EndpointType::Edge))),
    };
    Ok(Import { known, verb, target, body })
}

async fn of_http_api(
    client: &dyn Client,
    options: &Options,
    source: &Source,
) -> anyhow::Result<Import> {
    if options.mode == Mode::Merge || options.endpoint_type.is_some() {
        bail!("--mode merge and --endpoint-type are only for REST APIs, but this is an HTTP API");
    }
    let text =
        text_file::decode(&source.bytes).with_context(|| format!("can't read {}", source.name))?;
    let title = openapi::title(&source.bytes).unwrap_or_default();
    let known = find(client, options, ApiType::Http, &title).await?;
    let api = known.as_ref().map_or_else(|| "/v2/apis".to_owned(), |id| ApiType::Http.path(id));
    let (base_path, fail) = (word(options.base_path), options.fail_on_warnings);
    let target = format!("{api}?basepath={base_path}&failOnWarnings={fail}");
    Ok(Import { known, verb: "PUT", target, body: json!({"body": text}).to_string().into() })
}

/// The parameters that say how the document is read.
fn settings(options: &Options) -> String {
    let base_path = word(options.base_path);
    format!("basepath={base_path}&failonwarnings={}", options.fail_on_warnings)
}

/// Fails if the requested endpoint type differs from the existing API's.
async fn check_type(
    client: &dyn Client,
    api: &str,
    wanted: Option<EndpointType>,
) -> anyhow::Result<()> {
    let Some(wanted) = wanted else { return Ok(()) };
    let answer = client.call("GET", api, None).await?;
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
pub fn dry(target: &str) -> String {
    format!("{target}&turnpike-dry-run=true")
}

/// The API that a document with this title is for, if there is one; two of the same name are for
/// the caller to tell apart.
async fn find(
    client: &dyn Client,
    options: &Options,
    kind: ApiType,
    name: &str,
) -> anyhow::Result<Option<String>> {
    if options.name.as_ref().is_some_and(|wanted| wanted != name) {
        bail!(
            "--name must equal the document's title, '{name}'; to update an API with a different \
             name, use --api ID"
        );
    }
    if options.api.is_some() || options.new {
        return Ok(options.api.clone());
    }
    let mut found = kind.named(client, name).await?;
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
