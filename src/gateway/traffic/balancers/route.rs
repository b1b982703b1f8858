//! Routes a call that names a load balancer: by its listener's rules, and by the weights of groups.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use http::StatusCode;

use super::Balancers;
use super::group::Group;
use turnpike_http::client::pool::Pool;
use turnpike_http::client::{Origin, backend};
use turnpike_http::{Body, Headers, Known};
use turnpike_model::balancer::{
    Action, Listener, LoadBalancer, Pattern, Protocol, Request, name_in_host,
};
use turnpike_observe::per_thread::Local;

/// How an integration may name a load balancer of the cluster.
#[derive(Debug, PartialEq)]
pub enum Via {
    /// By the host of its URI.
    Host,
    /// By this ARN of a load balancer or a listener, or this ID of a VPC link. If the cluster has
    /// none, the host of the URI decides.
    Name(String),
}

/// Where a call goes.
pub(crate) enum LocalRoute {
    /// To its origin: it names no load balancer of the cluster.
    Direct,
    /// To the targets of a group.
    Pool(Local<Pool>),
    /// To the targets of a group that has stickiness, another protocol version or named targets.
    Group(Local<Group>),
    /// Nowhere: the listener has responded.
    Answer(Box<backend::Answer>),
}

/// A load balancer with its groups looked up.
pub(super) struct Balancer {
    pub(super) document: LoadBalancer,
    /// For each listener and each of its actions, the groups with their weights.
    groups: Vec<Vec<Weighted>>,
    drops_invalid_headers: bool,
}

type Weighted = Vec<(Arc<Group>, u32)>;

impl Balancer {
    pub(super) fn new(document: LoadBalancer, groups: &HashMap<String, Arc<Group>>) -> Self {
        let of_action = |action: &Action| {
            let weighted = action.groups().iter().filter(|group| group.weight > 0);
            weighted.filter_map(|it| Some((Arc::clone(groups.get(&it.arn)?), it.weight))).collect()
        };
        let groups = document.listeners.iter().map(|it| it.actions().map(of_action).collect());
        let dropping = document.attributes.get(LoadBalancer::DROP_INVALID_HEADERS);
        let drops_invalid_headers = dropping.is_some_and(|it| it == "true");
        Self { groups: groups.collect(), drops_invalid_headers, document }
    }

    /// The ARN and the origin of each listener.
    pub(super) fn origins(&self) -> impl Iterator<Item = (String, Arc<Origin>)> {
        self.document.listeners.iter().filter_map(|listener| {
            let scheme = if listener.protocol.is_secure() { "https" } else { "http" };
            let uri = format!("{scheme}://{}:{}", self.document.dns_name, listener.port);
            Some((listener.arn.clone(), Arc::new(Origin::parse(&uri)?.0)))
        })
    }

    fn route(
        &self,
        port: u16,
        call: &mut backend::Call,
        source: Option<IpAddr>,
    ) -> Result<LocalRoute, String> {
        let LoadBalancer { name, listeners, .. } = &self.document;
        let Some(at) = listeners.iter().position(|listener| listener.port == port) else {
            let ports: Vec<_> = listeners.iter().map(|listener| listener.port).collect();
            return Err(format!(
                "the load balancer {name} has no listener on port {port}; use one of {ports:?} in the integration's URI"
            ));
        };
        let listener = &listeners[at];
        if self.drops_invalid_headers {
            let is_valid = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'-';
            call.headers.retain(|name| name.as_bytes().iter().all(is_valid));
        }
        let position = match (&listener.default_action, listener.rules.is_empty()) {
            (Action::Forward(_), true) => 0,
            _ => match select(listener, call, source) {
                Ok(position) => position,
                Err(answer) => return Ok(LocalRoute::Answer(answer)),
            },
        };
        let Some(group) = choose(&self.groups[at][position]) else {
            return Err(format!(
                "the listener of {name} on port {port} does not forward to a target group"
            ));
        };
        Ok(enter(group, call, listener.protocol))
    }
}

