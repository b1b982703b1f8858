//! Ejection, health and changes of the targets, on a paused clock.

use tokio::time::advance;

use super::target::AVOIDANCE;
use super::*;

const MAX_FAILURES: u32 = 5;
const EJECTION: Duration = Duration::from_secs(30);

fn endpoints(hosts: impl IntoIterator<Item = u8>) -> Vec<Endpoint> {
    hosts.into_iter().map(|it| Endpoint { host: format!("127.0.0.{it}"), port: 80 }).collect()
}

fn pool(size: u8, policy: Policy) -> Arc<Pool> {
    let pool = Pools::new(Settings::default()).named("pool");
    pool.set(endpoints(1..=size), policy);
    pool
}

/// The rank of each target, apart from the turns that a target gives up at random.
fn ranks(pool: &Pool) -> Vec<Rank> {
    let ranks = pool.targets().into_iter().map(|target| target.rank(Instant::now()));
    ranks.map(|rank| if rank == Rank::Warming { Rank::Good } else { rank }).collect()
}

fn kind() -> RequestKind {
    RequestKind::of(&http::Method::GET, "/a")
}

/// Lets a target fail, while all targets that have not failed serve the same request.
fn fail(pool: &Pool, target: &Target, times: u32) {
    for _ in 0..times {
        pool.failed(target, Failure::Request(kind()));
        serve_by_others(pool, target);
    }
}

