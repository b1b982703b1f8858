//! Puts WebSocket connections on the worker's watchlist.

use std::sync::Arc;

use tokio::time::Instant;

use crate::execute::Execute;
use crate::execute::state::{Connection, Cutoff, ResumeRecord, Watch};
use crate::usage::KeyAccess;

impl Execute {
    /// Watches an ordinary connection if its stage limits lifetimes. As at AWS, it outlasts its key.
    pub(crate) fn watch_lifetime(&self, connection: &Connection) -> Option<Watch> {
        self.directory.find(connection.api.as_str(), connection.stage.as_str())?.stream_lifetime?;
        Some(self.watch_connection(connection, None))
    }

    /// Watches the socket of a resumable connection. It depends on its key if connecting or joining
    /// a group requires one.
    pub(crate) fn watch_socket(&self, connection: &Connection, record: &ResumeRecord) -> Watch {
        let stage = self.directory.find(connection.api.as_str(), connection.stage.as_str());
        let needs_key = stage.as_ref().is_some_and(|stage| stage.has_keyed_groups(&connection.id));
        let watch = self.watch_connection(connection, connection.key.clone());
        // A client could otherwise avoid all reviews by resuming often.
        if needs_key && record.key.is_some() && connection.key.is_none() {
            watch.end(Cutoff::Revocation);
        } else if let Some(lifetime) = stage.and_then(|stage| stage.stream_lifetime)
            && self.now() >= connection.connected_at + lifetime
        {
            watch.end(Cutoff::Lifetime);
        }
        watch
    }

    fn watch_connection(&self, connection: &Connection, key: Option<Arc<KeyAccess>>) -> Watch {
        let (now, age) = (Instant::now(), self.now().saturating_sub(connection.connected_at));
        let stage = self.directory.slot(&connection.api, &connection.stage);
        self.watchlist.add(stage, key, Some(connection.id), now.checked_sub(age).unwrap_or(now))
    }
}
