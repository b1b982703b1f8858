//! Integrations, compiled: what a method calls.

use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;

use super::call::{
    CompiledCall, CompiledResponse, compile_http_responses, compile_responses,
    compile_route_responses,
};
use super::lambda::CompiledLambda;
use super::service::CompiledAws;
use super::templates::TemplateChoice;
use crate::balancers::Via;
use turnpike_http::RequestUri;
use turnpike_http::client::{EndpointTls, Kinds, Origin};
use turnpike_mapping::path_template::PathTemplate;
use turnpike_mapping::uri::Uri;
use turnpike_model::balancer::name_in_host;
use turnpike_model::http::{self, SnapshotIntegration};
use turnpike_model::rest::{
    ConnectionType, ContentHandling, DEFAULT_HTTP_TIMEOUT, DEFAULT_TIMEOUT, Integration,
    IntegrationType, Strings, TransferMode,
};
use turnpike_model::transparent::BackendHost;

/// What a method calls.
pub enum CompiledIntegration {
    /// An HTTP endpoint.
    Http(Box<CompiledHttp>),
    /// A Lambda function that gets the whole request.
    Lambda(Box<CompiledLambda>),
    /// An AWS service, with mapping.
    Aws(Box<CompiledAws>),
    /// Nothing: the response comes from templates.
    Mock(Box<CompiledMock>),
    /// Something that this release does not support. Every request fails, and the log says why.
    Unsupported(IntegrationType),
}

/// A call of an HTTP endpoint.
pub struct CompiledHttp {
    /// Whether request and response are passed on unchanged (`HTTP_PROXY`).
    pub proxy: bool,
    /// The URI.
    pub uri: Uri,
    /// The server.
    pub host: Host,
    /// How it may name a load balancer or a pool. None if it calls its host directly.
    pub via: Option<Via>,
    /// TLS settings of this integration. None for the usual ones.
    pub tls: Option<Arc<EndpointTls>>,
    /// Whether responses are streamed.
    pub streams: bool,
    /// Whether the transfer mode is `BUFFERED`, and not only absent.
    pub asks_to_buffer: bool,
    /// Whether the timeout is the default of its type of API, which the operator need not have chosen.
    pub has_default_timeout: bool,
    /// Set for a proxy integration of a transparent API.
    pub forwarding: Option<Box<Forwarding>>,
    /// How request and response are mapped.
    pub call: CompiledCall,
}

/// How an integration of a transparent API forwards requests.
pub struct Forwarding {
    /// Whether the caller's path follows the integration's URI. Otherwise, the URI rewrites the path.
    pub appends_path: bool,
    /// The path of the backend's URL that precedes the caller's path, without a trailing slash.
    pub base_path: String,
    /// What takes the place of the caller's path, if the route is a service's.
    pub rewrite: Option<PathTemplate>,
    /// Whether the backend has the route's path with a trailing slash, so that the route matches both.
    pub has_trailing_slash: bool,
    /// The `Host` that the backend gets.
    pub host: BackendHost,
    /// The last public host that the backend has rejected with 421. A caller can choose the host, so
    /// the rejection must not affect requests for another.
    pub rejected_host: ArcSwapOption<String>,
    /// The timeout that the operator has chosen, on the integration or in the API's tag.
    pub chosen_timeout: Option<Duration>,
    /// The header that callers cannot set, and the credential that the backend gets in it.
    pub(crate) credential: Option<(String, BackendCredential)>,
}

/// The value of the header for a backend's credential.
pub(crate) enum BackendCredential {
    Value(String),
    /// The values of a pool's targets, which differ after a rollback if some were rotated.
    ByTarget(Arc<[(Origin, String)]>),
    /// None, because the API's credentials are for other backends.
    Withheld,
    /// It should have a value, so requests fail.
    Missing,
}

/// A response without an endpoint.
pub struct CompiledMock {
    /// Conversion of the request's body.
    pub content_handling: Option<ContentHandling>,
    /// Templates whose result says which status the response has.
    pub templates: TemplateChoice,
    /// How the response is made.
    pub responses: Vec<CompiledResponse>,
}

