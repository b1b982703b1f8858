//! `suite`: all jobs beside all peers, with the goals and their targets. `bench/run` calls it.

mod commands;
mod disturbed;
mod duels;
mod growth;
mod latency;
mod light;
mod overload;
mod passthrough;
mod workers;

mod answers;
mod arena;
mod job;
mod peers;
mod workload;

mod chart;
mod goals;
mod report;
mod results;
mod slope;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;

use crate::jobs::Fixture;
use crate::options::{self, Common};
use crate::output::{self, Format};
use crate::system;
use arena::Arena;
use job::Job;
use peers::Peer;
use results::Results;

/// Timeout for a job.
const JOB_TIMEOUT: Duration = Duration::from_secs(3600);

/// Options of `suite`.
#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    common: Common,
    /// Jobs, separated by commas [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    jobs: Vec<Job>,
    /// Peers, separated by commas [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    peers: Vec<Peer>,
    /// Another turnpike program, such as an earlier build, to compare CPU time with
    #[arg(long, value_name = "PATH")]
    baseline: Option<PathBuf>,
    /// The directory that bench/peers/fetch has filled
    #[arg(long, value_name = "DIRECTORY", default_value = "target/bench/peers")]
    peers_in: PathBuf,
    /// Where to write; each kind of processor gets a directory of its own there
    #[arg(long, value_name = "DIRECTORY", default_value = "target/bench/results")]
    results: PathBuf,
    /// What `cargo bench --bench templates --bench policies` has printed
    #[arg(long, value_name = "FILE")]
    steps: Option<PathBuf>,
    /// The name of the build in the results [default: from the program's directory]
    #[arg(long, value_name = "NAME")]
    build: Option<String>,
    /// Number of callers in the jobs that have most
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    callers: u32,
    /// Five rounds of one second, instead of nine of three
    #[arg(long)]
    quick: bool,
    /// Number of rounds of a figure that has a target; others have fewer
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=25))]
    rounds: Option<u32>,
    // All rounds together must end before a signature does, after five minutes.
    /// Duration of a round, in seconds
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=10))]
    seconds: Option<u64>,
    /// Include the callers' first requests: measure one round of this duration, without a warm-up
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..=250))]
    #[arg(conflicts_with_all = ["quick", "rounds", "seconds", "baseline"])]
    cold: Option<u64>,
}

/// Runs the jobs, and saves the results after each. Fails at the end if one has failed; a missed
/// goal is no failure.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let mut results = Results { machine: system::machine(), ..Results::default() };
    let arena = arena(&options, &mut results).await?;
    results.build = options.build.clone().unwrap_or_else(|| build_of(&arena.fixture.program));
    let directory = options.results.join(system::processor_kind());
    report::save(&results, &directory)?;
    let (jobs, begin) = (options::chosen(&options.jobs), Instant::now());
    for (number, job) in (1..).zip(jobs) {
        let (seconds, title) = (begin.elapsed().as_secs(), job.title());
        output::remark(&format!("== {number} of {}, after {seconds} s: {title}", jobs.len()));
        let measuring = Box::pin(measure(&arena, *job, &options, &mut results));
        let done = tokio::time::timeout(JOB_TIMEOUT, measuring).await.context("it took too long");
        results.unless_failed(&title, done.flatten());
        report::save(&results, &directory)?;
    }
    output::print(&match options.common.output {
        Format::Table => report::page(&results, &goals::judge(&results)),
        Format::Json => report::document(&results).to_string(),
    });
    let seconds = begin.elapsed().as_secs();
    output::remark(&format!("== after {seconds} s: the results are in {}", directory.display()));
    anyhow::ensure!(results.failed.is_empty(), "failed: {}", results.failed.join("; "));
    Ok(())
}

/// The name of a program's build, by where cargo or `bench/pgo` has put it.
fn build_of(program: &Path) -> String {
    let directory = program.parent().unwrap_or(program);
    let builds =
        [("pgo/dist", "packaged"), ("dist", "dist"), ("release", "release"), ("debug", "debug")];
    let found = builds.into_iter().find(|(end, _)| directory.ends_with(end));
    found.map_or("unknown", |(_, name)| name).to_owned()
}

async fn arena(options: &Options, results: &mut Results) -> anyhow::Result<Arena> {
    let fixture = Fixture::start(options.common.turnpike.as_deref()).await?;
    let (peers_in, mut peers) = (std::path::absolute(&options.peers_in)?, Vec::new());
    for peer in options::chosen(&options.peers) {
        match peer.version(&peers_in).await {
            Ok(version) => {
                results.peers.insert(peer.name(), version);
                peers.push(*peer);
            }
            Err(error) => results.skipped.push(format!("{}: {error:#}", peer.name())),
        }
    }
    let (rounds, seconds) = if options.quick { (5, 1) } else { (9, 3) };
    let (rounds, seconds) = (options.rounds.unwrap_or(rounds), options.seconds.unwrap_or(seconds));
    let (rounds, seconds) = options.cold.map_or((rounds, seconds), |seconds| (1, seconds));
    results.round_seconds = seconds;
    Ok(Arena {
        fixture,
        baseline: options.baseline.clone(),
        is_cold: options.cold.is_some(),
        peers,
        peers_in,
        rounds,
        callers: options.callers,
        seconds,
    })
}

async fn measure(
    arena: &Arena,
    job: Job,
    options: &Options,
    results: &mut Results,
) -> anyhow::Result<()> {
    match job.request() {
        Some(kind) if job.is_light() => {
            return Box::pin(light::run(arena, job, kind, results)).await;
        }
        Some(kind) => return Box::pin(duels::run(arena, job, kind, results)).await,
        None => {}
    }
    match job {
        Job::Tunnel => Box::pin(passthrough::tunnel(arena, results)).await,
        Job::Grpc => Box::pin(passthrough::grpc(arena, results)).await,
        Job::Latency => Box::pin(latency::run(arena, results)).await,
        Job::Workers => Box::pin(workers::run(arena, results)).await,
        Job::Disturbed => Box::pin(disturbed::run(arena, results)).await,
        Job::Overload => Box::pin(overload::run(arena, results)).await,
        Job::Steps => commands::steps(options.steps.as_deref(), results),
        Job::Apis | Job::Routes | Job::Keys | Job::Connections | Job::Nodes => {
            Box::pin(growth::run(arena, job, results)).await
        }
        _ => commands::run(arena, job, results).await,
    }
}
