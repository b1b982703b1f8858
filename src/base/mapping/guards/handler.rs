//! Decides whether the requests of one integration can reach the handler of another.
//!
//! Where the configuration does not tell, as for two host names, they can.

use turnpike_model::balancer::name_in_host;
use turnpike_model::http;
use turnpike_model::rest::{ConnectionType, Integration, IntegrationType, Strings};

use crate::path;
use crate::uri::Uri;

/// The program that an integration calls.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CalledProgram {
    /// The gateway responds by itself.
    Mock,
    /// The function with this name, in any version.
    Function(String),
    /// An AWS service other than Lambda.
    Service,
    /// An HTTP server that is called directly.
    Server {
        /// The scheme and the host.
        site: String,
        /// The port, unless it is a default one, where a reverse proxy usually listens.
        port: Option<u16>,
    },
    /// A load balancer or the request selects the program.
    Unknown,
}

impl CalledProgram {
    /// Whether this program may have the handlers of `other`. A mock may be there to hide one.
    pub fn may_serve(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Mock, _) => false,
            (Self::Unknown, _) | (_, Self::Unknown | Self::Mock) => true,
            (Self::Function(_), _) | (_, Self::Function(_)) => self == other,
            (
                Self::Server { site, port: Some(port) },
                Self::Server { site: other_site, port: Some(other_port) },
            ) => site != other_site || port == other_port,
            (Self::Server { .. } | Self::Service, Self::Server { .. } | Self::Service) => true,
        }
    }

    fn of_arn(uri: &str) -> Option<Self> {
        let service = uri.split(':').nth(4).filter(|it| !it.contains('{'))?;
        if service != "lambda" {
            return Some(Self::Service);
        }
        let function = uri.split_once("/functions/")?.1;
        let function = path::decoded(Some(function).filter(|it| !it.contains('{'))?);
        let parts: Vec<_> = function.split('/').next()?.split(':').collect();
        match parts[..] {
            ["arn", _, _, _, _, "function", name, ..]
            | ["arn", _, _, _, _, name]
            | [_, "function", name, ..]
            | ["function", name, ..]
            | [name, _]
            | [name] => Some(Self::Function(name.to_owned())),
            _ => None,
        }
    }

    fn of_origin(scheme: &str, authority: &str) -> Self {
        let authority = authority.to_ascii_lowercase();
        let (host, port) = authority.rsplit_once(':').unwrap_or((&authority, ""));
        if name_in_host(host).is_some() {
            return Self::Unknown;
        }
        let port = port.parse().ok().filter(|port| !matches!(port, 80 | 443));
        Self::Server { site: format!("{scheme}://{host}"), port }
    }
}

/// Where an integration sends requests.
pub(super) struct CalledHandler {
    pub(super) program: CalledProgram,
    /// The path of an HTTP integration's URI in lowercase, with its placeholders.
    path: Option<String>,
    /// Whether the request's path can select the program's handler.
    is_selected_by_path: bool,
}

impl CalledHandler {
    /// The handler of a method without an integration.
    pub(super) const NONE: Self = Self::any_of(CalledProgram::Mock);

    const fn any_of(program: CalledProgram) -> Self {
        Self { program, path: None, is_selected_by_path: true }
    }

    /// The handler of a REST API's method. `is_greedy` if its path ends with a greedy variable.
    pub(super) fn of_method(
        integration: &Integration,
        variables: &Strings,
        is_greedy: bool,
    ) -> Self {
        let uri = Uri::compile(integration.uri.as_deref().unwrap_or_default(), variables);
        let uri = uri.render(|_| None);
        let found = match integration.kind {
            IntegrationType::Mock => Some(Self::NONE),
            IntegrationType::Aws | IntegrationType::AwsProxy => {
                CalledProgram::of_arn(&uri).map(Self::any_of)
            }
            IntegrationType::Http | IntegrationType::HttpProxy => Self::of_url(&uri),
        };
        let mut handler = found.unwrap_or(Self::any_of(CalledProgram::Unknown));
        if integration.target.is_some()
            || integration.connection_type == Some(ConnectionType::VpcLink)
        {
            handler.program = CalledProgram::Unknown;
        }
        // A front controller such as `/index.php?route={proxy}` takes the path from anywhere.
        let has_template = integration.request_templates.as_ref().is_some_and(|it| !it.is_empty());
        handler.is_selected_by_path |= (is_greedy && (has_template || uri.contains('{')))
            || integration.request_parameters.values().any(|it| is_whole_path(it, is_greedy));
        handler
    }

    /// The handler of an HTTP API's route. `is_greedy` if its path ends with a greedy variable.
    pub(super) fn of_route(
        route: &http::Route,
        integration: &http::Integration,
        variables: &Strings,
        is_greedy: bool,
    ) -> Self {
        if integration.subtype.is_some() {
            return Self::any_of(CalledProgram::Service);
        }
        let mut handler = Self::of_method(&integration.as_rest(), variables, is_greedy);
        handler.is_selected_by_path |= route.key == http::DEFAULT
            || (is_greedy && integration.request_templates.iter().any(|it| !it.is_empty()));
        for (target, value) in integration.request_parameters.iter().flatten() {
            handler.is_selected_by_path |= is_whole_path(value, is_greedy);
            if target == "overwrite:path" {
                let is_constant = !value.contains('$');
                handler.path = is_constant.then(|| folded(value));
                handler.is_selected_by_path |= !is_constant;
            }
        }
        handler
    }

    fn of_url(url: &str) -> Option<Self> {
        let (scheme, rest) = url.split('?').next()?.split_once("://")?;
        let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
        // A script, or the root's default script, may route by its query.
        let is_script = path
            .rsplit('/')
            .next()
            .is_some_and(|name| name.contains('.') && !name.ends_with(".json"));
        let may_route_by_query = (is_script || path.is_empty()) && url.contains('{');
        (!authority.contains('{')).then(|| Self {
            program: CalledProgram::of_origin(scheme, authority),
            path: Some(folded(path)),
            is_selected_by_path: path.contains('{') || may_route_by_query,
        })
    }

    /// Whether some spelling of a request's path could make the program run the handler `other`.
    pub(super) fn may_reach(&self, other: &Self) -> bool {
        let may_have_same_path = match &other.path {
            Some(_) => self.path == other.path,
            None => other.program != CalledProgram::Mock,
        };
        (self.is_selected_by_path || may_have_same_path) && self.program.may_serve(&other.program)
    }
}

fn folded(path: &str) -> String {
    path::decoded(path).trim_matches('/').to_lowercase()
}

/// Whether a mapping's value has the request's path, or may have the value of a greedy variable.
fn is_whole_path(value: &str, is_greedy: bool) -> bool {
    let mut expressions = value.split(|it: char| !it.is_ascii_alphanumeric() && it != '.');
    expressions.any(|expression| match expression.trim_start_matches("method.") {
        "context.path" | "request.path" => true,
        other => is_greedy && other.starts_with("request.path."),
    })
}
