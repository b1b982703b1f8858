//! The stages of an API.

use crate::pages::api::{Api, undeployed};
use crate::pages::prelude::*;

/// Lists them with their addresses.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let mut page = api.page("Stages");
    let mut all = visit.all(&api.operation("GetStages GET ~/stages")).await?;
    for stage in &mut all {
        stage["url"] = api.url(stage.str("stageName")).into();
        if let count @ 1.. = api.undeployed.count(stage.str("stageName")) {
            stage["undeployed"] = undeployed::items(count).into();
        }
    }
    let columns = [
        Link("Stage", "stageName", "./{stageName}"),
        Id("Invoke URL", "url"),
        Id("Deployment", "deploymentId"),
        Shown("Undeployed changes", "undeployed", undeployed::pending),
        Time("Last modified", "lastUpdatedDate"),
    ];
    let advice = "No stages yet. Choose “Deploy API” to make this API available to callers.";
    page.list(&columns, all, advice);
    let served = match api.is_rest() {
        true => Choice.of("deploymentId", "Deployment").required().options(api.deployments().await),
        false => Flag.of("autoDeploy", "Deploy every change automatically").preset(true),
    };
    let create = Form::new("create", "Create stage", &api.operation("CreateStage POST ~/stages"));
    page.action(
        create.fields(vec![Line.of("stageName", "Name").required(), served]).then("./{stageName}"),
    );
    page.primary(api.deploy().await);
    Ok(page)
}
