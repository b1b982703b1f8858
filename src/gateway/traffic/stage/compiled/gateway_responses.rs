//! Customized gateway responses of an API, compiled.

use std::collections::HashMap;

use http::StatusCode;

use turnpike_http::Name;
use turnpike_mapping::parameters::Source;
use turnpike_mapping::substitution::Substitution;
use turnpike_model::rest::{GatewayResponse, GatewayResponseType, Strings};

/// The gateway responses that an API has customized.
#[derive(Debug, Default)]
pub struct GatewayResponses(HashMap<GatewayResponseType, CompiledGatewayResponse>);

/// The response for one kind of refusal.
#[derive(Debug)]
pub struct CompiledGatewayResponse {
    /// The status. None for the refusal's own.
    pub status: Option<StatusCode>,
    /// Headers.
    pub headers: Vec<(Name<'static>, Source)>,
    /// Bodies by content type.
    pub templates: Vec<(String, Substitution)>,
}

impl GatewayResponses {
    /// Compiles customized responses for a stage's variables.
    pub(super) fn new(responses: &[GatewayResponse], variables: &Strings) -> Self {
        let compile = |response: &GatewayResponse| {
            let headers = response.parameters.iter().filter_map(|(target, expression)| {
                let name = target.strip_prefix("gatewayresponse.header.")?;
                let name = Name::given(name.as_bytes()).ok()?.into_owned();
                Some((name, Source::parse(expression, variables)?))
            });
            let templates = response.templates.iter();
            let compiled = CompiledGatewayResponse {
                status: response.status.as_deref().and_then(|status| status.parse().ok()),
                headers: headers.collect(),
                templates: templates
                    .map(|(content_type, text)| {
                        (content_type.clone(), Substitution::compile(text, variables))
                    })
                    .collect(),
            };
            (response.kind, compiled)
        };
        Self(responses.iter().map(compile).collect())
    }

    /// The response for a refusal: that for its type, else the default for 4xx or 5xx.
    pub fn find(
        &self,
        kind: GatewayResponseType,
        status: StatusCode,
    ) -> Option<&CompiledGatewayResponse> {
        let general = match status.as_u16() {
            400..=499 => Some(GatewayResponseType::Default4xx),
            500..=599 => Some(GatewayResponseType::Default5xx),
            _ => None,
        };
        self.0.get(&kind).or_else(|| self.0.get(&general?))
    }
}
