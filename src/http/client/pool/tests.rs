//! Ejection, health and changes of the targets, on a paused clock.

use tokio::time::advance;

use super::target::{AVOIDANCE, EJECTION, MAX_FAILURES};
use super::*;

fn endpoints(hosts: impl IntoIterator<Item = u8>) -> Vec<Endpoint> {
    hosts.into_iter().map(|it| Endpoint { host: format!("127.0.0.{it}"), port: 80 }).collect()
}

fn pool(size: u8, policy: Policy) -> Arc<Pool> {
    let pool = Pools::new(Settings::default()).named("pool");
    pool.set(endpoints(1..=size), policy);
    pool
}

fn ranks(pool: &Pool) -> Vec<Rank> {
    pool.targets().iter().map(|target| target.rank(Instant::now())).collect()
}

fn fail(pool: &Pool, target: &Target, times: u32) {
    (0..times).for_each(|_| pool.failed(target, Failure::Request));
}

#[tokio::test(start_paused = true)]
async fn at_most_half_of_a_pool_is_ejected() {
    for (size, expected) in [(1, 0), (2, 1), (3, 1), (4, 2), (9, 4)] {
        let pool = pool(size, Policy::default());
        pool.targets()[1..].iter().for_each(|target| fail(&pool, target, 3 * MAX_FAILURES));
        let ejected = ranks(&pool).into_iter().filter(|rank| *rank == Rank::Ejected).count();
        assert_eq!(ejected, expected, "of {size}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_ejected_target_returns_when_all_others_fail() {
    let pool = pool(2, Policy::default());
    let targets = pool.targets();
    targets.iter().for_each(|target| fail(&pool, target, 2 * MAX_FAILURES));
    assert_eq!(ranks(&pool), [Rank::Good; 2]);
    targets[0].succeeded();
    fail(&pool, &targets[1], 1);
    assert_eq!(ranks(&pool), [Rank::Good, Rank::Ejected]);
    advance(2 * EJECTION).await;
    assert!(!targets[1].is_failing(Instant::now()), "nothing calls it any more");
}

#[tokio::test(start_paused = true)]
async fn only_consecutive_failures_eject_and_each_ejection_lasts_longer() {
    let pool = pool(2, Policy::default());
    let target = &pool.targets()[0];
    fail(&pool, target, MAX_FAILURES - 1);
    target.succeeded();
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
        let chosen = (0..10_000).filter(|_| ranks(&pool) == [Rank::Good; 3]).count();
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