/// Adapts a call that a listener with this protocol has got to the protocol of a group.
fn enter(group: &Arc<Group>, call: &mut backend::Call, protocol: Protocol) -> LocalRoute {
    // TCP on both sides passes the integration's own TLS through.
    let secure = group.protocol.is_secure();
    if protocol != Protocol::Tcp || secure {
        if !secure {
            call.tls = None;
        } else if let Some(tls) = group.tls() {
            call.tls = Some(tls);
        }
        if call.origin.secure != secure {
            call.origin = Arc::new(Origin { secure, ..Origin::clone(&call.origin) });
        }
    }
    if group.is_plain() {
        LocalRoute::Pool(Local::of(&group.pool))
    } else {
        LocalRoute::Group(Local::of(group))
    }
}

impl Balancers {
    /// Routes a call of the caller at `source`, and adapts it to the protocol of its group. An
    /// error says what is wrong with the configuration.
    pub(crate) fn route_locally(
        &self,
        via: &Via,
        call: &mut backend::Call,
        source: Option<IpAddr>,
    ) -> Result<LocalRoute, String> {
        let table = self.0.table.load();
        let mut origin = &call.origin;
        if let Via::Name(name) = via {
            if let Some(balancer) = table.balancers.get(name) {
                return balancer.route(origin.port, call, source);
            }
            origin = table.listeners.get(name).unwrap_or(origin);
        }
        if let Some(group) = self.0.owned.load().get(&origin.host) {
            return Ok(enter(group, call, Protocol::Http));
        }
        if let Some(balancer) = table.balancers.get(&origin.host) {
            return balancer.route(origin.port, call, source);
        }
        let Some(name) = name_in_host(&origin.host) else { return Ok(LocalRoute::Direct) };
        match table.balancers.get(&origin.host.trim_end_matches('.').to_ascii_lowercase()) {
            Some(balancer) => balancer.route(origin.port, call, source),
            None => Err(format!("there is no load balancer named {name}")),
        }
    }
}

/// The position of the action that forwards the call, or else the listener's own response.
fn select(
    listener: &Listener,
    call: &backend::Call,
    source: Option<IpAddr>,
) -> Result<usize, Box<backend::Answer>> {
    let (path, query) = call.target.split_once('?').unwrap_or((&call.target, ""));
    let has_header = &|name: &str, pattern: &Pattern| {
        call.headers.all(name).any(|value| pattern.matches(value.as_bytes()))
    };
    let host = call.headers.last_text(Known::Host).unwrap_or(&call.origin.authority);
    let request = Request { method: call.method.as_str(), host, path, query, source, has_header };
    let mut headers = Headers::default();
    let (status, body) = match listener.select(&request) {
        (position, Action::Forward(_)) => return Ok(position),
        (_, Action::FixedResponse(fixed)) => {
            let kind = fixed.content_type.as_deref().unwrap_or("application/octet-stream");
            headers.append_text(Known::ContentType, kind);
            (fixed.status, fixed.body.clone().map_or(Body::Empty, |text| Body::Whole(text.into())))
        }
        (_, Action::Redirect(redirect)) => {
            let location =
                redirect.location(&request, listener.protocol.is_secure(), listener.port);
            headers.append_text(http::header::LOCATION, &location);
            (redirect.status, Body::Empty)
        }
    };
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY);
    Err(Box::new(backend::Answer { status, headers, body }))
}

/// Draws a group by weight. As at AWS, one without healthy targets keeps its share.
fn choose(groups: &Weighted) -> Option<&Arc<Group>> {
    if let [(only, _)] = &groups[..] {
        return Some(only);
    }
    let total: u32 = groups.iter().map(|(_, weight)| weight).sum();
    let mut drawn = rand::random_range(0..total.max(1));
    let mut is_drawn = |weight: u32| drawn.checked_sub(weight).map(|left| drawn = left).is_none();
    groups.iter().find(|(_, weight)| is_drawn(*weight)).map(|(group, _)| group)
}
