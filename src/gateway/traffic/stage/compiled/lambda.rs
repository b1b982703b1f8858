//! Integrations with Lambda functions that get the whole request (`AWS_PROXY`), compiled.

use std::time::Duration;

use super::call::{Mapped, Unmappable, breaks_every_call};
use super::rights::Rights;
use crate::integration::lambda::Function;
use turnpike_functions::TENANT_HEADER;
use turnpike_mapping::parameters::{Source, Target};
use turnpike_mapping::uri::Uri;
use turnpike_model::rest::{ContentHandling, Integration, Strings, TransferMode};

/// A function that gets the whole request.
pub struct CompiledLambda {
    /// The function, or the URI if it names none.
    pub function: Result<Function, String>,
    /// Whether the integration's verb is POST, without which AWS invokes no function.
    pub is_post: bool,
    /// A mapping that makes every call fail.
    pub unmappable: Option<Unmappable>,
    /// The mapping of the tenant ID. Other mappings have no effect, because the function's event is
    /// made from the caller's request.
    pub(crate) tenant: Option<Mapped>,
    /// By whose rights the function is invoked.
    pub rights: Rights,
    /// Conversion of a WebSocket message. For requests the API's binary media types decide.
    pub content_handling: Option<ContentHandling>,
    /// Whether responses are streamed.
    pub streams: bool,
    /// Timeout for the function.
    pub timeout: Duration,
}

impl CompiledLambda {
    /// Compiles a proxy integration. A wrong URI makes requests fail, not the deployment.
    pub(super) fn new(integration: &Integration, variables: &Strings) -> Self {
        let uri = integration.uri.as_deref().unwrap_or_default();
        let targets =
            integration.request_parameters.keys().filter_map(|target| Target::parse(target));
        let unmappable = targets.into_iter().find_map(|target| match target {
            Target::Header(name) if breaks_every_call(&name, integration.kind) => {
                Some(Unmappable(name))
            }
            Target::Header(_) | Target::Path(_) | Target::Query(_) => None,
        });
        let streams = integration.transfer_mode == Some(TransferMode::Stream);
        // The URI of a streaming invocation differs from that of an ordinary one, and has to match
        // the transfer mode.
        let function =
            Function::read(uri, variables).filter(|function| function.streams == streams);
        Self {
            function: function.ok_or_else(|| Uri::compile(uri, variables).render(|_| None)),
            is_post: integration.http_method.as_deref() == Some("POST"),
            unmappable,
            tenant: tenant_mapping(integration, variables),
            rights: Rights::of(integration.credentials.as_deref().unwrap_or_default(), variables),
            content_handling: integration.content_handling,
            streams,
            timeout: Duration::from_millis(u64::from(integration.timeout_millis)),
        }
    }
}

fn tenant_mapping(integration: &Integration, variables: &Strings) -> Option<Mapped> {
    integration.request_parameters.iter().find_map(|(target, expression)| {
        let target = Target::parse(target).filter(
            |it| matches!(it, Target::Header(name) if name.eq_ignore_ascii_case(TENANT_HEADER)),
        )?;
        Some(Mapped { target, source: Source::parse(expression, variables)? })
    })
}
