//! `AWS::ApiGateway::RestApi`. Its properties win over what its OpenAPI document says.

use serde_json::{Value, json};

use super::entity::{Entity, Key, Kind, Patch, Update, call_once, document, take};
use crate::client::Request;
use crate::handler::Step;
use crate::plan::changed;
use crate::template::{items, members, text};
use turnpike_control::wire::Error;
use turnpike_model::json::pointer_segment;

pub(super) struct RestApi;

impl Entity for RestApi {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::RestApi",
        properties: "ApiKeySourceType BinaryMediaTypes:[text] Body:json BodyS3Location:{Bucket ETag
            Key Version} CloneFrom Description DisableExecuteApiEndpoint:bool
            EndpointAccessMode EndpointConfiguration:{IpAddressType Types:[text]
            VpcEndpointIds:[text]} FailOnWarnings:bool MinimumCompressionSize:int Mode
            Name Parameters:<text> Policy:json SecurityPolicy Tags:tags Version",
        attributes: "RestApiId RootResourceId",
        path: "/restapis",
        key: Key::Chosen("restapis"),
        generated: "name",
        renamed: &[("ApiKeySourceType", "apiKeySource"), ("RestApiId", "id")],
        unsent: &["Body", "BodyS3Location", "FailOnWarnings", "Mode"],
        unread: &["CloneFrom"],
        sent,
        shown,
        update: Update::Patch(patch),
        ..Kind::USUAL
    };

    async fn make(step: &Step<'_>) -> Result<(), Error> {
        Self::KIND.create(step).await?;
        import(step, mode(step)).await
    }

    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        Self::KIND.update(step, old).await?;
        let changes = changed(old, &step.properties);
        let uncovers = |name: &&str| {
            *name == "BinaryMediaTypes" || *name != "Tags" && step.properties[name].is_null()
        };
        if changes.contains("Version") {
            set_version(step, "before").await?;
        }
        let of_import = ["Body", "BodyS3Location", "Mode", "Parameters"];
        if of_import.iter().any(|name| changes.contains(name)) {
            import(step, mode(step)).await?;
        } else if changes.iter().any(uncovers) {
            // What a property no longer says, the document may.
            import(step, "merge").await?;
        }
        Ok(())
    }
}

fn mode<'a>(step: &'a Step<'_>) -> &'a str {
    step.properties["Mode"].as_str().unwrap_or("overwrite")
}

async fn import(step: &Step<'_>, mode: &str) -> Result<(), Error> {
    let Some(body) = document(step).await? else { return Ok(()) };
    let request = members(&step.properties["Parameters"])
        .fold(Request::new("PUT", RestApi::KIND.place(step)), |all, (name, value)| {
            all.query(name, value)
        })
        .query("mode", &mode.into())
        .query("failonwarnings", &step.properties["FailOnWarnings"]);
    call_once(step, request.body(body)).await?;
    if !step.text("Version").is_empty() {
        set_version(step, "after").await?;
    }
    RestApi::KIND.reassert(step, &RestApi::KIND.members(&step.properties)).await
}

/// Only an import changes the version. `when` tells two such calls apart in the journal.
async fn set_version(step: &Step<'_>, when: &str) -> Result<(), Error> {
    let body =
        json!({"swagger": "2.0", "info": {"version": step.properties["Version"]}, "paths": {}});
    let request = Request::new("PUT", RestApi::KIND.place(step));
    step.change(request.header(&format!("x-turnpike-{when}"), "import").json(&body)).await
}

fn sent(api: &mut Value) {
    if let Some(kind) = take(api, "parameters").get("endpointConfigurationTypes")
        && api["endpointConfiguration"]["types"].is_null()
    {
        api["endpointConfiguration"]["types"] = json!([kind]);
    }
    if let Some(types) = api.get_mut("binaryMediaTypes") {
        *types = items(types).iter().map(media_type).collect();
    }
    if api["description"] == "" {
        take(api, "description");
    }
}

/// Templates may write its slash as patches do.
fn media_type(written: &Value) -> Value {
    text(written).replace("~1", "/").into()
}

fn shown(api: &mut Value, properties: &Value) {
    // Its quotes are escaped once more.
    api["policy"] =
        serde_json::from_str(&format!("\"{}\"", text(&api["policy"]))).unwrap_or_default();
    // Others may be the document's.
    let is_there =
        |written: &&Value| items(&api["binaryMediaTypes"]).contains(&media_type(written));
    api["binaryMediaTypes"] =
        items(&properties["BinaryMediaTypes"]).iter().filter(is_there).cloned().collect();
}

fn patch(patch: &mut Patch<'_>) {
    patch.replace("name= description apiKeySource=HEADER disableExecuteApiEndpoint policy");
    patch.replace("minimumCompressionSize securityPolicy endpointAccessMode=BASIC");
    patch.replace("endpointConfiguration/types/0=EDGE");
    if let Some((_, new)) = patch.change("endpointConfiguration") {
        let usual = json!(if new["types"][0] == "PRIVATE" { "dualstack" } else { "ipv4" });
        let kind = new.get("ipAddressType").unwrap_or(&usual);
        patch.push("replace", "endpointConfiguration/ipAddressType", kind);
    }
    patch.values("endpointConfiguration/vpcEndpointIds");
    let Some((old, new)) = patch.change("binaryMediaTypes") else { return };
    for (op, types) in [("remove", old), ("add", new)] {
        for one in items(types) {
            patch.push(
                op,
                &format!("binaryMediaTypes/{}", pointer_segment(text(one))),
                &Value::Null,
            );
        }
    }
}
