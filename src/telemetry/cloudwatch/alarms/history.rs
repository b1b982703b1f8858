//! What has happened to alarms. It outlasts them.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::metric::DAY;
use turnpike_catalog::{Catalog, Document, Edit, Error, keys};

/// Maximum number of items of all alarms together.
pub const MAX_HISTORY: usize = 10_000;
/// Time for which an item is kept, in seconds.
const KEPT: i64 = 30 * DAY;

/// CloudWatch's `AlarmHistoryItem`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct HistoryItem {
    /// Its name in the catalog, which sorts by time.
    pub id: String,
    /// The alarm's name.
    pub alarm_name: String,
    /// `MetricAlarm` or `CompositeAlarm`.
    pub alarm_type: String,
    /// Seconds since 1970.
    pub timestamp: f64,
    /// `ConfigurationUpdate`, `StateUpdate` or `Action`.
    pub history_item_type: String,
    history_summary: String,
    history_data: String,
}

impl Document for HistoryItem {}

/// A name that sorts by time.
pub(super) fn new_id(now: Duration) -> String {
    format!("{:017}-{:08x}", now.as_micros(), rand::random::<u32>())
}

/// Adds an item about the alarm with this name and type.
pub(super) fn add(
    (name, alarm_type): (&str, &str),
    kind: &str,
    summary: String,
    data: &Value,
    now: Duration,
) -> Edit {
    let item = HistoryItem {
        id: new_id(now),
        alarm_name: name.to_owned(),
        alarm_type: alarm_type.to_owned(),
        timestamp: now.as_millis() as f64 / 1000.0,
        history_item_type: kind.to_owned(),
        history_summary: summary,
        history_data: data.to_string(),
    };
    Edit::new()
        .put(&keys::alarm_history().key(&item.id), &item)
        .put(&keys::last_alarm_change(), &item)
}

/// Removes the items that are too old or too many.
pub(super) async fn trim(catalog: &Catalog, now: i64) -> Result<(), Error> {
    let all = keys::alarm_history::<HistoryItem>();
    let (count, oldest) =
        catalog.read(|documents| (documents.count(&all), documents.piece(&all, None, MAX_HISTORY)));
    let mut gone = Vec::new();
    for item in oldest {
        let item = item.read()?;
        if count as usize - gone.len() <= MAX_HISTORY && item.timestamp as i64 > now - KEPT {
            break;
        }
        gone.push(Edit::new().discard(&all.key(&item.id)));
    }
    if !gone.is_empty() {
        catalog.commit(gone.into_iter().collect()).await?;
    }
    Ok(())
}
