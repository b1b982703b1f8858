//! The resource types: a folder for each service, and a file for each type that needs code.

mod apigateway;
mod apigatewayv2;
mod cloudformation;
mod services;
pub(crate) mod tags;
mod turnpike;

use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use crate::Stacks;
use crate::handler::ResourceType;
use crate::plan::{Action, Change};
use turnpike_control::wire::Error;

pub(crate) use services::{ask_outside, check_outside, secret_value};

fn all() -> impl Iterator<Item = &'static ResourceType> {
    [
        apigateway::TYPES,
        apigatewayv2::TYPES,
        cloudformation::TYPES,
        services::TYPES,
        turnpike::TYPES,
    ]
    .into_iter()
    .flatten()
    .chain(services::direct_types())
}

/// The handler with this name, or else the first whose name is a pattern for it.
pub(crate) fn find(name: &str) -> Option<&'static ResourceType> {
    let covers = |row: &&ResourceType| {
        row.name.strip_suffix('*').is_some_and(|start| name.starts_with(start))
    };
    all()
        .find(|row| row.name == name)
        .or_else(|| all().find(covers).filter(|_| !services::is_of_no_service(name)))
}

/// Asks the services outside whether they can create the new resources that the cluster cannot
/// create. `declared` is the template's `Resources`. Returns the warnings of skipped resources.
pub(crate) fn examine<'a>(
    stacks: &'a Stacks,
    region: &'a str,
    changes: &'a [Change],
    declared: &'a Value,
) -> LocalBoxFuture<'a, Result<Vec<String>, Error>> {
    let added = changes.iter().filter(|change| change.action == Action::Add);
    let added: Vec<_> = added
        .map(|change| (change.logical_resource_id.as_str(), change.resource_type.as_str()))
        .filter(|(name, kind)| {
            find(kind).is_some_and(|row| row.name == "AWS::*")
                || services::needs_cloud_control(kind, &declared[name]["Properties"])
        })
        .collect();
    Box::pin(async move { services::examine(stacks, region, &added, declared).await })
}

#[cfg(test)]
mod tests {
    use crate::handler::Shape;

    #[test]
    fn the_properties_of_every_type_are_well_written() {
        for row in super::all() {
            assert!(Shape::parse(row.properties).is_some(), "{}", row.name);
        }
    }
}
