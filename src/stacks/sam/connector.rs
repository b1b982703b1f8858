//! `AWS::Serverless::Connector`: the policy that lets one resource read or write another.

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, attribute, children, named, reference};
use crate::resource::{Resource, check};
use crate::{python, tables};

/// The connectors in the attribute `Connectors` of the resource `source`.
pub(crate) fn embedded(source: &str, connectors: &Value) -> Result<Vec<Resource>> {
    check(connectors, "Connectors", "")?;
    let read = |(name, given): (&String, &Value)| {
        let mut connector = Resource::new(&format!("{source}{name}"), "Connector", given.clone())?;
        let mut end = connector.properties.remove("SourceReference");
        check(&end, "SourceReference", "")?;
        end.put("Id", source);
        connector.properties.put("Source", end);
        Ok(connector)
    };
    connectors.members().map(read).collect()
}

/// Adds a policy for each destination. All other resources are expanded already.
pub(crate) fn expand(connector: &Resource, out: &mut Expansion) -> Result {
    connector.check(&["Source:m! Destination:ml! Permissions:l!"])?;
    let given = &connector.properties;
    let destinations = given["Destination"].items();
    if destinations.is_empty() {
        refuse!("'Destination' cannot be an empty list");
    }
    for (index, destination) in destinations.iter().enumerate() {
        out.spend(given["Permissions"].size())?;
        let source = end(&given["Source"], destination, out)?;
        let destination = end(destination, &given["Source"], out)?;
        let (from, to) = (source["Type"].text(), destination["Type"].text());
        let profile = tables::connector_profile(from, to);
        let between = format!("connector from {from} to {to}");
        if profile.is_null() {
            refuse!("Unable to create {between}; it's not supported or the template is invalid.");
        }
        let grants = grants(&profile, given["Permissions"].items(), &between)?;
        let ends = json!({"Source": source, "Destination": destination});
        let (name, kind, properties) = policy(&profile, grants, &ends)?;
        let mut id = format!("{}{name}", connector.id);
        if destinations.len() > 1 {
            id += &format!("Destination{index}");
        }
        let mut policy = connector.main(kind, properties);
        let about = policy.at("Metadata").at("aws:sam:connectors").at(&connector.id);
        for (name, end) in ends.members() {
            about.at(name).copy(end, "GivenType>Type");
        }
        out.add(connector, &id, policy)?;
        wait_for(&id, profile["waits"].text(), &ends, out)?;
    }
    Ok(())
}

/// All that is known of one end: what the connector says, and what follows from its `Id`.
fn end(given: &Value, other: &Value, out: &Expansion) -> Result<Value> {
    let mut end = json!({});
    if let Some(id) = given["Id"].as_str() {
        let Some(resource) = out.resources.get(id).filter(|it| it.is_object()) else {
            refuse!("Unable to find resource with logical ID '{id}'.");
        };
        let mut facts = tables::connector_end(resource["Type"].text());
        for fact in children(&mut facts).filter(|fact| fact.is_function()) {
            let name = fact["Fn::GetAtt"][1].as_str();
            *fact = name.map_or_else(|| reference(id), |name| attribute(id, name));
        }
        end.copy(&facts, "Arn Name Qualifier Url>QueueUrl Id>ResourceId");
        end.copy(resource, "Type Type>GivenType");
        end.put("GivenType", out.types.get(id).cloned());
        // A rule has a role for each of its targets.
        let targets = resource["Properties"]["Targets"].items();
        out.spend(targets.len())?;
        let target = targets.iter().find(|target| is_end(&target["Arn"], other));
        let role =
            target.map_or(&resource["Properties"][facts["Role"].text()], |it| &it["RoleArn"]);
        end.put("RoleName", named(role).map(reference));
    } else if !given["Type"].is_string() {
        refuse!("'Type' is missing or not a string.");
    } else {
        end.copy(given, "Type>GivenType");
    }
    end.copy(given, "Id Type Arn Name Qualifier QueueUrl ResourceId RoleName");
    let plain = match end["Type"].text() {
        "AWS::Serverless::Function" => "AWS::Lambda::Function",
        "AWS::Serverless::Api" => "AWS::ApiGateway::RestApi",
        "AWS::Serverless::HttpApi" | "AWS::Serverless::WebSocketApi" => "AWS::ApiGatewayV2::Api",
        "AWS::Serverless::SimpleTable" => "AWS::DynamoDB::Table",
        "AWS::Serverless::StateMachine" => "AWS::StepFunctions::StateMachine",
        "AWS::Serverless::GraphQLApi" => "AWS::AppSync::GraphQLApi",
        plain => plain,
    };
    end.put("Type", plain.to_owned());
    out.spend(end.size()).map(|()| end)
}

