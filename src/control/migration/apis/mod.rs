//! REST, HTTP and WebSocket APIs. An API's draft is one item, and each of its stages is another.

mod service;
mod stages;

mod switch;

mod deployments;
mod placeholder;

mod rebuild;

mod draft;

mod auto_deploy;
mod credential;
mod extensions;
mod losses;
mod obstacle;
mod parts;
mod protection;
mod stage_reading;
mod version;

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::compare::{fingerprint, is_same};
use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use crate::tags::{remove_system_tags, report_stack};
use crate::{arns, functions};
use deployments::Deployments;
use obstacle::Obstacle;
use stages::ApiObstacles;
use turnpike_model::json::{children, text};
use turnpike_model::transparent::CREDENTIAL_TAG;
use version::{Place, Protocol};
pub(crate) use version::{imported, normalize_creation_time};

/// An API, as read from the source.
pub(crate) struct Api {
    place: Place,
    name: String,
    stack: Option<String>,
    /// The draft, unless it was skipped.
    draft: Option<Value>,
    stages: Vec<Value>,
    deployments: Deployments,
    /// The cluster's API with the same ID.
    present: Option<Value>,
    /// Whether the draft or a served deployment sends a credential to the backend.
    sends_credential: bool,
    is_service: bool,
}

impl Api {
    pub(crate) fn id(&self) -> &str {
        &self.place.id
    }

    /// The draft, the stages and the exports, in which other modules look for references.
    pub(crate) fn definitions(&self) -> impl Iterator<Item = &Value> {
        self.draft.iter().chain(&self.stages).chain(self.deployments.exports())
    }

    /// The ARNs in the definitions. A stage's variables are also substituted into them.
    pub(crate) fn references(&self) -> BTreeSet<String> {
        let mut all: BTreeSet<_> =
            self.definitions().flat_map(|it| arns::find(&it.to_string())).collect();
        for arn in all.extract_if(.., |arn| arn.contains("${stageVariables.")).collect::<Vec<_>>() {
            all.extend(self.stages.iter().map(|stage| stage_reading::substituted(&arn, stage)));
        }
        all
    }

    /// The obstacle if an authorizer would invoke a function that differs from the source's.
    fn of_authorizers(&self, run: &Run<'_>) -> Option<Obstacle> {
        let (mut pending, mut uris) = (Vec::from_iter(self.definitions()), Vec::new());
        while let Some(value) = pending.pop() {
            if let Some(uri) = value["authorizerUri"].as_str() {
                uris.extend(self.stages.iter().map(|stage| stage_reading::substituted(uri, stage)));
            }
            pending.extend(children(value));
        }
        let name = uris.iter().find_map(|uri| functions::outdated_in(run, uri))?;
        let reason = format!("the function {name} of an authorizer did not move");
        Some(Obstacle::new(reason, "Fix the function's errors, and run the command again."))
    }
}

/// The IDs of the APIs that earlier runs have copied.
pub(crate) fn recorded(run: &Run<'_>) -> BTreeSet<String> {
    let kinds = Protocol::ALL.iter().map(|protocol| protocol.kind()).chain([service::KIND]);
    kinds.flat_map(|kind| run.records.ids(kind)).collect()
}

/// Reads the chosen APIs from the source.
pub(crate) async fn read(run: &Run<'_>) -> Result<Vec<Api>> {
    let (mut sources, mut targets) = (Vec::new(), BTreeMap::new());
    for list in ["/restapis", "/v2/apis"] {
        sources.extend(run.source.list(list).await?.into_iter().map(|api| (Place::of(&api), api)));
        targets.extend(
            run.target.list(list).await?.into_iter().map(|api| (Place::of(&api).path(), api)),
        );
    }
    for protocol in Protocol::ALL {
        run.report_deleted(protocol.kind(), |id| {
            let place = Place { protocol, id: id.to_owned() };
            targets.contains_key(&place.path()) && !sources.iter().any(|(it, _)| it.id == id)
        });
    }
    let is_named =
        |(place, api): &(Place, Value), name: &String| place.id == *name || api["name"] == **name;
    for name in &run.options.apis {
        ensure!(
            sources.iter().any(|it| is_named(it, name)),
            "the source has no API with the ID or name {name}"
        );
    }
    sources.retain(|it| {
        run.options.apis.is_empty() || run.options.apis.iter().any(|name| is_named(it, name))
    });
    let (mut all, count) = (Vec::new(), sources.len());
    for (index, (place, api)) in sources.into_iter().enumerate() {
        let about = Item::about(place.protocol.kind(), &place.id, text(&api["name"]));
        (run.progress)(&format!("reading {} ({} of {count})", about.label(), index + 1));
        let present = targets.remove(&place.path());
        all.extend(run.read(&about, read_api(run, &about, place, api, present).await)?);
    }
    let mut stages = Vec::new();
    for api in &mut all {
        stages.extend(api.stages.iter_mut().map(|stage| (&api.place, stage)));
    }
    protection::read(run, stages).await?;
    Ok(all)
}

