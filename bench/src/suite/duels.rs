//! CPU time per request, beside each peer that can do the same job.

use super::arena::{Arena, CONNECTIONS, Side};
use super::job::Job;
use super::results::{Costs, Duel, OPEN, Results};
use super::{answers, goals, peers};
use crate::gateway::keys;
use crate::jobs::Kind;

/// Number of connections of [`Job::Crowd`] and [`Job::Slow`].
const CROWD: u32 = 2000;

/// Runs the duels of a job on a new node.
pub(super) async fn run(
    arena: &Arena,
    job: Job,
    kind: Kind,
    results: &mut Results,
) -> anyhow::Result<()> {
    let connections = if matches!(job, Job::Crowd | Job::Slow) { CROWD } else { CONNECTIONS };
    let start = async |program| {
        let site = arena.fixture.site_for(kind, program).await?;
        if matches!(kind, Kind::Keyed | Kind::Mix) {
            keys::import(&site.admin, 0..peers::KEYS, std::slice::from_ref(&site.key.plan)).await?;
        }
        let side = Side { connections, ..arena.side(kind, &site)? };
        answers::check(&arena.fixture, kind, &side.call).await?;
        anyhow::Ok((site, side))
    };
    let (site, ours) = start(&arena.fixture.program).await?;
    let duel = |peer, costs| Duel { job, title: job.title(), peer, costs };
    if let Some(program) = &arena.baseline {
        let (_site, baseline) = start(program).await?;
        results.duels.push(duel("baseline", arena.duel(&ours, &baseline, arena.rounds).await?));
    }
    if matches!(
        kind,
        Kind::Full
            | Kind::Signed
            | Kind::Jwt
            | Kind::HttpApi
            | Kind::HttpApiJwt
            | Kind::Logged
            | Kind::Traced
    ) {
        results.duels.push(duel(OPEN, beside_plain(arena, kind, &ours).await?));
        return Ok(());
    }
    for peer in arena.proxies(job) {
        let rounds = goals::rounds(arena, job, peer);
        let costs = async {
            let (_proxy, side) = arena.proxy(peer, kind, &site).await?;
            answers::check(&arena.fixture, kind, &side.call).await?;
            arena.duel(&ours, &Side { connections, ..side }, rounds).await
        };
        let what = format!("{}, beside {}", job.title(), peer.name());
        let costs = results.unless_failed(&what, costs.await);
        results.duels.extend(costs.map(|costs| duel(peer.name(), costs)));
    }
    Ok(())
}

async fn beside_plain(arena: &Arena, kind: Kind, ours: &Side) -> anyhow::Result<Costs> {
    let plain = match kind {
        Kind::Full => Kind::Posted,
        Kind::HttpApiJwt => Kind::HttpApi,
        _ => Kind::Plain,
    };
    let site = arena.fixture.site().await?;
    let side = arena.side(plain, &site)?;
    answers::check(&arena.fixture, plain, &side.call).await?;
    arena.duel(ours, &side, arena.rounds).await
}
