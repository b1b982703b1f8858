//! Costs against the number of APIs, routes, keys, connections and nodes.
//!
//! A request's cost is its ratio in a duel with a node that stays small. All other times are CPU
//! time, which waiting for the disk does not change.

mod catalog;
mod network;

use std::time::Duration;

use futures_util::future::try_join_all;

use super::arena::{Arena, CONNECTIONS, Side};
use super::job::Job;
use super::results::Results;
use super::slope::{CONSTANT, LINEAR, Series};
use crate::jobs::{Kind, Site};
use crate::load::Clients;
use crate::output;
use crate::system::{self, Stopwatch};
use crate::values::{Spread, round};

/// The cost of a request.
const REQUEST: &str = "request, CPU time / a small node's";
/// Number of times that a call is measured; the median is taken.
const CALLS: u32 = 7;
/// CPU time after which a call is not repeated, in milliseconds.
const ENOUGH: f64 = 500.0;
/// Time in which nodes finish what they were doing, before their idle work is measured.
const SETTLE: Duration = Duration::from_millis(500);

/// Measures one kind of growth.
pub(super) async fn run(arena: &Arena, job: Job, results: &mut Results) -> anyhow::Result<()> {
    let mut study = Study { arena, results, small: arena.fixture.site().await?, size: ("", 0) };
    match job {
        Job::Apis => catalog::apis(&mut study).await,
        Job::Routes => catalog::routes(&mut study).await,
        Job::Keys => catalog::keys(&mut study).await,
        Job::Connections => {
            network::callers(&mut study).await?;
            network::sockets(&mut study).await
        }
        Job::Nodes => network::nodes(&mut study).await,
        _ => anyhow::bail!("{job:?} is no kind of growth"),
    }
}

/// Measures costs at one size after the other.
struct Study<'a> {
    arena: &'a Arena,
    results: &'a mut Results,
    /// The node that stays small.
    small: Site,
    /// What is counted, and how many there are now.
    size: (&'static str, u32),
}

impl Study<'_> {
    fn grow_to(&mut self, count: u32, what: &'static str) {
        output::remark(&format!("{count} {what}"));
        self.size = (what, count);
    }

    /// Records a cost at the present size, with the slope that it needs.
    fn record(&mut self, cost: &'static str, needed: f64, value: f64) {
        let ((size, count), all) = (self.size, &mut self.results.growth);
        let known = all.iter().position(|series| (series.size, series.cost) == (size, cost));
        let index = known.unwrap_or_else(|| {
            all.push(Series { size, cost, points: Vec::new(), slope: None, needed });
            all.len() - 1
        });
        all[index].add(count, round(value));
    }

    /// Records the cost of a load beside requests of `kind` to the small node.
    async fn request(&mut self, cost: &'static str, kind: Kind, side: &Side) -> anyhow::Result<()> {
        let small = self.arena.side(kind, &self.small)?;
        let costs = self.arena.duel(side, &small, self.arena.few_rounds()).await?;
        self.record(cost, CONSTANT, costs.ratio.median);
        Ok(())
    }

    /// Records the CPU time that nodes spend on a call, in milliseconds.
    async fn call<T>(
        &mut self,
        (cost, needed): (&'static str, f64),
        pids: &[u32],
        call: impl AsyncFn(u32) -> anyhow::Result<T>,
    ) -> anyhow::Result<()> {
        let mut times = Vec::new();
        for number in 0..CALLS {
            times.push(cpu_ms(pids, call(number)).await?);
            if times.iter().sum::<f64>() > ENOUGH {
                break;
            }
        }
        self.record(cost, needed, Spread::of(times).median);
        Ok(())
    }

    /// Records the memory of nodes, and their CPU time without requests.
    async fn idle(&mut self, needed: f64, pids: &[u32]) -> anyhow::Result<()> {
        tokio::time::sleep(SETTLE).await;
        let (stopwatch, time) = (Stopwatch::start(pids)?, Duration::from_secs(self.arena.seconds));
        tokio::time::sleep(time).await;
        self.record("idle, CPU ms/s", needed, stopwatch.used()?.div_duration_f64(time) * 1000.0);
        let bytes = pids.iter().map(|pid| system::resident(*pid)).sum::<anyhow::Result<u64>>()?;
        self.record("memory, MiB", LINEAR, bytes as f64 / f64::from(1 << 20));
        Ok(())
    }

    /// Has a load take these values in turn, and sends each once, because a first use is dearer.
    async fn vary(&self, mut side: Side, values: &[String]) -> anyhow::Result<Side> {
        let file = self.arena.fixture.directory.path().join("each");
        output::save(&file, &values.join("\n"))?;
        side.call.each = Some(file);
        let each = (values.len() as u32).div_ceil(CONNECTIONS);
        let mut clients = Clients::of(&side.call)?.make(CONNECTIONS)?;
        try_join_all(clients.iter_mut().map(|client| client.repeat(each))).await?;
        Ok(side)
    }
}

/// The CPU time that nodes spend on one call, in milliseconds.
async fn cpu_ms<T>(
    pids: &[u32],
    call: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<f64> {
    let stopwatch = Stopwatch::start(pids)?;
    call.await?;
    // Linux adds a thread's latest time when it stops running.
    tokio::time::sleep(Duration::from_millis(2)).await;
    Ok(stopwatch.used()?.as_secs_f64() * 1000.0)
}
