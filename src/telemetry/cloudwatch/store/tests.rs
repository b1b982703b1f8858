//! The store with real files and a clock of the tests' own.

use std::fs;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use tempfile::{TempDir, tempdir};

use super::*;
use crate::metric::{DAY, HOUR, Unit};
use crate::summary::Statistic;

const NOW: i64 = 20_000 * DAY;
const KEY: &str = "a\nb";

fn store(directory: &TempDir, size: u64) -> Store {
    let mut store = Store::new(Settings { directory: directory.path().into(), size, reserve: 0 });
    assert!(store.has_room());
    store
}

fn add(store: &mut Store, key: &str, time: i64) {
    store.put(&Metric::of_key(key), time, Summary::of(Unit::COUNT, [(1.0, 1.0)]));
}

fn write(store: &mut Store, key: &str, time: i64) {
    add(store, key, time);
    store.flush(time).unwrap();
}

fn sums(store: &mut Store, start: i64, end: i64, period: i64) -> BTreeMap<i64, f64> {
    let wanted = [(KEY.to_owned(), Window { start, end, period })];
    let found = store.points(&wanted).unwrap().unwrap().remove(0).whole();
    found.iter().map(|(time, values)| (*time, values.get(Statistic::Sum).unwrap())).collect()
}

#[test]
fn records_lose_nothing_and_any_bytes_can_be_read() {
    let mut dice = StdRng::seed_from_u64(1);
    let odd = [0.0, 1.0, 2.0, 0.25, -3.0, 1e-300, 9e15, 1e100];
    for round in 0..500 {
        let mut number = || match round % 2 {
            0 => *odd.choose(&mut dice).unwrap(),
            _ => dice.random_range(0.0_f64..14.0).exp().round(),
        };
        let mut of = |n| Summary::of(Unit::default(), (0..n).map(|_| (number(), number())));
        let given = Summary::of_statistics(Unit::BYTES, [3.0, 7.5, 1.0, 4.0]);
        let summaries = vec![of(1), of(0), of(2), of(round % 99), given];
        let mut bytes = record::pack(&summaries);
        assert_eq!(record::unpack(&bytes), Some(summaries));
        assert_eq!(record::unpack(&bytes[..bytes.len() - 1]), None);
        let from = dice.random_range(0..bytes.len());
        dice.fill(&mut bytes[from..]);
        record::unpack(&bytes);
    }
}

#[test]
fn any_window_has_the_sums_of_its_minutes_across_flushes_and_restarts() {
    let (directory, mut dice) = (tempdir().unwrap(), StdRng::seed_from_u64(1));
    let times: Vec<i64> = (0..300).map(|_| NOW - dice.random_range(0..5 * HOUR)).collect();
    let mut kept = store(&directory, 1 << 20);
    for part in times.chunks(15) {
        kept.flush(NOW).unwrap();
        kept = store(&directory, 1 << 20);
        part.iter().for_each(|time| add(&mut kept, KEY, *time));
    }
    assert_eq!(kept.history.segments.len(), 4, "of 16, 1, 1 and 1 flushes");
    for _ in 0..60 {
        let [ago, length, period] = [(); 3].map(|()| dice.random_range(1..300) * MINUTE);
        let (start, mut expected) = (NOW - ago, BTreeMap::new());
        for time in times.iter().filter(|time| (start..start + length).contains(time)) {
            *expected.entry(start + (time - start) / period * period).or_default() += 1.0;
        }
        assert_eq!(sums(&mut kept, start, start + length, period), expected);
    }
}

#[test]
fn periods_get_longer_with_age() {
    let directory = tempdir().unwrap();
    let mut kept = store(&directory, 1 << 20);
    (0..60).for_each(|minute| add(&mut kept, KEY, NOW + minute * MINUTE));
    kept.flush(NOW + HOUR).unwrap();
    for (days, points) in [(15, [60, 12, 1]), (16, [0, 12, 1]), (64, [0, 0, 1]), (456, [0, 0, 0])] {
        write(&mut kept, KEY, NOW + days * DAY);
        for (period, points) in [MINUTE, 5 * MINUTE, HOUR].into_iter().zip(points) {
            let found: Vec<_> = sums(&mut kept, NOW, NOW + HOUR, period).into_values().collect();
            assert_eq!(found, vec![(period / MINUTE) as f64; points], "after {days} days");
        }
    }
}

