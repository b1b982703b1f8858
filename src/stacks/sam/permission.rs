//! How an API reaches functions: their URIs, and the permissions to invoke them.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::{Value, json};

use crate::error::Result;
use crate::event::{ANY, Event};
use crate::expansion::Expansion;
use crate::json::{is_alphanumeric, reference};
use crate::resource::Resource;
use crate::{policies, python};

/// The partition, left to CloudFormation to fill in.
pub(crate) const PARTITION: &str = "${AWS::Partition}";

/// The URI that invokes a function, whose ARN is the `variable` of an `Fn::Sub`.
pub(crate) fn invocation(partition: &str, variable: &str, function: &Value) -> Value {
    let path = format!("2015-03-31/functions/${{{variable}}}/invocations");
    let uri = format!("arn:{partition}:apigateway:${{AWS::Region}}:lambda:path/{path}");
    json!({"Fn::Sub": [uri, {variable: function}]})
}

/// The ARN of a part of an API, for `Fn::Sub`.
pub(crate) fn source_arn(partition: &str, part: &str) -> String {
    format!("arn:{partition}:execute-api:${{AWS::Region}}:${{AWS::AccountId}}:{part}")
}

/// A permission for API Gateway. `source` is the argument of an `Fn::Sub`.
pub(crate) fn grant(owner: &Resource, function: &Value, source: &Value) -> Value {
    let properties = json!({
        "Action": "lambda:InvokeFunction",
        "FunctionName": function,
        "Principal": "apigateway.amazonaws.com",
        "SourceArn": {"Fn::Sub": source},
    });
    owner.part("Lambda::Permission", properties)
}

/// The permission for the authorizers of an API.
pub(crate) fn for_authorizer(api: &Resource, partition: &str, function: &Value) -> Value {
    let arn = source_arn(partition, "${__ApiId__}/authorizers/*");
    grant(api, function, &json!([arn, {"__ApiId__": reference(&api.id)}]))
}

/// Lets a REST API with the properties `api` invoke the owner of an event.
pub(crate) fn for_rest_event(event: &Event<'_>, api: &Value, out: &mut Expansion) -> Result {
    let Event { owner, id, target, .. } = event;
    if !owner.is_function() {
        let id = format!("{}{id}", owner.id);
        return policies::starter(owner, &id, "apigateway", target, out).map(drop);
    }
    let suffix = match api["StageName"].as_str() {
        Some(name) if is_alphanumeric(name) => name.to_owned(),
        Some(_) => python::suffix(&api["StageName"]),
        None => "Stage".into(),
    };
    for_event(event, &out.partition.clone(), &suffix, out)
}

/// Adds the permission for an event, in every stage. `suffix` ends its logical ID.
pub(crate) fn for_event(
    event: &Event<'_>,
    partition: &str,
    suffix: &str,
    out: &mut Expansion,
) -> Result {
    let method = if event.key() == ANY { "*".into() } else { event.method.to_uppercase() };
    let path = match event.path() {
        "$default" => "",
        "/" => "/",
        path => path.strip_suffix('/').unwrap_or(path),
    };
    let part = format!("${{__ApiId__}}/${{__Stage__}}/{method}{}", wildcards(path));
    let variables = json!({"__ApiId__": event.api_reference, "__Stage__": "*"});
    let source = json!([source_arn(partition, &part), variables]);
    let id = format!("{}{}Permission{suffix}", event.owner.id, event.id);
    out.add(event.owner, &id, grant(event.owner, &reference(&event.target), &source))
}

/// A path with `*` for each variable.
pub(crate) fn wildcards(path: &str) -> String {
    static VARIABLE: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\{[A-Za-z0-9._-]+\+?\}").expect("the pattern is valid"));
    VARIABLE.replace_all(path, "*").into_owned()
}
