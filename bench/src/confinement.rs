//! `confinement`: the cost of confining functions, for cold starts and for warm calls.
//!
//! Two nodes differ only in `--functions-confinement`. Calls alternate between them, so that changes
//! in the machine's speed affect both.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use reqwest::Method;
use serde_json::{Map, json};

use crate::cores::Cores;
use crate::functions::create;
use crate::gateway::admin::Admin;
use crate::gateway::turnpike::{self, Addresses, Launch, Node};
use crate::options::Common;
use crate::output::{self, Format};
use crate::values::{quantile, round};
use crate::{system, table};

/// Timeout for the processes of a deleted function to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);
/// Number of warm calls for each cold start.
const WARM_CALLS: u32 = 50;
/// The JSON field and the description of each result.
const RESULTS: [(&str, &str); 4] = [
    ("cold_p50_ms", "cold start: p50 ms"),
    ("cold_cpu_ms", "cold start and exit: CPU ms"),
    ("warm_p50_ms", "warm call: p50 ms"),
    ("warm_cpu_ms", "warm call: CPU ms"),
];

/// Options of `confinement`.
#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    common: Common,
    /// Number of cold starts on each node
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    count: u32,
    /// Parent of the data directories. Below /tmp, confinement also uses mounts
    #[arg(long, value_name = "DIR", default_value = "/tmp")]
    directory: PathBuf,
}

/// A node with confinement on or off.
struct Candidate {
    node: Node,
    admin: Admin,
}

impl Candidate {
    async fn start(program: &Path, directory: &Path, mode: &str) -> anyhow::Result<Self> {
        let launch = Launch {
            program,
            data: directory.join(mode),
            listen: Addresses::free(),
            join: None,
            secret: turnpike::SECRET,
            cores: &Cores::choose(None, None)?.gateway,
            workers: 1,
            root: None,
        };
        let flags = ["--functions", "on", "--functions-confinement", mode];
        let node = launch.start_with(&flags).await?;
        let admin = Admin::new(node.addresses.admin)?;
        let candidate = Self { node, admin };
        // The first call also finds the interpreter and unpacks the package.
        create(&candidate.admin, "warm").await?;
        candidate.invoke("warm").await?;
        Ok(candidate)
    }

    /// Returns the latency of a call in milliseconds.
    async fn invoke(&self, name: &str) -> anyhow::Result<f64> {
        let (path, started) = (format!("/2015-03-31/functions/{name}/invocations"), Instant::now());
        let response = self.admin.call(Method::POST, &path, json!("event")).await?;
        anyhow::ensure!(response == "event", "the function failed: {response}");
        Ok(started.elapsed().as_secs_f64() * 1000.0)
    }

    /// Creates, calls and deletes a function. Returns the latency of the call.
    async fn cold_start(&self, name: &str) -> anyhow::Result<f64> {
        let processes = || system::children(self.node.process.pid()).map(|all| all.len());
        let before = processes()?;
        create(&self.admin, name).await?;
        let latency = self.invoke(name).await?;
        let path = format!("/2015-03-31/functions/{name}");
        self.admin.send(Method::DELETE, &path, String::new()).await?;
        let deadline = Instant::now() + EXIT_TIMEOUT;
        while processes()? > before {
            anyhow::ensure!(Instant::now() < deadline, "the process of {name} did not exit");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        Ok(latency)
    }

    /// The CPU time of the node and of its processes, running or not, in milliseconds.
    fn cpu(&self) -> anyhow::Result<f64> {
        let pid = self.node.process.pid();
        Ok((system::cpu_time(pid)? + system::reaped_cpu_time(pid)?).as_secs_f64() * 1000.0)
    }
}

/// Makes `count` calls on each node. Returns the median latencies and the CPU times per call.
async fn compare(
    nodes: &[Candidate; 2],
    count: u32,
    call: impl AsyncFn(&Candidate, u32) -> anyhow::Result<f64>,
) -> anyhow::Result<[[f64; 2]; 2]> {
    let before = [nodes[0].cpu()?, nodes[1].cpu()?];
    let mut latencies = [Vec::new(), Vec::new()];
    for number in 0..count {
        for side in if number % 2 == 0 { [0, 1] } else { [1, 0] } {
            latencies[side].push(call(&nodes[side], number).await?);
        }
    }
    let cpu = |side: usize| nodes[side].cpu().map(|now| (now - before[side]) / f64::from(count));
    Ok([latencies.map(|latencies| quantile(&latencies, 0.5)), [cpu(0)?, cpu(1)?]])
}

/// Runs the measurement. It fails if the kernel does not enforce all protections.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let program = turnpike::program(options.common.turnpike.as_deref())?;
    let directory =
        tempfile::tempdir_in(&options.directory).context("cannot make a temporary directory")?;
    let start = |mode| Candidate::start(&program, directory.path(), mode);
    let nodes = [start("off").await?, start("required").await?];
    let warm =
        compare(&nodes, options.count * WARM_CALLS, async |node, _| node.invoke("warm").await);
    let warm = warm.await?;
    let cold = compare(&nodes, options.count, async |node, number| {
        node.cold_start(&format!("cold{number}")).await
    });
    let results = RESULTS.into_iter().zip(cold.await?.into_iter().chain(warm));
    let (mut rows, mut document) = (Vec::new(), Map::new());
    for ((field, description), [off, on]) in results {
        let values = [off, on, on - off].map(|value| format!("{value:.3}"));
        rows.push([description.to_owned()].into_iter().chain(values).collect());
        let values = json!({"off": round(off), "on": round(on), "added": round(on - off)});
        document.insert(field.to_owned(), values);
    }
    document.insert("machine".to_owned(), system::machine().into());
    let table = table::render(&["a Python function", "off", "on", "added"], &rows);
    output::print(&match options.common.output {
        Format::Table => format!("{} cold starts; {}\n\n{table}", options.count, system::machine()),
        Format::Json => json!(document).to_string(),
    });
    Ok(())
}
