//! Tests of paging, of limits, and of damaged files.

use std::time::Duration;

use super::*;
use turnpike_model::work::Meter;

fn open(directory: &tempfile::TempDir) -> Store {
    Store::open(Settings {
        directory: directory.path().join("logs"),
        bytes: 1 << 17,
        days: 7,
        free: 0,
    })
}

fn listed(id: u64, commit: u64, retention_days: Option<u16>) -> Listed {
    let group =
        LogGroup { name: String::new(), id, created: 0, retention_days, tags: Default::default() };
    Listed { group: Some(group), commit }
}

fn add(store: &mut Store, group: &str, at: i64, length: usize) {
    let message = "x".repeat(length);
    let block = Block { stream: "s", ingested: at, events: vec![(at, &message)] };
    store.append(group, &listed(1, 10, None), &block).unwrap();
}

/// The times of a group's events, read in small pages.
fn paged(
    store: &Store,
    group: &str,
    is_backward: bool,
    (time, steps): (Duration, usize),
) -> Vec<i64> {
    let scope = Scope { group: group.to_owned(), id: 1, ..Scope::default() };
    let mut query = Query {
        scope,
        time: 0..=i64::MAX,
        pattern: String::new(),
        is_backward,
        after: None,
        limit: 7,
    };
    let mut times = Vec::new();
    loop {
        let page = Meter::new(steps).run(|| store.scan(&query).run(1, time)).unwrap();
        times.extend(page.events.iter().map(|event| event.position.timestamp()));
        let Some(end) = page.end else { return times };
        assert!(query.is_ahead(end));
        query.after = Some(end);
    }
}

fn times(store: &Store, group: &str) -> Vec<i64> {
    paged(store, group, false, (Duration::MAX, usize::MAX))
}

#[test]
fn pages_have_each_event_of_overlapping_segments_once() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = open(&directory);
    let mut expected: Vec<i64> = (0..100).map(|n| 1 + n / 3 + n * 7 % 11).collect();
    expected.iter().for_each(|at| add(&mut store, "g", *at, 1000));
    expected.sort_unstable();
    for is_backward in [false, true] {
        for budget in [
            (Duration::ZERO, usize::MAX),
            (Duration::MAX, usize::MAX),
            (Duration::MAX, 1),
            (Duration::MAX, 2500),
        ] {
            assert_eq!(paged(&store, "g", is_backward, budget), expected);
        }
        expected.reverse();
    }
}

#[test]
fn a_torn_or_damaged_tail_costs_its_own_events_only() {
    for back in 1..50 {
        let directory = tempfile::tempdir().unwrap();
        let mut store = open(&directory);
        (1..=2).for_each(|at| add(&mut store, "g", at, 10));
        let path = &store.groups["g"].segments[0].path;
        let mut bytes = std::fs::read(path).unwrap();
        let at = bytes.len() - back;
        if back % 2 == 0 {
            bytes.truncate(at)
        } else {
            bytes[at] ^= 1
        }
        std::fs::write(path, bytes).unwrap();
        add(&mut open(&directory), "g", 3, 10);
        assert_eq!(times(&open(&directory), "g"), [1, 3]);
    }
}

#[test]
fn the_largest_group_makes_room_and_all_do_for_a_full_disk() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = open(&directory);
    add(&mut store, "quiet", 1, 10);
    (2..=30).for_each(|at| add(&mut store, "loud", at, 30_000));
    store.make_room(0).unwrap();
    assert_eq!((times(&store, "quiet"), times(&store, "loud")), (vec![1], vec![28, 29, 30]));
    store.settings.free = u64::MAX;
    assert_eq!(store.make_room(1).unwrap_err().kind(), ErrorKind::StorageFull);
    assert_eq!(open(&directory).size(), 0);
}

#[test]
fn events_expire_by_the_nodes_limit_and_by_their_groups() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = open(&directory);
    [1, 5, 9].into_iter().for_each(|day| add(&mut store, "g", day * DAY, 10));
    for (retention, expected) in [(None, &[5 * DAY, 9 * DAY][..]), (Some(3), &[9 * DAY])] {
        store.expire("g", &listed(1, 10, retention), 10 * DAY);
        assert_eq!(times(&open(&directory), "g"), expected);
    }
}

#[test]
fn only_a_later_catalog_deletes_a_group() {
    let directory = tempfile::tempdir().unwrap();
    let mut store = open(&directory);
    add(&mut store, "g", 1, 10);
    store.follow("g", &Listed { group: None, commit: 9 });
    assert_eq!(times(&store, "g"), [1]);
    store.follow("g", &listed(2, 11, None));
    assert_eq!(open(&directory).size(), 0);
}
