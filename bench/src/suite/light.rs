//! Light, steady loads beside nginx. Requests arrive at random times, so hardly any are batched,
//! and background work is a large part of their cost.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;

use super::answers;
use super::arena::{Arena, Side};
use super::job::Job;
use super::peers::{KEYS, Peer};
use super::results::{Idle, Light, OURS, Results};
use super::workload::{REPORT_SECONDS, Workload};
use crate::jobs::Kind;
use crate::load::{Call, Load, Measured};
use crate::system::{Stopwatch, WakeUps};
use crate::system_calls::SystemCalls;
use crate::values::{Spread, round};

/// The rates, in requests per second. The higher one is last, because goals apply to it.
const RATES: [u32; 2] = [200, 2000];
/// Duration of a round on one node, in multiples of the usual one.
const LENGTH: u64 = 5;

/// A gateway's name and its load.
type Named = (&'static str, Side);

/// The outcome of one round for one gateway.
struct Round {
    measured: Measured,
    wake_ups: u64,
    system_calls: Option<u64>,
}

/// Measures a job at each rate, and before that the idle gateways.
pub(super) async fn run(
    arena: &Arena,
    job: Job,
    kind: Kind,
    results: &mut Results,
) -> anyhow::Result<()> {
    let (callers, nodes) = match job {
        Job::LightManyMix => (arena.callers, 3),
        _ => (KEYS.min(arena.callers), 1),
    };
    let load = Workload { arena, job, kind, callers, nodes };
    let ours = Box::pin(load.start(&arena.fixture.program)).await?;
    let (mut sides, mut kept) = (vec![(OURS, ours.side.clone())], (None, Vec::new()));
    if let Some(program) = &arena.baseline {
        let baseline = kept.0.insert(Box::pin(load.start(program)).await?);
        sides.push(("baseline", baseline.side.clone()));
    }
    let nodes = sides.len();
    for peer in arena.proxies(job) {
        let (proxies, side) = load.imitate(peer, &ours).await?;
        kept.1.push(proxies);
        sides.push((peer.name(), side));
    }
    let counts = SystemCalls::start(&ours.side.pids).await.map(drop);
    if let Err(error) = &counts {
        results.skipped.push(format!("{}: system calls: {error:#}", job.title()));
    }
    let (bench, seconds) = (Bench { load, sides, counts_calls: counts.is_ok() }, arena.seconds);
    results.idle.extend(bench.idle(Duration::from_secs(seconds * LENGTH)).await?);
    for (_, side) in &bench.sides[..nodes] {
        load.introduce(side).await?;
    }
    let (rounds, seconds) =
        if callers > KEYS { (1, REPORT_SECONDS) } else { (arena.few_rounds(), seconds * LENGTH) };
    if kind.has_caller() && !arena.is_cold {
        // The nodes report the first requests' usage meanwhile.
        bench.round(RATES[0], 2 * seconds, false).await?;
    }
    for rate in RATES {
        if callers > KEYS && rate != RATES[0] {
            // Otherwise the round would have the reports of the rate before.
            bench.round(rate, seconds, false).await?;
        }
        results.light.extend(bench.at(rate, rounds, seconds).await?);
    }
    Ok(())
}

/// The gateways of a job, which run at the same time.
struct Bench<'a> {
    load: Workload<'a>,
    sides: Vec<Named>,
    counts_calls: bool,
}

impl Bench<'_> {
    async fn idle(&self, time: Duration) -> anyhow::Result<Vec<Idle>> {
        // The work that follows the setup ends meanwhile.
        tokio::time::sleep(time).await;
        let idle = async |(gateway, Side { pids, .. }): &Named| {
            let (cpu, wake_ups) = (Stopwatch::start(pids)?, WakeUps::start(pids)?);
            let begin = Instant::now();
            tokio::time::sleep(time).await;
            let per_second = |count: f64| round(count / begin.elapsed().as_secs_f64());
            let cpu_ms = per_second(cpu.used()?.as_secs_f64() * 1e3);
            let wake_ups = per_second(wake_ups.counted()? as f64);
            let ((), calls) = counted(pids, self.counts_calls, tokio::time::sleep(time)).await?;
            let system_calls = calls.map(|calls| round(calls as f64 / time.as_secs_f64()));
            anyhow::Ok(Idle { title: self.load.title(), gateway, cpu_ms, wake_ups, system_calls })
        };
        try_join_all(self.sides.iter().map(idle)).await
    }

    async fn at(&self, rate: u32, count: u32, seconds: u64) -> anyhow::Result<Vec<Light>> {
        let Workload { arena, job, kind, .. } = self.load;
        let mut rounds = Vec::new();
        for _ in 0..count {
            rounds.push(self.round(rate, seconds, false).await?);
        }
        // Counting costs CPU time, so it has its own round.
        let short = arena.seconds * LENGTH;
        let counted = self.round(rate, short, self.counts_calls).await?;
        let direct = Call { at_random: true, ..answers::direct(&arena.fixture, kind) };
        let load =
            Load { connections: self.sides[0].1.connections, seconds: short, rate: Some(rate) };
        let direct = load.repeat(&direct, &arena.fixture.cores.load).await?;
        let nginx = self.sides.iter().position(|(name, _)| *name == Peer::Nginx.name());
        let row = |(at, (gateway, _)): (usize, &Named)| {
            let of = |figure: &dyn Fn(&Round) -> f64| {
                Spread::of(rounds.iter().map(|round| figure(&round[at])))
            };
            let cpu = |round: &[Round], at: usize| round[at].measured.cpu_us;
            Light {
                job,
                title: self.load.title(),
                rate,
                gateway,
                cpu_us: of(&|round| round.measured.cpu_us),
                over_nginx: nginx.filter(|nginx| *nginx != at).map(|nginx| {
                    Spread::of(rounds.iter().map(|round| cpu(round, at) / cpu(round, nginx)))
                }),
                added_p50_ms: of(&|round| round.measured.found.p50 - direct.p50),
                added_p99_ms: of(&|round| round.measured.found.p99 - direct.p99),
                wake_ups: of(&|round| round.per_request(round.wake_ups)),
                system_calls: counted[at].system_calls.map(|all| counted[at].per_request(all)),
            }
        };
        Ok(self.sides.iter().enumerate().map(row).collect())
    }

    async fn round(&self, rate: u32, seconds: u64, counts: bool) -> anyhow::Result<Vec<Round>> {
        let cores = &self.load.arena.fixture.cores.load;
        let ready = try_join_all(self.sides.iter().map(async |(_, side)| {
            let load = Load { connections: side.connections, seconds, rate: Some(rate) };
            anyhow::Ok((load.prepare(&side.call, &side.pids, cores).await?, &side.pids))
        }));
        try_join_all(ready.await?.into_iter().map(async |(ready, pids)| {
            let wake_ups = WakeUps::start(pids)?;
            let (measured, system_calls) = counted(pids, counts, ready.measure()).await?;
            Ok(Round { measured: measured?, wake_ups: wake_ups.counted()?, system_calls })
        }))
        .await
    }
}

impl Round {
    fn per_request(&self, count: u64) -> f64 {
        round(count as f64 / self.measured.found.answers as f64)
    }
}

/// Does some work, and meanwhile counts the system calls of processes if `counts`.
async fn counted<T>(
    pids: &[u32],
    counts: bool,
    work: impl Future<Output = T>,
) -> anyhow::Result<(T, Option<u64>)> {
    if !counts {
        return Ok((work.await, None));
    }
    let calls = SystemCalls::start(pids).await?;
    Ok((work.await, Some(calls.stop().await?)))
}
