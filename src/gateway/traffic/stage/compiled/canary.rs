//! The canary of a stage, compiled: its deployment, and which requests it serves.

use std::net::IpAddr;
use std::sync::Arc;

use super::deployed::Deployed;
use super::side_metrics::SideMetrics;
use crate::authorizer::Permission;
use crate::message::{Head, Peer};
use crate::stage::canary::{Side, Split};
use crate::stage::measurement::CompiledTrial;
use turnpike_model::connection::ConnectionId;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::{ApiKeySource, Canary, STICKY_TAG, Sticky, Strings, UsageIdentifier};

/// The header with the API key, in lower case.
pub const KEY_HEADER: &str = "x-api-key";

/// A canary, compiled.
pub struct CompiledCanary {
    /// Its deployment.
    pub deployed: Arc<Deployed>,
    /// The metrics of its requests.
    pub metrics: SideMetrics,
    /// The trial, if one is being measured.
    pub trial: Option<CompiledTrial>,
    split: Split,
    /// What keeps callers on one side. None if each request is drawn by itself.
    sticky: Option<Sticky>,
    /// The claims that identify API keys, if API keys keep callers on one side.
    holders: Option<UsageIdentifier>,
}

impl CompiledCanary {
    /// `tags` are the stage's.
    pub(super) fn new(
        canary: &Canary,
        deployed: Arc<Deployed>,
        (api, stage): (&ApiId, &StageName),
        tags: &Strings,
        mut trial: Option<CompiledTrial>,
    ) -> Self {
        let sticky = tags.get(STICKY_TAG).and_then(|value| {
            let sticky = Sticky::parse(value);
            if sticky.is_none() {
                tracing::warn!(
                    %api,
                    %stage,
                    "invalid value {value:?} for the tag {STICKY_TAG}: expected {}; requests are \
                     assigned to the canary at random",
                    Sticky::VALUES
                );
            }
            sticky
        });
        // A client of AWS may have set a share that the leader has not noticed yet.
        if let Some(trial) = trial.as_mut().filter(|_| canary.percent_traffic > 0.0) {
            trial.mirror = None;
        }
        let holders = UsageIdentifier::of_tags(tags).ok().flatten();
        Self {
            holders: holders.filter(|_| sticky == Some(Sticky::ApiKey)),
            metrics: SideMetrics::new(&deployed),
            deployed,
            trial,
            split: Split::new(canary.percent_traffic, api, stage),
            sticky,
        }
    }

    /// The side of a request by its head. One without the value that decides is drawn.
    pub(super) fn side_of(&self, head: &Head) -> Side {
        let header = |name| head.headers.all(name).last().map(|value| value.as_bytes());
        let value = match &self.sticky {
            Some(Sticky::SourceIp) => match head.peer {
                Peer::Address(IpAddr::V4(address)) => return self.split.side_of(&address.octets()),
                Peer::Address(IpAddr::V6(address)) => return self.split.side_of(&address.octets()),
                Peer::Test => None,
            },
            Some(Sticky::ApiKey) => {
                let key = self.deployed.key_in(&head.headers);
                return self.side_of_value(key.as_deref().map(str::as_bytes));
            }
            Some(Sticky::Header(name)) => header(name),
            Some(Sticky::Principal) | None => None,
        };
        self.side_of_value(value)
    }

    /// The side of all events of a connection.
    pub(super) fn side_of_connection(&self, id: &ConnectionId) -> Side {
        self.split.side_of(id.as_bytes())
    }

    /// Whether an authorizer's answer decides on the side of requests.
    pub(in crate::stage) fn needs_caller(&self, key_source: ApiKeySource) -> bool {
        self.split.is_mixed()
            && match &self.sticky {
                Some(Sticky::Principal) => true,
                Some(Sticky::ApiKey) => {
                    key_source == ApiKeySource::Authorizer || self.holders.is_some()
                }
                Some(Sticky::SourceIp | Sticky::Header(_)) | None => false,
            }
    }

    /// The side of a request by what an authorizer says of its caller.
    pub(super) fn side_of_caller(&self, caller: Option<&Permission>) -> Side {
        self.side_of_value(caller.and_then(|caller| match &self.sticky {
            Some(Sticky::ApiKey) => caller.usage_key.as_deref().map(str::as_bytes),
            _ => Some(caller.principal.as_bytes()),
        }))
    }

    /// The side of a request by its token holder's key, or else by the key in its head. Returns
    /// `None` if neither applies.
    pub(crate) fn side_of_holder(
        &self,
        caller: Option<&Permission>,
        head: &Head,
        key_source: ApiKeySource,
    ) -> Option<Side> {
        let holders = self.holders.as_ref()?;
        match holders.value(|name| caller?.claims.identifier(name)) {
            Ok(value) => Some(self.split.side_of(value.stored().as_bytes())),
            Err(_) => (key_source == ApiKeySource::Header).then(|| self.side_of(head)),
        }
    }

    fn side_of_value(&self, value: Option<&[u8]>) -> Side {
        match value.filter(|value| !value.is_empty()) {
            Some(value) => self.split.side_of(value),
            None => self.split.draw(),
        }
    }
}
