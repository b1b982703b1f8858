//! Bodies of requests and answers: which model a content type has.
//!
//! A model that is referred to and missing is left out of an answer with a warning, as nothing is
//! checked against it. A request without its model is refused, as at AWS
//! (docs/internals/aws/openapi.md#errors-and-warnings).

use super::documentation::location;
use super::{Dialect, Node, Reader};
use turnpike_model::rest::{LocationType, Method, Strings, Verb};

/// Maximum number of content types of a body.
const MAX_TYPES: usize = 100;
const JSON: &str = "application/json";

impl<'a> Reader<'a> {
    /// The body of Swagger 2: a parameter, of the types that the operation consumes.
    pub(super) fn read_body_parameter(
        &mut self,
        method: &mut Method,
        path: &str,
        operation: &Node<'a>,
        parameter: &Node<'a>,
    ) {
        self.document(
            location(LocationType::RequestBody, Some(path), Some(method.verb)),
            parameter,
        );
        let Some(schema) = parameter.get("schema") else {
            return self.report.refuse(parameter, "a body parameter must have a schema");
        };
        if let Some(model) = self.request_model(method.verb, path, &schema) {
            let types = self.types(operation, "consumes");
            method
                .request_models
                .extend(types.into_iter().map(|content_type| (content_type, model.clone())));
        }
    }

    /// The body of OpenAPI 3.
    pub(super) fn read_request_body(
        &mut self,
        method: &mut Method,
        path: &str,
        operation: &Node<'a>,
    ) {
        if self.dialect == Dialect::Swagger {
            return;
        }
        let Some(body) = operation.get("requestBody").and_then(|body| self.resolve(body)) else {
            return;
        };
        self.document(location(LocationType::RequestBody, Some(path), Some(method.verb)), &body);
        for (content_type, schema) in self.content(&body) {
            if let Some(model) = self.request_model(method.verb, path, &schema) {
                method.request_models.insert(content_type, model);
            }
        }
    }

    fn request_model(&mut self, verb: Verb, path: &str, schema: &Node<'a>) -> Option<String> {
        let model = self.model_for(schema);
        if model.is_none()
            && let Some(reference) = schema.text_of("$ref")
        {
            let name = reference.rsplit('/').next().unwrap_or_default();
            self.report.refuse(
                format!("Unable to put method '{verb}' on resource at path '{path}'"),
                format!("Invalid model identifier specified: {name}"),
            );
        }
        model
    }

    /// The models of an answer.
    pub(super) fn response_models(
        &mut self,
        verb: Verb,
        operation: &Node<'a>,
        response: &Node<'a>,
    ) -> Option<Strings> {
        let schemas = match self.dialect {
            Dialect::OpenApi => self.content(response),
            Dialect::Swagger => {
                let schema = response.get("schema")?;
                if schema.text_of("type").as_deref() == Some("file") {
                    self.report
                        .warn(&schema, "ignored, because models do not support the type 'file'");
                    return None;
                }
                let types = self.types(operation, "produces");
                types.into_iter().map(|content_type| (content_type, schema.clone())).collect()
            }
        };
        let mut models = Strings::new();
        for (content_type, schema) in schemas {
            match self.model_for(&schema) {
                Some(model) => {
                    models.insert(content_type, model);
                }
                None => self.report.warn_as_aws(format!(
                    "Invalid format for model {content_type} for method {verb}"
                )),
            }
        }
        (!models.is_empty()).then_some(models)
    }

    /// The schemas of a body, by content type.
    fn content(&mut self, body: &Node<'a>) -> Vec<(String, Node<'a>)> {
        let Some(content) = body.get("content") else { return Vec::new() };
        let fine = content.object().is_some_and(|all| all.len() <= MAX_TYPES);
        self.expect(
            &content,
            fine,
            &format!("expected an object with at most {MAX_TYPES} content types"),
        );
        let types = content.members().into_iter().take(MAX_TYPES);
        types
            .filter_map(|(content_type, media)| {
                Some((content_type.to_owned(), media.get("schema")?))
            })
            .collect()
    }

    /// The content types that an operation says, or else the document; JSON where nobody does.
    fn types(&mut self, operation: &Node<'a>, name: &str) -> Vec<String> {
        let types = operation
            .get(name)
            .or_else(|| self.root.get(name))
            .map(|list| list.texts())
            .unwrap_or_default();
        if types.is_empty() {
            vec![JSON.to_owned()]
        } else {
            types.into_iter().take(MAX_TYPES).collect()
        }
    }
}
