//! Where the outcomes of asynchronous invocations go: `DeadLetterQueue` and `EventInvokeConfig`.

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, attribute, is_no_value, reference};
use crate::policies::{allow, inline};
use crate::python;
use crate::resource::{Resource, check};

/// The types of destinations, each with the action that sends to it.
const ACTIONS: [(&str, &str); 5] = [
    ("SQS", "sqs:SendMessage"),
    ("SNS", "sns:publish"),
    ("EventBridge", "events:PutEvents"),
    ("Lambda", "lambda:InvokeFunction"),
    ("S3Bucket", "s3:PutObject"),
];

/// Adds the configuration, and returns the inline policies that the role needs for it.
pub(super) fn expand(
    function: &Resource,
    alias: Option<&str>,
    out: &mut Expansion,
) -> Result<Vec<Value>> {
    let mut policies = Vec::from_iter(dead_letters(&function.properties["DeadLetterQueue"])?);
    let given = out.resolve(&function.properties["EventInvokeConfig"])?;
    if !given.is_set() {
        return Ok(policies);
    }
    check(
        &given["DestinationConfig"],
        "EventInvokeConfig.DestinationConfig",
        "OnSuccess:m OnFailure:m",
    )?;
    let id = format!("{}EventInvokeConfig", function.id);
    let name = reference(&function.id);
    let mut config = json!({"DestinationConfig": {}, "FunctionName": name, "Qualifier": "$LATEST"});
    config.copy(&given, "MaximumEventAgeInSeconds MaximumRetryAttempts");
    config.put("Qualifier", alias.map(|id| out.resources[id]["Properties"]["Name"].clone()));
    for outcome in ["OnSuccess", "OnFailure"] {
        let given = &given["DestinationConfig"][outcome];
        if given.is_null() {
            continue;
        }
        let kind = python::display(&given["Type"]);
        let Some((_, action)) = ACTIONS.into_iter().find(|it| it.0 == kind) else {
            refuse!("'Type: {kind}' must be one of {}", python::list(ACTIONS.map(|it| it.0)));
        };
        let arn = destination(function, &id, outcome, given, out)?;
        let name = format!("{id}{outcome}{}Policy", kind.trim_end_matches("Bucket"));
        policies.push(inline(&name, action, &arn));
        config.at("DestinationConfig").at(outcome).put("Destination", arn);
    }
    let mut config = function.part("Lambda::EventInvokeConfig", config);
    config.put("DependsOn", alias.map(|id| vec![id]));
    out.add(function, &id, config).map(|()| policies)
}

fn dead_letters(queue: &Value) -> Result<Option<Value>> {
    let action = match queue["Type"].text() {
        _ if !queue.is_set() => return Ok(None),
        _ if !queue["Type"].is_set() || !queue["TargetArn"].is_set() => {
            refuse!("'DeadLetterQueue' requires Type and TargetArn properties to be specified.")
        }
        "SQS" => "sqs:SendMessage",
        "SNS" => "sns:Publish",
        _ => refuse!("'DeadLetterQueue' requires Type of ['SQS', 'SNS']"),
    };
    let statement = allow(action, &queue["TargetArn"]);
    let document = json!({"Version": "2012-10-17", "Statement": [statement]});
    Ok(Some(json!({"PolicyName": "DeadLetterQueuePolicy", "PolicyDocument": document})))
}

/// The ARN to send to. A queue or topic is made where the template names none.
fn destination(
    function: &Resource,
    config: &str,
    outcome: &str,
    given: &Value,
    out: &mut Expansion,
) -> Result<Value> {
    let named = &given["Destination"];
    let (condition, otherwise) = match named["Fn::If"].items() {
        [condition, yes, no] if is_no_value(yes) => (Some(condition.text().to_owned()), no),
        [condition, yes, no] if is_no_value(no) => {
            (Some(out.not(condition.text(), &python::suffix(&config.into()))), yes)
        }
        _ if named.is_null() => (None, named),
        _ => return Ok(named.clone()),
    };
    let (kind, noun) = match given["Type"].text() {
        "SQS" => ("SQS::Queue", "Queue"),
        "SNS" => ("SNS::Topic", "Topic"),
        _ => refuse!("Destination is required if Type is not ['SQS', 'SNS']"),
    };
    let id = format!("{config}{outcome}{noun}");
    let mut arn = if noun == "Queue" { attribute(&id, "Arn") } else { reference(&id) };
    let mut made = function.part(kind, json!({}));
    made.at("Properties").put("Tags", function.propagated_tags());
    if let Some(mut condition) = condition {
        arn = json!({"Fn::If": [condition, arn, otherwise]});
        if let Some(own) = function.attributes["Condition"].as_str() {
            let both = json!({"Fn::And": [{"Condition": own}, {"Condition": condition}]});
            condition = format!("{own}AND{condition}{}", python::suffix(&json!(function.id)));
            out.conditions.put(&condition, both);
        }
        made.put("Condition", condition);
    }
    out.name(function, &format!("Destination{noun}"), &id);
    out.add(function, &id, made).map(|()| arn)
}
