//! Two workers compared with one, and with two nodes that share no memory.
//!
//! Nothing is pinned. On a machine with two cores, the load generators and the upstream need half of
//! the CPU time, so a second worker cannot double the throughput. Contention between workers still
//! shows as CPU time that two separate nodes do not need.

use futures_util::future::try_join_all;

use super::answers;
use super::arena::{Arena, CONNECTIONS, Side};
use super::job::Job;
use super::results::{Figure, Results};
use crate::cores;
use crate::jobs::{Kind, Settings};
use crate::load::{Load, Ready};
use crate::values::Spread;

/// The name of the figure that shows contention.
const CONTENTION: &str = "CPU time per request of two workers / two nodes'";

/// Measures the three arrangements in turn, with the requests of one API key.
pub(super) async fn run(arena: &Arena, results: &mut Results) -> anyhow::Result<()> {
    let fixture = &arena.fixture;
    let all = format!("{},{}", fixture.cores.gateway, fixture.cores.load);
    let (mut sites, mut sides) = (Vec::new(), Vec::new());
    for workers in [1, 1, 2] {
        let command = cores::pinned(&fixture.program, &all);
        let site = fixture.site_with(command, Settings::Quiet(workers)).await?;
        let side = arena.side(Kind::Keyed, &site)?;
        answers::check(fixture, Kind::Keyed, &side.call).await?;
        sides.push(side);
        sites.push(site);
    }
    let mut rounds = Vec::new();
    for _ in 0..arena.rounds {
        let one = round(arena, [&sides[0], &sides[0]], &all).await?;
        let two = round(arena, [&sides[2], &sides[2]], &all).await?;
        rounds.push([one, two, round(arena, [&sides[0], &sides[1]], &all).await?]);
    }
    let mut add = |name, figure: fn(&[Round; 3]) -> f64| {
        let value = Spread::of(rounds.iter().map(figure));
        results.figures.push(Figure { job: Job::Workers, name, value });
    };
    add("Requests a second of one worker", |[one, ..]| one.rate);
    add("Requests a second of two workers / one's", |[one, two, _]| two.rate / one.rate);
    add("Requests a second of two workers / two nodes'", |[_, two, nodes]| two.rate / nodes.rate);
    add("CPU time per request of two workers / one's", |[one, two, _]| two.cpu_us / one.cpu_us);
    add(CONTENTION, |[_, two, nodes]| two.cpu_us / nodes.cpu_us);
    Ok(())
}

struct Round {
    /// Responses per second.
    rate: f64,
    /// CPU time per response, in microseconds.
    cpu_us: f64,
}

/// Runs two load generators at the same time. Each has half of the connections.
async fn round(arena: &Arena, sides: [&Side; 2], cores: &str) -> anyhow::Result<Round> {
    let mut pids = [sides[0].pids.as_slice(), &sides[1].pids].concat();
    pids.dedup();
    let load = Load { connections: CONNECTIONS / 2, seconds: arena.seconds, rate: None };
    let ready = try_join_all(sides.map(|side| load.prepare(&side.call, &pids, cores))).await?;
    let both = try_join_all(ready.into_iter().map(Ready::measure)).await?;
    let rate = both[0].found.rate + both[1].found.rate;
    // Each generator has divided all of the CPU time by its own responses.
    Ok(Round { rate, cpu_us: both[0].cpu_us * both[0].found.rate / rate })
}
