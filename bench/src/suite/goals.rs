//! The project's targets, each beside what a run has measured.

use serde::Serialize;

use super::arena::Arena;
use super::commands::names;
use super::job::Job;
use super::peers::Peer;
use super::results::{COMPRESSED, OPEN, OURS, Results};
use crate::values::Spread;
use Source::{
    Added, Fastest, Figure, FirstRatio, Light, OverPlain, P99, Ratio, Scrape, Stall, Successful,
    WebAcl,
};
use Target::{AtLeast, AtMost};

const GOALS: &[(Source, Target)] = &[
    (Ratio(Job::Plain, Peer::Nginx), AtMost(0.9)),
    (Ratio(Job::Keyed, Peer::Nginx), AtMost(0.9)),
    (Ratio(Job::Browser, Peer::Nginx), AtMost(0.75)),
    (Ratio(Job::Post16k, Peer::Nginx), AtMost(0.9)),
    (Ratio(Job::Reconnect, Peer::Nginx), AtMost(1.0)),
    (Ratio(Job::ManyMix, Peer::Nginx), AtMost(0.9)),
    (Light(Job::LightManyMix), AtMost(1.0)),
    (OverPlain(Job::ManyJwt), AtMost(1.15)),
    (Ratio(Job::Lambda, Peer::Nginx), AtMost(1.4)),
    (Ratio(Job::Http2, Peer::Nginx), AtMost(0.95)),
    (Ratio(Job::Http2, Peer::Haproxy), AtMost(1.1)),
    (Ratio(Job::Large, Peer::Haproxy), AtMost(1.0)),
    (Ratio(Job::Apis, Peer::Nginx), AtMost(0.95)),
    (Ratio(Job::Tunnel, Peer::Nginx), AtMost(1.0)),
    (FirstRatio(Job::Grpc), AtMost(1.0)),
    (Ratio(Job::Grpc, Peer::Nginx), AtMost(1.0)),
    (Figure(names::IDLE_TUNNEL), AtMost(4000.0)),
    (Fastest(Job::Post1k), AtMost(1.0)),
    (Fastest(Job::Post16k), AtMost(1.0)),
    (Fastest(Job::Post1m), AtMost(1.0)),
    (Fastest(Job::Reconnect), AtMost(1.0)),
    (Fastest(Job::Browser), AtMost(1.0)),
    (Fastest(Job::Slow), AtMost(1.0)),
    (Fastest(Job::Pool), AtMost(1.0)),
    (Fastest(Job::Mix), AtMost(1.0)),
    (Stall, AtMost(10.0)),
    (Figure(names::PLAIN_INSTRUCTIONS), AtMost(15_000.0)),
    (WebAcl, AtMost(2500.0)),
    (P99(90), AtMost(1.0)),
    (Successful, AtLeast(85.0)),
    (OverPlain(Job::Full), AtMost(1.6)),
    (Figure(names::TEMPLATE), AtMost(5.0)),
    (Ratio(Job::Tls, Peer::Nginx), AtMost(1.0)),
    (Ratio(Job::Resumed, Peer::Nginx), AtMost(1.15)),
    (Ratio(Job::Http2, Peer::Envoy), AtMost(0.5)),
    (Added(Job::Signed), AtMost(12.0)),
    (Added(Job::Jwt), AtMost(2.0)),
    (OverPlain(Job::HttpApi), AtMost(1.0)),
    (Added(Job::HttpApiJwt), AtMost(2.0)),
    (OverPlain(Job::Logged), AtMost(1.05)),
    (OverPlain(Job::Traced), AtMost(1.01)),
    (Figure(names::POLICY), AtMost(1.0)),
    (Figure(names::COMMITS), AtLeast(1.5)),
    (Figure(names::ECHO), AtMost(1.2)),
    (Figure(names::IDLE_NODE), AtMost(40.0)),
    (Scrape, AtMost(200.0)),
    (Figure(names::IDLE_SOCKET), AtMost(1800.0)),
    (Figure(names::PUSH), AtMost(12.0)),
];

/// Where a goal's figure comes from.
#[derive(Clone, Copy, PartialEq)]
enum Source {
    /// CPU time divided by a peer's.
    Ratio(Job, Peer),
    /// The same for nginx, at the job's first load.
    FirstRatio(Job),
    /// The same for nginx, at the highest rate of a light load.
    Light(Job),
    /// CPU time divided by that of nginx or HAProxy, whichever is faster.
    Fastest(Job),
    /// The highest latency during the background work that disturbs most.
    Stall,
    /// CPU time divided by that of a plain request.
    OverPlain(Job),
    /// CPU time less that of a plain request.
    Added(Job),
    /// The 99th percentile divided by nginx's, at this percentage of its capacity.
    P99(u32),
    /// Successful responses under overload, in percent of the capacity.
    Successful,
    /// The instructions that a web ACL adds to a request.
    WebAcl,
    /// The CPU time of a scrape with the most APIs.
    Scrape,
    /// A figure by its name.
    Figure(&'static str),
}

/// The limit of a figure.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Target {
    AtMost(f64),
    AtLeast(f64),
}

/// A goal; without a figure it is neither met nor missed.
#[derive(Serialize)]
pub(super) struct Goal {
    pub(super) name: String,
    pub(super) target: Target,
    pub(super) measured: Option<Spread>,
    /// Whether the median is within the target.
    pub(super) is_met: Option<bool>,
}

/// Number of rounds of a duel: more if a goal depends on it.
pub(super) fn rounds(arena: &Arena, job: Job, peer: Peer) -> u32 {
    let sources = [Ratio(job, peer), Fastest(job)];
    let has_goal = GOALS.iter().any(|(source, _)| sources.contains(source));
    if has_goal { arena.rounds } else { arena.few_rounds() }
}

