//! Rebuilds the deployments that stages serve.
//!
//! The source has no operation that reads a deployment, but a stage's export describes it. The export
//! is imported into the cluster's draft and deployed, and the draft is then restored.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use serde_json::{Value, json};

use super::auto_deploy::{self, require_complete_draft};
use super::draft::{self, part_name};
use super::parts::{self, DOCUMENTATION};
use super::version::{Place, Protocol, imported, normalize_creation_time};
use crate::arns;
use crate::compare::{differences, fingerprint, is_same};
use crate::item::Item;
use crate::members::without;
use crate::records::Record;
use crate::report::Level;
use crate::run::Run;
use crate::side::{GATEWAY, Rejected, Side};
use turnpike_aws::protocol::Request;
use turnpike_mapping::query::encoded;
use turnpike_model::json::{members, text};

const VERSIONS: &str = "documentation/versions";

/// The deployments of one API.
#[derive(Default)]
pub(super) struct Deployments {
    /// The IDs of those that the cluster had when the run started.
    present: BTreeSet<String>,
    /// The source's deployments that a stage serves, by ID.
    served: BTreeMap<String, Served>,
}

struct Served {
    members: Value,
    /// The export of a stage, or the reason why there is none.
    export: Result<Value, String>,
}

/// The deployment that a stage is pinned to. A stage that deploys automatically serves the draft.
pub(super) fn pinned(stage: &Value) -> Option<&str> {
    stage["deploymentId"].as_str().filter(|_| stage["autoDeploy"] != true)
}

impl Deployments {
    pub(super) async fn in_cluster(run: &Run<'_>, place: &Place, exists: bool) -> Result<Self> {
        let present = if exists {
            list(run.target, place).await?.into_keys().collect()
        } else {
            BTreeSet::new()
        };
        Ok(Self { present, ..Self::default() })
    }

    /// Whether the cluster can serve a stage without the source's draft.
    pub(super) fn is_current(&self, stage: &Value) -> bool {
        pinned(stage).is_some_and(|id| self.present.contains(id))
    }

    pub(super) fn exports(&self) -> impl Iterator<Item = &Value> {
        self.served.values().filter_map(|served| served.export.as_ref().ok())
    }

    /// Reads the exports of the served deployments, and reports the others. A deployment that has
    /// already moved is read too, because the functions that it invokes may have changed.
    pub(super) async fn read_source(
        &mut self,
        run: &Run<'_>,
        place: &Place,
        stages: &[Value],
        item: &Item,
    ) -> Result<()> {
        let mut all = list(run.source, place).await?;
        for stage in stages {
            let Some(id) = pinned(stage) else { continue };
            let members = all.remove(id);
            if !self.served.contains_key(id) {
                let export = export(run.source, place, text(&stage["stageName"])).await?;
                self.served
                    .insert(id.to_owned(), Served { members: members.unwrap_or_default(), export });
            }
        }
        let mut staying: Vec<_> = all
            .into_keys()
            .filter(|id| !self.present.contains(id))
            .map(|id| format!("deployments/{id}"))
            .collect();
        if place.is_rest() {
            let versions =
                item.check("The documentation", run.source.list(&place.below(VERSIONS)).await)?;
            let unused = |version: &&Value| {
                !stages.iter().any(|it| it["documentationVersion"] == version["version"])
            };
            staying.extend(
                versions
                    .iter()
                    .flatten()
                    .filter(unused)
                    .map(|it| format!("{VERSIONS}/{}", text(&it["version"]))),
            );
        }
        if !staying.is_empty() {
            let message = "Deployments and documentation versions move only if a stage is pinned to them, because others cannot be read.";
            item.report_all(
                Level::Note,
                message,
                staying,
                "Keep the source until you no longer need to roll back to them.",
            );
        }
        Ok(())
    }

    /// Reports a stage whose deployment was rebuilt before something that it refers to had moved.
    pub(super) fn report_outdated(&self, run: &Run<'_>, item: &Item, place: &Place) {
        let Some(id) = pinned(&item.source).filter(|id| self.present.contains(*id)) else { return };
        let Some(Served { export: Ok(export), .. }) = self.served.get(id) else { return };
        if run
            .records
            .get(&record_name(place, id))
            .is_some_and(|it| it.source != renamed_arns(run, export))
        {
            let message = "The deployment has the ARNs of an earlier run, which moved other functions or roles. A deployment cannot be changed.";
            item.report(
                Level::Error,
                message,
                "Deploy the API again at the source, and run the command again.",
            );
        }
    }

