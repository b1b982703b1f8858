//! `AWS::IAM::OIDCProvider`.

use serde_json::{Value, json};

use super::{call, get};
use crate::client::Request;
use crate::handler::{Handler, Step};
use crate::resources::services::calls::{Part, listed_tags, update};
use crate::resources::services::properties::{pick, shown};
use crate::template::items;
use turnpike_control::wire::Error;
use turnpike_model::iam::OpenIdProvider;

pub(crate) struct OidcProvider;

impl Handler for OidcProvider {
    const NAME: &str = "AWS::IAM::OIDCProvider";
    const PROPERTIES: &str = "ClientIdList:[text] Tags:tags ThumbprintList:[text] Url^";
    const ATTRIBUTES: &str = "Arn";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let mut input = pick(&step.properties, "Tags ThumbprintList Url");
        input["ClientIDList"] = step.properties["ClientIdList"].clone();
        step.change(call("CreateOpenIDConnectProvider", &input)).await?;
        let name = OpenIdProvider::name_of(step.text("Url"));
        step.made(step.context.stacks.control.iam.arn(OpenIdProvider::KIND, "/", name));
        step.set("Arn", step.id());
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(about(step, "Delete*", json!({}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let mut found = get(step, about(step, "Get*", json!({}))).await?;
        found["ClientIdList"] = found["ClientIDList"].take();
        Ok(Some(shown(&found, "ClientIdList Tags ThumbprintList")))
    }
}

/// A star in the action stands for `OpenIDConnectProvider`.
fn about(step: &Step<'_>, action: &str, mut input: Value) -> Request {
    input["OpenIDConnectProviderArn"] = step.id().into();
    call(&action.replace('*', "OpenIDConnectProvider"), &input)
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let of_resource = |action: &str, input| about(step, action, input).into();
    let mut parts = listed_tags(properties, ["Tag*", "Untag*"], &of_resource);
    for id in items(&properties["ClientIdList"]) {
        let with_id = |action| about(step, action, json!({"ClientID": id}));
        parts.push(Part::new(with_id("AddClientIDTo*"), with_id("RemoveClientIDFrom*")));
    }
    let thumbprints = json!({"ThumbprintList": items(&properties["ThumbprintList"])});
    parts.push(Part::always(about(step, "Update*Thumbprint", thumbprints)));
    parts
}
