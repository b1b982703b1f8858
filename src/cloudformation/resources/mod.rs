//! The resource types: a folder for each service, and a file for each type that needs code.

mod apigateway;
mod apigatewayv2;
mod cloudformation;
mod services;
mod tags;

use crate::handler::ResourceType;

fn all() -> impl Iterator<Item = &'static ResourceType> {
    [apigateway::TYPES, apigatewayv2::TYPES, cloudformation::TYPES, services::TYPES]
        .into_iter()
        .flatten()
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
