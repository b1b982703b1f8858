//! Notes traces as exemplars of Prometheus' histograms. That is done here, so that requests don't.

use std::collections::HashSet;
use std::sync::Arc;

use crate::delivery::{Exporter, Failure, Receipt};
use turnpike_observe::metrics::{INTEGRATION_LATENCY, LATENCY, WEBSOCKET_INTEGRATION_LATENCY};
use turnpike_observe::recorder::{Exemplar, Recorder};
use turnpike_observe::spans::Sampled;

impl Exporter<Arc<Sampled>> for Recorder {
    async fn send(&self, requests: &[Arc<Sampled>]) -> Result<Receipt, Failure> {
        let mut seen = HashSet::new();
        for sampled in requests.iter().rev() {
            let (place, took) = (&sampled.place, sampled.time.end - sampled.time.start);
            let Some((verb, path)) = &place.method else { continue };
            let labels = [&place.api, &place.counted_as, *verb, path];
            // One of the requests of about the same duration is enough.
            if !seen.insert((labels, took.as_micros().checked_ilog2())) {
                continue;
            }
            let of = |took| Exemplar { trace: sampled.trace, took, at: sampled.time.end };
            let (metric, labels) = if sampled.request.connection.is_some() {
                (WEBSOCKET_INTEGRATION_LATENCY, &[labels[0], labels[1], path][..])
            } else {
                self.exemplify(LATENCY, &labels, of(took));
                (INTEGRATION_LATENCY, &labels[..])
            };
            if let Some(took) = sampled.call.as_ref().and_then(|call| call.latency) {
                self.exemplify(metric, labels, of(took));
            }
        }
        Ok(Receipt::default())
    }
}
