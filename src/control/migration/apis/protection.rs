//! The web ACLs of stages.
//!
//! A REST API's stage has its web ACL as a member, which is compared and copied like any other. A
//! stage of an HTTP or WebSocket API has a web ACL only in a cluster. That association has its own
//! record: as a member, it would cause a conflict for every copy that an operator has protected by
//! hand.

use anyhow::Result;
use serde_json::Value;

use super::version::Place;
use crate::item::Item;
use crate::records::Record;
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

/// Adds [`MEMBER`] to the source's stages of HTTP and WebSocket APIs. The member is `null` for a
/// stage without a web ACL, and missing if the associations cannot be read.
pub(super) async fn read(run: &Run<'_>, mut stages: Vec<(&Place, &mut Value)>) -> Result<()> {
    stages.retain(|(place, _)| !place.is_rest());
    if stages.is_empty() || !run.source.is_cluster() {
        return Ok(());
    }
    match web_acls::associations(run.source).await {
        Ok(associations) => {
            for (place, stage) in stages {
                let arn = associations.get(&stage_path(place, stage));
                stage[MEMBER] = arn.map(String::as_str).into();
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

/// Gives the stage of an HTTP or WebSocket API the source's web ACL, unless the cluster's operator
/// has changed the association. An association that the source has removed is only reported.
pub(super) async fn follow(
    run: &Run<'_>,
    item: &Item,
    place: &Place,
    wanted: Option<&str>,
) -> Result<()> {
    let id = format!("{}/{}", place.id, text(&item.source["stageName"]));
    // The stage's own findings are recorded, and later runs would repeat an outdated warning.
    let about = Item::about("web ACL of stage", &id, "");
    let warn = |message: &str, advice: &str| {
        let details = wanted.into_iter().map(Into::into).collect();
        about.report_all(Level::Warning, message, details, advice);
        run.add_findings(&about);
    };
    let name = about.record_name();
    let copied = run.records.get(&name).map(|record| record.target);
    if wanted.is_none() && copied.is_none() {
        return Ok(());
    }
    let is_new = item.target.is_none();
    let present = if is_new {
        None
    } else {
        web_acls::of_stage(run, &stage_arn(run, place, &item.source)).await?
    };
    let Some(wanted) = wanted else {
        if present == copied {
            let message = "The source's stage no longer has a web ACL, but the cluster's does.";
            let advice =
                "Run `aws wafv2 disassociate-web-acl` in the cluster if you do not need it.";
            warn(message, advice);
        }
        return Ok(());
    };
    if present.as_deref() != Some(wanted) {
        if !is_new && present != copied {
            warn("The cluster's stage does not have the source's web ACL.", ADVICE);
            return Ok(());
        }
        if !is_new {
            let message = "The stage already serves callers, and gets the source's web ACL.";
            let advice = "Check that the web ACL admits the cluster's callers.";
            warn(message, advice);
        }
        if !run.options.dry_run {
            associate(run, item, place, Some(wanted)).await?;
        }
    }
    if !run.options.dry_run && copied.as_deref() != Some(wanted) {
        let record = Record { target: wanted.to_owned(), ..Record::default() };
        run.records.set(run.target, &name, Some(record)).await?;
    }
    Ok(())
}