/// All goals, with what these results say of them.
pub(super) fn judge(results: &Results) -> Vec<Goal> {
    let goal = |&(source, target): &(Source, Target)| {
        let (name, measured) = find(source, results);
        let is_met = measured.map(|measured| match target {
            AtMost(limit) => measured.median <= limit,
            AtLeast(limit) => measured.median >= limit,
        });
        Goal { name, target, measured, is_met }
    };
    GOALS.iter().map(goal).collect()
}

fn find(source: Source, results: &Results) -> (String, Option<Spread>) {
    // The last duel of a job that grows has the largest size.
    let duel = |job, peer| results.duels.iter().rfind(|duel| (duel.job, duel.peer) == (job, peer));
    let ratio = |job, peer| duel(job, peer).map(|duel| duel.costs.ratio);
    let figure = |name| results.figures.iter().find(|it| it.name == name).map(|it| it.value);
    match source {
        Ratio(job, peer) => {
            let title = duel(job, peer.name()).map_or(job.title(), |duel| duel.title.clone());
            (format!("{title}: CPU time / {}'s", peer.name()), ratio(job, peer.name()))
        }
        FirstRatio(job) => {
            let first = results.duels.iter().find(|it| (it.job, it.peer) == (job, "nginx"));
            let title = first.map_or(job.title(), |duel| duel.title.clone());
            (format!("{title}: CPU time / nginx's"), first.map(|duel| duel.costs.ratio))
        }
        Light(job) => {
            let last = results.light.iter().rfind(|it| (it.job, it.gateway) == (job, OURS));
            (format!("{}: CPU time / nginx's", job.title()), last.and_then(|it| it.over_nginx))
        }
        Fastest(job) => {
            let both = ratio(job, Peer::Nginx.name()).zip(ratio(job, Peer::Haproxy.name()));
            let worse = both.and_then(|both| highest(<[Spread; 2]>::from(both)));
            (format!("{}: CPU time / the faster peer's", job.title()), worse)
        }
        Stall => {
            let ours = results.disturbed.iter().filter(|row| row.gateway == OURS);
            let name = "Highest latency during background work, ms".to_owned();
            (name, highest(ours.map(|row| row.max_ms)))
        }
        OverPlain(job) => (format!("{}: CPU time / plain", job.title()), ratio(job, OPEN)),
        Added(job) => {
            let added = duel(job, OPEN).map(|duel| duel.costs.added_us);
            (format!("{}: CPU µs more than plain", job.title()), added)
        }
        P99(percent) => {
            (format!("p99 / nginx's, at {percent} % of its capacity"), p99_ratio(results, percent))
        }
        Successful => {
            let mut rows = results.overloads.iter();
            let found = rows.find(|one| (one.workload, one.gateway) == (COMPRESSED, OURS));
            let name = "Successful responses at twice the capacity, % of it".to_owned();
            (name, found.map(|one| one.successful_percent))
        }
        WebAcl => {
            let both = figure(names::WEB_ACL).zip(figure(names::NO_WEB_ACL));
            let added = both.map(|(with, without)| Spread::of([with.median - without.median]));
            ("Instructions that a web ACL with 10 rules adds".to_owned(), added)
        }
        Scrape => {
            let series = results.growth.iter().find(|series| series.cost == names::SCRAPE);
            let last = series.and_then(|series| series.points.last());
            (
                "A scrape with 10,000 APIs, CPU ms".to_owned(),
                last.map(|(_, cost)| Spread::of([*cost])),
            )
        }
        Figure(name) => (name.to_owned(), figure(name)),
    }
}

fn p99_ratio(results: &Results, percent: u32) -> Option<Spread> {
    let p99 = |name| {
        let mut all = results.latencies.iter();
        let found = all.find(|one| (one.percent, one.gateway) == (percent, name))?;
        // If nginx falls behind, its capacity has changed and the rate means nothing.
        (found.keeps_up || name == OURS).then_some(found.p99_ms)
    };
    p99(OURS).zip(p99(Peer::Nginx.name())).map(|(ours, nginx)| {
        Spread::of([ours.min / nginx.max, ours.median / nginx.median, ours.max / nginx.min])
    })
}

fn highest(all: impl IntoIterator<Item = Spread>) -> Option<Spread> {
    all.into_iter().max_by(|one, other| one.median.total_cmp(&other.median))
}

#[cfg(test)]
mod tests {
    use super::super::results::{self, Costs, Duel};
    use super::*;

    #[test]
    fn only_what_was_measured_is_met_or_missed() {
        let duel = |job, peer, ours| Duel {
            job,
            title: String::new(),
            peer,
            costs: Costs::of(&[(ours, 10.0)]),
        };
        let duels = vec![
            duel(Job::Plain, "Envoy", 2.0),
            duel(Job::Plain, "nginx", 10.5),
            duel(Job::Keyed, "nginx", 9.0),
            duel(Job::Pool, "nginx", 8.0),
            duel(Job::Pool, "HAProxy", 11.0),
            duel(Job::Slow, "nginx", 8.0),
            duel(Job::Jwt, OPEN, 13.0),
        ];
        let (name, value) = (names::COMMITS, Spread::of([2.0]));
        let figures = vec![results::Figure { job: Job::Commits, name, value }];
        let goals = judge(&Results { duels, figures, ..Results::default() });
        let judged = goals.iter().filter_map(|goal| Some((goal.measured?.median, goal.is_met?)));
        assert_eq!(
            Vec::from_iter(judged),
            [(1.05, false), (0.9, true), (1.1, false), (3.0, false), (2.0, true)]
        );
    }
}
