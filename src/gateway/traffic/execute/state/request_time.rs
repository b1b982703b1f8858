//! `$context.requestTime`, in the common log format.

use std::cell::RefCell;
use std::time::Duration;

use time::OffsetDateTime;
use time::macros::format_description;

thread_local! {
    /// The last second that was asked for, with its text: access logs ask for each request.
    static LAST: RefCell<(i64, String)> = const { RefCell::new((-1, String::new())) };
}

/// Reads the text for a time since 1970.
pub(crate) fn with<T>(arrived: Duration, read: impl FnOnce(&str) -> T) -> T {
    let second = i64::try_from(arrived.as_secs()).unwrap_or(i64::MAX);
    LAST.with_borrow_mut(|last| {
        if last.0 != second {
            let format = format_description!(
                "[day]/[month repr:short]/[year]:[hour]:[minute]:[second] +0000"
            );
            let time =
                OffsetDateTime::from_unix_timestamp(second).unwrap_or(OffsetDateTime::UNIX_EPOCH);
            *last = (second, time.format(format).unwrap_or_default());
        }
        read(&last.1)
    })
}
