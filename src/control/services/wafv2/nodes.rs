//! Finds out which rules all nodes can evaluate.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use turnpike_catalog::Catalog;
use turnpike_cluster::{Cluster, Message, NodeId};

use turnpike_model::waf::Edition;
use turnpike_waf::{Geo, GeoStatus, Unenforced, Version};

/// Timeout for another node's response. Changes wait for it.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Requests a node's [`Abilities`] as JSON, so that later releases can add fields.
#[derive(Serialize, Deserialize)]
struct GetAbilities;

impl Message for GetAbilities {
    const NAME: &'static str = "waf/abilities/1";
    type Reply = String;
}

#[derive(Serialize, Deserialize)]
pub(super) struct Abilities {
    signatures: usize,
    pub(super) geo: GeoStatus,
}

impl Abilities {
    fn own(geo: &Geo) -> Self {
        Self { signatures: Version::LATEST, geo: geo.status() }
    }
}

pub(super) fn serve(cluster: &Cluster, geo: Arc<Geo>) {
    cluster.receive(move |_, _: GetAbilities| {
        std::future::ready(json!(Abilities::own(&geo)).to_string())
    });
}

/// The members that respond, including this node.
#[derive(Default)]
pub(super) struct Nodes {
    pub(super) current: Vec<(NodeId, Abilities)>,
}

impl Nodes {
    pub(super) async fn ask(catalog: &Catalog, geo: &Geo) -> Self {
        let cluster = catalog.cluster();
        let replies = cluster.ask_each(&cluster.other_ids(), &GetAbilities, TIMEOUT).await;
        let mut current = replies.read(|json| serde_json::from_str(&json).ok()).found;
        current.insert(0, (cluster.id(), Abilities::own(geo)));
        Self { current }
    }

    fn without_geo(&self) -> Option<NodeId> {
        self.current.iter().find(|(_, it)| it.geo.built.is_none()).map(|(node, _)| *node)
    }

    /// The edition of a definition that is saved now. One node must not weaken a definition that had
    /// a `previous` edition.
    pub(super) fn edition(&self, previous: Option<Edition>) -> Option<Edition> {
        let signatures = self.current.iter().map(|(_, it)| it.signatures).min()?;
        let keeps_geo = previous.is_some_and(|it| it.has_geo)
            && self.current.iter().any(|(_, it)| it.geo.built.is_some());
        Some(Edition { signatures, has_geo: keeps_geo || self.without_geo().is_none() })
    }

    /// The remedy for a rule, as a sentence.
    pub(super) fn remedy(&self, rule: &Unenforced) -> Option<String> {
        Some(match self.without_geo() {
            _ if !rule.needs_geo && !rule.counts => return None,
            Some(node) if rule.needs_geo => format!(
                "Node {node} has no geo database; start all nodes with `--geo-database FILE`."
            ),
            _ => "To enforce stored rules, update the resource that contains them.".to_owned(),
        })
    }
}
