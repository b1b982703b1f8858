//! The load generator: keep-alive connections that repeat one request and measure the latency.
//!
//! It shares the machine with what it measures, so it does little: one thread, raw sockets, one
//! buffer per connection, and responses are parsed only as far as needed to find their end.

mod answer;
mod call;
mod callers;
mod client;
mod connection;
pub(crate) mod histogram;
mod http1;
mod http2;
mod impatient;
mod pace;
mod target;
mod tls;

use std::path::Path;
use std::process::{Output, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::future::try_join_all;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::cores;
use crate::output;
use crate::system::Stopwatch;
use crate::values::round;
use connection::Tally;
use pace::Pace;

pub(crate) use call::{Call, EACH};
pub(crate) use client::{Client, Clients};
pub(crate) use impatient::{DEADLINE, Second};
pub(crate) use tls::SERVER_NAME;

/// Timeout for outstanding responses after the end of the measurement.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Number of requests on each connection before the cue.
const WARM_UP: u32 = 2;
/// Timeout for all of these.
const WARM_UP_TIMEOUT: Duration = Duration::from_secs(60);

/// Options of `load`.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    call: Call,
    /// Keep-alive connections
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    connections: u32,
    /// Duration, in seconds
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Requests per second over all connections, sent on schedule even if responses are late;
    /// without it, as fast as responses arrive
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    rate: Option<u32>,
    /// A process whose CPU time per response is reported; may be repeated
    #[arg(long, value_name = "PID")]
    watch: Vec<u32>,
    /// First open and use all connections, print `ready`, and wait for the end of standard input.
    /// A line also starts the load, and the end of the input then ends a load with --rate
    #[arg(long)]
    on_cue: bool,
    /// Give up on a request after two seconds, and print the outcomes of each second
    #[arg(long, conflicts_with_all = ["on_cue", "at_random"])]
    impatient: bool,
}

/// Generates the load and prints the results as one JSON document.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let mut clients = Clients::of(&options.call)?.make(options.connections)?;
    if options.impatient {
        let seconds = impatient::run(clients, options.seconds, options.rate, &options.watch);
        output::print(&serde_json::to_string(&seconds.await?)?);
        return Ok(());
    }
    let mut ends_on_cue = false;
    if options.on_cue {
        let warming = try_join_all(clients.iter_mut().map(|client| client.repeat(WARM_UP)));
        timeout(WARM_UP_TIMEOUT, warming).await.context("no answer to the first requests")??;
        output::print("ready");
        // This blocks the runtime, which has nothing to do meanwhile.
        ends_on_cue = std::io::stdin().read_line(&mut String::new())? > 0;
    }
    let (stopwatch, start) = (Stopwatch::start(&options.watch)?, Instant::now());
    let end = start + Duration::from_secs(options.seconds);
    let pace = Arc::new(match options.rate {
        Some(rate) if options.call.at_random => Pace::random(rate, start, end),
        Some(rate) => Pace::fixed(rate, start, end),
        None => Pace::free(end),
    });
    if ends_on_cue {
        let pace = Arc::clone(&pace);
        std::thread::spawn(move || {
            let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
            pace.stop();
        });
    }
    let drive = |client| connection::drive(client, pace.clone(), end + RESPONSE_TIMEOUT);
    let done = clients.into_iter().map(drive).collect::<JoinSet<_>>().join_all().await;
    let (elapsed, cpu) = (start.elapsed(), stopwatch.used()?);

    let mut tally = Tally::default();
    for (part, _) in &done {
        tally.merge(part);
    }
    let mut document = document(&tally, &pace, elapsed);
    if !options.watch.is_empty() && tally.answers > 0 {
        document["cpu_us"] = round(cpu.as_secs_f64() * 1e6 / tally.answers as f64).into();
    }
    output::print(&document.to_string());
    Ok(())
}

/// The results of a load generator.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Found {
    /// Number of complete responses, regardless of status.
    pub(crate) answers: u64,
    /// Number of responses whose status is not 2xx, broken exchanges, refused connections, and
    /// requests that were due but not sent.
    pub(crate) failures: u64,
    /// Responses per second.
    pub(crate) rate: f64,
    /// The median of the latency, in milliseconds.
    pub(crate) p50: f64,
    /// The 99th percentile of the latency, in milliseconds.
    pub(crate) p99: f64,
    /// The highest latency, in milliseconds.
    pub(crate) max: f64,
}

/// The results of a load whose gateway was watched.
#[derive(Clone, Debug)]
pub(crate) struct Measured {
    /// What the load generator saw.
    pub(crate) found: Found,
    /// CPU time per response after the warm-up, in microseconds.
    pub(crate) cpu_us: f64,
}

/// A load for a gateway.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Load {
    /// Keep-alive connections.
    pub(crate) connections: u32,
    /// Duration, in seconds.
    pub(crate) seconds: u64,
    /// Requests per second; without it, as fast as responses arrive.
    pub(crate) rate: Option<u32>,
}

impl Load {
    /// Runs a load generator in a process of its own on these cores.
    pub(crate) async fn send(self, url: &str, cores: &str) -> anyhow::Result<Found> {
        self.post(url, None, &[], cores).await
    }

    /// Like [`send`](Self::send), with header fields and a body that is posted with each request.
    pub(crate) async fn post(
        self,
        url: &str,
        body: Option<&str>,
        headers: &[String],
        cores: &str,
    ) -> anyhow::Result<Found> {
        let (body, header) = (body.map(str::to_owned), headers.to_vec());
        self.repeat(&Call { body, header, ..Call::get(url.to_owned()) }, cores).await
    }

