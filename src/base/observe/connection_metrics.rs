//! Counts a stage's WebSocket connections and their messages. The metrics are defined in `metrics`.

use metrics::{Counter, Gauge, Label, counter, gauge};

use super::metrics::{
    WEBSOCKET_BROADCASTS, WEBSOCKET_CONNECTIONS, WEBSOCKET_DELIVERIES, WEBSOCKET_HOPS,
    WEBSOCKET_RESUMABLE_ENDED, WEBSOCKET_RESUMES, WEBSOCKET_TUNNELS, WEBSOCKET_WAITING,
};

/// The metrics of one stage's connections on this node.
pub struct ConnectionMetrics {
    connections: Gauge,
    delivered: Counter,
    full: Counter,
    hops: Counter,
    broadcasts: Counter,
}

impl ConnectionMetrics {
    /// The metrics of a stage of an API.
    pub fn new(api: &str, stage: &str) -> Self {
        let labels = || {
            [("api", api), ("stage", stage)].map(|(name, value)| Label::new(name, value.to_owned()))
        };
        let delivery = |outcome: &'static str| {
            let mut labels = labels().to_vec();
            labels.push(Label::new("outcome", outcome));
            counter!(WEBSOCKET_DELIVERIES.name, labels)
        };
        Self {
            connections: gauge!(WEBSOCKET_CONNECTIONS.name, labels().to_vec()),
            delivered: delivery("delivered"),
            full: delivery("full"),
            hops: counter!(WEBSOCKET_HOPS.name, labels().to_vec()),
            broadcasts: counter!(WEBSOCKET_BROADCASTS.name, labels().to_vec()),
        }
    }

    /// Counts a new connection.
    pub fn opened(&self) {
        self.connections.increment(1);
    }

    /// Counts the end of a connection.
    pub fn closed(&self) {
        self.connections.decrement(1);
    }

    /// Counts messages that were put into send queues, and those for which a queue was full.
    pub fn delivered(&self, delivered: u64, full: u64) {
        self.delivered.increment(delivered);
        self.full.increment(full);
    }

    /// Counts a message that another node has forwarded.
    pub fn forwarded(&self) {
        self.hops.increment(1);
    }

    /// Counts a broadcast.
    pub fn broadcast(&self) {
        self.broadcasts.increment(1);
    }
}

/// Publishes the number of a stage's connections that wait for their clients.
pub fn set_waiting(api: &str, stage: &str, count: u64) {
    gauge!(WEBSOCKET_WAITING.name, "api" => api.to_owned(), "stage" => stage.to_owned())
        .set(count as f64);
}

/// Counts the end of a tunnel.
pub fn tunnel_ended(api: &str, stage: &str, reason: &str) {
    let labels = [("api", api), ("stage", stage), ("reason", reason)];
    let labels = labels.map(|(name, value)| Label::new(name, value.to_owned()));
    counter!(WEBSOCKET_TUNNELS.name, labels.to_vec()).increment(1);
}

/// Counts a request to resume.
pub fn resume(outcome: &'static str) {
    counter!(WEBSOCKET_RESUMES.name, "outcome" => outcome).increment(1);
}

/// Publishes the counters of requests to resume, so that a rate includes the first requests.
pub fn register_resumes() {
    for outcome in ["resumed", "gone", "rejected", "unavailable"] {
        counter!(WEBSOCKET_RESUMES.name, "outcome" => outcome).increment(0);
    }
}

/// Counts the end of a resumable connection with this close code.
pub fn ended(api: &str, stage: &str, code: u16) {
    let reason = match code {
        1006 => "expired",
        1008 => "dropped",
        _ => "closed",
    };
    let labels = [("api", api), ("stage", stage), ("reason", reason)];
    let labels = labels.map(|(name, value)| Label::new(name, value.to_owned()));
    counter!(WEBSOCKET_RESUMABLE_ENDED.name, labels.to_vec()).increment(1);
}
