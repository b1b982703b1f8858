//! `AWS::ApiGatewayV2::ApiMapping`.

use serde_json::Value;

use crate::handler::Step;
use crate::resources::apigateway::entity::{Entity, Kind, Merge, Update, find, path_of};
use crate::template::text;
use turnpike_control::wire::Error;

pub(super) struct ApiMapping;

impl Entity for ApiMapping {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGatewayV2::ApiMapping",
        properties: "ApiId! ApiMappingKey DomainName!^ Stage!",
        attributes: "ApiMappingId",
        path: "/v2/domainnames/{DomainName}/apimappings",
        sent,
        update: Update::Merge(Merge::PLAIN),
        turns: "DomainName",
        ..Kind::USUAL
    };

    /// The catalog has a mapping under its key, so the journal doesn't know its ID.
    async fn make(step: &Step<'_>) -> Result<(), Error> {
        let all = Self::KIND.members(&step.properties);
        step.change(Self::KIND.post(step, &all)).await?;
        let found =
            find(step, &path_of(step, Self::KIND.path), "apiMappingKey", &all["apiMappingKey"])
                .await?;
        Self::KIND.made(step, text(&found["apiMappingId"])).await
    }
}

fn sent(mapping: &mut Value) {
    let key = &mut mapping["apiMappingKey"];
    if key.is_null() || *key == "(none)" {
        *key = "".into();
    }
}
