//! Orders deployments after the methods and routes of their template.
//!
//! Many templates list only some of them in `DependsOn`. At AWS, that usually works because the
//! listed ones wait longest, for roles and functions. Here, those are created just as quickly.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::template::references::Graph;
use crate::template::text;

/// The types that take a snapshot of an API.
const DEPLOYMENTS: [&str; 2] = ["AWS::ApiGateway::Deployment", "AWS::ApiGatewayV2::Deployment"];
/// The types that a snapshot contains, and that may not be dependencies of other such types.
const PARTS: [&str; 5] = [
    "AWS::ApiGateway::GatewayResponse",
    "AWS::ApiGateway::Method",
    "AWS::ApiGatewayV2::IntegrationResponse",
    "AWS::ApiGatewayV2::Route",
    "AWS::ApiGatewayV2::RouteResponse",
];

/// Makes each deployment wait for all parts that wait for no deployment, which adds no cycle.
pub(super) fn order(graph: &Graph, resources: &Value) -> Graph {
    let of_types = |types: &'static [&'static str]| {
        graph.keys().filter(move |name| types.contains(&text(&resources[name.as_str()]["Type"])))
    };
    let mut late: BTreeSet<&String> = of_types(&DEPLOYMENTS).collect();
    let mut unvisited: Vec<&String> = late.iter().copied().collect();
    while let Some(visited) = unvisited.pop() {
        for (name, dependencies) in graph {
            if dependencies.contains(visited) && late.insert(name) {
                unvisited.push(name);
            }
        }
    }
    let mut ordered = graph.clone();
    for deployment in of_types(&DEPLOYMENTS) {
        let parts = of_types(&PARTS).filter(|part| !late.contains(part));
        ordered.entry(deployment.clone()).or_default().extend(parts.cloned());
    }
    ordered
}
