//! The data that another node needs to continue a resumable connection.

use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::connection::Connection;
use crate::authorizer::{Authorized, Permission};
use turnpike_identity::policy::Policy;
use turnpike_model::connection::ConnectionId;
use turnpike_model::id::{ApiId, StageName};

/// The groups that a client may join, leave and send to. A final `*` matches any suffix.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Grants {
    pub(crate) join: Box<[Box<str>]>,
    pub(crate) send: Box<[Box<str>]>,
}

impl Grants {
    pub(crate) fn covers(patterns: &[Box<str>], group: &str) -> bool {
        patterns.iter().any(|pattern| match pattern.strip_suffix('*') {
            Some(prefix) => group.starts_with(prefix),
            None => **pattern == *group,
        })
    }
}

/// The result of a connection's handshake. It contains secrets, and stays in the nodes' memory.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ResumeRecord {
    pub(crate) id: ConnectionId,
    pub(crate) api: ApiId,
    pub(crate) stage: StageName,
    pub(crate) connected_at: Duration,
    /// The client's latest address.
    pub(crate) source: IpAddr,
    pub(crate) user_agent: Option<Box<str>>,
    pub(crate) grants: Grants,
    /// The value of the API key.
    pub(in crate::execute) key: Option<Box<str>>,
    /// The access key ID and the session token that signed the handshake.
    pub(in crate::execute) signer: Option<(Box<str>, Option<Box<str>>)>,
    /// Its approximate memory, in bytes.
    pub(crate) size: usize,
    host: Box<str>,
    port: u16,
    secure: bool,
    authorized: Option<Box<Authorization>>,
}

#[derive(Clone, Serialize, Deserialize)]
struct Authorization {
    principal: String,
    context: Vec<(String, Option<String>)>,
    policy: String,
    latency: Duration,
}

impl ResumeRecord {
    pub(crate) fn new(connection: &Connection, grants: Grants) -> Self {
        let authorized = connection.authorized.as_ref().map(|authorized| Authorization {
            principal: authorized.permission.principal.clone(),
            context: authorized.permission.context.clone(),
            policy: authorized.permission.policy_text.clone(),
            latency: authorized.latency,
        });
        let caller = connection.caller.as_ref();
        let record = Self {
            id: connection.id,
            api: connection.api.clone(),
            stage: connection.stage.clone(),
            connected_at: connection.connected_at,
            source: connection.source,
            user_agent: connection.user_agent.clone(),
            grants,
            key: connection.key.as_ref().map(|key| key.value().into()),
            signer: caller.map(|it| (it.access_key_id().into(), it.token().map(Box::from))),
            size: 0,
            host: Box::from(&*connection.host),
            port: connection.port,
            secure: connection.secure,
            authorized: authorized.map(Box::new),
        };
        let encoded = bincode::serialized_size(&record).map_or(0, |size| size as usize);
        Self { size: size_of::<Self>() + encoded, ..record }
    }

    pub(crate) fn principal(&self) -> Option<&str> {
        self.authorized.as_ref().map(|authorized| authorized.principal.as_str())
    }

    /// The policy that the authorizer returned.
    pub(in crate::execute) fn policy(&self) -> Option<Policy> {
        Policy::parse(&serde_json::from_str(&self.authorized.as_ref()?.policy).ok()?).ok()
    }

    /// The connection without its key and its signer, which have to be looked up again.
    pub(in crate::execute) fn connection(&self) -> Connection {
        let authorized = self.authorized.as_deref().cloned().map(|it| {
            let permission = Arc::new(Permission::of_principal(it.principal, it.context));
            Rc::new(Authorized { permission, latency: it.latency })
        });
        Connection {
            id: self.id,
            api: self.api.clone(),
            stage: self.stage.clone(),
            connected_at: self.connected_at,
            source: self.source,
            user_agent: self.user_agent.clone(),
            host: Rc::from(&*self.host),
            port: self.port,
            secure: self.secure,
            authorized,
            caller: None,
            key: None,
        }
    }

    /// The record of an anonymous client of the stage `api/live`.
    #[cfg(test)]
    pub(crate) fn example(id: ConnectionId, source: IpAddr) -> Arc<Self> {
        let connection = Connection {
            id,
            api: ApiId::new("api"),
            stage: StageName::new("live"),
            connected_at: Duration::ZERO,
            source,
            user_agent: None,
            host: Rc::default(),
            port: 80,
            secure: false,
            authorized: None,
            caller: None,
            key: None,
        };
        Arc::new(Self::new(&connection, Grants::default()))
    }
}
