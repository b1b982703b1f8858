//! Sends the execution logs of stages with deliveries to their destinations. This happens behind the
//! node's queue, so requests do no work for it.

use std::collections::HashMap;
use std::sync::Arc;

use turnpike_catalog::{Catalog, Documents, keys};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::log_delivery::{Delivery, Source};
use turnpike_observe::log_event::{Destination, LogEvent};

/// A delivery with its source, and the place that receives its records.
type Route = (Delivery, Source, Arc<Destination>);

/// Replaces each line of a stage that has deliveries by one record for each delivery.
pub(crate) fn apply(catalog: &Catalog, events: Vec<LogEvent>) -> Vec<LogEvent> {
    if !catalog.read(|it| it.has_at_least(&keys::log_deliveries(), 1)) {
        return events;
    }
    let mut known: HashMap<Arc<Destination>, Vec<Route>> = HashMap::new();
    let mut routed = Vec::with_capacity(events.len());
    for event in events {
        let Some((api, stage)) = &event.destination.execution_of else {
            routed.push(event);
            continue;
        };
        let found = known
            .entry(Arc::clone(&event.destination))
            .or_insert_with(|| catalog.read(|it| routes(it, api, stage)).unwrap_or_default());
        if found.is_empty() {
            routed.push(event);
            continue;
        }
        routed.extend(found.iter().map(|(delivery, source, to)| {
            let record = delivery.record(source, event.timestamp, &event.message);
            LogEvent::new(to, event.timestamp, record)
        }));
    }
    routed
}

/// Returns `None` if a document cannot be read. The lines then stay in the standard group.
fn routes(documents: &Documents<'_>, api: &ApiId, stage: &StageName) -> Option<Vec<Route>> {
    let route = |id: &str| {
        let delivery = documents.get(&keys::log_deliveries().key(id)).ok()??.value;
        let source = documents.get(&keys::delivery_sources().key(&delivery.source)).ok()??.value;
        let key = keys::delivery_destinations().key(&delivery.destination);
        let to = Destination::of_arn(&documents.get(&key).ok()??.value.resource)?;
        Some((delivery, source, to))
    };
    let ids = documents.list(&keys::stage_deliveries(api, stage)).ok()?;
    ids.iter().map(|id| route(&id.value.0)).collect()
}
