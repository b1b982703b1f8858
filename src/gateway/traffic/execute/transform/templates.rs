//! Renders mapping templates for a request, and provides the variables that they can read.

use std::borrow::Cow;
use std::rc::Rc;

use bytes::Bytes;
use http::HeaderValue;

use crate::execute::state::{Context, NAMES, Overrides};
use crate::message::ClientCertificate;
use turnpike_http::{Headers, Name};
use turnpike_mapping::document::Document;
use turnpike_mapping::input::{Input, Parameters, Request};
use turnpike_mapping::query;
use turnpike_mapping::util::Util;
use turnpike_mapping::vtl::{self, Map, Object, Style, Value};

/// Replaces headers by their overrides. Invalid names and values are skipped.
pub(crate) fn override_headers(headers: &mut Headers, overrides: Vec<(String, Vec<String>)>) {
    for (name, values) in overrides {
        let Ok(name) = Name::given(name.as_bytes()) else { continue };
        headers.remove(&name);
        for value in values.iter().filter_map(|value| HeaderValue::from_str(value).ok()) {
            headers.append(name.clone(), value);
        }
    }
}

/// Where a rendering finds what it knows about its request.
pub(crate) trait Scope: Clone + 'static {
    /// The request behind `$input`.
    fn request(&self) -> Rc<dyn Request>;

    /// `$stageVariables`.
    fn stage_variables(&self) -> Value;

    /// The names of the members of `$context`, in AWS's order.
    fn names(&self) -> Vec<&'static str>;

    /// A member of `$context` other than the overrides.
    fn member(&self, name: &str) -> Value;

    /// See [`Object::write_property`].
    fn write_member(&self, _name: &str, _out: &mut String) -> bool {
        false
    }
}

/// Renders a template on this thread. `document` is the body as JSON, if it was parsed already.
pub(crate) fn evaluate(
    template: &vtl::Template,
    (body, document): (&Bytes, Option<&Rc<Document>>),
    scope: &impl Scope,
    overrides: &mut Option<Overrides>,
    limits: &vtl::Limits,
) -> Result<String, vtl::Error> {
    let variable = |name: &str| {
        Some(match name {
            "input" => Input::value(body.clone(), document.cloned(), scope.request()),
            "util" => Util::value(),
            "context" => {
                let overrides = overrides.get_or_insert_default().clone();
                Value::Object(Rc::new(ContextObject { scope: scope.clone(), overrides }))
            }
            "stageVariables" => scope.stage_variables(),
            _ => return None,
        })
    };
    template.render_with(variable, limits)
}

/// The request behind `$input`.
struct InputRequest(Rc<Context>);

impl Request for InputRequest {
    fn parameters(self: Rc<Self>) -> Rc<Parameters> {
        Rc::clone(&self.0).parameters()
    }

    fn parameter(&self, name: &str) -> Option<Cow<'_, str>> {
        match self.0.path_parameters().iter().rfind(|(known, _)| known == name) {
            Some((_, value)) => Some(Cow::Borrowed(value)),
            None if self.0.kind.is_http() => {
                Some(Cow::Owned(self.0.query().last(name)?.to_owned()))
            }
            None => query::last(self.0.head().uri.query()?, name),
        }
    }
}

impl Scope for Rc<Context> {
    fn request(&self) -> Rc<dyn Request> {
        Rc::new(InputRequest(Rc::clone(self)))
    }

    fn stage_variables(&self) -> Value {
        let variables = self.deployed().into_iter().flat_map(|deployed| &deployed.variables);
        let entries = variables.map(|(name, value)| (name.as_str().into(), value.as_str().into()));
        Value::Map(Map::new(entries, Style::Java))
    }