    /// Creates the deployment and the documentation version of a stage, unless the cluster has them.
    pub(super) async fn provide(&self, run: &Run<'_>, item: &Item, place: &Place) -> Result<()> {
        let present = list(run.target, place).await?;
        let id = pinned(&item.source).filter(|id| !present.contains_key(*id));
        if let Some((id, served)) = id.and_then(|id| self.served.get_key_value(id)) {
            let target = imported(&place.below("deployments"), id, &served.members);
            let body = json!({"description": served.members["description"]});
            let deploy = async || run.target.call(GATEWAY, "POST", &target, &body).await.map(drop);
            match &served.export {
                Ok(export) => {
                    rebuild(run, item, place, export, deploy).await?;
                    let record = Record { source: renamed_arns(run, export), ..Record::default() };
                    run.records.set(run.target, &record_name(place, id), Some(record)).await?;
                }
                Err(reason) => {
                    require_complete_draft(run, place)?;
                    let message = format!(
                        "The stage serves the API's draft, which may have undeployed changes, because {reason}."
                    );
                    item.report(Level::Warning, message, "Compare the stage's behavior on both sides, or deploy the draft at the source.");
                    deploy().await?;
                }
            }
        }
        item.check("The documentation version", provide_documentation(run, item, place).await)
            .map(drop)
    }
}

fn record_name(place: &Place, deployment: &str) -> String {
    format!("deployment/{}/{deployment}", place.id)
}

/// The fingerprint of the ARNs that an export has in the cluster.
fn renamed_arns(run: &Run<'_>, export: &Value) -> String {
    fingerprint(&json!(arns::find(&run.renames.applied(&export.to_string()))))
}

async fn list(side: &Side, place: &Place) -> Result<BTreeMap<String, Value>> {
    let by_id = |mut deployment: Value| {
        normalize_creation_time(&mut deployment);
        (
            text(&deployment[if place.is_rest() { "id" } else { "deploymentId" }]).to_owned(),
            deployment,
        )
    };
    Ok(side.list(&place.below("deployments")).await?.into_iter().map(by_id).collect())
}

async fn export(side: &Side, place: &Place, stage: &str) -> Result<Result<Value, String>> {
    let target = match place.protocol {
        Protocol::Rest => {
            format!("{}/exports/oas30?extensions=apigateway%2Cauthorizers", place.stage(stage))
        }
        Protocol::Http => place.below(&format!(
            "exports/OAS30?includeExtensions=true&outputType=JSON&stageName={}",
            encoded(stage)
        )),
        Protocol::WebSocket => return Ok(Err("a WebSocket API has no export".to_owned())),
    };
    match side.get(GATEWAY, &target).await {
        // The draft is no substitute for an export that a later run may be able to read.
        Err(error) if error.downcast_ref::<Rejected>().is_some_and(|it| it.status == 400) => {
            Ok(Err(error.to_string()))
        }
        Ok(export) if !export.to_string().contains("x-amazon-apigateway-integration") => {
            Ok(Err("its export has no integrations".to_owned()))
        }
        result => result.map(Ok),
    }
}

/// Runs `change`, and then restores the cluster's draft. After an interruption, the API's record
/// makes the next run restore it.
async fn borrowing_draft<T>(
    run: &Run<'_>,
    item: &Item,
    place: &Place,
    change: impl AsyncFnOnce(&Value) -> Result<T>,
) -> Result<T> {
    let (record, draft) = (place.record_name(), parts::read_cluster(run, place, item).await?);
    let previous = run.mark_pending(&record).await?;
    auto_deploy::pause(run, place).await?;
    let result = change(&draft).await;
    let changed = parts::read_cluster(run, place, item).await?;
    draft::write(run, item, place, &draft, Some(changed)).await?;
    let restored = parts::read_cluster(run, place, item).await?;
    if !is_same("", &draft["parts"], &restored["parts"]) {
        // The record is still pending, so this fails.
        require_complete_draft(run, place)?;
    }
    // The restored draft may spell the same meaning differently, which is no change by the user.
    let previous = previous.map(|it| match it.target == fingerprint(&draft) {
        true => Record { target: fingerprint(&restored), ..it },
        false => it,
    });
    run.records.set(run.target, &record, previous).await?;
    result
}