#[test]
fn without_room_periods_get_longer_and_none_is_shown_in_part() {
    let (directory, size, end) = (tempdir().unwrap(), 128 << 10, NOW + 15 * DAY);
    let mut kept = store(&directory, size);
    let minutes: Vec<_> = (NOW..end).step_by(60).collect();
    for part in minutes.chunks(433) {
        part.iter().for_each(|time| add(&mut kept, KEY, *time));
        kept.flush(part[part.len() - 1]).unwrap();
    }
    assert!(kept.peak() <= size);
    let reaches = [MINUTE, 5 * MINUTE, HOUR, DAY].map(|period| {
        let found = sums(&mut kept, NOW, end, period);
        assert!(found.values().all(|sum| *sum == (period / MINUTE) as f64), "{period}");
        found.len() as i64 * period
    });
    assert!(reaches.is_sorted() && (HOUR..10 * DAY).contains(&reaches[0]), "{reaches:?}");
    assert_eq!(reaches[3], 15 * DAY);
}

#[test]
fn a_crash_during_a_merge_counts_nothing_twice() {
    let directory = tempdir().unwrap();
    let mut kept = store(&directory, 1 << 20);
    (0..3).for_each(|_| write(&mut kept, KEY, NOW));
    let files = kept.history.segments.iter().map(|it| (it.path.clone(), fs::read(&it.path)));
    let files: Vec<_> = files.collect();
    write(&mut kept, KEY, NOW);
    for (path, bytes) in files {
        assert!(!path.exists());
        fs::write(path, bytes.unwrap()).unwrap();
    }
    assert_eq!(sums(&mut store(&directory, 1 << 20), NOW, NOW + 1, MINUTE)[&NOW], 4.0);
}

#[test]
fn damage_costs_only_the_values_that_it_hits() {
    let flip: fn(&mut Vec<u8>) = |bytes| bytes[3] ^= 1;
    let cut: fn(&mut Vec<u8>) = |bytes| bytes.truncate(bytes.len() - 3);
    for (name, damage, left) in [
        ("0-0.v1", flip, 4.0),
        ("0-0.v1", cut, 4.0),
        ("1-1.v1", Vec::clear, 4.0),
        ("sources-v1", flip, 3.0),
    ] {
        let directory = tempdir().unwrap();
        (0..2).for_each(|_| write(&mut store(&directory, 1 << 20), KEY, NOW));
        let path = directory.path().join(DIRECTORY).join(name);
        let mut bytes = fs::read(&path).unwrap();
        damage(&mut bytes);
        fs::write(path, bytes).unwrap();
        let mut kept = store(&directory, 1 << 20);
        (0..3).for_each(|_| write(&mut kept, KEY, NOW));
        assert_eq!(sums(&mut kept, NOW, NOW + 1, MINUTE)[&NOW], left, "{name}");
    }
}

#[test]
fn a_flood_of_names_displaces_the_silent_and_not_the_busy() {
    let directory = tempdir().unwrap();
    let mut kept = store(&directory, 128 << 10);
    write(&mut kept, "a\na", NOW - DAY);
    write(&mut kept, KEY, NOW);
    (0..1000).for_each(|number| add(&mut kept, &format!("z\n{number}"), NOW));
    kept.flush(NOW).unwrap();
    let names = kept.names(&MetricFilter::default(), 0, "", 1000).unwrap();
    assert!(names[0] == KEY && names.len() < 300);
    assert_eq!(kept.names(&MetricFilter::default(), 0, KEY, 2).unwrap(), names[1..3]);
}

#[test]
fn values_wait_while_the_disk_is_full() {
    let directory = tempdir().unwrap();
    let mut kept = store(&directory, 1 << 20);
    add(&mut kept, KEY, NOW);
    for reserve in [u64::MAX, 0] {
        kept.settings.reserve = reserve;
        assert_eq!(kept.flush(NOW).is_ok(), reserve == 0);
        assert_eq!(sums(&mut kept, NOW, NOW + 1, MINUTE), [(NOW, 1.0)].into());
    }
}
