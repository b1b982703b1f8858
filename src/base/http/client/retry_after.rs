//! Reads the delay that a server asks for.

use std::time::{Duration, UNIX_EPOCH};

use turnpike_observe::clock::Clock;

/// The delay in a response's `Retry-After` (RFC 9110, 10.2.3). `header` looks up a field of the
/// response. A date is compared with the response's `Date` if it has one, because clocks differ.
pub fn retry_after<'h>(header: impl Fn(&str) -> Option<&'h str>) -> Option<Duration> {
    let value = header("retry-after")?.trim();
    if !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit()) {
        return Some(Duration::from_secs(value.parse().unwrap_or(u64::MAX)));
    }
    let time = |text| httpdate::parse_http_date(text).ok()?.duration_since(UNIX_EPOCH).ok();
    let now = header("date").and_then(time).unwrap_or_else(|| Clock::system().since_epoch());
    Some(time(value)?.saturating_sub(now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let date = Some("Sun, 06 Nov 1994 08:49:37 GMT");
        for (value, date, expected) in [
            (None, date, None),
            (Some("7"), None, Some(7)),
            (Some("99999999999999999999999"), None, Some(u64::MAX)),
            (Some("Sun, 06 Nov 1994 08:49:47 GMT"), date, Some(10)),
            (Some("Sun, 06 Nov 1994 08:49:27 GMT"), date, Some(0)),
            (Some("Sun, 06 Nov 1994 08:49:47 GMT"), None, Some(0)),
            (Some(""), date, None),
            (Some("-1"), date, None),
            (Some("1.5"), date, None),
            (Some("soon"), date, None),
        ] {
            let found = retry_after(|name| if name == "date" { date } else { value });
            assert_eq!(found, expected.map(Duration::from_secs), "{value:?}");
        }
    }
}
