//! A shard's open connections, by stage and audience.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::websocket::messages::StageKey;
use crate::websocket::stage_connections::Audience;
use turnpike_model::connection::ConnectionId;

/// It contains no empty stage or audience.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Audiences(BTreeMap<StageKey, BTreeMap<Audience, BTreeSet<ConnectionId>>>);

impl Audiences {
    pub(super) fn stages(&self) -> Vec<StageKey> {
        self.0.keys().cloned().collect()
    }

    pub(super) fn members(&self, stage: &StageKey, audience: &Audience) -> &BTreeSet<ConnectionId> {
        static EMPTY: BTreeSet<ConnectionId> = BTreeSet::new();
        self.0.get(stage).and_then(|audiences| audiences.get(audience)).unwrap_or(&EMPTY)
    }

    pub(super) fn add(&mut self, stage: StageKey, audience: Audience, id: ConnectionId) {
        self.0.entry(stage).or_default().entry(audience).or_default().insert(id);
    }

    pub(super) fn remove(&mut self, stage: &StageKey, audience: &Audience, id: ConnectionId) {
        let Some(audiences) = self.0.get_mut(stage) else { return };
        if audiences.get_mut(audience).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
            audiences.remove(audience);
        }
        if audiences.is_empty() {
            self.0.remove(stage);
        }
    }
}