/// The server that an HTTP integration calls.
#[derive(Debug, PartialEq)]
pub enum Host {
    /// The same server for all requests.
    Constant {
        /// Scheme, host and port.
        origin: Arc<Origin>,
        /// Where the path starts in the URI, in bytes.
        path: usize,
        /// Whether the rest is a constant path of letters, digits and `/-_~`, and needs no check.
        is_plain: bool,
    },
    /// A server that depends on the request.
    Dynamic,
    /// None: the URI names no server.
    Invalid,
}

impl CompiledIntegration {
    /// Whether responses are streamed.
    pub fn streams(&self) -> bool {
        match self {
            Self::Http(http) => http.streams,
            Self::Lambda(lambda) => lambda.streams,
            Self::Aws(_) | Self::Mock(_) | Self::Unsupported(_) => false,
        }
    }

    /// How a proxy integration of a transparent API forwards requests.
    #[inline]
    pub fn forwarding(&self) -> Option<&Forwarding> {
        if let Self::Http(http) = self { http.forwarding.as_deref() } else { None }
    }

    /// Compiles an integration for a stage's variables.
    pub(super) fn new(
        integration: Option<&Integration>,
        variables: &Strings,
        tls: &mut Kinds<'_>,
    ) -> Self {
        let Some(integration) = integration else {
            // The control plane deploys no method without an integration. A mock that selects no
            // response answers 500 as well.
            return Self::Unsupported(IntegrationType::Mock);
        };
        match integration.kind {
            // A VPC link to anything but a load balancer of the cluster leads into a network that
            // this node is in already, so the URI's host is called.
            IntegrationType::Http | IntegrationType::HttpProxy => {
                Self::Http(Box::new(CompiledHttp::new(integration, variables, tls)))
            }
            IntegrationType::Mock => Self::Mock(Box::new(CompiledMock {
                content_handling: integration.content_handling,
                templates: TemplateChoice::new(integration),
                responses: compile_responses(integration, variables),
            })),
            IntegrationType::Aws => Self::Aws(Box::new(CompiledAws::new(integration, variables))),
            IntegrationType::AwsProxy => {
                Self::Lambda(Box::new(CompiledLambda::new(integration, variables)))
            }
        }
    }
}

impl CompiledIntegration {
    /// The mappings of responses. None if responses are passed on unchanged.
    pub fn responses(&self) -> Option<&[CompiledResponse]> {
        match self {
            Self::Http(http) if !http.proxy => Some(&http.call.responses),
            Self::Aws(service) => Some(&service.call.responses),
            Self::Mock(mock) => Some(&mock.responses),
            Self::Http(_) | Self::Lambda(_) | Self::Unsupported(_) => None,
        }
    }

    /// Compiles the integration of a WebSocket API's route. It is like a REST method's, except for
    /// how templates and responses are selected.
    pub(super) fn of_route(
        target: Option<&SnapshotIntegration>,
        variables: &Strings,
        tls: &mut Kinds<'_>,
    ) -> Self {
        let Some(SnapshotIntegration { integration, responses }) = target else {
            return Self::new(None, variables, tls);
        };
        let mut compiled = Self::of_v2(&integration.as_rest(), integration, variables, tls);
        if let Some(parts) = compiled.parts() {
            *parts.0 = TemplateChoice::of_route(integration, variables);
            *parts.1 = compile_route_responses(responses, variables);
        }
        compiled
    }

    /// Compiles the integration of an HTTP API's route, as far as it is like a REST method's.
    pub(super) fn of_http_route(
        api: &http::Api,
        target: Option<&SnapshotIntegration>,
        variables: &Strings,
        tls: &mut Kinds<'_>,
    ) -> Self {
        let Some(SnapshotIntegration { integration, responses }) = target else {
            return Self::new(None, variables, tls);
        };
        let mut as_rest = integration.as_rest();
        as_rest.transfer_mode = api.transfer_mode_of(integration);
        match (integration.kind, integration.subtype) {
            (IntegrationType::AwsProxy, Some(_)) => as_rest.kind = IntegrationType::Aws,
            (IntegrationType::AwsProxy, None) => as_rest.http_method = Some("POST".to_owned()),
            _ => {}
        }
        let templates = integration.request_templates.clone().into_iter().flatten();
        as_rest.request_templates = Some(templates.map(|(key, text)| (key, Some(text))).collect());
        let mut compiled = Self::of_v2(&as_rest, integration, variables, tls);
        if let Some(parts) = compiled.parts() {
            *parts.1 = compile_http_responses(responses, variables);
        }
        compiled
    }

