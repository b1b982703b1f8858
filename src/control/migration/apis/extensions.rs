//! The parts of another cluster's API that AWS's operations do not show: its behavior version, and
//! the details that imports have kept for reference pages.

use anyhow::Result;
use serde_json::{Value, json};

use super::version::Place;
use crate::documents::{self, Documents};
use crate::item::Item;
use crate::records::Record;
use crate::report::Level;
use crate::run::Run;
use crate::side::GATEWAY;
use turnpike_model::json::{items, text};

/// Gives the cluster's API the source's behavior version, which its deployments then get.
pub(super) async fn copy_behavior(run: &Run<'_>, item: &Item, place: &Place) -> Result<()> {
    let path = format!("/_turnpike/behavior/{}", place.id);
    let source = run.source.get(GATEWAY, &path).await?;
    let version = &source["version"];
    // A version that was set in the cluster stays until the source's version changes.
    let name = format!("behavior of API/{}", place.id);
    let is_copied = run.records.get(&name).is_some_and(|record| *version == record.source);
    if !is_copied || run.options.overwrite {
        if run.target.get(GATEWAY, &path).await?["version"] != *version {
            run.target.call(GATEWAY, "PUT", &path, &json!({"version": version})).await?;
        }
        let record = Record { source: text(version).to_owned(), ..Record::default() };
        run.records.set(run.target, &name, Some(record)).await?;
    }
    let others = items(&source["stages"]).iter().filter(|stage| stage["version"] != *version);
    let others: Vec<_> = others.map(|stage| text(&stage["stage"]).to_owned()).collect();
    if !others.is_empty() {
        let message = "These stages have another behavior version at the source. In the cluster, \
                       they get the API's version.";
        item.report_all(
            Level::Warning,
            message,
            others,
            "Compare the versions with `turnpike upgrade api`.",
        );
    }
    Ok(())
}

/// Copies the reference details of the draft, and of the deployments that stages serve.
pub(super) async fn copy_annotations(run: &Run<'_>, place: &Place) -> Result<()> {
    let draft =
        format!("{}/{}/annotations", if place.is_rest() { "restapis" } else { "apis" }, place.id);
    let source = documents::read(run.source, &[&draft]).await?;
    let mut present = documents::read(run.target, &[&draft]).await?;
    let mut wanted = Documents::from_iter(source.get(&draft).map(|it| (draft.clone(), it.clone())));
    for stage in run.target.list(&place.below("stages")).await? {
        let Value::String(id) = &stage["deploymentId"] else { continue };
        let key = format!("{draft}/{id}");
        let from = if stage["autoDeploy"] == true { &draft } else { &key };
        wanted.extend(source.get(from).map(|bytes| (key.clone(), bytes.clone())));
    }
    present.retain(|key, _| wanted.contains_key(key));
    documents::write(run, &wanted, &present).await
}