fn is_end(arn: &Value, end: &Value) -> bool {
    named(arn).is_some_and(|id| end["Id"] == id) || (arn.is_set() && *arn == end["Arn"])
}

/// The list of what the profile grants for these permissions.
fn grants(profile: &Value, permissions: &[Value], between: &str) -> Result<Value> {
    let all = &profile["grants"];
    let unsupported = format!("Unsupported 'Permissions' provided for {between}; valid");
    let values = python::commas(all.members().map(|(name, _)| name.clone()));
    if permissions.is_empty() {
        refuse!("'Permissions' cannot be empty; valid values are: {values}.");
    }
    if permissions.iter().any(|name| all.get(name.text()).is_none()) {
        refuse!("{unsupported} values are: {values}.");
    }
    let sum = |names: &[Value]| {
        let mut names: Vec<_> = names.iter().map(Json::text).collect();
        names.sort_unstable();
        names.join(" + ")
    };
    let sums: Vec<_> = profile["together"].items().iter().map(|it| sum(it.items())).collect();
    if !sums.is_empty() && !sums.contains(&sum(permissions)) {
        refuse!("{unsupported} combinations are: {}.", sums.join(", "));
    }
    let chosen = all.members().filter(|(name, _)| permissions.iter().any(|it| it == *name));
    Ok(chosen.flat_map(|(_, grant)| grant.items()).cloned().collect())
}

/// The end of the policy's logical ID, its type, and its properties.
fn policy(
    profile: &Value,
    mut grants: Value,
    ends: &Value,
) -> Result<(&'static str, &'static str, Value)> {
    fill(&mut grants, ends)?;
    let (name, kind, key, fact, noun) = match profile["kind"].text() {
        "SQS_QUEUE_POLICY" => {
            ("QueuePolicy", "SQS::QueuePolicy", "Queues", "QueueUrl", "SQS queue URL")
        }
        "SNS_TOPIC_POLICY" => ("TopicPolicy", "SNS::TopicPolicy", "Topics", "Arn", "SNS topic ARN"),
        "LAMBDA_PERMISSION" => (
            "WriteLambdaPermission",
            "Lambda::Permission",
            "FunctionName",
            "Arn",
            "Lambda function ARN",
        ),
        _ => ("Policy", "IAM::ManagedPolicy", "Roles", "RoleName", "IAM role name"),
    };
    let holder = profile["holder"].text();
    let Some(held_by) = ends[holder].get(fact) else {
        refuse!("Unable to get {noun} from '{holder}' resource.");
    };
    if key == "FunctionName" {
        let mut permission = grants[0].clone();
        permission.put(key, held_by.clone());
        return Ok((name, kind, permission));
    }
    let document = json!({"Version": "2012-10-17", "Statement": grants});
    Ok((name, kind, json!({"PolicyDocument": document, key: [held_by]})))
}

/// Fills in a profile's placeholders, such as `%{Source.Arn}`.
fn fill(part: &mut Value, ends: &Value) -> Result {
    let Some(pattern) = part.as_str() else {
        return children(part).try_for_each(|child| fill(child, ends));
    };
    let (mut text, mut variables) = (pattern.to_owned(), Value::Null);
    let names = pattern.split("%{").skip(1).filter_map(|it| it.split_once('}')?.0.split_once('.'));
    for (end, fact) in names {
        let Some(value) = ends[end].get(fact) else { refuse!("{end}.{fact} is missing.") };
        let placeholder = format!("%{{{end}.{fact}}}");
        if text == placeholder {
            *part = value.clone();
            return Ok(());
        }
        text = text.replace(&placeholder, &format!("${{{end}{fact}}}"));
        variables.put(&format!("{end}{fact}"), value.clone());
    }
    if variables.is_set() {
        *part = json!({"Fn::Sub": [text, variables]});
    } else if text.contains("${") {
        *part = json!({"Fn::Sub": text});
    }
    Ok(())
}

/// Makes what can't be created without the policy depend on it.
fn wait_for(policy: &str, who: &str, ends: &Value, out: &mut Expansion) -> Result {
    let Some(resources) = out.resources.as_object_mut().filter(|_| !who.is_empty()) else {
        return Ok(());
    };
    let mut work = resources.len();
    for (id, resource) in resources {
        let joins = |key: &str, end: &str| is_end(&resource["Properties"][key], &ends[end]);
        let waits = match who {
            "SOURCE" => ends["Source"]["Id"] == *id,
            _ => {
                resource["Type"] == "AWS::Lambda::EventSourceMapping"
                    && joins("FunctionName", "Destination")
                    && joins("EventSourceArn", "Source")
            }
        };
        if waits {
            resource.at("DependsOn").push(policy.into());
            work += policy.len();
        }
    }
    out.spend(work)
}
