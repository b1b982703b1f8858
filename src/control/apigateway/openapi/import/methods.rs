//! Operations become methods, with what they answer and what they call.

use super::super::extensions::{INTEGRATION, REQUEST_VALIDATOR};
use super::documentation::location;
use super::root::{OF_OPERATIONS, is_status};
use super::{Node, Reader};
use turnpike_model::rest::{Flags, Location, LocationType, Method, MethodResponse, Verb};

/// Maximum number of responses of a method.
pub(super) const MAX_RESPONSES: usize = 500;

impl<'a> Reader<'a> {
    pub(super) fn read_method(
        &mut self,
        path: &str,
        verb: Verb,
        item: &Node<'a>,
        operation: &Node<'a>,
    ) -> Method {
        self.warn_of_unknown(operation, OF_OPERATIONS);
        let mut method = Method {
            request_validator_id: operation
                .text_of(REQUEST_VALIDATOR)
                .or_else(|| self.root.text_of(REQUEST_VALIDATOR)),
            operation_name: operation.text_of("operationId"),
            ..Method::new(verb)
        };
        self.note(path, verb, item, operation);
        self.document(location(LocationType::Method, Some(path), Some(verb)), operation);
        self.secure(&mut method, operation);
        self.read_parameters(&mut method, path, item, operation);
        self.read_request_body(&mut method, path, operation);
        self.read_responses(&mut method, path, operation);
        if let Some(extension) = operation.get(INTEGRATION)
            && let Some(extension) = self.resolve(extension)
        {
            method.integration = self.read_integration(&method, path, &extension);
        }
        method
    }

    fn read_responses(&mut self, method: &mut Method, path: &str, operation: &Node<'a>) {
        let Some(responses) = operation.get("responses") else { return };
        if responses.object().is_none_or(|all| all.len() > MAX_RESPONSES) {
            return self.report.refuse(
                &responses,
                format!("expected an object with at most {MAX_RESPONSES} responses"),
            );
        }
        for (status, node) in responses.members() {
            if status.starts_with("x-") {
                continue;
            }
            if !is_status(status) {
                self.report.warn(
                    &node,
                    "ignored, because a method response must have a three-digit status code",
                );
                continue;
            }
            let Some(response) = self.resolve(node) else { continue };
            self.document(
                in_response(LocationType::Response, path, method.verb, status),
                &response,
            );
            let parameters = self.read_headers(method.verb, path, status, &response);
            let models = self.response_models(method.verb, operation, &response);
            method.responses.insert(status.to_owned(), MethodResponse { parameters, models });
        }
    }

    fn read_headers(
        &mut self,
        verb: Verb,
        path: &str,
        status: &str,
        response: &Node<'a>,
    ) -> Option<Flags> {
        let headers = response.get("headers")?;
        let mut flags = Flags::new();
        for (name, header) in headers.members() {
            let Some(header) = self.resolve(header) else { continue };
            let place = in_response(LocationType::ResponseHeader, path, verb, status);
            self.document_named(place, name, &header);
            flags.insert(format!("method.response.header.{name}"), false);
        }
        (!flags.is_empty()).then_some(flags)
    }
}

/// The location of a response's documentation part, or of its headers' parts.
fn in_response(kind: LocationType, path: &str, verb: Verb, status: &str) -> Location {
    Location { status_code: Some(status.to_owned()), ..location(kind, Some(path), Some(verb)) }
}
