//! The clock: code that needs the time of day is given one, so that a test can set it.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

/// Seconds since 1970 as `2026-01-31T23:59:59Z`. What has no such form counts as 0.
pub fn rfc3339(seconds: i64) -> String {
    let text = OffsetDateTime::from_unix_timestamp(seconds)
        .ok()
        .and_then(|time| time.format(&Rfc3339).ok());
    text.unwrap_or_else(|| "1970-01-01T00:00:00Z".to_owned())
}

/// Milliseconds since 1970 as `2026-01-31T23:59:59.000Z`.
pub fn rfc3339_millis(millis: i64) -> String {
    format!("{}.{:03}Z", rfc3339(millis / 1000).trim_end_matches('Z'), millis.rem_euclid(1000))
}

/// Parses an RFC 3339 time into seconds since 1970.
pub fn parse_rfc3339(text: &str) -> Option<i64> {
    OffsetDateTime::parse(text, &Rfc3339).ok().map(OffsetDateTime::unix_timestamp)
}

/// A clock for the time of day.
#[derive(Clone)]
pub struct Clock(Arc<dyn Fn() -> SystemTime + Send + Sync>);

impl Clock {
    /// The machine's clock.
    #[expect(
        clippy::disallowed_methods,
        reason = "this is the place that reads the machine's clock"
    )]
    pub fn system() -> Self {
        Self(Arc::new(SystemTime::now))
    }

    /// A clock that always shows the same time, in seconds since 1970.
    pub fn fixed(seconds: u64) -> Self {
        Self(Arc::new(move || UNIX_EPOCH + Duration::from_secs(seconds)))
    }

    /// A clock that a test controls.
    #[cfg(feature = "test-util")]
    pub fn from_fn(now: impl Fn() -> SystemTime + Send + Sync + 'static) -> Self {
        Self(Arc::new(now))
    }

    /// Time since 1970; zero if the machine's clock is set to an earlier time.
    pub fn since_epoch(&self) -> Duration {
        (self.0)().duration_since(UNIX_EPOCH).unwrap_or_default()
    }

    /// Whole milliseconds since 1970.
    pub fn millis(&self) -> i64 {
        i64::try_from(self.since_epoch().as_millis()).unwrap_or(i64::MAX)
    }

    /// Whole seconds since 1970.
    pub fn seconds(&self) -> i64 {
        i64::try_from(self.since_epoch().as_secs()).unwrap_or(i64::MAX)
    }
}
