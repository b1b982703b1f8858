//! Renders mapping templates for a request, and provides the variables that they can read.

use std::borrow::Cow;
use std::rc::Rc;

use http::HeaderValue;

use super::content::Content;
use crate::execute::state::{Context, NAMES, Overrides, secrets};
use crate::message::DescribedCertificate;
use turnpike_http::{Headers, Name};
use turnpike_mapping::document::Document;
use turnpike_mapping::input::{Input, Parameters, Request};
use turnpike_mapping::query;
use turnpike_mapping::template::Template;
use turnpike_mapping::util::Util;
use turnpike_mapping::vtl::{Map, Object, Style, Value};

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

/// Renders a template for the body of a request or of the integration's response, which must be
/// text. `document` is the body as JSON, if it was parsed already. `pause`, if set, is called now
/// and then during a long rendering. The error is a message for the log.
pub(crate) fn render<'t>(
    template: &'t Template,
    content: &Content,
    document: Option<Rc<Document>>,
    context: &Rc<Context>,
    overrides: &mut Option<Overrides>,
    pause: Option<&dyn Fn()>,
) -> Result<Cow<'t, str>, String> {
    if !content.is_text {
        return Err("the body is binary, but the template requires text".to_owned());
    }
    let language = match template {
        Template::Literal(text) => return Ok(Cow::Borrowed(text)),
        Template::Broken(error) => return Err(error.to_string()),
        Template::Velocity(language) => language,
    };
    let evaluate = |context: &Rc<Context>, overrides: &mut Option<Overrides>| {
        let variable = |name: &str| {
            Some(match name {
                "input" => {
                    let request = Rc::new(InputRequest(Rc::clone(context)));
                    Input::value(content.bytes.clone(), document.clone(), request)
                }
                "util" => Util::value(),
                "context" => {
                    let overrides = overrides.get_or_insert_default().clone();
                    Value::Object(Rc::new(ContextObject { context: Rc::clone(context), overrides }))
                }
                "stageVariables" => stage_variables(context),
                _ => return None,
            })
        };
        language
            .render_pausing(variable, &Template::LIMITS, pause)
            .map_err(|error| error.to_string())
    };
    let earlier = context.secrets.as_ref().and(overrides.as_ref()).map(Overrides::values);
    let rendered = evaluate(context, overrides)?;
    if let Some(known) = &context.secrets {
        // A template can encode or split a secret. Its output for masked secrets shows where.
        let mut others = None;
        let control = evaluate(&Rc::new(secrets::masked(context)), &mut others);
        known.add_derived(&rendered, &control.unwrap_or_default());
        let others = others.unwrap_or_default().values();
        let is_new = |it: &(String, String)| !earlier.iter().flatten().any(|old| old == it);
        for (name, value) in overrides.iter().flat_map(Overrides::values).filter(is_new) {
            let control = others.iter().find(|(other, _)| *other == name);
            let control = control.map_or("", |(_, value)| value);
            known.add_derived(&value, control);
            known.add_derived(&query::encoded(&value), &query::encoded(control));
        }
    }
    Ok(Cow::Owned(rendered))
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

fn stage_variables(context: &Context) -> Value {
    let variables = context.deployed().into_iter().flat_map(|deployed| &deployed.variables);
    let entries = variables.map(|(name, value)| (name.as_str().into(), value.as_str().into()));
    Value::Map(Map::new(entries, Style::Java))
}

/// The template variable `$context`.
struct ContextObject {
    context: Rc<Context>,
    overrides: Overrides,
}

impl ContextObject {
    /// The names of its members, in AWS's order.
    fn names(&self) -> Vec<&'static str> {
        let canary = self.context.variable("isCanaryRequest").map(|_| "isCanaryRequest");
        let operation = self.context.variable("operationName").map(|_| "operationName");
        let authorizer = self.context.authorized().map(|_| "authorizer");
        match self.context.kind.event() {
            Some(event) => event.names().chain(authorizer).collect(),
            None => NAMES.into_iter().chain(operation).chain(canary).chain(authorizer).collect(),
        }
    }

    /// `$context.authorizer`; empty without an authorizer.
    fn authorizer(&self) -> Value {
        let claims = self.context.authorized().map(|authorized| &authorized.permission.claims);
        if let Some(claims) = claims.filter(|claims| !claims.is_empty()) {
            let claims = claims.iter().map(|(name, value)| (name.into(), value.into()));
            let claims = Value::Map(Map::new(claims, Style::Silent));
            return Value::Map(Map::new([("claims".into(), claims)], Style::Silent));
        }
        let value = |name: &str| {
            let value = self.context.variable(&format!("authorizer.{name}"));
            (name.into(), value.map_or(Value::Null, |value| Value::from(&*value)))
        };
        let names = self.context.authorized().into_iter().flat_map(|authorized| authorized.names());
        Value::Map(Map::new(names.map(value), Style::Silent))
    }

    fn identity(&self) -> Value {
        let members = self.context.identity().map(|(name, value)| {
            (name.into(), value.map_or(Value::Null, |value| Value::from(&*value)))
        });
        let certificate = self.context.certificate().map(client_certificate);
        let certificate = certificate.map(|certificate| ("clientCert".into(), certificate));
        Value::Map(Map::new(members.chain(certificate), Style::Silent))
    }
}

/// `$context.identity.clientCert`.
fn client_certificate(certificate: DescribedCertificate<'_>) -> Value {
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

impl Object for ContextObject {
    fn property(&self, name: &str) -> Value {
        match name {
            "requestOverride" => Value::Map(self.overrides.request().clone()),
            "responseOverride" => Value::Map(self.overrides.response().clone()),
            "identity" => self.identity(),
            "authorizer" => self.authorizer(),
            "requestTimeEpoch" => Value::Int(
                i64::try_from(self.context.head().arrived.as_millis()).unwrap_or(i64::MAX),
            ),
            "connectedAt" => match self.context.kind.event() {
                Some(event) => Value::Int(
                    i64::try_from(event.connection().connected_at.as_millis()).unwrap_or(i64::MAX),
                ),
                None => Value::Null,
            },
            name if name.contains('.') => Value::Null,
            name => self.context.variable(name).map_or(Value::Null, |value| Value::from(&*value)),
        }
    }

    fn write_property(&self, name: &str, out: &mut String) -> bool {
        // Names with dots are members of the maps. What is not a string is written as nothing.
        let value = if name.contains('.') { None } else { self.context.variable(name) };
        value.inspect(|value| out.push_str(value)).is_some()
    }

    fn call(&self, name: &str, arguments: &[Value]) -> Result<Value, String> {
        Ok(match (name, arguments) {
            ("get", [key]) => self.property(&key.text()),
            ("containsKey", [key]) => Value::Bool(self.names().contains(&&*key.text())),
            ("keySet", []) => {
                Value::list(self.names().into_iter().map(Value::from).collect(), Style::Java)
            }
            ("size", []) => Value::Int(i64::try_from(self.names().len()).unwrap_or(i64::MAX)),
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
