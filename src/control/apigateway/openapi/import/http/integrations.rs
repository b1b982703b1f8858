//! `x-amazon-apigateway-integration` of HTTP APIs, in operations and among the components.

use serde_json::{Value, json};

use super::{
    DescribedIntegration, HttpReader, Node, as_name, as_number, as_text, as_version,
    ignored_without,
};
use crate::openapi::extensions::INTEGRATIONS;
use turnpike_model::http::{DEFAULT, RestFeature};

impl<'a> HttpReader<'a> {
    /// The components' integrations are made whether routes refer to them or not.
    pub(super) fn read_shared_integrations(&mut self) {
        let shared = self.common.root.within(&["components", INTEGRATIONS]);
        for (_, extension) in shared.iter().flat_map(Node::members) {
            self.read_integration(extension);
        }
    }

    /// Reads an integration once, however many refer to it. Gives its place, unless it is left out.
    pub(super) fn read_integration(&mut self, extension: Node<'a>) -> Option<String> {
        let extension = self.common.resolve(extension)?;
        let place = extension.to_string();
        if self.described.integrations.contains_key(&place) {
            return Some(place);
        }
        let kind = extension.text_of("type").unwrap_or_default().to_ascii_uppercase();
        let has_templates = matches!(kind.as_str(), "HTTP" | "AWS" | "MOCK");
        if has_templates && !self.has(RestFeature::Templates) {
            let ignored = ignored_without(RestFeature::Templates);
            self.common
                .report
                .warn(&place, format!("{kind} is not a proxy integration: {ignored}"));
            return None;
        }
        let mut body = self.translate(&extension, |name, node| match name {
            "responseTransferMode" if kind == "HTTP_PROXY" => Some((name, as_name(node))),
            _ => member(name, node, has_templates),
        });
        if body.get("payloadFormatVersion").is_none() {
            body["payloadFormatVersion"] = "1.0".into();
        }
        if let Some(tls) = extension.get("tlsConfig") {
            body["tlsConfig"] = self.translate(&tls, |name, node| {
                (name == "serverNameToVerify").then(|| (name, as_text(node)))
            });
        }
        let mut responses = Vec::new();
        if has_templates {
            for (pattern, response) in extension.get("responses").iter().flat_map(Node::members) {
                responses.push(self.response(pattern, &response));
            }
        } else {
            self.drop_rest_mappings(&extension, &mut body);
        }
        self.described.integrations.insert(place.clone(), DescribedIntegration { body, responses });
        Some(place)
    }

    /// Exports of REST APIs map each variable of a path to itself, which HTTP APIs do unasked.
    fn drop_rest_mappings(&mut self, extension: &Node<'_>, body: &mut Value) {
        let Some(Value::Object(mappings)) = body.get_mut("requestParameters") else { return };
        mappings.retain(|target, source| {
            let Some(name) = target.strip_prefix("integration.request.") else { return true };
            if !name.starts_with("path.") || *source != format!("method.request.{name}") {
                self.warn_of_unsupported(format!("{extension}.requestParameters.{target}"));
            }
            false
        });
    }

    fn response(&mut self, pattern: &str, response: &Node<'_>) -> Value {
        let mut body = self.translate(response, |name, node| match name {
            "responseParameters" | "responseTemplates" => Some((name, texts(node))),
            "contentHandling" => Some(("contentHandlingStrategy", as_name(node))),
            "statusCode" => Some((name, Value::Null)),
            _ => None,
        });
        let key = if pattern == "default" { DEFAULT.to_owned() } else { format!("/{pattern}/") };
        body["integrationResponseKey"] = key.into();
        if let Some(status) = response.get("statusCode")
            && let parameters @ (Value::Null | Value::Object(_)) = &mut body["responseParameters"]
        {
            parameters["overwrite:statuscode"] = as_text(&status);
        }
        body
    }
}

/// A member of the extension as one of CreateIntegration.
fn member<'n>(name: &'n str, node: &Node<'_>, has_templates: bool) -> Option<(&'n str, Value)> {
    Some(match name {
        "type" => ("integrationType", as_name(node)),
        "httpMethod" => ("integrationMethod", as_name(node)),
        "uri" => ("integrationUri", as_text(node)),
        "credentials" => ("credentialsArn", as_text(node)),
        "connectionType" => (name, as_name(node)),
        "connectionId" | "description" | "integrationSubtype" => (name, as_text(node)),
        "payloadFormatVersion" => (name, as_version(node)),
        "timeoutInMillis" => (name, as_number(node)),
        "requestParameters" | "responseParameters" => (name, texts(node)),
        "requestTemplates" if has_templates => (name, texts(node)),
        "passthroughBehavior" if has_templates => (name, as_name(node)),
        "contentHandling" if has_templates => ("contentHandlingStrategy", as_name(node)),
        // Read apart, or without effect on a proxy integration.
        "tlsConfig" | "responses" | "passthroughBehavior" | "contentHandling" => {
            (name, Value::Null)
        }
        _ => return None,
    })
}

/// An object of texts, or of such objects. The document's nesting is bounded, and so is this.
fn texts(node: &Node<'_>) -> Value {
    if node.object().is_none() {
        return as_text(node);
    }
    let members = node.members().into_iter().map(|(name, node)| match node.value {
        Value::Null => (name, json!("")),
        _ => (name, texts(&node)),
    });
    members.collect()
}
