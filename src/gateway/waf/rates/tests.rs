//! Tests of one node's counters. `turnpike-traffic` simulates clusters.

use std::net::{Ipv4Addr, Ipv6Addr};

use super::*;

const ABUSER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));

fn at(seconds: u64) -> Duration {
    Duration::from_secs(1_800_000_000 + seconds)
}

fn rule(limit: u64, window: u64) -> RateRule {
    RateRule::new("rule", limit, Duration::from_secs(window))
}

/// Sends requests at one time, and returns how many pass.
fn passed(rates: &Rates, rule: &RateRule, key: RateKey<'_>, requests: usize, now: u64) -> usize {
    (0..requests).filter(|_| !rates.count(rule, key, at(now))).count()
}

fn numbered(number: u128) -> RateKey<'static> {
    RateKey::Address(Ipv6Addr::from(number).into())
}

fn bytes(rates: &Rates) -> usize {
    let tables = rates.allocated().iter().map(|shard| shard.lock());
    tables.map(|shard| shard.local.bytes() + shard.shared.bytes()).sum()
}

fn release_all(rates: &Rates, now: u64) {
    (0..SHARDS / RELEASED_SHARDS).for_each(|_| rates.release_expired(at(now)));
}

#[test]
fn a_request_counts_for_the_window_and_at_most_a_fifteenth_longer() {
    for window in [60, 120, 300, 600] {
        for start in 0..window / 15 {
            let (rates, rule) = (Rates::default(), rule(10, window));
            assert_eq!(passed(&rates, &rule, RateKey::Address(ABUSER), 11, start), 10);
            assert_eq!(rates.limited_addresses(&rule, at(start + window)), [ABUSER]);
            assert!(rates.limited_addresses(&rule, at(start + window + window / 15)).is_empty());
        }
    }
}

#[test]
fn the_window_slides_and_blocked_requests_count() {
    let (rates, rule) = (Rates::default(), rule(10, 60));
    for (now, requests, expected) in [(0, 6, 6), (40, 7, 4), (70, 5, 3), (110, 9, 5), (200, 11, 10)]
    {
        assert_eq!(passed(&rates, &rule, RateKey::Bytes(b"key"), requests, now), expected, "{now}");
    }
}

#[test]
fn rules_and_keys_have_separate_counts() {
    let (rates, long) = (Rates::default(), [7; 5000]);
    let other = RateRule::new("other", 10, Duration::from_secs(60));
    for rule in [rule(10, 60), rule(10, 120), other] {
        for key in [&[][..], &[0], &long, &long[1..]].map(RateKey::Bytes) {
            assert_eq!(passed(&rates, &rule, key, 12, 0), 10);
        }
        assert!(rates.limited_addresses(&rule, at(0)).is_empty());
        assert_eq!(passed(&rates, &rule, RateKey::Address(ABUSER), 6, 0), 6);
        assert_eq!(passed(&rates, &rule, numbered(0xffff_c000_0201), 6, 0), 4);
        assert_eq!(rates.limited_addresses(&rule, at(0)), [ABUSER]);
    }
}

#[test]
fn a_late_request_resets_nothing_and_a_clock_that_is_set_back_blocks_for_one_window() {
    let (rates, rule, key) = (Rates::default(), rule(10, 60), RateKey::Address(ABUSER));
    for (now, expected) in [(5000, 10), (4000, 0), (5001, 0)] {
        assert_eq!(passed(&rates, &rule, key, 10, now), expected);
    }
    release_all(&rates, 0);
    assert_eq!(passed(&rates, &rule, key, 1, 0), 0);
    assert_eq!(passed(&rates, &rule, key, 10, 64), 10);
}

#[test]
fn a_flood_of_addresses_is_bounded_and_changes_no_other_count() {
    let (rates, rule, abuser) = (Rates::default(), rule(10, 60), RateKey::Address(ABUSER));
    rates.set_cluster(3, false);
    release_all(&rates, 0);
    assert!(rates.limited_addresses(&rule, at(0)).is_empty() && rates.allocated().is_empty());
    assert_eq!(passed(&rates, &rule, abuser, 11, 0), 10);
    assert_eq!(passed(&rates, &rule, RateKey::Bytes(b"modest"), 2, 0), 2);
    rates.take_reports(usize::MAX, at(0));

    assert!((0..1_000_000).all(|number| !rates.count(&rule, numbered(number), at(10))));
    assert!(rates.take_reports(usize::MAX, at(10)).is_empty());
    for number in 1_000_000..1_100_000 {
        let key = numbered(number);
        let subject = Subject::new(key.fingerprint([0, 0], &rule), &rule, &key);
        rates.merge(&RateReport { subject, requests: vec![(0, 2)] }, at(10));
    }
    assert!((80 << 20..85 << 20).contains(&bytes(&rates)), "{}", bytes(&rates));
    assert_eq!(rates.limited_addresses(&rule, at(20)), [ABUSER]);
    assert_eq!(passed(&rates, &rule, abuser, 1, 20), 0);
    assert_eq!(passed(&rates, &rule, RateKey::Bytes(b"modest"), 10, 20), 8);
    assert_eq!(passed(&rates, &rule, RateKey::Bytes(b"new"), 11, 20), 10);

    release_all(&rates, 90);
    assert_eq!(bytes(&rates), 0);
}

#[test]
fn reports_are_bounded_and_keys_near_their_limits_come_first() {
    let (rates, rule) = (Rates::default(), rule(10, 60));
    rates.set_cluster(5, false);
    for number in 0..12_000 {
        passed(&rates, &rule, numbered(number), 2, 0);
    }
    passed(&rates, &rule, RateKey::Address(ABUSER), 5, 0);
    let first = rates.take_reports(1, at(0));
    assert_eq!((first[0].subject.address, &first[0].requests[..]), (Some(ABUSER), &[(0, 5)][..]));
    assert_eq!(rates.take_reports(usize::MAX, at(0)).len(), 10_000);
}

#[test]
fn the_list_of_limited_addresses_is_bounded() {
    let (rates, rule) = (Rates::default(), rule(1, 60));
    for number in 0..11_000 {
        passed(&rates, &rule, numbered(number), 2, 0);
    }
    assert_eq!(rates.limited_addresses(&rule, at(0)).len(), MAX_LISTED);
}
