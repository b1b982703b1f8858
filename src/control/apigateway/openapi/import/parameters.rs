//! Parameters become names that a method requires or knows.

use std::collections::BTreeMap;

use super::documentation::location;
use super::{Dialect, Node, Reader};
use turnpike_model::rest::{Flags, LocationType, Method, PathPart};

/// Maximum number of parameters of a method.
const MAX_PARAMETERS: usize = 500;

impl<'a> Reader<'a> {
    /// The parameters of an operation: its own, and those of its path that it doesn't say anew.
    fn parameters(
        &mut self,
        item: &Node<'a>,
        operation: &Node<'a>,
    ) -> BTreeMap<(String, String), Node<'a>> {
        let mut found = BTreeMap::new();
        for list in [item.get("parameters"), operation.get("parameters")].into_iter().flatten() {
            let fine = list.value.as_array().is_some_and(|all| all.len() <= MAX_PARAMETERS);
            self.expect(
                &list,
                fine,
                &format!("expected a list of at most {MAX_PARAMETERS} parameters"),
            );
            for parameter in list.items().into_iter().take(MAX_PARAMETERS) {
                let Some(parameter) = self.resolve(parameter) else { continue };
                match (parameter.text_of("in"), parameter.text_of("name")) {
                    (Some(place), Some(name)) => {
                        found.insert((place, name), parameter);
                    }
                    _ => self
                        .report
                        .refuse(&parameter, "a parameter must have the fields 'name' and 'in'"),
                }
            }
        }
        found
    }

    pub(super) fn read_parameters(
        &mut self,
        method: &mut Method,
        path: &str,
        item: &Node<'a>,
        operation: &Node<'a>,
    ) {
        let mut flags = Flags::new();
        for ((place, name), parameter) in self.parameters(item, operation) {
            let (place, kind) = match place.as_str() {
                "path" => ("path", LocationType::PathParameter),
                "query" => ("querystring", LocationType::QueryParameter),
                "header" => ("header", LocationType::RequestHeader),
                "body" if self.dialect == Dialect::Swagger => {
                    self.read_body_parameter(method, path, operation, &parameter);
                    continue;
                }
                other => {
                    self.report.warn(
                        &parameter,
                        format!("ignored, because parameters in '{other}' are not supported"),
                    );
                    continue;
                }
            };
            self.document_named(location(kind, Some(path), Some(method.verb)), &name, &parameter);
            let required =
                parameter.get("required").and_then(|flag| flag.flag()).unwrap_or_default();
            flags.insert(format!("method.request.{place}.{name}"), required);
        }
        // AWS declares the variables of a path, but for a greedy one. No expression can name one
        // with a colon (docs/internals/aws/openapi.md#path-parameters).
        for part in path.split('/') {
            if let PathPart::Variable(name) = PathPart::parse(part)
                && !name.contains(':')
            {
                flags.entry(format!("method.request.path.{name}")).or_insert(true);
            }
        }
        method.request_parameters = flags;
    }
}
