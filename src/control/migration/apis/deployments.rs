//! Rebuilds the deployments that stages serve.
//!
//! The source has no operation that reads a deployment, but a stage's export describes it.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use serde_json::{Value, json};

use super::auto_deploy::require_complete_draft;
use super::extensions::deployed_tags;
use super::losses::has_type_list;
use super::parts::{self, DOCUMENTATION};
use super::rebuild::{borrowing_draft, rebuild};
use super::version::{Place, Protocol, imported, normalize_creation_time};
use crate::arns;
use crate::compare::fingerprint;
use crate::item::Item;
use crate::records::Record;
use crate::report::Level;
use crate::run::Run;
use crate::side::{GATEWAY, Rejected, Side};
use turnpike_aws::protocol::Request;
use turnpike_mapping::query::encoded;
use turnpike_model::json::text;

const VERSIONS: &str = "documentation/versions";

/// The deployments of one API.
#[derive(Default)]
pub(super) struct Deployments {
    /// The IDs of those that the cluster had when the run started.
    present: BTreeSet<String>,
    /// Those of them that were made in the cluster.
    local: BTreeSet<String>,
    /// The source's deployments that a stage serves, by ID.
    served: BTreeMap<String, Served>,
}

struct Served {
    members: Value,
    export: Export,
}

/// The result of exporting a stage.
enum Export {
    Document(Value),
    /// The reason why no run will get an export, so that the draft has to serve.
    Impossible(String),
    /// A later run may get the export, so the draft is no substitute.
    Failed(Rejected),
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

    /// Whether a stage of the cluster serves a deployment that did not come from the source.
    pub(super) fn is_local(&self, stage: &Value) -> bool {
        pinned(stage).is_some_and(|id| self.local.contains(id))
    }

    pub(super) fn exports(&self) -> impl Iterator<Item = &Value> {
        self.served.values().filter_map(|served| match &served.export {
            Export::Document(export) => Some(export),
            _ => None,
        })
    }

    /// Reads the exports of the served deployments, and reports the others. A deployment that has
    /// already moved is read too, because the functions that it invokes may have changed.
    pub(super) async fn read_source(
        &mut self,
        run: &Run<'_>,
        place: &Place,
        draft: &Value,
        stages: &[Value],
        item: &Item,
    ) -> Result<()> {
        let mut all = list(run.source, place).await?;
        let is_copy =
            |id: &str| all.contains_key(id) || run.records.get(&record_name(place, id)).is_some();
        self.local = self.present.iter().filter(|id| !is_copy(id)).cloned().collect();
        for stage in stages {
            let Some(id) = pinned(stage) else { continue };
            let members = all.remove(id);
            if !self.served.contains_key(id) {
                let export = export(run.source, place, draft, text(&stage["stageName"])).await?;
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
        let Some(Served { export: Export::Document(export), .. }) = self.served.get(id) else {
            return;
        };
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
                Export::Failed(error) => return Err(error.clone().into()),
                Export::Document(export) => {
                    let tags = deployed_tags(run, item, place, id).await?;
                    rebuild(run, item, place, export, &tags, deploy).await?;
                    let record = Record { source: renamed_arns(run, export), ..Record::default() };
                    run.records.set(run.target, &record_name(place, id), Some(record)).await?;
                }
                Export::Impossible(reason) => {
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

async fn export(side: &Side, place: &Place, draft: &Value, stage: &str) -> Result<Export> {
    let target = match place.protocol {
        Protocol::Rest => {
            format!("{}/exports/oas30?extensions=apigateway%2Cauthorizers", place.stage(stage))
        }
        Protocol::Http => place.below(&format!(
            "exports/OAS30?includeExtensions=true&outputType=JSON&stageName={}",
            encoded(stage)
        )),
        Protocol::WebSocket => {
            return Ok(Export::Impossible("a WebSocket API has no export".to_owned()));
        }
    };
    let error = match side.get(GATEWAY, &target).await {
        Ok(export) if export.to_string().contains("x-amazon-apigateway-integration") => {
            return Ok(Export::Document(export));
        }
        Ok(_) => return Ok(Export::Impossible("its export has no integrations".to_owned())),
        Err(error) => error.downcast::<Rejected>()?,
    };
    let model = parts::models(draft).find(|(_, schema)| has_type_list(schema));
    Ok(match (error.status, model) {
        (400, _) => Export::Impossible(error.message),
        (500, Some((name, _))) if !side.is_cluster() => Export::Impossible(format!(
            "its export fails, probably for the list of types in the model {name}"
        )),
        _ => Export::Failed(error),
    })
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
