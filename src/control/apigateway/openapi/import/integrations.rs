//! `x-amazon-apigateway-integration`: what a method calls. Its members are PutIntegration's, with
//! enumerations in any case, and its responses are keyed by pattern.

use serde_json::{Map, Value, json};

use super::methods::MAX_RESPONSES;
use super::root::is_status;
use super::{Node, Reader};
use crate::definition::content_types;
use crate::definition::integrations;
use turnpike_control::wire::{Error, Input};
use turnpike_model::rest::{Integration, IntegrationResponse, Method, Verb};

/// The method that an integration is of.
#[derive(Clone, Copy)]
struct Place<'p> {
    verb: Verb,
    path: &'p str,
}

impl Place<'_> {
    /// The start of a refusal, in AWS's words.
    fn unable(self, what: &str) -> String {
        format!("Unable to put {what} on '{}' for resource at path '{}'", self.verb, self.path)
    }
}

impl<'a> Reader<'a> {
    pub(super) fn read_integration(
        &mut self,
        method: &Method,
        path: &str,
        extension: &Node<'a>,
    ) -> Option<Integration> {
        let place = Place { verb: method.verb, path };
        if extension.object().is_none() {
            self.report.refuse(place.unable("integration"), "the integration must be an object");
            return None;
        }
        let kind = extension.get("type").and_then(|it| it.spelled()).unwrap_or_default();
        let is_mapped = ["aws", "http"].iter().any(|it| kind.eq_ignore_ascii_case(it));
        let input = self.input(place, extension, is_mapped);
        let mut integration = match integrations::read(&input, "") {
            Ok(integration) => integration,
            Err(error) => {
                self.report.refuse(place.unable("integration"), error);
                return None;
            }
        };
        let responses = extension.get("responses").map(|node| node.members()).unwrap_or_default();
        let too_many = format!("expected at most {MAX_RESPONSES} responses");
        self.expect(extension, responses.len() <= MAX_RESPONSES, &too_many);
        for (pattern, node) in responses.into_iter().take(MAX_RESPONSES) {
            let input = self.input(place, &node, is_mapped);
            match integration_response(pattern, &node, &input) {
                Ok((status, response)) => {
                    if integration.responses.insert(status.clone(), response).is_some() {
                        let told = format!(
                            "this response replaces an earlier one with the same status code \
                             {status}"
                        );
                        self.report.warn(&node, told);
                    }
                }
                Err(error) => self.report.refuse(place.unable("integration response"), error),
            }
        }
        Some(integration)
    }

    /// The members of an integration or of its response, as the operations take them. What is of
    /// another type is told with its place.
    fn input(&mut self, place: Place<'_>, node: &Node<'a>, is_mapped: bool) -> Input {
        let mut members = Map::new();
        for (name, node) in node.members() {
            if node.value.is_null() {
                continue;
            }
            let (value, wanted) = match name {
                "requestParameters" | "responseParameters" => {
                    (self.mappings(place, name, &node), "an object")
                }
                "requestTemplates" | "responseTemplates" => {
                    (self.templates(place, name, &node, is_mapped), "an object")
                }
                "timeoutInMillis" => (node.whole().map(Value::from), "an integer"),
                "cacheKeyParameters" => {
                    (node.value.is_array().then(|| node.texts().into()), "a list of strings")
                }
                "tlsConfig" => {
                    let skip = node.get("insecureSkipVerification").and_then(|skip| skip.flag());
                    let config = json!({"insecureSkipVerification": skip});
                    (node.object().map(|_| config), "an object")
                }
                "type"
                | "connectionType"
                | "passthroughBehavior"
                | "contentHandling"
                | "responseTransferMode"
                | "httpMethod" => {
                    (node.spelled().map(|text| text.to_ascii_uppercase().into()), "a string")
                }
                "uri" | "credentials" | "connectionId" | "cacheNamespace" | "integrationTarget" => {
                    (node.spelled().map(Value::from), "a string")
                }
                _ => continue,
            };
            match value {
                Some(value) => {
                    members.insert(name.to_owned(), value);
                }
                None => self.report.refuse(&node, format!("expected {wanted}")),
            }
        }
        Input::from(members)
    }

    /// A map of mapping expressions, without those that are no texts.
    fn mappings(&mut self, place: Place<'_>, member: &str, node: &Node<'a>) -> Option<Value> {
        let mut mappings = node.object()?.clone();
        mappings.retain(|name, value| {
            if !value.is_string() {
                self.warn_of_type(place, member, name, value);
            }
            value.is_string()
        });
        Some(mappings.into())
    }

    /// A map of templates, without those that are objects or lists. Such a template is an error if
    /// the integration `is_mapped`: without it, a body would pass between caller and backend as it is.
    fn templates(
        &mut self,
        place: Place<'_>,
        member: &str,
        node: &Node<'a>,
        is_mapped: bool,
    ) -> Option<Value> {
        node.object()?;
        let mut templates = Map::new();
        for (content_type, template) in node.members() {
            if !template.value.is_object() && !template.value.is_array() {
                templates.insert(content_type.to_owned(), template.spelled().into());
            } else if is_mapped {
                self.report.refuse(&template, "a template must be a string");
            } else {
                self.warn_of_type(place, member, content_type, template.value);
            }
        }
        Some(templates.into())
    }

    /// Warns that an entry of the map `member` is omitted because it is not a string.
    fn warn_of_type(&mut self, place: Place<'_>, member: &str, name: &str, value: &Value) {
        self.report.warn_as_aws(format!(
            "Invalid format for '{member}'. Expected type string for property '{name}' of \
             resource '{}' and method '{}' but got '{value}'",
            place.path, place.verb
        ));
    }
}

/// An integration's response, by the status code that it answers with. `default` has no pattern.
fn integration_response(
    pattern: &str,
    node: &Node<'_>,
    input: &Input,
) -> Result<(String, IntegrationResponse), Error> {
    let status = node.text_of("statusCode").unwrap_or_default();
    if !is_status(&status) {
        return Err(Error::bad_request(format!(
            "Invalid status code specified for '{pattern}': '{status}'"
        )));
    }
    Ok((
        status,
        IntegrationResponse {
            selection_pattern: (pattern != "default").then(|| pattern.to_owned()),
            parameters: input.strings("responseParameters")?,
            templates: input.optional_strings("responseTemplates")?,
            content_handling: content_types::content_handling(
                input.text("contentHandling")?.as_deref(),
            )?,
        },
    ))
}
