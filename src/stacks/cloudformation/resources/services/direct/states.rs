//! Step Functions: state machines, their versions and their aliases.

use serde_json::{Value, json};

use super::kind::{Api, IDENTITY, Kind, Listing, Subject, Tagging, resource_of};
use crate::plan::changed;
use crate::resources::services::calls::{Service, json_call};
use crate::resources::services::properties::{merged, or_defaults, pick, written};
use crate::template::{items, members, parse, text};
use turnpike_control::text_file;
use turnpike_control::wire::{Error, tag_list};
use turnpike_model::text::uncapitalized;

const API: Api = Api {
    service: Service { name: "states", actions: "states", setting: "AWS_ENDPOINT_URL_SFN" },
    encode: |action, input| json_call(&format!("AWSStepFunctions.{action}"), camel_case(&input)),
    passing: "",
};
const MACHINES: Listing = Listing {
    action: "ListStateMachines",
    token: ("nextToken", "nextToken"),
    items: "stateMachines",
    item: ("name", "stateMachineArn"),
    is_unique: true,
};
/// Maximum size of a definition, in bytes. Step Functions has the same limit.
const MAX_DEFINITION: usize = 1024 * 1024;
/// The note of a new alias's ARN.
const ALIAS: &str = "#Alias";

pub(super) const KINDS: &[Kind] = &[
    Kind {
        name: "AWS::StepFunctions::StateMachine",
        properties: "Definition:json DefinitionS3Location:{Bucket! Key! Version} DefinitionString \
            DefinitionSubstitutions:<json> EncryptionConfiguration:{KmsKeyId \
            KmsDataKeyReusePeriodSeconds:int Type} LoggingConfiguration:{Destinations:json \
            IncludeExecutionData:bool Level} RoleArn! StateMachineName^ StateMachineType^ \
            Tags:tags TracingConfiguration:{Enabled:bool}",
        naming: ("StateMachineName", 80),
        resource: |it| format!("stateMachine:{}", it.own_name()),
        key: |it| json!({"stateMachineArn": it.id()}),
        actions: ["CreateStateMachine", "DescribeStateMachine", "", "DeleteStateMachine"],
        returns: "Arn=stateMachineArn Name=name",
        lingers: true,
        drift: "RoleArn=roleArn StateMachineType=type",
        tagging: Some(&Tagging {
            set: |it, tags| {
                it.call("TagResource", json!({"resourceArn": it.id(), "tags": tag_list(tags)}))
            },
            unset: |it, keys| {
                it.call("UntagResource", json!({"resourceArn": it.id(), "tagKeys": keys}))
            },
        }),
        create: |it| Box::pin(create_machine(it)),
        update: |it, old| Box::pin(update_machine(it, old)),
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::StepFunctions::StateMachineVersion",
        properties: "Description^ StateMachineArn!^ StateMachineRevisionId^",
        resource: |it| resource_of(it.text("StateMachineArn")).to_owned(),
        key: |it| json!({"stateMachineVersionArn": it.id()}),
        actions: ["", "", "", "DeleteStateMachineVersion"],
        returns: "Arn",
        create: |it| Box::pin(publish(it)),
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::StepFunctions::StateMachineAlias",
        properties: "DeploymentPreference:{Alarms:json Interval:int Percentage:int \
            StateMachineVersionArn Type} Description Name^ \
            RoutingConfiguration:[{StateMachineVersionArn Weight:int}] StateMachineArn",
        naming: ("Name", 80),
        resource: |it| resource_of(&machine_of(&it.properties)).to_owned(),
        key: |it| json!({"stateMachineAliasArn": it.attribute(ALIAS)}),
        actions: [
            "CreateStateMachineAlias",
            "DescribeStateMachineAlias",
            "UpdateStateMachineAlias",
            "DeleteStateMachineAlias",
        ],
        settings: |all| {
            merged(pick(all, "Description"), &json!({"RoutingConfiguration": routes(all)}))
        },
        sticky: "Description",
        returns: "Ref=stateMachineAliasArn Arn=stateMachineAliasArn",
        drift: "Description=description",
        create: |it| {
            it.set(ALIAS, format!("{}:{}", machine_of(&it.properties), it.own_name()));
            Box::pin(it.create_named(merged(json!({"Name": it.own_name()}), &it.input())))
        },
        configure: |it, _| {
            if !matches!(text(&it.properties["DeploymentPreference"]["Type"]), "" | "ALL_AT_ONCE") {
                it.warn("Turnpike ignores gradual deployments: the alias switches immediately.");
            }
            Box::pin(async { Ok(()) })
        },
        ..Kind::of(&API)
    },
];

