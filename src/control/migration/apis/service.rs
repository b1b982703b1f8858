//! A service of another cluster. AWS's operations cannot create one, so it moves as stored documents.

use anyhow::Result;
use serde_json::{Value, json};

use super::obstacle::Obstacle;
use super::protection;
use super::version::Place;
use crate::documents::{self, Documents};
use crate::item::Item;
use crate::run::Run;
use crate::side::Side;
use turnpike_model::json::text;

pub(super) const KIND: &str = "service";

/// Returns whether the cluster has the service.
pub(super) async fn copy(
    run: &Run<'_>,
    place: &Place,
    name: &str,
    stages: Vec<Value>,
    mut obstacle: Option<Obstacle>,
) -> Result<bool> {
    let about = Item::about(KIND, &place.id, name);
    let both = async {
        anyhow::Ok((read(run.source, place, name).await?, read(run.target, place, name).await?))
    };
    let Some((mut wanted, present)) = run.read(&about, both.await)? else { return Ok(false) };
    for mut stage in stages {
        run.renames.apply(&mut stage);
        let web_acl = stage.get(protection::MEMBER);
        obstacle = obstacle.or(protection::obstacle(run, &about, place, web_acl).await?);
        // Without its web ACL in the cluster, an association would reject every request.
        if !run.whole_web_acls.borrow().contains(web_acl.map_or("", text)) {
            wanted.remove(&format!("acls/stages/{}:{}", place.id, text(&stage["stageName"])));
        }
    }
    if let Some(obstacle) = obstacle {
        obstacle.report(&about);
        run.count(KIND, |counts| &mut counts.failed);
        run.add_findings(&about);
        return Ok(!present.is_empty());
    }
    for (_, bytes) in wanted.iter_mut().filter(|(key, _)| !key.starts_with("servicecredentials/")) {
        documents::rename(run, bytes);
    }
    // The cluster's region is not the source's.
    let key = format!("apis/{}", place.id);
    let mut api = documents::json(&wanted, &key);
    api["region"] = json!(api["region"].as_str().map(|_| &run.to.region));
    wanted.insert(key, api.to_string().into());
    documents::sync(
        run,
        (KIND, &place.id, name),
        &wanted,
        Some(&present).filter(|it| !it.is_empty()),
    )
    .await
}

async fn read(side: &Side, Place { id, .. }: &Place, name: &str) -> Result<Documents> {
    let record = format!("services/{name}");
    let prefixes = [
        format!("acls/stages/{id}:"),
        format!("apis/{id}"),
        format!("servicecredentials/{id}"),
        record.clone(),
    ];
    let mut all = documents::read(side, &prefixes.each_ref().map(String::as_str)).await?;
    all.retain(|key, _| !key.starts_with("services/") || *key == record);
    Ok(all)
}
