//! `AWS::SSM::Parameter`.

use serde_json::{Value, json};

use super::calls::{Part, listed_tags, update};
use super::properties::{item_with, merged, pick, refusal, refuse, set_attributes, shown};
use crate::Stacks;
use crate::client::{Request, json_call};
use crate::handler::{Declared, Handler, Step};
use crate::resources::tags;
use crate::template::{UNKNOWN, scalar, text};
use turnpike_control::wire::{Error, tag_list};

pub(crate) struct Parameter;

impl Handler for Parameter {
    const NAME: &str = "AWS::SSM::Parameter";
    const PROPERTIES: &str = "AllowedPattern DataType Description Name^ Policies Tags:<text> Tier \
        Type! Value!";
    const ATTRIBUTES: &str = "Arn Type Value";

    fn check(_: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        match text(&declared.properties["Type"]) {
            "String" | "StringList" | UNKNOWN => refuse(declared, "DataType=text Policies=[]"),
            _ => Err(refusal(declared, "Type must be String or StringList")),
        }
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        // AWS's format, without the stack's name, which may begin with a reserved prefix.
        let generated = || format!("CFN-{}-{:.12}", step.name, step.token("name").to_uppercase());
        let name = scalar(&step.properties["Name"]).unwrap_or_else(generated);
        let input = json!({"Name": name, "Tags": tag_list(&tags::of(&step.properties))});
        step.change(call("PutParameter", &merged(input, &pick(&step.properties, MEMBERS)))).await?;
        let resource = format!("parameter/{}", name.trim_start_matches('/'));
        step.set("Arn", step.arn("ssm", &resource));
        set_attributes(step, &step.properties, "Type Value");
        step.made(name);
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        set_attributes(step, &step.properties, "Type Value");
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call("DeleteParameter", &json!({"Name": step.id()}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let filter = json!({"ParameterFilters": [{"Key": "Name", "Values": [step.id()]}]});
        let found = step.read(call("DescribeParameters", &filter)).await?;
        let parameter = item_with(&found["Parameters"], "Name", &step.id())?;
        let mut actual = shown(&parameter, "AllowedPattern Description Type");
        let found = step.read(call("GetParameters", &json!({"Names": [step.id()]}))).await?;
        actual["Value"] = found["Parameters"][0]["Value"].clone();
        let found = step.read(tagging(step, "ListTagsForResource", json!({}))).await?;
        actual["Tags"] = json!(tags::of(&json!({"Tags": found["TagList"]})));
        Ok(Some(actual))
    }
}

/// The properties that `PutParameter` takes as they are.
const MEMBERS: &str = "AllowedPattern Description Tier Type Value";

fn call(action: &str, input: &Value) -> Request {
    json_call("ssm", &format!("AmazonSSM.{action}"), input)
}

fn tagging(step: &Step<'_>, action: &str, input: Value) -> Request {
    call(action, &merged(input, &json!({"ResourceType": "Parameter", "ResourceId": step.id()})))
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let input =
        json!({"Name": step.id(), "Overwrite": true, "AllowedPattern": "", "Description": ""});
    let mut parts =
        vec![Part::always(call("PutParameter", &merged(input, &pick(properties, MEMBERS))))];
    let of_resource = |action: &str, input| tagging(step, action, input).into();
    parts.extend(listed_tags(
        properties,
        ["AddTagsToResource", "RemoveTagsFromResource"],
        &of_resource,
    ));
    parts
}