    /// Like [`send`](Self::send), for any call.
    pub(crate) async fn repeat(self, call: &Call, cores: &str) -> anyhow::Result<Found> {
        let output = self.command(call, cores)?.stdin(Stdio::null()).output().await;
        found(&printed(output)?).context("the load generator's JSON lacks a figure")
    }

    /// Runs a load that the gateway may not keep up with, and watches the CPU time of `pids`.
    pub(crate) async fn flood(
        self,
        call: &Call,
        pids: &[u32],
        cores: &str,
    ) -> anyhow::Result<Vec<Second>> {
        let mut command = self.command(call, cores)?;
        command.arg("--impatient").args(pids.iter().map(|pid| format!("--watch={pid}")));
        Ok(serde_json::from_value(printed(command.stdin(Stdio::null()).output().await)?)?)
    }

    /// Starts a load generator that watches the CPU time of some processes, and waits until its
    /// connections are open and warm.
    pub(crate) async fn prepare(
        self,
        call: &Call,
        pids: &[u32],
        cores: &str,
    ) -> anyhow::Result<Ready> {
        let mut command = self.command(call, cores)?;
        command.arg("--on-cue").args(pids.iter().map(|pid| format!("--watch={pid}")));
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().context("cannot run the load generator")?;
        let output = child.stdout.as_mut().context("it has no output")?;
        if BufReader::new(output).read_line(&mut String::new()).await? == 0 {
            printed(child.wait_with_output().await)?;
            anyhow::bail!("the load generator has ended");
        }
        Ok(Ready(child))
    }

    fn command(self, call: &Call, cores: &str) -> anyhow::Result<Command> {
        let program = std::env::current_exe().context("cannot find this program")?;
        let mut command = cores::pinned(Path::new(&program), cores);
        call.pass_to(command.arg("load"));
        command.args([
            "--connections",
            &self.connections.to_string(),
            "--seconds",
            &self.seconds.to_string(),
        ]);
        command.args(self.rate.iter().flat_map(|rate| ["--rate".to_owned(), rate.to_string()]));
        command.kill_on_drop(true);
        Ok(command)
    }
}

/// A load generator that waits for its cue.
pub(crate) struct Ready(Child);

impl Ready {
    /// Runs the load. Fails if a request failed, but not for those that there was no time to send.
    pub(crate) async fn measure(self) -> anyhow::Result<Measured> {
        // Waiting closes its standard input.
        let document = printed(self.0.wait_with_output().await)?;
        let found = found(&document).filter(|found| document["unsent"] == found.failures);
        let measured = found.zip(document["cpu_us"].as_f64());
        let (found, cpu_us) = measured.with_context(|| format!("requests failed: {document}"))?;
        Ok(Measured { found, cpu_us })
    }

    /// Runs a load with a fixed rate until some work has ended.
    pub(crate) async fn during(
        mut self,
        work: impl Future<Output = anyhow::Result<()>>,
    ) -> anyhow::Result<Found> {
        self.0.stdin.as_mut().context("it has no input")?.write_all(b"\n").await?;
        work.await?;
        let document = printed(self.0.wait_with_output().await)?;
        found(&document).context("the load generator's JSON lacks a figure")
    }
}

fn printed(output: std::io::Result<Output>) -> anyhow::Result<Value> {
    let Output { status, stdout, stderr } = output.context("cannot run the load generator")?;
    let reason = String::from_utf8_lossy(&stderr);
    anyhow::ensure!(status.success(), "the load generator failed: {status}: {}", reason.trim());
    serde_json::from_slice(&stdout).context("the load generator printed no JSON")
}

fn document(tally: &Tally, pace: &Pace, elapsed: Duration) -> Value {
    let milliseconds = |q| round(tally.latency.quantile(q).as_secs_f64() * 1000.0);
    json!({
        "answers": tally.answers,
        "not_2xx": tally.not_2xx,
        "broken": tally.broken,
        "refused": tally.refused,
        "unsent": pace.unsent(),
        "last_error": tally.last_error,
        "bytes": tally.bytes,
        "seconds": round(elapsed.as_secs_f64()),
        "answers_per_second": round(tally.answers as f64 / elapsed.as_secs_f64()),
        "latency_ms": {
            "p50": milliseconds(0.5),
            "p90": milliseconds(0.9),
            "p99": milliseconds(0.99),
            "p999": milliseconds(0.999),
            "max": milliseconds(1.0),
        },
    })
}

fn found(document: &Value) -> Option<Found> {
    let count = |name: &str| document.get(name)?.as_u64();
    let latency = |name: &str| document.get("latency_ms")?.get(name)?.as_f64();
    Some(Found {
        answers: count("answers")?,
        failures: count("not_2xx")? + count("broken")? + count("refused")? + count("unsent")?,
        rate: document.get("answers_per_second")?.as_f64()?,
        p50: latency("p50")?,
        p99: latency("p99")?,
        max: latency("max")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_printed_can_be_read() {
        let mut tally =
            Tally { answers: 10, not_2xx: 1, broken: 2, refused: 3, ..Tally::default() };
        tally.latency.record(Duration::from_micros(1500));
        let pace = Pace::free(Instant::now());
        let found = found(&document(&tally, &pace, Duration::from_secs(2))).expect("complete");
        assert_eq!((found.answers, found.failures), (10, 6));
        assert_eq!(found.rate, 5.0);
        assert!((1.5..1.52).contains(&found.p99), "{found:?}");
    }

    #[test]
    fn a_document_that_lacks_something_is_noticed() {
        assert_eq!(found(&json!({ "answers": 1 })), None);
    }
}
