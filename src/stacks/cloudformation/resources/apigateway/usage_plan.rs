//! `AWS::ApiGateway::UsagePlan`.

use serde_json::{Value, json};

use super::entity::{Entity, Key, Kind, Patch, Update};
use crate::handler::Step;
use crate::template::{items, text};
use turnpike_control::wire::Error;

pub(super) struct UsagePlan;

impl Entity for UsagePlan {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::UsagePlan",
        properties: "ApiStages:[{ApiId Stage Throttle:<{BurstLimit:int RateLimit:number}>}]
            Description Quota:{Limit:int Offset:int Period} Tags:tags
            Throttle:{BurstLimit:int RateLimit:number} UsagePlanName",
        attributes: "Id",
        path: "/usageplans",
        key: Key::Chosen("usageplans"),
        generated: "name",
        renamed: &[("UsagePlanName", "name")],
        update: Update::Patch(patch),
        ..Kind::USUAL
    };

    /// A plan can't be deleted while it has stages.
    async fn remove(step: &Step<'_>) -> Result<(), Error> {
        let stages = json!({"apiStages": Self::get(step).await?["apiStages"]});
        Self::KIND.apply(step, &Self::KIND.place(step), &stages, &Value::Null).await?;
        Self::KIND.delete(step).await
    }
}

fn patch(patch: &mut Patch<'_>) {
    patch.replace("name= description");
    patch.object("quota");
    patch.object("throttle");
    let Some((old, new)) = patch.change("apiStages") else { return };
    let name = |stage: &Value| format!("{}:{}", text(&stage["apiId"]), text(&stage["stage"]));
    for stage in items(new) {
        patch.push("add", "apiStages", &name(stage).into());
        patch.push("replace", &format!("apiStages/{}/throttle", name(stage)), &stage["throttle"]);
    }
    for gone in
        items(old).iter().map(name).filter(|it| items(new).iter().all(|kept| name(kept) != *it))
    {
        patch.push("add", "apiStages", &json!(gone));
        patch.push("remove", "apiStages", &json!(gone));
    }
}
