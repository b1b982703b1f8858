//! Latency at fixed rates, counted from when a request was due. Each gateway has its core alone.

use super::answers;
use super::arena::{Arena, Side};
use super::job::Job;
use super::peers::Peer;
use super::results::{Figure, Latency, OURS, Results};
use crate::jobs::Kind;
use crate::load::Measured;
use crate::values::Spread;

/// The rates, in percent of nginx's capacity.
const PERCENTS: [u32; 2] = [50, 90];
/// The rate that finds the capacity, in multiples of that of a closed loop.
const OVERLOAD: f64 = 1.2;
/// A gateway keeps up if it answers at this part of the rate.
const KEEPS_UP: f64 = 0.95;

/// The rounds of one gateway at one part of nginx's capacity, each with the rate that was due.
struct Series<'s> {
    gateway: &'static str,
    side: &'s Side,
    percent: u32,
    rounds: Vec<(u32, Measured)>,
}

/// Measures all gateways at parts of nginx's capacity.
pub(super) async fn run(arena: &Arena, results: &mut Results) -> anyhow::Result<()> {
    if !arena.peers.contains(&Peer::Nginx) {
        results.skipped.push("latency: its rates are parts of nginx's capacity".to_owned());
        return Ok(());
    }
    let site = arena.fixture.site().await?;
    let (_nginx, nginx) = arena.proxy(Peer::Nginx, Kind::Plain, &site).await?;
    let capacity = beside_nginx(arena, &arena.side(Kind::Plain, &site)?, &nginx, results).await?;
    for peer in arena.proxies(Job::Latency).filter(|peer| *peer != Peer::Nginx) {
        let (_proxy, side) = arena.proxy(peer, Kind::Plain, &site).await?;
        for percent in PERCENTS {
            let mut series = Series::new(peer.name(), &side, percent);
            for _ in 0..arena.few_rounds() {
                series.add_round(arena, capacity).await?;
            }
            results.latencies.push(series.latency());
            if !series.keeps_up() {
                break;
            }
        }
    }
    results.latencies.sort_by_key(|one| one.percent);
    Ok(())
}

/// Measures Turnpike and nginx in turns, and returns nginx's median capacity in requests per second.
/// The capacity is found anew for each round, because that of a shared machine drifts.
async fn beside_nginx(
    arena: &Arena,
    ours: &Side,
    nginx: &Side,
    results: &mut Results,
) -> anyhow::Result<f64> {
    let both = |it| [Series::new(OURS, ours, it), Series::new(Peer::Nginx.name(), nginx, it)];
    let (mut pairs, mut full) = (PERCENTS.map(both), Vec::new());
    for _ in 0..arena.rounds {
        let overloaded = overloaded(arena, nginx).await?;
        // The highest rate first: it depends most on a capacity that still holds.
        for pair in pairs.iter_mut().rev() {
            // Neither is always the first.
            for at in [full.len() % 2, 1 - full.len() % 2] {
                pair[at].add_round(arena, overloaded.found.rate).await?;
            }
        }
        full.push(overloaded);
    }
    results.latencies.extend(pairs.as_flattened().iter().map(Series::latency));
    let rate = Spread::of(full.iter().map(|round| round.found.rate));
    let busy = Spread::of(full.iter().map(|round| round.found.rate * round.cpu_us / 1e4));
    let figures = [("nginx's capacity, requests/s", rate), ("nginx's core then, % busy", busy)];
    results.figures.extend(figures.map(|(name, value)| Figure { job: Job::Latency, name, value }));
    Ok(rate.median)
}

/// A round in which more requests are due than can be answered. The capacity is found in an open loop
/// too, because a schedule costs the load generator time. If nginx's core is not full, that is the limit.
async fn overloaded(arena: &Arena, nginx: &Side) -> anyhow::Result<Measured> {
    let offered = arena.round(nginx, None).await?.found.rate * OVERLOAD;
    arena.round(nginx, Some(offered as u32)).await
}

impl<'s> Series<'s> {
    fn new(gateway: &'static str, side: &'s Side, percent: u32) -> Self {
        Self { gateway, side, percent, rounds: Vec::new() }
    }

    async fn add_round(&mut self, arena: &Arena, capacity: f64) -> anyhow::Result<()> {
        let rate = capacity as u32 * self.percent / 100;
        answers::check(&arena.fixture, Kind::Plain, &self.side.call).await?;
        self.rounds.push((rate, arena.round(self.side, Some(rate)).await?));
        Ok(())
    }

    fn keeps_up(&self) -> bool {
        let parts = self.rounds.iter().map(|(due, round)| round.found.rate / f64::from(*due));
        Spread::of(parts).median >= KEEPS_UP
    }

    fn latency(&self) -> Latency {
        let of = |figure: fn(&Measured) -> f64| {
            Spread::of(self.rounds.iter().map(|(_, round)| figure(round)))
        };
        Latency {
            percent: self.percent,
            rate: Spread::of(self.rounds.iter().map(|(due, _)| f64::from(*due))).median as u32,
            gateway: self.gateway,
            keeps_up: self.keeps_up(),
            p50_ms: of(|round| round.found.p50),
            p99_ms: of(|round| round.found.p99),
            cpu_us: of(|round| round.cpu_us),
        }
    }
}
