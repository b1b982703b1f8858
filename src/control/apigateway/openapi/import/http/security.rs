//! Security schemes become authorizers, and security requirements what a route asks of its callers.

use serde_json::{Value, json};

use super::super::authorizers::{NONE, Scheme};
use super::{
    DescribedRoute, HttpReader, Node, as_flag, as_list, as_name, as_number, as_text, as_version,
    ignored_without,
};
use crate::openapi::extensions::{AUTH, AUTHORIZER};
use turnpike_model::http::RestFeature;

/// What `openIdConnectUrl` has behind the issuer.
const DISCOVERY: &str = "/.well-known/openid-configuration";

impl<'a> HttpReader<'a> {
    /// The authorizers of all schemes that have one, used or not.
    pub(super) fn read_authorizers(&mut self) {
        for (name, scheme) in self.common.schemes().iter().flat_map(Node::members) {
            let Some(scheme) = self.common.resolve(scheme) else { continue };
            let Some(extension) = scheme.get(AUTHORIZER) else { continue };
            let mut body = self.translate(&extension, |name, node| {
                Some(match name {
                    "type" => ("authorizerType", as_name(node)),
                    "authorizerUri" => (name, as_text(node)),
                    "authorizerCredentials" => ("authorizerCredentialsArn", as_text(node)),
                    "authorizerPayloadFormatVersion" => (name, as_version(node)),
                    "authorizerResultTtlInSeconds" => (name, as_number(node)),
                    "enableSimpleResponses" => (name, as_flag(node)),
                    "identitySource" => (name, as_list(node)),
                    "jwtConfiguration" => (name, trusted(&scheme, node)),
                    _ => return None,
                })
            });
            body["name"] = name.into();
            self.described.authorizers.insert(name.to_owned(), body);
        }
    }

    /// An operation's own `security` counts, otherwise the document's.
    pub(super) fn secure(&mut self, route: &mut DescribedRoute, operation: &Node<'a>) {
        if let Some(security) =
            operation.get("security").or_else(|| self.common.root.get("security"))
        {
            // Written in another way it would leave the route open.
            let fine =
                security.value.as_array().is_some_and(|all| all.iter().all(Value::is_object));
            self.common.expect(&security, fine, "expected a list of objects");
            for (name, scopes) in security.items().iter().flat_map(Node::members) {
                self.require(route, name, &scopes);
            }
        }
        let Some(auth) = operation.get(AUTH) else { return };
        match auth.text_of("type").unwrap_or_default().to_ascii_uppercase().as_str() {
            kind if route.body["authorizationType"] == kind || kind == NONE => {}
            "AWS_IAM" => self.authorize(route, "AWS_IAM", &auth),
            _ => self.common.report.refuse(auth, "expected the type NONE or AWS_IAM"),
        }
    }

    fn require(&mut self, route: &mut DescribedRoute, name: &str, scopes: &Node<'a>) {
        let Some(scheme) = self.common.schemes().and_then(|schemes| schemes.get(name)) else {
            let missing = format!("the security scheme '{name}' is not defined");
            return self.common.expect(scopes, name == NONE, &missing);
        };
        let Some(scheme) = self.common.resolve(scheme) else { return };
        match self.common.meaning(name, &scheme) {
            Scheme::ApiKey if self.has(RestFeature::ApiKeys) => {
                route.body["apiKeyRequired"] = true.into()
            }
            Scheme::ApiKey => {
                self.common.report.warn(scopes, ignored_without(RestFeature::ApiKeys))
            }
            Scheme::Nothing => {
                let open =
                    format!("the security scheme has no {AUTHORIZER}, so it is not enforced");
                self.common.report.warn(scheme, open);
            }
            Scheme::Iam => self.authorize(route, "AWS_IAM", scopes),
            Scheme::Authorizer(_) => {
                let authorizer = self.described.authorizers.get(name);
                let is_jwt = authorizer.is_some_and(|body| body["authorizerType"] == "JWT");
                self.authorize(route, if is_jwt { "JWT" } else { "CUSTOM" }, scopes);
                route.authorizer = Some(name.to_owned());
                route.body["authorizationScopes"] = as_list(scopes);
            }
        }
    }

    fn authorize(&mut self, route: &mut DescribedRoute, kind: &str, place: &Node<'_>) {
        let is_first = route.body["authorizationType"] == NONE;
        self.common.expect(place, is_first, "a route can have only one security requirement");
        route.body["authorizationType"] = kind.into();
    }
}

/// A scheme of the type `openIdConnect` may name the issuer by the address of its metadata.
fn trusted(scheme: &Node<'_>, configuration: &Node<'_>) -> Value {
    let discovered =
        || Some(scheme.text_of("openIdConnectUrl")?.strip_suffix(DISCOVERY)?.to_owned());
    json!({
        "issuer": configuration.text_of("issuer").or_else(discovered),
        "audience": configuration.get("audience").map(|audience| as_list(&audience)),
    })
}
