//! Tests shares, waiting and giving way, with a paused clock.

use std::future::pending;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{Instant, sleep, timeout};

use super::*;

const MIB: usize = 1 << 20;

fn budget() -> Budget {
    Budget::new(96 << 20, 64 << 20, drop)
}

fn holder(address: &str) -> Holder {
    address.parse::<IpAddr>().expect("an address").into()
}

fn body(length: usize) -> Bytes {
    vec![0; length].into()
}

/// Holds bodies of one MiB until the holder gets no more.
fn fill(budget: &Budget, holder: Holder) -> Vec<Bytes> {
    std::iter::from_fn(|| budget.try_hold(holder, body(MIB))).collect()
}

#[test]
fn each_holder_leaves_room_for_the_next() {
    let budget = budget();
    let holders = ["10.0.0.1", "::ffff:10.0.0.1", "2001:db8::1", "2001:db8::2", "10.0.0.2"];
    let held = holders.map(|address| fill(&budget, holder(address)));
    assert_eq!(held.each_ref().map(Vec::len), [48, 0, 12, 0, 3]);
    drop(held);
    assert_eq!(fill(&budget, Holder::TRUSTED).len(), 64);
    let places = Places::new(8);
    let taken = [Some('a'), Some('b'), None]
        .map(|holder| std::iter::from_fn(|| places.take(holder)).collect::<Vec<_>>());
    assert_eq!(taken.map(|it| it.len()), [6, 1, 1]);
}

#[test]
fn a_body_is_charged_once_until_its_last_part_is_dropped() {
    let budget = budget();
    let held = budget.try_hold(holder("10.0.0.1"), body(MIB)).expect("room");
    let part = budget.try_hold(holder("10.0.0.2"), held.slice(1000..)).expect("room");
    drop(held);
    assert_eq!(budget.bodies().0, MIB);
    drop(part);
    assert_eq!(budget.bodies().0, 0);
}

#[tokio::test(start_paused = true)]
async fn bodies_that_wait_in_memory_are_limited_too() {
    let (budget, started, holder) = (budget(), Instant::now(), holder("10.0.0.1"));
    let _held = fill(&budget, holder);
    let waited = async || {
        assert!(budget.hold(holder, body(MIB)).await.is_none());
        started.elapsed() > Duration::ZERO
    };
    assert_eq!(join_all((0..100).map(|_| waited())).await.iter().filter(|it| **it).count(), 12);
}

/// Keeps a body of one MiB, of which the peer takes this many bytes ten times per second.
async fn send(holder: Holder, body: Bytes, piece: usize) {
    let mut pace = Pace::default();
    while pace.wait(holder, body.len(), sleep(Duration::from_millis(100))).await.is_some() {
        pace.advance(piece);
    }
}

#[tokio::test(start_paused = true)]
async fn slow_peers_give_way_only_to_those_that_have_no_more() {
    // The bytes per piece, who has the bodies, who asks for 20 MiB, and whether it gets them.
    for (piece, slow, asking, is_granted) in [
        (0, "10.0.0.1", "10.0.0.2", true),
        (100, "10.0.0.1", "10.0.0.2", true),
        (100, "10.0.0.1", "10.0.0.1", true),
        (5000, "10.0.0.1", "10.0.0.2", false),
        (0, "10.0.0.2", "10.0.0.1", false),
    ] {
        let testing = async {
            let (budget, slow, asking) = (budget(), holder(slow), holder(asking));
            install(budget.clone());
            let (first, mut kept) = (holder("10.0.0.1"), Vec::new());
            if slow != first {
                kept = fill(&budget, first);
            }
            let bodies = fill(&budget, slow).into_iter();
            // Filling ends with a rejection, which is a shortage for a while.
            sleep(Duration::from_secs(10)).await;
            let senders: Vec<_> = bodies.map(|it| spawn_local(send(slow, it, piece))).collect();
            let ended = || senders.iter().filter(|it| it.is_finished()).count();
            sleep(Duration::from_secs(10)).await;
            assert_eq!(ended(), 0, "nobody was waiting");
            let mut charge = budget.charge_body(asking);
            assert_eq!(charge.grow_to(20 * MIB).await, is_granted, "{piece}, {slow:?}");
            sleep(Duration::from_secs(10)).await;
            assert!((ended() > 0) == is_granted && ended() < senders.len(), "{}", ended());
            drop(kept);
        };
        LocalSet::new().run_until(testing).await;
    }
}

#[tokio::test(start_paused = true)]
async fn idle_connections_are_closed_before_the_memory_runs_out() {
    let testing = async {
        let holder = holder("10.0.0.1");
        install(budget());
        let _connections = take(holder, 60 * MIB).expect("room");
        let (mut pace, long) = (Pace::default(), Duration::from_secs(60));
        assert!(timeout(long, pace.wait(holder, 0, pending::<()>())).await.is_err());
        let _more = take(holder, 10 * MIB).expect("room");
        assert_eq!(timeout(long, pace.wait(holder, 0, pending::<()>())).await, Ok(None));
    };
    LocalSet::new().run_until(testing).await;
}
