//! `AWS::ApiGateway::BasePathMapping`.

use serde_json::Value;

use super::entity::{Entity, Key, Kind, Update};
use crate::template::text;

pub(super) struct BasePathMapping;

impl Entity for BasePathMapping {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::BasePathMapping",
        properties: "BasePath^ DomainName!^ RestApiId Stage",
        path: "/domainnames/{DomainName}/basepathmappings",
        key: Key::Member("basePath"),
        id: "{DomainName}|{Key}",
        sent,
        update: Update::Replace("restApiId stage"),
        turns: "DomainName",
        ..Kind::USUAL
    };
}

fn sent(mapping: &mut Value) {
    if text(&mapping["basePath"]).is_empty() {
        mapping["basePath"] = "(none)".into();
    }
}