async fn read_api(
    run: &Run<'_>,
    about: &Item,
    place: Place,
    mut api: Value,
    present: Option<Value>,
) -> Result<Api> {
    let (name, stack) = (text(&api["name"]).to_owned(), remove_system_tags(api.get_mut("tags")));
    let stages = stage_reading::list(run.source, &place).await?;
    let mut deployments = Deployments::in_cluster(run, &place, present.is_some()).await?;
    let has_moved = present.is_some()
        && run.records.get(&about.record_name()).is_some_and(|it| !it.is_pending());
    let is_service = api["file"].is_string();
    let is_skipped = is_service
        || (run.options.skip_drafts
            && has_moved
            && stages.iter().all(|it| deployments.is_current(it)));
    let (mut draft, has_header) = (None, api["tags"][CREDENTIAL_TAG].is_string());
    if !is_skipped {
        let draft = draft.insert(parts::read(run.source, &place, api, about).await?);
        deployments.read_source(run, &place, draft, &stages, about).await?;
    }
    let sends_credential = has_header || deployments.send_credential();
    Ok(Api {
        place,
        name,
        stack,
        draft,
        stages,
        deployments,
        present,
        sends_credential,
        is_service,
    })
}

/// Copies an API's draft and then its stages. Returns whether the cluster has the API.
/// `open_domain` is a domain name that leads to the API, and lacks a guard in the cluster.
pub(crate) async fn copy(run: &Run<'_>, api: Api, open_domain: Option<&str>) -> Result<bool> {
    let of_all = open_domain.map(obstacle::of_domain).or_else(|| api.of_authorizers(run));
    let of_all = of_all.filter(|_| !run.options.allow_unprotected);
    match api.is_service {
        true => Box::pin(service::copy(run, &api.place, &api.name, api.stages, of_all)).await,
        false => Box::pin(copy_parts(run, api, of_all)).await,
    }
}

async fn copy_parts(run: &Run<'_>, api: Api, of_all: Option<Obstacle>) -> Result<bool> {
    let mut obstacles = ApiObstacles { of_all, of_draft: None };
    let Api { place, name, stack, draft, stages, deployments, present, sends_credential, .. } = api;
    let about = Item::about(place.protocol.kind(), &place.id, &name);
    let mut has_same_draft = false;
    if let Some(mut source) = draft {
        run.renames.apply(&mut source);
        let target = match present {
            Some(api) => {
                run.read(&about, parts::read(run.target, &place, api, &about).await)?.map(Some)
            }
            None => Some(None),
        };
        let Some(target) = target else { return Ok(false) };
        let item = Item::new(about.kind, &place.id, &name, source, target);
        report_stack(&item, stack);
        report_endpoint(&item);
        has_same_draft = item.target.as_ref().is_some_and(|it| is_same("", it, &item.source));
        let mut written = None;
        let write = async || {
            has_same_draft = true;
            draft::write(run, &item, &place, &item.source, item.target.clone()).await?;
            Ok(written.insert(parts::read_cluster(run, &place, &item).await?).clone())
        };
        if !run.sync(&item, write).await? {
            return Ok(false);
        }
        // After a conflict, the cluster's draft is not the one that the source has deployed.
        let record = run.records.get(&place.record_name());
        if !run.options.dry_run && record.is_none_or(|it| it.source != fingerprint(&item.source)) {
            return Ok(true);
        }
        if let Some(copy) = written.as_ref().or(item.target.as_ref())
            && !run.options.dry_run
            && !run.options.allow_unprotected
        {
            if run.is_outdated(item.kind, &item.id) {
                obstacles.of_all = obstacles.of_all.or(obstacle::of_tags(&item.source, copy));
            } else {
                obstacles.of_draft = obstacle::of_draft(&item.source, copy);
            }
        }
    } else {
        run.count(about.kind, |counts| &mut counts.unchanged);
    }
    if sends_credential && run.source.is_cluster() {
        credential::copy(run, &place, &name).await?;
    }
    let copied = Box::pin(stages::copy(run, &place, &name, stages, &deployments, &obstacles));
    run.read(&about, copied.await)?;
    if has_same_draft && run.has_documents && !run.options.dry_run {
        let copied = extensions::copy_annotations(run, &place).await;
        about.check("The details for reference pages", copied)?;
        run.add_findings(&about);
    }
    Ok(true)
}

fn report_endpoint(item: &Item) {
    match text(&item.source["api"]["endpointConfiguration"]["types"][0]) {
        "EDGE" => item.report(
            Level::Note,
            "The API is edge-optimized, but no CDN is in front of the cluster, so requests have no CloudFront headers.",
            "Put a CDN in front of the cluster if you need one.",
        ),
        "PRIVATE" => item.report(
            Level::Warning,
            "The API is private, and its policy may name VPC endpoints that the cluster does not know.",
            "See the manual's section on private APIs before you send requests.",
        ),
        _ => {}
    }
    let text = item.source["parts"].to_string();
    if text.contains(r#""authorizationType":"AWS_IAM""#) {
        let advice = "Create users in the cluster, or let it verify AWS callers; see the manual's page on identities.";
        item.report(Level::Warning, "Some methods require IAM signatures, and the cluster cannot verify the source's access keys.", advice);
    }
}
