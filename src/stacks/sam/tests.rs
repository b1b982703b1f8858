//! The transform against the outputs of AWS's translator in `tests/sam/`, and against bad input.

use serde_json::{Map, Value, json};

use crate::json::{Json, children};
use crate::{Scope, transform};

/// Mutations of each template that transforms.
const MUTATIONS: usize = 100;

/// The output, or the message.
fn outcome(template: Value) -> Value {
    let scope = Scope { partition: "aws", region: "us-east-1", parameters: &Map::new() };
    transform(template, &scope).unwrap_or_else(|error| error.to_string().into())
}

/// Name, template and expected outcome.
fn cases() -> Vec<(String, Value, Value)> {
    let mut cases = Vec::new();
    for file in
        std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/sam")).unwrap()
    {
        let file = file.unwrap().path();
        if file.extension().is_some_and(|it| it == "expected") {
            let text = std::fs::read_to_string(&file).unwrap();
            for case in text.lines().collect::<Vec<_>>().chunks(3) {
                let name = format!("{} {}", file.file_stem().unwrap().display(), case[0]);
                cases.push((name, case[1].parse().unwrap(), case[2].parse().unwrap()));
            }
        }
    }
    assert!(!cases.is_empty());
    cases
}

fn difference(ours: &Value, theirs: &Value) -> Option<String> {
    if !ours.is_object() || !theirs.is_object() {
        return (ours != theirs).then(|| format!(": {ours} should be {theirs}"));
    }
    let mut keys = ours.members().chain(theirs.members()).map(|it| it.0);
    keys.find_map(|key| difference(&ours[key], &theirs[key]).map(|rest| format!("/{key}{rest}")))
}

#[test]
fn outputs_and_errors_are_those_of_the_translator() {
    let mut faults = Vec::new();
    for (name, template, expected) in cases() {
        let found = outcome(template);
        if found != expected {
            faults.push(format!("{name} {}", difference(&found, &expected).unwrap_or_default()));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

fn one(kind: &str, properties: Value) -> Value {
    json!({
        "Globals": {"Function": {"CodeUri": "s3://b/k", "Handler": "h", "Runtime": "r"}},
        "Resources": {"A": {"Type": format!("AWS::Serverless::{kind}"), "Properties": properties}},
    })
}

#[test]
fn what_is_not_supported_or_too_large_is_refused_in_words() {
    let many = |count, value: Value| {
        Value::from_iter((0..count).map(|n| (format!("A{n}"), value.clone())))
    };
    let long = "a".repeat(100_000);
    let function = one("Function", json!({}));
    let mut inherited = function.clone();
    inherited["Globals"]["Function"]["Description"] = json!(long);
    inherited["Resources"] = many(500, function["Resources"]["A"].clone());
    let mut filled =
        one("Api", json!({"StageName": "s", "Domain": {"Fn::Sub": "${P}".repeat(999)}}));
    filled["Parameters"]["P"]["Default"] = json!(long);
    let body = json!({"swagger": "2.0", "paths": many(500, json!({}))});
    let networks = json!({"ResourcePolicy": {"SourceVpcWhitelist": ["a"]}});
    let event =
        json!({"Type": "Api", "Properties": {"Path": "/", "Method": "get", "Auth": networks}});
    for (template, words) in [
        (one("GraphQLApi", json!({})), "not support AWS::Serverless::GraphQLApi"),
        (one("Function", json!({"Events": {"E": {"Type": "MSK"}}})), "events of type MSK"),
        (one("Function", json!({"DeploymentPreference": {"Type": "AllAtOnce"}})), "Alias"),
        (one("Function", json!({"Events": {"E": event}})), "begin with vpc-"),
        (one("Application", json!({"Location": {"ApplicationId": "a"}})), "Repository"),
        (one("Api", (0..200).fold(json!(1), |inner, _| vec![inner].into())), "levels deep"),
        (json!({"Resources": many(2001, json!({}))}), "resources and events"),
        (one("Api", json!({"StageName": "s", "Cors": long, "DefinitionBody": body})), "expands"),
        (inherited, "expands"),
        (filled, "expands"),
    ] {
        assert!(outcome(template).text().contains(words), "{words}");
    }
}

#[test]
fn always_deploy_follows_parameters() {
    let deployment = |always: bool, value: &str| {
        let parameters = &Map::from_iter([("P".into(), value.into())]);
        let template = one("Api", json!({"StageName": "s", "AlwaysDeploy": always}));
        let scope = Scope { partition: "aws", region: "us-east-1", parameters };
        transform(template, &scope).unwrap()["Resources"]["AsStage"].take()
    };
    assert_eq!(deployment(false, "a"), deployment(false, "b"));
    assert_ne!(deployment(true, "a"), deployment(true, "b"));
}

#[test]
fn departures_from_the_translator() {
    let event = json!({"Type": "HttpApi", "Properties": {"Path": "/{rest+}", "Method": "get"}});
    let greedy = outcome(one("Function", json!({"Events": {"E": event}})));
    let source = &greedy["Resources"]["AEPermission"]["Properties"]["SourceArn"];
    assert!(source["Fn::Sub"][0].text().ends_with("/GET/*"));

    let routes = json!({"a": {"FunctionArn": "f"}});
    let mut template =
        one("WebSocketApi", json!({"RouteSelectionExpression": "e", "Routes": routes}));
    template["Resources"]["A"]["Condition"] = json!("C");
    template["Transform"] = json!(["AWS::Serverless-2016-10-31", "Other"]);
    let found = outcome(template);
    assert_eq!(found["Transform"], json!(["Other"]));
    assert!(found["Resources"].members().all(|(_, resource)| resource["Condition"] == "C"));
}

/// Calls `visit` with a value and with all that it holds.
fn walk(value: &mut Value, visit: &mut impl FnMut(&mut Value)) {
    children(value).for_each(|child| walk(child, visit));
    visit(value);
}

#[test]
fn no_mutation_panics() {
    let odd = json!([null, true, 0, -1.5, "", "é{", "$", [], [[]], [null], {}, {"": null},
        {"Ref": []}, {"Fn::If": []}, {"Fn::If": [1, 2, 3]}, {"Fn::Sub": []}, {"Fn::GetAtt": "."}]);
    for (name, mut template, _) in cases().into_iter().filter(|case| case.2.is_object()) {
        let mut state = 26u64;
        let mut below = |end: usize| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (state >> 33) as usize % end
        };
        let mut parts = Vec::new();
        walk(&mut template, &mut |part| parts.push(part.clone()));
        for _ in 0..MUTATIONS {
            let mut mutant = template.clone();
            walk(&mut mutant, &mut |part| match below(parts.len()) {
                0 | 1 => *part = odd[below(odd.items().len())].clone(),
                2 => *part = parts[below(parts.len())].clone(),
                _ => {}
            });
            let survived = std::panic::catch_unwind(|| outcome(mutant.clone())).is_ok();
            assert!(survived, "{name}: {mutant}");
        }
    }
}
