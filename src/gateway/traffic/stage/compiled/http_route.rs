//! What a route of an HTTP API has beyond a method: its key, its kind of target, its mappings.

use std::sync::Arc;

use bytes::Bytes;
use http::StatusCode;

use crate::usage::AddressGate;
use turnpike_aws::client::PrivateTarget;
use turnpike_mapping::http_parameters::{Action, Change, Direction, Piece, parse_value};
use turnpike_mapping::path_template::PathTemplate;
use turnpike_mapping::uri::Uri;
use turnpike_model::access::Networks;
use turnpike_model::http::{Integration, Subtype};
use turnpike_model::rest::{IntegrationType, Strings};

/// A route of an HTTP API.
pub struct HttpRoute {
    /// Its key, such as `GET /pets/{id}`.
    pub key: String,
    /// The names of its path's variables, in their order.
    pub variables: Vec<String>,
    /// Its integration, which routes may share; `None` if it has none yet.
    pub target: Option<Arc<HttpTarget>>,
    /// What only the route of a service can have.
    pub(crate) rules: Option<Box<RouteRules>>,
}

/// The rules of a service's route.
pub(crate) struct RouteRules {
    /// The only addresses that may call.
    pub(crate) allow: Option<Arc<Networks>>,
    /// The limits of each address that replace the service's.
    pub(crate) per_address: Option<Vec<AddressGate>>,
    /// The limit of a request's body in bytes, if the routes differ in it.
    pub(crate) max_body: Option<u64>,
    /// The response, if no backend is called.
    pub(crate) response: Option<OwnResponse>,
}

/// A response that the gateway makes for a route.
pub(crate) enum OwnResponse {
    Fixed(StatusCode, Bytes),
    /// The origin is empty for a path within the service.
    Redirect {
        status: StatusCode,
        origin: String,
        path: PathTemplate,
        fragment: String,
    },
}

/// An integration of an HTTP API.
pub struct HttpTarget {
    /// What it calls.
    pub kind: TargetKind,
    /// Changes of the request.
    pub request: Mappings,
    /// Changes of the response, by the integration's status. An entry without a status is last,
    /// and applies to all others.
    pub responses: Vec<(Option<StatusCode>, Mappings)>,
}

/// What an integration of an HTTP API calls.
pub enum TargetKind {
    /// A URL.
    Url,
    /// A load balancer or a service of Cloud Map, behind a VPC link.
    Private(PrivateTarget),
    /// A function.
    Function(Payload),
    /// An operation of an AWS service, with its parameters by name.
    Service(Subtype, Vec<(String, Vec<Piece>)>),
    /// Whatever a REST API calls with templates, and in the same way.
    Templates,
}

/// The format of a function's event and answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Payload {
    /// `1.0`, which resembles that of REST APIs.
    V1,
    /// `2.0`.
    V2,
}

/// Parameter mappings in the order in which they apply: append, overwrite, remove.
pub struct Mappings(pub Vec<(Change, Vec<Piece>)>);

impl Payload {
    pub(super) fn of(version: &str) -> Self {
        if version == "2.0" { Self::V2 } else { Self::V1 }
    }
}

impl Mappings {
    /// The control plane admits no mapping that can't be read. Keys are sorted as they apply.
    pub(super) fn new(mappings: &Strings, direction: Direction, variables: &Strings) -> Self {
        let compile = |(key, value): (&String, &String)| {
            let pieces = parse_value(value, direction, variables).unwrap_or_default();
            let change = match key.as_str() {
                // Only a service can have this mapping.
                "remove:header.authorization" => {
                    Change::Header(Action::Remove, "authorization".to_owned())
                }
                key => Change::parse(key, direction).ok()?,
            };
            Some((change, pieces))
        };
        Self(mappings.iter().filter_map(compile).collect())
    }

    /// Whether one of them needs the message's body.
    pub fn read_body(&self) -> bool {
        self.0.iter().flat_map(|(_, pieces)| pieces).any(|piece| matches!(piece, Piece::Body(_)))
    }
}

impl HttpTarget {
    pub(super) fn new(integration: &Integration, variables: &Strings) -> Self {
        let parameters = integration.request_parameters.clone().unwrap_or_default();
        let parameter = |(name, value): (&String, &String)| {
            Some((name.clone(), parse_value(value, Direction::Request, variables).ok()?))
        };
        let kind = match (integration.kind, integration.subtype) {
            (IntegrationType::HttpProxy, _) => {
                private(integration, variables).map_or(TargetKind::Url, TargetKind::Private)
            }
            (IntegrationType::AwsProxy, Some(subtype)) => {
                TargetKind::Service(subtype, parameters.iter().filter_map(parameter).collect())
            }
            (IntegrationType::AwsProxy, None) => {
                TargetKind::Function(Payload::of(&integration.payload_format_version))
            }
            (IntegrationType::Http | IntegrationType::Aws | IntegrationType::Mock, _) => {
                TargetKind::Templates
            }
        };
        let response = |(status, mappings): (&String, &Strings)| {
            (status.parse().ok(), Mappings::new(mappings, Direction::Response, variables))
        };
        Self {
            kind,
            request: Mappings::new(&parameters, Direction::Request, variables),
            responses: integration.response_parameters.iter().flatten().map(response).collect(),
        }
    }
}

fn private(integration: &Integration, variables: &Strings) -> Option<PrivateTarget> {
    let uri = Uri::compile(integration.uri.as_deref()?, variables);
    PrivateTarget::parse(uri.constant()?, integration.server_name_to_verify.is_some())
}
