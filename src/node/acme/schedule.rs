//! When a certificate is ordered, renewed, tried again, or given up.

use std::time::Duration;

use turnpike_model::certificate::RequestEnd;
use turnpike_observe::backoff::Backoff;

/// Seconds after the first attempt. The second uses the other kind of challenge.
const FIRST_PAUSE: i64 = 10;
/// The pauses from the second attempt on. They double, so that there are at most five attempts in
/// an hour: that is what Let's Encrypt allows.
const LATER_PAUSES: Backoff = Backoff::new(Duration::from_mins(5), Duration::from_hours(6));
/// Seconds after which a request without a certificate is given up, as at AWS.
const MAX_WAIT: i64 = 72 * 60 * 60;
/// The lifetime below which a certificate is renewed after half of it, in seconds.
const SHORT_LIFETIME: i64 = 10 * 24 * 60 * 60;
/// Seconds between checks of renewal information, unless the authority specifies an interval.
pub(super) const CHECK_INTERVAL: i64 = 6 * 60 * 60;
/// Seconds until the next check after a failed one.
pub(super) const CHECK_RETRY: i64 = 60 * 60;
/// Minimum number of seconds between checks of one certificate.
const MIN_CHECK_INTERVAL: i64 = 10;
/// Maximum number of seconds between checks of one certificate.
const MAX_CHECK_INTERVAL: i64 = 24 * 60 * 60;

/// Seconds between the begin of an attempt and the next one, if it has no success. `attempts` is
/// its number.
pub(super) fn pause(attempts: u32) -> i64 {
    match attempts {
        0 | 1 => FIRST_PAUSE,
        more => LATER_PAUSES.nth(more - 2).as_secs().cast_signed(),
    }
}

/// Limits the interval between checks that an authority asks for (RFC 9773, 4.3.2).
pub(super) fn check_interval(seconds: i64) -> i64 {
    seconds.clamp(MIN_CHECK_INTERVAL, MAX_CHECK_INTERVAL)
}

/// The times of a certificate, in seconds since 1970.
#[derive(Clone, Copy, Debug)]
pub(super) struct Validity {
    pub(super) from: i64,
    pub(super) until: i64,
    /// When the cluster received it.
    pub(super) issued: i64,
}

impl Validity {
    /// When the certificate is renewed without renewal information: after two thirds of its
    /// lifetime, or half of a short one. One that came late is in use for a third of what was left,
    /// so that no authority is asked without end.
    pub(super) fn renewal(self) -> i64 {
        let Self { from, until, issued } = self;
        let lifetime = until - from;
        let used = if lifetime < SHORT_LIFETIME { lifetime / 2 } else { lifetime / 3 * 2 };
        (from + used).max(issued + (until - issued) / 3)
    }

    /// When the certificate is renewed in an authority's window. `lot` is random, from 0 to 1.
    /// `early` counts the consecutive predecessors that [were replaced early](Self::is_early).
    pub(super) fn renewal_in(self, [start, end]: [i64; 2], early: u32, lot: f64) -> i64 {
        let chosen = start + ((end - start) as f64 * lot) as i64;
        // An authority that wants every new certificate replaced must not cause a flood of orders.
        let earliest = self.issued + if early == 0 { 0 } else { pause(early) };
        // Failed attempts need time before the certificate expires.
        let latest = self.until - (self.until - self.from) / 10;
        chosen.min(latest.max(self.renewal())).max(earliest.min(self.renewal()))
    }

    /// Returns `true` if a replacement at `now` comes in the first half of the planned use.
    pub(super) fn is_early(self, now: i64) -> bool {
        now - self.issued < (self.renewal() - self.issued) / 2
    }
}

/// Whether a request that was never fulfilled ends with a failure.
pub(super) fn end(created: i64, is_final: bool, now: i64) -> Option<RequestEnd> {
    match () {
        () if is_final => Some(RequestEnd::Refused),
        () if now - created >= MAX_WAIT => Some(RequestEnd::TimedOut),
        () => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: i64 = 24 * 60 * 60;

    #[test]
    fn a_certificate_is_renewed_after_two_thirds_of_its_lifetime_or_half_of_a_short_one() {
        for ([from, until], now, expected) in [
            ([0, 90 * DAY], 0, 60 * DAY),
            ([-3600, 90 * DAY - 3600], 0, 60 * DAY - 3600),
            ([0, 6 * DAY], 0, 3 * DAY),
            ([0, 10 * DAY - 2], 0, 5 * DAY - 1),
            ([0, 10 * DAY], 0, 20 * DAY / 3),
            // It has come late.
            ([0, 90 * DAY], 60 * DAY, 70 * DAY),
            ([0, 90], 87, 88),
        ] {
            let validity = Validity { from, until, issued: now };
            assert_eq!(validity.renewal(), expected, "{validity:?}");
        }
    }

    #[test]
    fn a_renewal_falls_in_the_window_unless_that_risks_expiry_or_a_flood_of_orders() {
        let validity = Validity { from: 0, until: 90 * DAY, issued: 0 };
        for (window, early, lot, expected) in [
            ([58 * DAY, 62 * DAY], 0, 0.0, 58 * DAY),
            ([58 * DAY, 62 * DAY], 9, 0.75, 61 * DAY),
            ([70 * DAY, 72 * DAY], 0, 0.5, 71 * DAY),
            ([95 * DAY, 99 * DAY], 0, 0.5, 81 * DAY),
            ([-7200, -3600], 0, 0.5, 0),
            ([-7200, -3600], 1, 0.5, 10),
            ([-7200, -3600], 2, 0.5, 300),
            ([-7200, -3600], 50, 0.5, pause(u32::MAX)),
        ] {
            assert_eq!(validity.renewal_in(window, early, lot), expected, "{window:?} {early}");
        }
        assert_eq!([pause(u32::MAX), 58 * DAY].map(|now| validity.is_early(now)), [true, false]);
    }

    #[test]
    fn attempts_become_rare_and_stay_within_the_authoritys_limits() {
        let pauses = [1, 2, 3, 4, 5, 8, 9, 100, u32::MAX].map(pause);
        assert_eq!(pauses, [10, 300, 600, 1200, 2400, 19_200, 21_600, 21_600, 21_600]);
        let begins = (1..).scan(0, |at, attempt| {
            let begin = *at;
            *at += pause(attempt);
            Some(begin)
        });
        assert!(begins.take_while(|begin| *begin < 3600).count() <= 5);
    }

    #[test]
    fn a_request_ends_when_the_authority_refuses_it_or_after_three_days() {
        for (is_final, now, expected) in [
            (false, 0, None),
            (false, 3 * DAY - 1, None),
            (false, 3 * DAY, Some(RequestEnd::TimedOut)),
            (true, 0, Some(RequestEnd::Refused)),
        ] {
            assert_eq!(end(0, is_final, now), expected, "{is_final} {now}");
        }
    }
}