/// Deploys an export. If it matches the draft, the draft is deployed, because an export lacks details.
async fn rebuild(
    run: &Run<'_>,
    item: &Item,
    place: &Place,
    export: &Value,
    deploy: impl AsyncFn() -> Result<()>,
) -> Result<()> {
    let mut export = export.clone();
    run.renames.apply(&mut export);
    let changes = borrowing_draft(run, item, place, async |draft| {
        // An export always has a version, but no patch can restore the draft's.
        if let Some(info) = export.get_mut("info").and_then(Value::as_object_mut) {
            info.remove("version");
            info.extend(draft["api"].get("version").map(|it| ("version".to_owned(), it.clone())));
        }
        if draft["api"]["disableExecuteApiEndpoint"] == true
            && !export.to_string().contains(r#""disableExecuteApiEndpoint":true"#)
        {
            let message = "The default endpoint is disabled in the draft and in the cluster, but not in the stage's export.";
            item.report(Level::Warning, message, "If callers still use it, enable it in the cluster and deploy the API.");
        }
        let (target, body) = match place.is_rest() {
            true => (format!("{}?mode=overwrite&ignore=documentation", place.path()), export),
            false => (place.path(), json!({"body": export.to_string()})),
        };
        let response = run.target.call(GATEWAY, "PUT", &target, &body).await?;
        let changes = undeployed(draft, &parts::read_cluster(run, place, item).await?);
        if !changes.is_empty() {
            deploy().await?;
            let warnings: Vec<String> =
                serde_json::from_value(response["warnings"].clone()).unwrap_or_default();
            if !warnings.is_empty() {
                item.report_all(
                    Level::Warning,
                    "The import of the stage's export had warnings.",
                    warnings,
                    "Test the affected methods.",
                );
            }
        }
        Ok(changes)
    })
    .await?;
    if changes.is_empty() {
        return deploy().await;
    }
    let message = "When the stage moved, its deployment differed from the API's draft. The stage serves the deployment.";
    item.report_all(
        Level::Warning,
        message,
        changes,
        "Review these parts before the next deployment, which publishes the draft.",
    );
    Ok(())
}

/// Names the parts in which a draft differs from an imported export. An export omits parts that
/// nothing refers to, so their absence does not count.
fn undeployed(draft: &Value, served: &Value) -> Vec<String> {
    let settings = |it: &Value| without(&it["api"], &["name", "description", "version", "tags"]);
    let settings = differences(&settings(draft), &settings(served));
    let mut all: Vec<_> = settings
        .iter()
        .filter_map(|it| Some(format!("setting {}", it.split(' ').next()?)))
        .collect();
    let (draft, served) = (&draft["parts"], &served["parts"]);
    let is_entry = |path: &str| {
        path.contains("/methods/")
            || path.starts_with("routes/")
            || path.starts_with("gatewayresponses/")
    };
    let behavior = |part: &Value| without(part, &["description"]);
    for (path, part) in members(draft).filter(|(path, _)| !path.starts_with(DOCUMENTATION)) {
        match served.get(path) {
            Some(other) if !is_same("", &behavior(part), &behavior(other)) => {
                all.push(format!("{} differs", part_name(draft, path)))
            }
            None if is_entry(path) => {
                all.push(format!("{} is only in the draft", part_name(draft, path)))
            }
            _ => {}
        }
    }
    let extra = members(served).filter(|(path, _)| is_entry(path) && draft.get(path).is_none());
    all.extend(
        extra.map(|(path, _)| format!("{} is only in the deployment", part_name(served, path))),
    );
    all
}

/// Creates the documentation version that a stage names, from the stage's export.
async fn provide_documentation(run: &Run<'_>, item: &Item, place: &Place) -> Result<()> {
    let Some(version) = item.source["documentationVersion"].as_str() else { return Ok(()) };
    if run.target.list(&place.below(VERSIONS)).await?.iter().any(|it| it["version"] == version) {
        return Ok(());
    }
    let members =
        run.source.get(GATEWAY, &place.below(&format!("{VERSIONS}/{}", encoded(version)))).await?;
    let stage = place.stage(text(&item.source["stageName"]));
    let export = run
        .source
        .send(
            GATEWAY,
            Request::new("GET", format!("{stage}/exports/oas30?extensions=documentation")),
        )
        .await?;
    borrowing_draft(run, item, place, async |_| {
        let import = Request::new("PUT", place.below(&format!("{DOCUMENTATION}?mode=overwrite")));
        run.target.send(GATEWAY, import.body(export)).await?;
        let body = json!({"documentationVersion": version, "description": members["description"]});
        run.target.call(GATEWAY, "POST", &place.below(VERSIONS), &body).await.map(drop)
    })
    .await
}
