//! The parts of another cluster's API that AWS's operations do not show: its behavior version, the
//! tags of its deployments, and the details that imports have kept for reference pages.

use anyhow::{Result, ensure};
use serde_json::{Map, Value, json};

use super::version::Place;
use crate::documents::{self, Documents};
use crate::item::Item;
use crate::records::Record;
use crate::report::Level;
use crate::run::Run;
use crate::side::{GATEWAY, Rejected};
use turnpike_mapping::query::encoded;
use turnpike_model::json::{items, members, text};
use turnpike_model::rest::behavior::{BEHAVIOR_TAG, BehaviorVersion};

/// Gives the cluster's API the source's behavior version, which its deployments then get.
pub(super) async fn copy_behavior(run: &Run<'_>, item: &Item, place: &Place) -> Result<()> {
    if !run.has_documents {
        if run.upgrades_from_0_3() {
            keep_behavior_of_0_3(run, item, place).await?;
        }
        return Ok(());
    }
    let source = run.source.get(GATEWAY, &behavior_path(place)).await?;
    let version = &source["version"];
    // A cluster with nodes of 0.4.0 rejects later versions, but can serve the API.
    if BehaviorVersion::parse(text(version)) > Some(BehaviorVersion::V0_4) {
        set_behavior_or_warn(run, item, place, text(version)).await?;
    } else {
        set_behavior(run, place, text(version)).await?;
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

/// Release 0.3.0 reports no versions: all of its APIs behave as version `0.3` does.
async fn keep_behavior_of_0_3(run: &Run<'_>, item: &Item, place: &Place) -> Result<()> {
    // The version is only inferred, so it must not change an API that the cluster already serves.
    if !run.target.list(&place.below("stages")).await?.is_empty() {
        return Ok(());
    }
    let api = run.target.get(GATEWAY, &place.path()).await?;
    if BehaviorVersion::parse(text(&api["tags"][BEHAVIOR_TAG])).is_some() {
        return Ok(());
    }
    // Only a warning, because a migration between clusters of 0.3.0 needed no such permission.
    set_behavior_or_warn(run, item, place, "0.3").await
}

async fn set_behavior_or_warn(
    run: &Run<'_>,
    item: &Item,
    place: &Place,
    version: &str,
) -> Result<()> {
    if let Err(error) = set_behavior(run, place, version).await {
        let error = error.downcast::<Rejected>()?;
        let advice =
            format!("Run `turnpike upgrade api {} --to {version}`, and deploy the API.", place.id);
        item.report(Level::Warning, format!("The behavior version did not move: {error}"), &advice);
    }
    Ok(())
}

/// A version that was set in the cluster stays until the source's version changes.
async fn set_behavior(run: &Run<'_>, place: &Place, version: &str) -> Result<()> {
    let name = format!("behavior of API/{}", place.id);
    let is_copied = run.records.get(&name).is_some_and(|record| version == record.source);
    if is_copied && !run.options.overwrite {
        return Ok(());
    }
    let path = behavior_path(place);
    if run.target.get(GATEWAY, &path).await?["version"] != version {
        run.target.call(GATEWAY, "PUT", &path, &json!({"version": version})).await?;
    }
    let record = Record { source: version.to_owned(), ..Record::default() };
    run.records.set(run.target, &name, Some(record)).await
}

fn behavior_path(place: &Place) -> String {
    format!("/_turnpike/behavior/{}", place.id)
}

/// The tags that take effect by a deployment, such as costs, and that differ between the source's draft
/// and one of its deployments. Each has the deployment's value, or null.
pub(super) async fn deployed_tags(
    run: &Run<'_>,
    item: &Item,
    place: &Place,
    deployment: &str,
) -> Result<Map<String, Value>> {
    if !run.has_documents {
        return Ok(Map::new());
    }
    let path = format!("/_turnpike/deployments/{}?parts=true", place.id);
    let draft = match run.source.get(GATEWAY, &path).await {
        Ok(mut found) => found["parts"]["API"].take(),
        Err(error) => {
            let denial = error.downcast::<Rejected>()?;
            ensure!(denial.status == 403, denial);
            let message = format!("The stage gets the API's current tags, because {denial}");
            item.report(Level::Warning, message, "Check that these tags were deployed.");
            Value::Null
        }
    };
    // Release 0.4.0 does not return parts.
    if draft.is_null() {
        return Ok(Map::new());
    }
    let path = format!("{path}&deploymentId={}", encoded(deployment));
    let deployed = run.source.get(GATEWAY, &path).await?["parts"]["API"].take();
    let names = members(&draft).chain(members(&deployed)).map(|(name, _)| name);
    let differing = names.filter(|name| draft[name] != deployed[name]);
    let tag =
        |name: &String| Some((name.strip_prefix("tags.")?.to_owned(), deployed[name].clone()));
    Ok(differing.filter_map(tag).collect())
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
