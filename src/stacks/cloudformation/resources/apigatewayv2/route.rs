//! `AWS::ApiGatewayV2::Route`.

use serde_json::{Value, json};

use crate::handler::Step;
use crate::resources::apigateway::entity::{Entity, Key, Kind, Merge, Update, take};
use turnpike_control::wire::Error;

pub(super) struct Route;

impl Entity for Route {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGatewayV2::Route",
        properties: "ApiId!^ ApiKeyRequired:bool AuthorizationScopes:[text] AuthorizationType
            AuthorizerId ModelSelectionExpression OperationName RequestModels:<text>
            RequestParameters:<{Required:bool *}> RouteKey!
            RouteResponseSelectionExpression Target",
        attributes: "RouteId",
        path: "/v2/apis/{ApiId}/routes",
        key: Key::Chosen("routes"),
        update: Update::Merge(Merge {
            defaults: || json!({"authorizationType": "NONE"}),
            deleted: "requestParameters",
            ..Merge::PLAIN
        }),
        ..Kind::PART
    };

    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        let (mut old, new) = (old.clone(), &step.properties);
        // What the old type didn't use has not been kept.
        for name in ["AuthorizationScopes", "AuthorizerId"] {
            if old["AuthorizationType"] != new["AuthorizationType"] && old[name] == new[name] {
                take(&mut old, name);
            }
        }
        Self::KIND.update(step, &old).await
    }
}
