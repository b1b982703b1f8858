//! `AWS::ApiGateway::ApiKey`.

use serde_json::{Value, json};

use super::entity::{Entity, Key, Kind, Patch, Update};
use crate::template::{items, text};

pub(super) struct ApiKey;

impl Entity for ApiKey {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::ApiKey",
        properties: "CustomerId Description Enabled:bool GenerateDistinctId^:bool Name^
            StageKeys:[{RestApiId StageName}] Tags:tags Value^",
        attributes: "APIKeyId",
        path: "/apikeys",
        key: Key::Chosen("apikeys"),
        generated: "name",
        unread: &["GenerateDistinctId", "Value"],
        shown,
        update: Update::Patch(patch),
        ..Kind::USUAL
    };
}

fn shown(key: &mut Value, _: &Value) {
    let stages = items(&key["stageKeys"]).iter().filter_map(|stage| text(stage).split_once('/'));
    key["stageKeys"] =
        stages.map(|(api, name)| json!({"restApiId": api, "stageName": name})).collect();
}

fn patch(patch: &mut Patch<'_>) {
    patch.replace("customerId description enabled");
    let Some((old, new)) = patch.change("stageKeys") else { return };
    for (op, stages) in [("remove", old), ("add", new)] {
        for stage in items(stages) {
            let name = format!("{}/{}", text(&stage["restApiId"]), text(&stage["stageName"]));
            patch.push(op, "stages", &name.into());
        }
    }
}
