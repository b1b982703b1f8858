//! The state of a WebSocket connection that its events need, kept as long as it lives.

use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use http::Method;
use serde::{Deserialize, Serialize};

use crate::authorizer::{Authorized, Permission};
use crate::ids;
use crate::message::{Head, Peer, Via};
use crate::usage::KeyAccess;
use turnpike_http::{Headers, RequestUri};
use turnpike_iam::KnownCaller;
use turnpike_model::connection::ConnectionId;
use turnpike_model::id::{ApiId, StageName};

/// A WebSocket connection. Kept small, because a node has very many.
pub struct Connection {
    /// The connection's ID.
    pub id: ConnectionId,
    /// The API.
    pub api: ApiId,
    /// The stage.
    pub stage: StageName,
    /// The time of the handshake, since 1970.
    pub connected_at: Duration,
    /// The caller's address.
    pub source: IpAddr,
    /// The caller's `User-Agent`.
    pub user_agent: Option<Box<str>>,
    /// The host that was asked for, without a port.
    pub host: Rc<str>,
    /// The local port.
    pub port: u16,
    /// Whether the connection uses TLS.
    pub secure: bool,
    /// The authorizer's result from the handshake, which applies to all events.
    pub(crate) authorized: Option<Rc<Authorized>>,
    /// Who has signed the handshake, if `$connect` asks for a signature.
    pub(crate) caller: Option<Rc<KnownCaller>>,
    /// Its API key's access to the stage.
    pub(crate) key: Option<Arc<KeyAccess>>,
}

/// What another node needs to run `$disconnect` for a connection whose own node is dead. Secrets
/// are left out, and so is the signer of the handshake.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ConnectionRecord {
    id: ConnectionId,
    api: ApiId,
    stage: StageName,
    connected_at: Duration,
    source: IpAddr,
    user_agent: Option<Box<str>>,
    host: Box<str>,
    port: u16,
    secure: bool,
    authorized: Option<Box<AuthorizedRecord>>,
}

/// The authorizer's result. Its policy is left out: it was evaluated on the connection's own node.
/// Null values of the context are left out as well.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct AuthorizedRecord {
    principal: String,
    context: Vec<(String, String)>,
    latency: Duration,
}

/// The values of a context that are text.
fn texts(context: &[(String, Option<String>)]) -> Vec<(String, String)> {
    context.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?))).collect()
}

impl Connection {
    /// The connection that a request asks for.
    pub(crate) fn asked_for(id: ConnectionId, api: &ApiId, stage: &StageName, head: &Head) -> Self {
        let source = match head.peer {
            Peer::Address(address) => address,
            Peer::Test => IpAddr::from([0, 0, 0, 0]),
        };
        Self {
            id,
            api: api.clone(),
            stage: stage.clone(),
            connected_at: head.arrived,
            source,
            user_agent: head.headers.last_text("user-agent").map(Box::from),
            host: Rc::clone(&head.host),
            port: head.port,
            secure: head.secure,
            authorized: None,
            caller: None,
            key: None,
        }
    }

    /// The caller's principal ID, as the authorizer gave it.
    pub fn principal(&self) -> Option<&str> {
        self.authorized.as_ref().map(|authorized| authorized.permission.principal.as_str())
    }

    /// The part of it that is replicated to another node.
    pub fn record(&self) -> ConnectionRecord {
        let authorized = self.authorized.as_ref().map(|authorized| AuthorizedRecord {
            principal: authorized.permission.principal.clone(),
            context: texts(&authorized.permission.context),
            latency: authorized.latency,
        });
        ConnectionRecord {
            id: self.id,
            api: self.api.clone(),
            stage: self.stage.clone(),
            connected_at: self.connected_at,
            source: self.source,
            user_agent: self.user_agent.clone(),
            host: Box::from(&*self.host),
            port: self.port,
            secure: self.secure,
            authorized: authorized.map(Box::new),
        }
    }

    /// Rebuilds a connection from its record.
    pub fn from_record(record: ConnectionRecord) -> Self {
        let ConnectionRecord {
            id,
            api,
            stage,
            connected_at,
            source,
            user_agent,
            host,
            port,
            secure,
            authorized,
        } = record;
        let authorized = authorized.map(|record| {
            let context = record.context.into_iter().map(|(name, value)| (name, Some(value)));
            let permission = Permission::of_principal(record.principal, context.collect());
            Rc::new(Authorized { permission: Arc::new(permission), latency: record.latency })
        });
        Self {
            id,
            api,
            stage,
            connected_at,
            source,
            user_agent,
            host: Rc::from(host),
            port,
            secure,
            authorized,
            caller: None,
            key: None,
        }
    }

    /// The head of the request that stands for an event in the phases.
    pub(crate) fn head(&self, arrived: Duration) -> Head {
        Head {
            id: ids::long(),
            extended: ids::short(),
            arrived,
            method: Method::POST,
            uri: RequestUri::ROOT,
            host: Rc::clone(&self.host),
            headers: Headers::default(),
            peer: Peer::Address(self.source),
            via: Via::Direct,
            port: self.port,
            secure: self.secure,
            client: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_holds_everything_that_a_disconnect_event_needs() {
        let permission =
            Permission::of_principal("me".to_owned(), vec![("k".to_owned(), Some("v".to_owned()))]);
        let authorized =
            Authorized { permission: Arc::new(permission), latency: Duration::from_millis(3) };
        let connection = Connection {
            id: ConnectionId::random(7),
            api: ApiId::new("abc"),
            stage: StageName::new("prod"),
            connected_at: Duration::from_millis(1_705_751_697_419),
            source: IpAddr::from([192, 0, 2, 1]),
            user_agent: Some(Box::from("agent")),
            host: Rc::from("abc.execute-api.localhost"),
            port: 8080,
            secure: false,
            authorized: Some(Rc::new(authorized)),
            caller: None,
            key: None,
        };
        let record = connection.record();
        let again = Connection::from_record(record.clone());
        assert_eq!(again.record(), record);
        assert_eq!((again.id, again.principal()), (connection.id, Some("me")));
        let value =
            again.authorized.as_ref().and_then(|authorized| authorized.permission.value("k"));
        assert_eq!(value, Some("v"));
    }
}
