//! `mirror`: callers' latency with and without a rollout's mirror step.
//!
//! Rounds with and without the step alternate on one node, so that both see the same machine. The
//! range of the rounds without the step is the noise.

use anyhow::Context as _;
use reqwest::Method;
use serde_json::{Value, json};

use crate::cores::Cores;
use crate::gateway::admin::{Admin, Integration, STAGE};
use crate::gateway::turnpike;
use crate::load::Load;
use crate::options::Common;
use crate::output::{self, Format};
use crate::upstream::Upstream;
use crate::values::quantile;
use crate::{system, table};

/// Options of `mirror`.
#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    common: Common,
    /// Requests per second
    #[arg(long, default_value_t = 2000)]
    rate: u32,
    /// Duration of each load, in seconds
    #[arg(long, default_value_t = 5)]
    seconds: u64,
    /// Number of loads with the mirror step, and without it
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u32).range(1..=1000))]
    rounds: u32,
    /// Share of requests to mirror, in percent
    #[arg(long, default_value_t = 10.0)]
    sample: f64,
}

/// Runs the measurement; fails if a request fails or nothing is mirrored.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let program = turnpike::program(options.common.turnpike.as_deref())?;
    let cores = Cores::choose(None, None)?;
    let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
    let upstream = Upstream::start(&cores.load, directory.path()).await?;
    let nodes = turnpike::several(1, &program, directory.path(), &cores.gateway, None).await?;
    let addresses = &nodes.first().context("no node was started")?.addresses;
    let admin = Admin::new(addresses.admin)?;
    let target = Integration::HttpProxy(format!("http://{}/", upstream.address));
    let api = admin.create("mirror", &target).await?;
    admin.deploy(&api).await?;
    let deployments = format!("/restapis/{}/deployments", api.id);
    let next = admin.call(Method::POST, &deployments, json!({})).await?;
    let plan =
        json!({ "deploymentId": next["id"], "mirror": "1h", "mirrorSample": options.sample });
    let rollout = format!("/_turnpike/rollouts/{}/{STAGE}", api.id);

    let load = Load { connections: 16, seconds: options.seconds, rate: Some(options.rate) };
    let (url, mut p99, mut compared) = (api.url(addresses.gateway), [vec![], vec![]], 0);
    for round in 1..=options.rounds {
        let plain = load.send(&url, &cores.load).await?;
        admin.call(Method::POST, &rollout, plan.clone()).await?;
        let mirrored = load.send(&url, &cores.load).await?;
        let status = admin.call(Method::GET, &rollout, json!({})).await?;
        compared += status["rollout"]["mirror"]["compared"].as_u64().unwrap_or_default();
        admin.call(Method::POST, &format!("{rollout}/rollback"), json!({})).await?;
        anyhow::ensure!(
            plain.failures + mirrored.failures == 0,
            "requests failed or were not sent"
        );
        output::remark(&format!("round {round}: p99 {} and {} ms", plain.p99, mirrored.p99));
        p99[0].push(plain.p99);
        p99[1].push(mirrored.p99);
    }
    anyhow::ensure!(compared > 0, "no request was mirrored");
    output::print(&report(options.common.output, &p99, compared));
    Ok(())
}

fn report(format: Format, p99: &[Vec<f64>; 2], compared: u64) -> String {
    let [plain, mirrored] = p99.each_ref().map(|all| [0.5, 0.0, 1.0].map(|q| quantile(all, q)));
    let machine = system::machine();
    match format {
        Format::Json => {
            let spread = |[median, min, max]: [f64; 3]| -> Value {
                json!({ "median": median, "min": min, "max": max })
            };
            let p99 = json!({ "plain": spread(plain), "mirrored": spread(mirrored) });
            json!({ "machine": machine, "compared": compared, "p99_ms": p99 }).to_string()
        }
        Format::Table => {
            let row = |name: &str, values: [f64; 3]| {
                std::iter::once(name.to_owned())
                    .chain(values.map(|it| format!("{it:.3}")))
                    .collect()
            };
            let rows = [row("no rollout", plain), row("mirror step", mirrored)];
            let table = table::render(&["p99 in ms", "median", "min", "max"], &rows);
            format!("{compared} requests compared; {machine}\n\n{table}")
        }
    }
}
