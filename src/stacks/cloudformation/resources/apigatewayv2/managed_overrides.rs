//! `AWS::ApiGatewayV2::ApiGatewayManagedOverrides`: changes what an API's `Target` has made.
//!
//! Only a rollback takes them back as a whole: another deletion would open a route that they
//! protect.

use serde_json::{Value, json};

use super::integration::Integration;
use super::route::Route;
use super::stage::Stage;
use crate::client::segment;
use crate::handler::Step;
use crate::resources::apigateway::entity::{Entity, Kind, find, is_undone, only, path_of};
use crate::template::{members, text};
use turnpike_control::wire::Error;

/// What can be overridden: its member, the member that names it, and its type.
const PARTS: [(&str, &str, &Kind); 3] = [
    ("integration", "integrationId", Integration::KIND),
    ("route", "routeId", Route::KIND),
    ("stage", "stageName", Stage::KIND),
];

pub(super) struct ApiGatewayManagedOverrides;

impl Entity for ApiGatewayManagedOverrides {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGatewayV2::ApiGatewayManagedOverrides",
        properties: "ApiId!^ Integration:{Description IntegrationMethod PayloadFormatVersion
            TimeoutInMillis:int} Route:{AuthorizationScopes:[text] AuthorizationType
            AuthorizerId OperationName Target} Stage:{AccessLogSettings:{DestinationArn
            Format} AutoDeploy:bool DefaultRouteSettings:{DetailedMetricsEnabled:bool
            ThrottlingBurstLimit:int ThrottlingRateLimit:number} Description
            RouteSettings:<{DataTraceEnabled:bool DetailedMetricsEnabled:bool LoggingLevel
            ThrottlingBurstLimit:int ThrottlingRateLimit:number}> StageVariables:<text>}",
        attributes: "Id",
        unsent: &["ApiId"],
        ..Kind::PART
    };

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        step.set("Before", step.remember("before", async || Self::get(step).await).await?);
        Self::KIND.made(step, step.text("ApiId")).await?;
        apply(step, &Value::Null, &step.properties).await
    }

    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        apply(step, old, &step.properties).await
    }

    async fn remove(step: &Step<'_>) -> Result<(), Error> {
        if is_undone(step) { apply(step, &step.properties, &Value::Null).await } else { Ok(()) }
    }

    async fn get(step: &Step<'_>) -> Result<Value, Error> {
        let mut all = json!({});
        for (part, _, kind) in PARTS {
            all[part] =
                find(step, &path_of(step, kind.path), "apiGatewayManaged", &json!(true)).await?;
        }
        Ok(all)
    }
}

/// What is no longer overridden becomes what it was before.
async fn apply(step: &Step<'_>, old: &Value, new: &Value) -> Result<(), Error> {
    let [old, new] = [old, new].map(|all| ApiGatewayManagedOverrides::KIND.members(all));
    let before = step.attribute("Before");
    for (part, key, kind) in PARTS {
        let mut wanted = only(&before[part], &old[part]);
        members(&new[part]).for_each(|(name, value)| wanted[name] = value.clone());
        let path = format!("{}/{}", path_of(step, kind.path), segment(text(&before[part][key])));
        kind.apply(step, &path, &old[part], &wanted).await?;
    }
    Ok(())
}
