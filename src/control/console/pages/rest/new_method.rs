//! The forms that make a whole method in several calls, so that it works at once.

use super::of_method;
use crate::pages::backend::{self, Functions, MOCK, VERBS};
use crate::pages::prelude::*;

/// The types of integrations, for people.
pub(super) const TYPES: &str = "HTTP_PROXY=HTTP proxy|AWS_PROXY=Lambda \
                                function|MOCK=Mock|HTTP=HTTP with mappings|AWS=AWS service";

/// Creates a method of a resource.
pub(super) fn form(resource: &Value, functions: Functions) -> Form {
    let (path, known) = (resource.str("path"), resource["resourceMethods"].clone());
    let parts = path.split('/').filter(|part| part.starts_with('{'));
    let declared: Value = parts
        .map(|it| (format!("method.request.path.{}", it.trim_matches(['{', '+', '}'])), true))
        .collect();
    Form::new("method", "Create method", &of_method("PutMethod PUT ~"))
        .about(&format!("Resource: {path}"))
        .fields(vec![Choice.of("httpMethod", "Method type").among(VERBS)])
        .fields(fields(&functions))
        .plan(move |call| {
            let mut method =
                json!({"httpMethod": call.input["httpMethod"], "authorizationType": "NONE"});
            if declared != json!({}) {
                method["requestParameters"] = declared.clone();
            }
            let rest = integrate(&method, call.input, &functions)?;
            // An attempt whose integration was refused has left the method.
            let left = known.get(method.str("httpMethod"));
            if left.is_some_and(|it| it["methodIntegration"].is_null()) {
                return Ok(rest);
            }
            Ok([vec![Call::new(&call.operation, method)], rest].concat())
        })
        .then("./{httpMethod}/test")
}

/// Gives a method a new integration.
pub(super) fn replacement(method: &Value, functions: Functions) -> Form {
    let form = match method["methodIntegration"].is_null() {
        true => Form::new("replace", "Create integration", ""),
        false => Form::new("replace", "Replace integration", "")
            .about("This deletes the current integration, including its mappings and responses.")
            .confirm(method.str("httpMethod")),
    };
    let method = method.clone();
    form.fields(fields(&functions)).plan(move |call| integrate(&method, call.input, &functions))
}

fn fields(functions: &Functions) -> Vec<Field> {
    vec![
        Choice
            .of("type", "Integration type")
            .among(TYPES)
            .hint("The kind of backend that handles requests. A mock needs no backend."),
        Line.of("uri", "Endpoint URL")
            .required()
            .when("type", "HTTP_PROXY|HTTP|AWS")
            .hint("Such as https://example.com/pets/{id}, or the ARN of an AWS service action."),
        Choice
            .of("integrationHttpMethod", "Integration method")
            .among("=Same as the method type")
            .among(VERBS)
            .when("type", "HTTP_PROXY|HTTP|AWS"),
        Line.of("credentials", "Execution role").when("type", "AWS"),
        functions.field("function").when("type", "AWS_PROXY"),
        backend::answer().when("type", "MOCK"),
    ]
}

/// The calls that give a method the integration that [`fields`] describe.
fn integrate(method: &Value, mut input: Value, functions: &Functions) -> Result<Vec<Call>> {
    let (verb, kind, mut further) = (&method["httpMethod"], input.text("type"), Vec::new());
    let status = json!({"httpMethod": verb, "statusCode": "200"});
    let mut response = status.clone();
    match kind.as_str() {
        "MOCK" => {
            input["requestTemplates"] = json!({"application/json": MOCK});
            response["responseTemplates"] =
                json!({"application/json": take(&mut input, "answer").str("")});
        }
        "AWS_PROXY" => {
            input["uri"] = take(&mut input, "function");
            input["integrationHttpMethod"] = "POST".into();
            further.extend(functions.connect(&mut input["uri"])?);
        }
        _ if input["integrationHttpMethod"].is_null() => {
            input["integrationHttpMethod"] = verb.clone()
        }
        _ => {}
    }
    for (source, _) in method.entries("requestParameters") {
        let name = source.trim_start_matches("method.request.path.");
        if input.str("uri").contains(&format!("{{{name}}}")) {
            input["requestParameters"][format!("integration.request.path.{name}")] = json!(source);
        }
    }
    if !kind.ends_with("_PROXY") {
        let is_declared = !method.at("methodResponses/200").is_null();
        further.extend(responses(status, response).into_iter().skip(is_declared.into()));
    }
    Ok([vec![integration(input)], further].concat())
}

fn integration(input: Value) -> Call {
    Call::new(&of_method("PutIntegration PUT ~/integration"), input)
}

fn responses(declared: Value, mapped: Value) -> Vec<Call> {
    let declare = of_method("PutMethodResponse PUT ~/responses/{statusCode}");
    let map = of_method("PutIntegrationResponse PUT ~/integration/responses/{statusCode}");
    vec![Call::new(&declare, declared), Call::new(&map, mapped)]
}

/// Creates the method that answers the preflight requests for a resource.
pub(super) fn cors(resource: &Value) -> Form {
    let verbs =
        resource.entries("resourceMethods").into_iter().map(|(verb, _)| verb.replace("ANY", "*"));
    let verbs: Vec<_> = verbs.chain(["OPTIONS".to_owned()]).collect();
    Form::new("cors", "Enable CORS", &of_method("PutMethod PUT ~"))
        .about(
            "Adds an OPTIONS method for preflight requests. The other methods or their backends \
             must also return the Access-Control-Allow-Origin header.",
        )
        .fields(vec![
            Line.of("Origin", "Allowed origin").required().preset("*"),
            Line.of("Methods", "Allowed methods").required().preset(verbs.join(",")),
            Line.of("Headers", "Allowed headers").preset("Content-Type,Authorization,X-Api-Key"),
        ])
        .plan(|call| {
            let mut declared = json!({"statusCode": "200"});
            let mut mapped = declared.clone();
            for (name, value) in call.input.entries("") {
                let name = format!("method.response.header.Access-Control-Allow-{name}");
                declared["responseParameters"][&name] = false.into();
                mapped["responseParameters"][&name] = format!("'{}'", value.str("")).into();
            }
            let method = Call::new(&call.operation, json!({"authorizationType": "NONE"}));
            let mock = json!({"type": "MOCK", "requestTemplates": {"application/json": MOCK}});
            let mut all = [vec![method, integration(mock)], responses(declared, mapped)].concat();
            all.iter_mut().for_each(|call| call.input["httpMethod"] = "OPTIONS".into());
            Ok(all)
        })
}
