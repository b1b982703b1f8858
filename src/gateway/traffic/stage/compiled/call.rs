//! Calls of HTTP endpoints and AWS services, compiled: how a request becomes a call, and how its
//! result becomes a response.

use std::sync::Arc;
use std::time::Duration;

use ::http::{Method as Verb, StatusCode};

use super::templates::{DEFAULT, TemplateChoice, compile_selected, compile_templates};
use turnpike_http::Name;
use turnpike_mapping::parameters::{ResponseSource, Source, Target};
use turnpike_mapping::pattern::Pattern;
use turnpike_mapping::selection::Selection;
use turnpike_mapping::template::Template;
use turnpike_model::http;
use turnpike_model::rest::{
    ContentHandling, Integration, IntegrationResponse, IntegrationType, Strings,
};

/// How a request becomes a call, and its result a response. The same for all kinds of endpoints.
pub struct CompiledCall {
    /// The call's verb. None for that of the request.
    pub verb: Option<Verb>,
    /// Values that are put into the call.
    pub mapped: Vec<Mapped>,
    /// Whether one of them is taken from the request's body.
    pub maps_body: bool,
    /// A mapping that makes every call fail.
    pub unmappable: Option<Unmappable>,
    /// Timeout for the endpoint.
    pub timeout: Duration,
    /// Conversion of the request's body.
    pub content_handling: Option<ContentHandling>,
    /// Templates for the request's body.
    pub templates: TemplateChoice,
    /// How results become responses. Empty if they are passed on unchanged.
    pub responses: Vec<CompiledResponse>,
}

/// A value that is put into the call.
#[derive(Debug)]
pub struct Mapped {
    /// Where it is put.
    pub target: Target,
    /// Where it comes from.
    pub source: Source,
}

/// A header that must not be mapped.
#[derive(Debug, PartialEq)]
pub struct Unmappable(pub String);