fn serve_by_others(pool: &Pool, target: &Target) {
    for peer in pool.targets() {
        if peer.failures_in_a_row() == 0 && peer.address != target.address {
            pool.succeeded(&peer, kind);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn connections_that_fail_together_eject_nothing() {
    let pool = pool(2, Policy::default());
    let target = &pool.targets()[0];
    for seconds in [1, 2, 4, 8] {
        (0..100).for_each(|_| pool.failed(target, Failure::Unreachable));
        serve_by_others(&pool, target);
        assert_eq!(ranks(&pool), [Rank::Avoided, Rank::Good]);
        advance(AVOIDANCE * seconds).await;
        assert_eq!(ranks(&pool), [Rank::Good; 2]);
    }
    pool.failed(target, Failure::Unreachable);
    assert_eq!(ranks(&pool), [Rank::Ejected, Rank::Good]);
}

#[tokio::test(start_paused = true)]
async fn all_targets_share_the_requests_after_an_outage_of_the_network() {
    let pool = pool(3, Policy::default());
    let targets = pool.targets();
    targets.iter().cycle().take(30).for_each(|it| pool.failed(it, Failure::Unreachable));
    (0..3).for_each(|_| pool.succeeded(&targets[0], kind));
    pool.failed(&targets[1], Failure::Unreachable);
    advance(AVOIDANCE).await;
    assert_eq!(ranks(&pool), [Rank::Good; 3]);
}

#[tokio::test(start_paused = true)]
async fn a_silent_target_gets_few_requests_if_its_peers_respond() {
    let pool = pool(2, Policy::default());
    let target = &pool.targets()[0];
    target.start_attempt();
    (0..10).for_each(|_| pool.stalled(target, Some(kind())));
    assert_eq!(ranks(&pool), [Rank::Good; 2]);
    (0..2).for_each(|_| serve_by_others(&pool, target));
    pool.stalled(target, None);
    assert_eq!(ranks(&pool), [Rank::Avoided, Rank::Good]);
    advance(2 * AVOIDANCE).await;
    assert_eq!(ranks(&pool), [Rank::Good; 2]);
    target.start_attempt();
    assert_eq!(ranks(&pool), [Rank::Avoided, Rank::Good]);
    (0..2).for_each(|_| target.end_attempt());
    assert_eq!(ranks(&pool), [Rank::Good; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_pool_that_serves_nothing_for_a_minute_is_reported() {
    let pool = pool(2, Policy::default());
    let targets = pool.targets();
    for expected in [false, false, true] {
        targets.iter().cycle().take(20).for_each(|it| pool.failed(it, Failure::Request(kind())));
        assert_eq!(targets[0].is_failing(Instant::now()), expected);
        advance(EJECTION).await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_address_that_returns_to_dns_keeps_its_health() {
    let pool = pool(0, Policy::default());
    let resolve = |hosts: &[u8]| {
        let mut members = pool.members.lock();
        members.endpoints = vec![Endpoint { host: "name".to_owned(), port: 80 }];
        members.names.entry("name".to_owned()).or_default().addresses =
            hosts.iter().map(|host| IpAddr::from([127, 0, 0, *host])).collect();
        pool.publish(&mut members);
    };
    resolve(&[1, 2]);
    fail(&pool, &pool.targets()[0], MAX_FAILURES);
    resolve(&[2, 3]);
    resolve(&[1, 3]);
    assert_eq!(ranks(&pool), [Rank::Ejected, Rank::Good]);
}

#[tokio::test(start_paused = true)]
async fn at_most_half_of_a_pool_is_ejected() {
    for (size, expected) in [(1, 0), (2, 1), (3, 1), (4, 2), (9, 4)] {
        let pool = pool(size, Policy::default());
        for target in &pool.targets()[1..] {
            fail(&pool, target, 3 * MAX_FAILURES);
            advance(AVOIDANCE).await;
        }
        let ejected = ranks(&pool).into_iter().filter(|rank| *rank == Rank::Ejected).count();
        assert_eq!(ejected, expected, "of {size}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_ejected_target_returns_when_all_others_fail() {
    let pool = pool(2, Policy::default());
    let targets = pool.targets();
    for target in &targets {
        fail(&pool, target, 2 * MAX_FAILURES);
        advance(AVOIDANCE).await;
    }
    assert_eq!(ranks(&pool), [Rank::Good; 2]);
    pool.succeeded(&targets[0], kind);
    fail(&pool, &targets[1], 3 * MAX_FAILURES);
    assert_eq!(ranks(&pool), [Rank::Good, Rank::Ejected]);
    advance(2 * EJECTION).await;
    assert!(!targets[1].is_failing(Instant::now()), "nothing calls it any more");
}

#[tokio::test(start_paused = true)]
async fn only_consecutive_failures_eject_and_each_ejection_lasts_longer() {
    let pool = pool(2, Policy::default());
    let target = &pool.targets()[0];
    fail(&pool, target, MAX_FAILURES - 1);
    pool.succeeded(target, kind);
    fail(&pool, target, MAX_FAILURES - 1);
    assert_eq!(ranks(&pool)[0], Rank::Good);
    for count in 1..4 {
        fail(&pool, target, 1);
        advance(EJECTION * count - AVOIDANCE).await;
        assert_eq!(ranks(&pool)[0], Rank::Ejected);
        advance(AVOIDANCE).await;
        assert_eq!(ranks(&pool)[0], Rank::Good);
    }
}

#[tokio::test(start_paused = true)]
async fn the_last_healthy_target_is_not_ejected() {
    let pool = pool(2, Policy { is_checked: true, min_healthy: 1, ..Policy::default() });
    let targets = pool.targets();
    pool.checked(&targets[0], Health::Healthy);
    pool.checked(&targets[1], Health::Unhealthy);
    fail(&pool, &targets[0], MAX_FAILURES);
    assert_eq!(ranks(&pool), [Rank::Good, Rank::Unhealthy]);
}

#[tokio::test(start_paused = true)]
async fn health_is_ignored_below_the_minimum() {
    let pool = pool(3, Policy { is_checked: true, min_healthy: 2, ..Policy::default() });
    let targets = pool.targets();
    pool.checked(&targets[0], Health::Healthy);
    assert_eq!(ranks(&pool), [Rank::Good; 3]);
    pool.checked(&targets[1], Health::Healthy);
    assert_eq!(ranks(&pool), [Rank::Good, Rank::Good, Rank::Unchecked]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_start_raises_the_share_of_a_new_target() {
    let window = Duration::from_secs(100);
    let policy = Policy { slow_start: window, is_checked: true, ..Policy::default() };
    let pool = pool(2, policy);
    pool.set(endpoints(1..=3), policy);
    pool.targets().iter().for_each(|target| pool.checked(target, Health::Healthy));
    for expected in [500..1500, 4000..6000, 10_000..10_001] {
        let are_good = || pool.targets().iter().all(|it| it.rank(Instant::now()) == Rank::Good);
        let chosen = (0..10_000).filter(|_| are_good()).count();
        assert!(expected.contains(&chosen), "{chosen} is not in {expected:?}");
        advance(window / 2).await;
    }
}

#[tokio::test(start_paused = true)]
async fn targets_keep_their_state_and_drain_when_the_endpoints_change() {
    let pool = pool(3, Policy::default());
    let targets = pool.targets();
    fail(&pool, &targets[2], MAX_FAILURES);
    targets[0].start_attempt();
    pool.set(endpoints(3..=4), Policy::default());
    assert_eq!(ranks(&pool), [Rank::Ejected, Rank::Good]);
    assert_eq!(
        pool.draining().iter().map(|it| it.address).collect::<Vec<_>>(),
        [targets[0].address]
    );
    targets[0].end_attempt();
    assert_eq!(pool.draining()[0].take_counts(), [1, 0, 0]);
    assert!(pool.draining().is_empty());
}
