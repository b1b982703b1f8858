//! CPU time per request, beside each peer that can do the same job.

use super::arena::{Arena, Side};
use super::goals;
use super::job::Job;
use super::peers::{KEYS, Peer};
use super::results::{Costs, Duel, OPEN, Results};
use super::workload::{Cluster, REPORT_SECONDS, Workload};
use crate::jobs::Kind;
use crate::output;

/// Runs the duels of a job on new nodes.
pub(super) async fn run(
    arena: &Arena,
    job: Job,
    kind: Kind,
    results: &mut Results,
) -> anyhow::Result<()> {
    let usual = Workload { arena, job, kind, callers: KEYS.min(arena.callers), nodes: 1 };
    if job == job.base() {
        return compare(usual, results).await;
    }
    for (callers, nodes) in [(usual.callers, 3), (arena.callers, 1), (arena.callers, 3)] {
        let workload = Workload { callers, nodes, ..usual };
        output::remark(&workload.title());
        let done = compare(workload, results).await;
        results.unless_failed(&workload.title(), done);
    }
    Ok(())
}

async fn compare(load: Workload<'_>, results: &mut Results) -> anyhow::Result<()> {
    let Workload { arena, job, .. } = load;
    let mut ours = Box::pin(load.start(&arena.fixture.program)).await?;
    results.first_uses.extend(load.introduce(&ours.side).await?);
    let row = |peer, costs| Duel { job, title: load.title(), peer, costs };
    if let Some(program) = &arena.baseline {
        let baseline = Box::pin(load.start(program)).await?;
        load.introduce(&baseline.side).await?;
        let costs = duel(load, &ours.side, &baseline.side, arena.rounds).await?;
        results.duels.push(row("baseline", costs));
    }
    if let Some(kind) = plain_twin(load.kind) {
        let plain = Box::pin(Workload { kind, ..load }.start(&arena.fixture.program)).await?;
        results.duels.push(row(OPEN, duel(load, &ours.side, &plain.side, arena.rounds).await?));
        return Ok(());
    }
    for (earlier, peer) in arena.proxies(job).enumerate() {
        if arena.is_cold && earlier > 0 {
            ours = Box::pin(load.start(&arena.fixture.program)).await?;
        }
        let what = format!("{}, beside {}", load.title(), peer.name());
        let costs = results.unless_failed(&what, Box::pin(beside(load, peer, &ours)).await);
        results.duels.extend(costs.map(|costs| row(peer.name(), costs)));
    }
    Ok(())
}

async fn beside(load: Workload<'_>, peer: Peer, ours: &Cluster) -> anyhow::Result<Costs> {
    let (_proxies, side) = load.imitate(peer, ours).await?;
    duel(load, &ours.side, &side, goals::rounds(load.arena, load.job.base(), peer)).await
}

async fn duel(load: Workload<'_>, ours: &Side, peer: &Side, rounds: u32) -> anyhow::Result<Costs> {
    let Workload { arena, kind, callers, .. } = load;
    let (rounds, seconds) = match kind.has_key() && callers > KEYS && !arena.is_cold {
        true => (1, REPORT_SECONDS),
        false => (rounds, arena.seconds),
    };
    if kind.has_caller() && !arena.is_cold {
        // Rate limits and caches adapt to the callers first.
        arena.duel_for(ours, peer, rounds, seconds).await?;
    }
    arena.duel_for(ours, peer, rounds, seconds).await
}

/// For a request that no peer can serve: the same request without the feature.
fn plain_twin(kind: Kind) -> Option<Kind> {
    match kind {
        Kind::Full => Some(Kind::Posted),
        Kind::HttpApiJwt => Some(Kind::HttpApi),
        Kind::Signed | Kind::Jwt | Kind::HttpApi | Kind::Logged | Kind::Traced => Some(Kind::Plain),
        _ => None,
    }
}