/// How results with certain statuses become a response.
pub struct CompiledResponse {
    /// The status of the response. None for the endpoint's own, as routes have it.
    pub status: Option<StatusCode>,
    /// The results that this is for.
    pub selector: Selector,
    /// Headers of the response.
    pub headers: Vec<(Name<'static>, ResponseSource)>,
    /// Conversion of the body.
    pub content_handling: Option<ContentHandling>,
    /// Templates for the body, by content type or by the value of `selection`.
    pub templates: Vec<(String, Arc<Template>)>,
    /// Selects the template. None in REST APIs, where the caller's `Accept` does.
    pub selection: Option<Selection>,
}

/// The results that a response is for.
#[derive(Debug)]
pub enum Selector {
    /// Those that no other response is for.
    Default,
    /// Those whose status or error matches.
    Pattern(Pattern),
    /// Those with this text.
    Text(String),
    /// Nobody knows: the pattern can't be used. The control plane accepts none of these, but older
    /// releases did.
    Unusable {
        /// The pattern.
        pattern: String,
        /// What is wrong with it.
        reason: String,
    },
}

impl Selector {
    fn new(pattern: &str) -> Self {
        match Pattern::whole(pattern) {
            Ok(compiled) => Self::Pattern(compiled),
            Err(error) => {
                tracing::warn!(pattern, %error, "an integration response's pattern can't be used");
                Self::Unusable { pattern: pattern.to_owned(), reason: error.to_string() }
            }
        }
    }
}

impl CompiledCall {
    /// Compiles what calls of HTTP endpoints and of AWS services have in common.
    pub(super) fn new(integration: &Integration, variables: &Strings) -> Self {
        let mut mapped = Vec::new();
        let mut unmappable = None;
        for (target, expression) in &integration.request_parameters {
            let Some(target) = Target::parse(target) else { continue };
            match &target {
                Target::Header(name) if breaks_every_call(name, integration.kind) => {
                    unmappable = Some(Unmappable(name.clone()));
                }
                Target::Header(name) if is_never_sent(name, integration.kind) => continue,
                Target::Header(_) | Target::Path(_) | Target::Query(_) => {}
            }
            if let Some(source) = Source::parse(expression, variables) {
                mapped.push(Mapped { target, source });
            }
        }
        Self {
            verb: integration
                .http_method
                .as_deref()
                .filter(|verb| *verb != "ANY")
                .and_then(|verb| Verb::from_bytes(verb.as_bytes()).ok()),
            maps_body: mapped.iter().any(|mapped| matches!(mapped.source, Source::Body(_))),
            mapped,
            unmappable,
            timeout: Duration::from_millis(u64::from(integration.timeout_millis)),
            content_handling: integration.content_handling,
            templates: TemplateChoice::new(integration),
            responses: compile_responses(integration, variables),
        }
    }
}

/// Whether mapping this header makes every call fail
/// (docs/internals/aws/requests.md#headers-that-cannot-be-mapped).
pub(super) fn breaks_every_call(header: &str, kind: IntegrationType) -> bool {
    let any =
        ["content-length", "transfer-encoding", "x-amzn-trace-id", "x-amzn-apigateway-api-id"];
    let aws = ["authorization", "connection", "expect", "proxy-authenticate", "te"];
    let is = |name: &&str| header.eq_ignore_ascii_case(name);
    any.iter().any(is) || (is_aws(kind) && aws.iter().any(is))
}

/// Whether mappings of this header are accepted and ignored
/// (docs/internals/aws/requests.md#headers-that-cannot-be-mapped).
fn is_never_sent(header: &str, kind: IntegrationType) -> bool {
    let any = ["connection", "expect", "proxy-authenticate", "te", "via"];
    let is = |name: &&str| header.eq_ignore_ascii_case(name);
    any.iter().any(is) || (is_aws(kind) && is(&"referer"))
}

fn is_aws(kind: IntegrationType) -> bool {
    matches!(kind, IntegrationType::Aws | IntegrationType::AwsProxy)
}

/// Compiles integration responses in the order of their status codes, in which patterns are tried.
pub(super) fn compile_responses(
    integration: &Integration,
    variables: &Strings,
) -> Vec<CompiledResponse> {
    let compile = |(status, response): (&String, &IntegrationResponse)| {
        let headers = response.parameters.iter().flatten().filter_map(|(target, expression)| {
            let name = target.strip_prefix("method.response.header.")?;
            let name = Name::given(name.as_bytes()).ok()?.into_owned();
            Some((name, ResponseSource::parse(expression, variables)?))
        });
        Some(CompiledResponse {
            status: Some(status.parse().ok()?),
            selector: match response.selection_pattern.as_deref() {
                None | Some("") => Selector::Default,
                Some(pattern) => Selector::new(pattern),
            },
            headers: headers.collect(),
            content_handling: response.content_handling,
            templates: compile_templates(response.templates.as_ref()),
            selection: None,
        })
    };
    integration.responses.iter().filter_map(compile).collect()
}

/// Compiles the integration responses of a route. A key is a regular expression between slashes, a
/// literal text, or `$default`.
pub(super) fn compile_route_responses(
    responses: &[http::IntegrationResponse],
    variables: &Strings,
) -> Vec<CompiledResponse> {
    let compile = |response: &http::IntegrationResponse| {
        let headers =
            response.response_parameters.iter().flatten().filter_map(|(target, expression)| {
                let name = target.strip_prefix("integrationresponse.header.");
                let name = name.or_else(|| target.strip_prefix("method.response.header."))?;
                let name = Name::given(name.as_bytes()).ok()?.into_owned();
                Some((name, ResponseSource::parse(expression, variables)?))
            });
        let pattern = response.key.strip_prefix('/').and_then(|rest| rest.strip_suffix('/'));
        let selection = response.template_selection_expression.as_deref();
        let selection = selection.map_or_else(
            || Selection::constant(DEFAULT),
            |selection| Selection::compile(selection, variables),
        );
        CompiledResponse {
            status: None,
            selector: match (response.key.as_str(), pattern) {
                (DEFAULT, _) => Selector::Default,
                (_, Some(pattern)) => Selector::new(pattern),
                (key, None) => Selector::Text(key.to_owned()),
            },
            headers: headers.collect(),
            content_handling: response.content_handling,
            templates: compile_selected(response.response_templates.as_ref()),
            selection: Some(selection),
        }
    };
    responses.iter().map(compile).collect()
}

/// The same in an HTTP API, whose responses may have a status, and have templates by content type.
pub(super) fn compile_http_responses(
    responses: &[http::IntegrationResponse],
    variables: &Strings,
) -> Vec<CompiledResponse> {
    let mut all = compile_route_responses(responses, variables);
    for (compiled, response) in all.iter_mut().zip(responses) {
        let parameters = response.response_parameters.as_ref();
        compiled.status = parameters.and_then(|all| all.get("overwrite:statuscode")?.parse().ok());
        compiled.selection = None;
        compiled.templates.iter_mut().for_each(|(key, _)| key.make_ascii_lowercase());
    }
    all.sort_by_key(|response| response.status);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_a_routes_responses_are_patterns_texts_or_the_default() {
        let selector = |key: &str| {
            let response = http::IntegrationResponse {
                id: turnpike_model::id::IntegrationResponseId::new("r"),
                key: key.to_owned(),
                content_handling: None,
                response_parameters: None,
                response_templates: None,
                template_selection_expression: None,
            };
            let compiled = compile_route_responses(&[response], &Strings::new());
            format!("{:?}", compiled[0].selector)
        };
        for (key, expected) in [
            ("$default", "Default"),
            (r"/2\d\d/", r"Pattern(Pattern(2\d\d))"),
            ("4.4", r#"Text("4.4")"#),
            ("/(/", r#"Unusable { pattern: "(", reason: "`)` is missing (character 2)" }"#),
        ] {
            assert_eq!(selector(key), expected);
        }
    }
}
