//! The parts of another cluster's API that AWS's operations do not show: the tags of its
//! deployments, and the details that imports have kept for reference pages.

use anyhow::{Result, ensure};
use serde_json::{Map, Value};

use super::version::Place;
use crate::documents::{self, Documents};
use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use crate::side::{GATEWAY, Rejected};
use turnpike_mapping::query::encoded;
use turnpike_model::json::members;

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
            return Ok(Map::new());
        }
    };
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
