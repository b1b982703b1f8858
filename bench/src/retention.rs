//! How long a node keeps which periods of CloudWatch's metrics: its store, fed in synthetic time.

use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, ensure};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use turnpike_cloudwatch::{Found, Settings, Statistic, Store, Values, Window};
use turnpike_observe::samples::{ABSENT, Measure, Source};

use crate::output::{self, Format};
use crate::values::round;

const DAY: i64 = 86_400;
/// A midnight, in seconds since 1970.
const START: i64 = 20_000 * DAY;
const MIB: f64 = (1 << 20) as f64;
/// The lengths of periods that are asked for, in seconds.
const PERIODS: [i64; 4] = [60, 300, 3600, DAY];
/// Number of stages whose answers are compared with all their samples.
const CHECKED: usize = 3;
const METRICS: &[(&str, Measure)] = &[
    ("Count", Measure::Requests),
    ("4XXError", Measure::ClientErrors),
    ("5XXError", Measure::ServerErrors),
    ("Latency", Measure::Latency),
    ("IntegrationLatency", Measure::Time),
];

/// Options of `retention`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Number of stages, all of them always busy
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    stages: u32,
    /// Number of those that are fed; they get their share of --mib, and sizes are scaled back
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..))]
    sample: u32,
    /// The node's --cloudwatch-mib
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..))]
    mib: u32,
    /// Mean number of requests to a stage in a minute
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u32).range(1..=600))]
    requests: u32,
    /// Number of days
    #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(i64).range(1..=15))]
    days: i64,
    /// Format of the result
    #[arg(long, value_enum, default_value = "table")]
    output: Format,
}

/// A stage's samples of each minute.
type Minutes = Vec<Vec<[u32; 7]>>;

/// Fails if a period is missing, a sum is wrong, or a percentile is more than 1 percent off.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
    let (fed, end) = (options.sample.min(options.stages), START + options.days * DAY);
    let scale = f64::from(options.stages) / f64::from(fed);
    let size = (f64::from(options.mib) * MIB / scale) as u64;
    let settings = Settings { directory: directory.path().to_owned(), size, reserve: 0 };
    let mut store = Store::new(settings.clone());
    let samples = feed(&mut store, fed, options.requests, end).await?;
    let [peak, last] =
        [store.peak(), on_disk(directory.path())].map(|bytes| round(bytes as f64 * scale / MIB));
    let (mut store, mut error, mut hours) = (Store::new(settings), 0.0_f64, [0.0; 4]);
    for (period, hours) in PERIODS.into_iter().zip(&mut hours) {
        for (stage, minutes) in samples.iter().enumerate() {
            for (column, (name, _)) in METRICS.iter().enumerate() {
                let key = format!("AWS/ApiGateway\n{name}\nApiName\napi{stage}");
                let found = store.points(&[(key, Window::new((START, end), period, end)?)])?;
                let found = found.and_then(|mut all| all.pop()).context("a query is too large")?;
                *hours = round((end - found.since.max(START)) as f64 / 3600.0);
                error = error.max(check(found, minutes, column, period).context(*name)?);
            }
        }
    }
    let error = round(error * 100.0);
    output::print(&match options.output {
        Format::Json => json!({
            "fed": fed, "mib": last, "peak_mib": peak, "percentile_error_percent": error,
            "period_seconds": PERIODS, "kept_hours": hours,
        })
        .to_string(),
        Format::Table => format!(
            "{last} MiB at the end and {peak} at the peak, scaled from {fed} stages\n\
             periods of {PERIODS:?} s reach back {hours:?} hours\n\
             sums are exact, percentiles at most {error} % off"
        ),
    });
    Ok(())
}

/// What the metrics in a node's data directory take on disk, in bytes.
pub(crate) fn on_disk(data: &Path) -> u64 {
    let files = std::fs::read_dir(data.join("cloudwatch")).into_iter().flatten();
    files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len().next_multiple_of(4096))).sum()
}

/// Flushes once a minute, as a node with thousands of busy stages does. Returns the samples of the
/// first stages.
async fn feed(
    store: &mut Store,
    stages: u32,
    requests: u32,
    end: i64,
) -> anyhow::Result<Vec<Minutes>> {
    let sources: Vec<_> = (0..stages).map(source).collect();
    let mut kept = vec![Minutes::new(); CHECKED.min(sources.len())];
    let mut dice = SmallRng::seed_from_u64(1);
    for time in (START..end).step_by(60) {
        if time % DAY == 0 {
            output::remark(&format!("day {}", (time - START) / DAY + 1));
        }
        ensure!(store.has_room(), "the store takes no more");
        for (stage, source) in sources.iter().enumerate() {
            let count = dice.random_range(1..2 * requests);
            let samples: Vec<_> = (0..count).map(|_| sample(stage, &mut dice)).collect();
            if let Some(minutes) = kept.get_mut(stage) {
                minutes.push(samples.clone());
            }
            store.add(source, time, &Values::of_samples(samples));
        }
        store.flush(time + 60)?;
        // So that a signal ends the run.
        tokio::task::yield_now().await;
    }
    Ok(kept)
}

fn source(number: u32) -> Arc<Source> {
    let api = ("ApiName", format!("api{number}"));
    let dimensions = vec![vec![api.clone()], vec![api, ("Stage", "prod".to_owned())]];
    Arc::new(Source { namespace: "AWS/ApiGateway", metrics: METRICS, dimensions, stage: None })
}

/// Latencies are log-logistic: a stage's median is 5 to 200 ms, and its p99 four times that.
fn sample(stage: usize, dice: &mut SmallRng) -> [u32; 7] {
    let (median, rank) = (5000.0 * (1 + stage % 40) as f32, dice.random::<f32>());
    let integration = (median * (rank / (1.0 - rank)).powf(0.3)) as u32;
    let [client, server] = [0.02, 0.005].map(|share| dice.random_bool(share).into());
    [1, client, server, integration + dice.random_range(50..500), integration, ABSENT, ABSENT]
}

/// Compares each period that is kept with its samples; returns the largest error of a percentile.
fn check(found: Found, minutes: &Minutes, column: usize, period: i64) -> anyhow::Result<f64> {
    let is_time = matches!(METRICS[column].1, Measure::Latency | Measure::Time);
    let (since, points, mut worst) = (found.since, found.whole(), 0.0_f64);
    let periods = (START..).step_by(period as usize).zip(minutes.chunks(period as usize / 60));
    for (time, minutes) in periods.filter(|(time, _)| *time >= since) {
        let mut exact: Vec<f64> = minutes.iter().flatten().map(|it| it[column].into()).collect();
        exact.sort_by(f64::total_cmp);
        let get = |statistic| {
            let value = points.get(&time).and_then(|summary| summary.get(statistic));
            let value = value.with_context(|| format!("the {period} s from {time} are missing"))?;
            anyhow::Ok(if is_time { value * 1000.0 } else { value })
        };
        let sum: f64 = exact.iter().sum();
        ensure!(get(Statistic::Sum)?.round() == sum, "the sum of {period} s from {time} is wrong");
        for permille in [100, 500, 900, 990, 999] {
            let exact = exact[(exact.len() * permille).div_ceil(1000) - 1];
            let found = get(Statistic::Percentile(permille as f64 / 10.0))?;
            worst = worst.max((found - exact).abs() / exact.max(1.0));
        }
    }
    ensure!(worst <= 0.01, "a percentile is {worst} off");
    Ok(worst)
}