    fn of_v2(
        as_rest: &Integration,
        integration: &http::Integration,
        variables: &Strings,
        tls: &mut Kinds<'_>,
    ) -> Self {
        let mut compiled = Self::new(Some(as_rest), variables, tls);
        if let Self::Http(http) = &mut compiled {
            http.tls = tls.get(false, integration.server_name_to_verify.as_deref());
            http.has_default_timeout = integration.timeout_millis == DEFAULT_HTTP_TIMEOUT;
        }
        compiled
    }

    /// Its templates and responses, if it can have any.
    fn parts(&mut self) -> Option<(&mut TemplateChoice, &mut Vec<CompiledResponse>)> {
        match self {
            Self::Http(http) => Some((&mut http.call.templates, &mut http.call.responses)),
            Self::Aws(service) => Some((&mut service.call.templates, &mut service.call.responses)),
            Self::Mock(mock) => Some((&mut mock.templates, &mut mock.responses)),
            Self::Lambda(_) | Self::Unsupported(_) => None,
        }
    }
}

impl CompiledHttp {
    fn new(integration: &Integration, variables: &Strings, tls: &mut Kinds<'_>) -> Self {
        let uri = Uri::compile(integration.uri.as_deref().unwrap_or_default(), variables);
        let host = Host::of(&uri);
        let is_direct =
            matches!(&host, Host::Constant { origin, .. } if name_in_host(&origin.host).is_none());
        let link = integration.connection_id.as_ref();
        let link = link.filter(|_| integration.connection_type == Some(ConnectionType::VpcLink));
        let name = integration.target.as_ref().or(link);
        let name = name.and_then(|name| Some(Uri::compile(name, variables).constant()?.to_owned()));
        Self {
            proxy: integration.kind == IntegrationType::HttpProxy,
            via: name.map(Via::Name).or((!is_direct).then_some(Via::Host)),
            host,
            uri,
            tls: tls.get(integration.insecure_skip_verification == Some(true), None),
            streams: integration.transfer_mode == Some(TransferMode::Stream),
            asks_to_buffer: integration.transfer_mode == Some(TransferMode::Buffered),
            has_default_timeout: integration.timeout_millis == DEFAULT_TIMEOUT,
            forwarding: None,
            call: CompiledCall::new(integration, variables),
        }
    }
}

impl Host {
    /// The server of a URI, constant if the text up to the path does not depend on the request.
    pub(super) fn of(uri: &Uri) -> Self {
        let start = uri.constant_start();
        let Some((_, rest)) = start.split_once("://") else {
            return if uri.constant().is_some() { Self::Invalid } else { Self::Dynamic };
        };
        if uri.constant().is_none() && !rest.contains(['/', '?']) {
            return Self::Dynamic;
        }
        Origin::parse(start).map_or(Self::Invalid, |(origin, path)| Self::Constant {
            origin: Arc::new(origin),
            path: start.len() - path.len(),
            is_plain: uri.constant().is_some()
                && path.starts_with('/')
                && RequestUri::parse(path)
                    .is_some_and(|it| it.has_plain_path() && it.query().is_none()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_are_known_when_they_do_not_depend_on_the_request() {
        let host = |text: &str| Host::of(&Uri::compile(text, &Strings::new()));
        let constant = |text: &str, is_plain| Host::Constant {
            origin: Arc::new(Origin::parse(text).expect("a URI").0),
            path: text.len(),
            is_plain,
        };
        assert_eq!(host("http://h:81/x"), constant("http://h:81", true));
        for rest in ["", "/{proxy}", "/x?a", "/x#a", "/x y", "/x|"] {
            assert_eq!(host(&format!("https://h{rest}")), constant("https://h", false), "{rest}");
        }
        assert_eq!(host("http://{host}/x"), Host::Dynamic);
        assert_eq!(host("http://h{n}/x"), Host::Dynamic);
        assert_eq!(host("ftp://h/x"), Host::Invalid);
        assert_eq!(host(""), Host::Invalid);
    }
}