/// Converts the names of properties to the names that Step Functions uses.
fn camel_case(value: &Value) -> Value {
    match value {
        Value::Array(all) => all.iter().map(camel_case).collect(),
        Value::Object(all) => {
            all.iter().map(|(name, it)| (uncapitalized(name), camel_case(it))).collect()
        }
        other => other.clone(),
    }
}

/// The members that both the creation and the update take. An update keeps omitted members.
async fn settings(it: &Subject<'_>) -> Result<Value, Error> {
    let defaults = json!({
        "EncryptionConfiguration": {"Type": "AWS_OWNED_KEY"},
        "LoggingConfiguration": {"Level": "OFF"},
        "TracingConfiguration": {"Enabled": false},
        "RoleArn": null,
    });
    let definition = substituted(&source(it).await?, &it.properties["DefinitionSubstitutions"])?;
    it.warn_of_functions("Step Functions", &definition);
    Ok(merged(or_defaults(&it.properties, &defaults), &json!({"Definition": definition})))
}

/// The definition as JSON, before substitutions.
async fn source(it: &Subject<'_>) -> Result<String, Error> {
    let given = pick(&it.properties, "Definition DefinitionS3Location DefinitionString");
    let [(name, value)] = members(&given).collect::<Vec<_>>()[..] else {
        return Err(Error::validation(
            "Specify exactly one of Definition, DefinitionS3Location and DefinitionString.",
        ));
    };
    if name != "DefinitionS3Location" {
        return Ok(written(value));
    }
    let (bucket, key) = (text(&value["Bucket"]), text(&value["Key"]));
    let bytes = it.context.client.object(bucket, key, MAX_DEFINITION).await?;
    let invalid = |why: String| Error::validation(format!("s3://{bucket}/{key}: {why}"));
    let file = text_file::decode(&bytes).map_err(|why| invalid(why.to_string()))?;
    // A placeholder for a number is not valid JSON before its substitution.
    if file.trim_start().starts_with('{') {
        return Ok(file.into());
    }
    Ok(parse(&file).map_err(|why| invalid(why.to_string()))?.to_string())
}

/// Replaces each `${name}` that has a value. Values are not searched for further placeholders.
fn substituted(definition: &str, values: &Value) -> Result<String, Error> {
    let mut parts = definition.split("${");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('}').and_then(|(name, rest)| Some((values.get(name)?, rest))) {
            Some((value, rest)) => result.extend([written(value).as_str(), rest]),
            None => result.extend(["${", part]),
        }
        if result.len() > MAX_DEFINITION {
            return Err(Error::validation(format!(
                "The definition exceeds {MAX_DEFINITION} bytes after its substitutions."
            )));
        }
    }
    Ok(result)
}

async fn create_machine(it: &Subject<'_>) -> Result<(), Error> {
    let own = json!({"Name": it.own_name(), "Type": it.properties["StateMachineType"]});
    let input = merged(own, &settings(it).await?);
    it.set("StateMachineRevisionId", "INITIAL");
    it.create_listed((&MACHINES, json!({"maxResults": 1000})), input, "/stateMachineArn").await
}

async fn update_machine(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let input = settings(it).await?;
    if changed(old, &it.properties).iter().any(|name| *name != "Tags") {
        let response = it.about("UpdateStateMachine", input).change(it).await?;
        if let Some(revision) = response.get("revisionId") {
            it.set("StateMachineRevisionId", revision.clone());
        }
    }
    Ok(())
}

/// Publishing a revision again returns its existing version.
async fn publish(it: &Subject<'_>) -> Result<(), Error> {
    let revision = json!({"RevisionId": it.properties["StateMachineRevisionId"]});
    let input = merged(pick(&it.properties, "Description StateMachineArn"), &revision);
    let response = it.call("PublishStateMachineVersion", input).change(it).await?;
    it.made(text(&response["stateMachineVersionArn"]));
    it.set("Arn", it.id());
    it.set(IDENTITY, it.id());
    if it.is_shared()? && !it.text("Description").is_empty() {
        it.warn("This revision already has a version, which keeps its description.");
    }
    Ok(())
}

fn routes(properties: &Value) -> Value {
    match properties["DeploymentPreference"].get("StateMachineVersionArn") {
        Some(version) => json!([{"StateMachineVersionArn": version, "Weight": 100}]),
        None => properties["RoutingConfiguration"].clone(),
    }
}

/// The ARN of the state machine whose versions an alias routes to.
fn machine_of(properties: &Value) -> String {
    let routes = routes(properties);
    let version = items(&routes).first().map_or("", |it| text(&it["StateMachineVersionArn"]));
    version.rsplit_once(':').unwrap_or_default().0.to_owned()
}
