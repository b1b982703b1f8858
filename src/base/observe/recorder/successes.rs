//! Decides which series count the successes of a stage.

use super::values::{Series, Value};
use crate::metrics::{ALL, REQUESTS, WEBSOCKET_EVENTS};

/// The contribution of a series to its stage's successes. The event counters of WebSocket APIs include
/// failed events, so the error counters are subtracted.
pub(super) fn counted_by(series: &Series) -> i64 {
    let (name, Value::Counter(count)) = (ALL[series.metric].name, &series.value) else { return 0 };
    // The class of a response, and the kind of an event, are the last label.
    let sign = match series.name.rsplit('"').nth(1) {
        Some("1xx" | "2xx" | "3xx") if name == REQUESTS.name => 1,
        Some("ConnectCount" | "MessageCount") if name == WEBSOCKET_EVENTS.name => 1,
        Some(_) if name == WEBSOCKET_EVENTS.name => -1,
        _ => return 0,
    };
    sign * i64::try_from(count.get()).unwrap_or_default()
}
