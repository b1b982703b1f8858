//! `AWS::IAM::Role`.

use serde_json::{Value, json};

use super::get;
use super::holder::Holder;
use crate::handler::{Handler, Step};
use crate::resources::services::calls::{Part, dismantle, update};
use crate::resources::services::properties::{name, or_defaults, pick, set_attributes, written};
use turnpike_control::wire::Error;

const TRUST: &str = "AssumeRolePolicyDocument";

pub(crate) struct Role;

impl Handler for Role {
    const NAME: &str = "AWS::IAM::Role";
    const PROPERTIES: &str = "AssumeRolePolicyDocument!:json Description ManagedPolicyArns:[text] \
        MaxSessionDuration:int Path^ PermissionsBoundary Policies:[{PolicyDocument!:json \
        PolicyName!}] RoleName^ Tags:tags";
    const ATTRIBUTES: &str = "Arn RoleId";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let mut input = pick(&step.properties, "Description MaxSessionDuration");
        input[TRUST] = written(&step.properties[TRUST]).into();
        Holder::create(step, name(step, "RoleName", 64), input).await?;
        let found = get(step, Holder::of(step).call("GetRole", json!({}))).await?;
        set_attributes(step, &found["Role"], "RoleId");
        update(step, &Value::Null, Holder::policies).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        dismantle(step, Holder::policies, Holder::of(step).call("DeleteRole", json!({})).into())
            .await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        Holder::of(step).read(step).await.map(Some)
    }
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let role = Holder::of(step);
    let settings = or_defaults(properties, &json!({"Description": "", "MaxSessionDuration": 3600}));
    let trust = json!({"PolicyDocument": written(&properties[TRUST])});
    let mut parts = role.settings(properties);
    parts.push(Part::always(role.call("UpdateRole", settings)));
    parts.push(Part::always(role.call("UpdateAssumeRolePolicy", trust)));
    parts.extend(Holder::policies(step, properties));
    parts
}