    fn names(&self) -> Vec<&'static str> {
        let canary = self.variable("isCanaryRequest").map(|_| "isCanaryRequest");
        let operation = self.variable("operationName").map(|_| "operationName");
        let authorizer = self.authorized().map(|_| "authorizer");
        match self.kind.event() {
            Some(event) => event.names().chain(authorizer).collect(),
            None => NAMES.into_iter().chain(operation).chain(canary).chain(authorizer).collect(),
        }
    }

    fn member(&self, name: &str) -> Value {
        match name {
            "identity" => identity(self),
            "authorizer" => authorizer(self),
            "requestTimeEpoch" => {
                Value::Int(i64::try_from(self.head().arrived.as_millis()).unwrap_or(i64::MAX))
            }
            "connectedAt" => match self.kind.event() {
                Some(event) => Value::Int(
                    i64::try_from(event.connection().connected_at.as_millis()).unwrap_or(i64::MAX),
                ),
                None => Value::Null,
            },
            name if name.contains('.') => Value::Null,
            name => self.variable(name).map_or(Value::Null, |value| Value::from(&*value)),
        }
    }

    fn write_member(&self, name: &str, out: &mut String) -> bool {
        // Names with dots are members of the maps. What is not a string is written as nothing.
        let value = if name.contains('.') { None } else { self.variable(name) };
        value.inspect(|value| out.push_str(value)).is_some()
    }
}

/// `$context.authorizer`; empty without an authorizer.
fn authorizer(context: &Context) -> Value {
    let claims = context.authorized().map(|authorized| &authorized.permission.claims);
    if let Some(claims) = claims.filter(|claims| !claims.is_empty()) {
        let claims = claims.iter().map(|(name, value)| (name.into(), value.into()));
        let claims = Value::Map(Map::new(claims, Style::Silent));
        return Value::Map(Map::new([("claims".into(), claims)], Style::Silent));
    }
    let value = |name: &str| {
        let value = context.variable(&format!("authorizer.{name}"));
        (name.into(), value.map_or(Value::Null, |value| Value::from(&*value)))
    };
    let names = context.authorized().into_iter().flat_map(|authorized| authorized.names());
    Value::Map(Map::new(names.map(value), Style::Silent))
}

fn identity(context: &Context) -> Value {
    let members = context.identity().map(|(name, value)| {
        (name.into(), value.map_or(Value::Null, |value| Value::from(&*value)))
    });
    let certificate = context.certificate().map(client_certificate);
    let certificate = certificate.map(|certificate| ("clientCert".into(), certificate));
    Value::Map(Map::new(members.chain(certificate), Style::Silent))
}

/// `$context.identity.clientCert`.
fn client_certificate(certificate: &ClientCertificate) -> Value {
    let member = |name: &'static str| {
        let value = certificate.member(name).map_or(Value::Null, |value| Value::from(&*value));
        (name.rsplit('.').next().unwrap_or(name).into(), value)
    };
    let validity = ["validity.notBefore", "validity.notAfter"].map(member);
    let validity = Value::Map(Map::new(validity, Style::Silent));
    let members = ["clientCertPem", "subjectDN", "issuerDN", "serialNumber"].map(member);
    let members = members.into_iter().chain([("validity".into(), validity)]);
    Value::Map(Map::new(members, Style::Silent))
}

/// The template variable `$context`.
struct ContextObject<S> {
    scope: S,
    overrides: Overrides,
}

impl<S: Scope> Object for ContextObject<S> {
    fn property(&self, name: &str) -> Value {
        match name {
            "requestOverride" => Value::Map(self.overrides.request().clone()),
            "responseOverride" => Value::Map(self.overrides.response().clone()),
            name => self.scope.member(name),
        }
    }

    fn write_property(&self, name: &str, out: &mut String) -> bool {
        self.scope.write_member(name, out)
    }

    fn call(&self, name: &str, arguments: &[Value]) -> Result<Value, String> {
        Ok(match (name, arguments) {
            ("get", [key]) => self.property(&key.text()),
            ("containsKey", [key]) => Value::Bool(self.scope.names().contains(&&*key.text())),
            ("keySet", []) => {
                Value::list(self.scope.names().into_iter().map(Value::from).collect(), Style::Java)
            }
            ("size", []) => Value::Int(i64::try_from(self.scope.names().len()).unwrap_or(i64::MAX)),
            ("isEmpty", []) => Value::Bool(false),
            _ => Value::Null,
        })
    }

    fn held(&self) -> Vec<Value> {
        self.overrides.held()
    }

    fn text(&self) -> String {
        String::new()
    }
}
