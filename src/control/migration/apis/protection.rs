//! The web ACLs of stages.
//!
//! A REST API's stage has its web ACL as a member, which is compared and copied like any other. A
//! stage of an HTTP or WebSocket API has a web ACL only in a cluster. Only the stage's first copy
//! makes that association. Later runs report a difference, because operators have associated the
//! copies of earlier releases by hand, possibly with another web ACL.

use anyhow::Result;
use serde_json::Value;

use super::version::Place;
use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use crate::side::{GATEWAY, Rejected};
use crate::web_acls;
use turnpike_model::json::text;

/// The member of a stage that has the ARN of its web ACL.
pub(super) const MEMBER: &str = "webAclArn";
const ADVICE: &str = "Run `aws wafv2 associate-web-acl` in the cluster.";

/// The last part of a stage's ARN.
fn stage_path(place: &Place, stage: &Value) -> String {
    let collection = if place.is_rest() { "restapis" } else { "apis" };
    format!("/{collection}/{}/stages/{}", place.id, text(&stage["stageName"]))
}

/// The ARN of a stage in the cluster.
fn stage_arn(run: &Run<'_>, place: &Place, stage: &Value) -> String {
    format!("arn:{}:apigateway:{}::{}", run.to.partition, run.to.region, stage_path(place, stage))
}

/// Adds [`MEMBER`] to the source's stages of HTTP and WebSocket APIs.
pub(super) async fn read(run: &Run<'_>, mut stages: Vec<(&Place, &mut Value)>) -> Result<()> {
    stages.retain(|(place, _)| !place.is_rest());
    // Web ACLs came with the same release as the routes for documents.
    if stages.is_empty() || !run.source.has_documents() {
        return Ok(());
    }
    match web_acls::associations(run.source).await {
        Ok(associations) => {
            for (place, stage) in stages {
                if let Some(arn) = associations.get(&stage_path(place, stage)) {
                    stage[MEMBER] = arn.as_str().into();
                }
            }
        }
        Err(error) => {
            let error = error.downcast::<Rejected>()?;
            let about = Item::about("web ACL", "associations", "");
            let message =
                format!("The web ACLs of HTTP and WebSocket stages, if any, did not move: {error}");
            about.report(Level::Warning, message, ADVICE);
            run.add_findings(&about);
        }
    }
    Ok(())
}

/// Whether the copy of an HTTP or WebSocket API's stage gives it the source's web ACL.
pub(super) async fn is_due(run: &Run<'_>, item: &Item, place: &Place) -> Result<bool> {
    if item.target.is_none() {
        return Ok(true);
    }
    // A pending record may also belong to an update, which must not replace the operator's choice.
    let is_unfinished = run.records.get(&item.record_name()).is_none_or(|it| it.is_pending());
    Ok(is_unfinished && present(run, item, place).await?.is_none())
}

/// Gives a stage a web ACL, or none. A new stage that cannot have its web ACL is deleted again.
pub(super) async fn associate(
    run: &Run<'_>,
    item: &Item,
    place: &Place,
    web_acl: Option<&str>,
) -> Result<()> {
    let associated = web_acls::associate(run, &stage_arn(run, place, &item.source), web_acl).await;
    if item.check("The association with the web ACL", associated)?.is_some() {
        return Ok(());
    }
    if item.target.is_none() {
        let path = place.stage(text(&item.source["stageName"]));
        run.target.call(GATEWAY, "DELETE", &path, &Value::Null).await?;
    } else if place.is_rest() {
        return Ok(());
    }
    let message = "the stage needs its web ACL; see the findings about the web ACL".to_owned();
    Err(Rejected { status: 409, code: String::new(), message }.into())
}

/// The web ACL of the cluster's stage. Returns `None` also if the user may not read it.
async fn present(run: &Run<'_>, item: &Item, place: &Place) -> Result<Option<String>> {
    match web_acls::of_stage(run, &stage_arn(run, place, &item.source)).await {
        Err(error) if error.is::<Rejected>() => Ok(None),
        present => present,
    }
}

/// Warns if the cluster's stage does not have the web ACL that it has at the source.
pub(super) async fn report_difference(
    run: &Run<'_>,
    item: &Item,
    place: &Place,
    web_acl: &str,
) -> Result<()> {
    if present(run, item, place).await?.as_deref() != Some(web_acl) {
        let message = "The cluster's stage does not have the source's web ACL.";
        item.report_all(Level::Warning, message, vec![web_acl.to_owned()], ADVICE);
        run.add_findings(item);
    }
    Ok(())
}
