//! `AWS::ApiGatewayV2::Stage`.

use serde_json::Value;

use crate::handler::Step;
use crate::resources::apigateway::entity::{Entity, Key, Kind, Merge, Update, take, update_stage};
use turnpike_control::wire::Error;

pub(super) struct Stage;

impl Entity for Stage {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGatewayV2::Stage",
        properties: "AccessLogSettings:{DestinationArn Format} ApiId!^ AutoDeploy:bool
            ClientCertificateId DefaultRouteSettings:{DataTraceEnabled:bool
            DetailedMetricsEnabled:bool LoggingLevel ThrottlingBurstLimit:int
            ThrottlingRateLimit:number} DeploymentId Description
            RouteSettings:<{DataTraceEnabled:bool DetailedMetricsEnabled:bool LoggingLevel
            ThrottlingBurstLimit:int ThrottlingRateLimit:number}> StageName!^
            StageVariables:<text> Tags:<text>",
        path: "/v2/apis/{ApiId}/stages",
        key: Key::Member("stageName"),
        sent,
        update: Update::Merge(Merge {
            emptied: &["stageVariables"],
            deleted: "routeSettings",
            ..Merge::PLAIN
        }),
        ..Kind::PART
    };

    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update_stage(Self::KIND, step, old).await
    }
}

/// Templates name a deployment also for a stage that chooses its own.
fn sent(stage: &mut Value) {
    if stage["autoDeploy"] == true {
        take(stage, "deploymentId");
    }
}
