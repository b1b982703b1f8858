//! Runs `$disconnect` for connections whose node is dead.

use std::rc::Rc;

use futures_util::StreamExt;
use futures_util::stream::poll_fn;
use tokio::sync::mpsc;

use crate::execute::{Connection, ConnectionRecord, Execute};
use crate::websocket::messages::ABNORMAL;

/// Maximum number of `$disconnect`s that run concurrently. It is low because the integrations that
/// they call have other work.
const MAX_CONCURRENT: usize = 32;

/// The connections for which this node has taken over `$disconnect`.
pub struct OrphanedConnections(pub(super) mpsc::Receiver<ConnectionRecord>);

impl OrphanedConnections {
    /// Runs `$disconnect` for each connection as it arrives, for as long as the node runs.
    pub async fn run(mut self, execute: Execute) {
        let records = poll_fn(move |context| self.0.poll_recv(context));
        let disconnect = async |record| {
            let (code, reason) = ABNORMAL;
            let connection = Rc::new(Connection::from_record(record));
            execute.disconnect(&connection, code, reason).await;
        };
        let disconnected = records.map(disconnect).buffer_unordered(MAX_CONCURRENT);
        disconnected.for_each(|()| std::future::ready(())).await;
    }
}
