//! `catalog`: the memory that deployments, stages and keys add to a node, beside the node's own
//! estimate, and the CPU time of a search among the keys.

use std::path::Path;

use anyhow::Context as _;
use reqwest::Method;
use serde::Serialize;
use serde_json::json;

use crate::control;
use crate::cores::Cores;
use crate::gateway::admin::{self, Admin, Api, Integration};
use crate::gateway::keys;
use crate::gateway::turnpike::{self, Addresses, Launch, Node};
use crate::options::Common;
use crate::output::{self, Format};
use crate::system::{self, Stopwatch};
use crate::table;
use crate::values::{Spread, round};

/// Size of the description of the API that is deployed again and again, in bytes.
const API_SIZE: usize = 200_000;
/// Number of methods of each of the many APIs.
const METHODS: u32 = 10;
/// Number of times that each search is measured.
const SEARCHES: usize = 5;

/// Options of `catalog`.
#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    common: Common,
    /// Number of deployments of a 200 KB API, each with one more change
    #[arg(long, default_value_t = 3000)]
    deployments: u32,
    /// Number of deployed APIs with ten methods each
    #[arg(long, default_value_t = 2000)]
    apis: u32,
    /// Number of API keys, all in one usage plan
    #[arg(long, default_value_t = 1_000_000)]
    keys: u32,
}

/// The memory that one kind of resource adds to a new node.
#[derive(Serialize)]
struct Growth {
    added: String,
    resident_mib: f64,
    estimated_mib: f64,
}

/// A node, and its memory when it was new.
struct Subject {
    node: Node,
    admin: Admin,
    before: [f64; 2],
}

/// Runs the measurement.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
    let start = async |name| Subject::start(&options.common, &directory.path().join(name)).await;
    let mut growth = vec![
        deployments(start("deployments").await?, options.deployments).await?,
        apis(start("apis").await?, options.apis).await?,
    ];
    let subject = start("keys").await?;
    let plan = subject.admin.call(Method::POST, "/usageplans", json!({"name": "all"})).await?;
    let plan = plan["id"].as_str().context("a usage plan has an id")?;
    keys::import(&subject.admin, 0..options.keys, &[plan.to_owned()]).await?;
    growth.push(subject.growth(format!("{} keys", options.keys)).await?);
    let searches = searches(&subject, plan).await?;

    output::print(&match options.common.output {
        Format::Json => {
            json!({"machine": system::machine(), "growth": growth, "search_cpu_ms": searches})
                .to_string()
        }
        Format::Table => report(&growth, &searches),
    });
    Ok(())
}

async fn deployments(subject: Subject, count: u32) -> anyhow::Result<Growth> {
    let id = subject.admin.import(control::file(API_SIZE).0).await?;
    let api = Api { id, resource: String::new() };
    for number in 0..count {
        let schema = json!({"description": format!("version {number}")}).to_string();
        let patch =
            json!({"patchOperations": [{"op": "replace", "path": "/schema", "value": schema}]});
        let model = format!("/restapis/{}/models/Model0", api.id);
        subject.admin.call(Method::PATCH, &model, patch).await?;
        subject.admin.deploy(&api).await?;
        if number % 500 == 499 {
            output::remark(&format!("{} of {count} deployments are made", number + 1));
        }
    }
    subject.growth(format!("{count} deployments")).await
}

async fn apis(subject: Subject, count: u32) -> anyhow::Result<Growth> {
    let integration = Integration::HttpProxy("http://127.0.0.1:9/".to_owned());
    for _ in 0..count {
        let api = subject.admin.create_large("bench", &integration, METHODS).await?;
        subject.admin.deploy(&api).await?;
    }
    subject.growth(format!("{count} deployed APIs")).await
}

/// The median CPU time of each search, in milliseconds. Each must pass over all keys.
async fn searches(subject: &Subject, plan: &str) -> anyhow::Result<Vec<(&'static str, f64)>> {
    let mut medians = Vec::new();
    for (name, path) in [
        ("keys by name", "/apikeys?name=key-0000007".to_owned()),
        ("keys by customer", "/apikeys?customerId=nobody".to_owned()),
        ("a plan's keys by name", format!("/usageplans/{plan}/keys?name=key-0000007")),
    ] {
        let mut times = Vec::new();
        for _ in 0..SEARCHES {
            let stopwatch = Stopwatch::start(&[subject.node.process.pid()])?;
            subject.admin.send(Method::GET, &path, String::new()).await?;
            times.push(stopwatch.used()?.as_secs_f64() * 1000.0);
        }
        medians.push((name, round(Spread::of(times).median)));
    }
    Ok(medians)
}

impl Subject {
    async fn start(common: &Common, data: &Path) -> anyhow::Result<Self> {
        let cores = Cores::choose(None, None)?;
        let launch = Launch {
            program: &turnpike::program(common.turnpike.as_deref())?,
            data: data.to_owned(),
            listen: Addresses::free(),
            join: None,
            secret: turnpike::SECRET,
            cores: &format!("{},{}", cores.gateway, cores.load),
            workers: 1,
            root: None,
        };
        let node = launch.start().await?;
        Ok(Self { admin: Admin::new(node.addresses.admin)?, before: memory(&node).await?, node })
    }

    async fn growth(&self, added: String) -> anyhow::Result<Growth> {
        let now = memory(&self.node).await?;
        let [resident_mib, estimated_mib] = [0, 1].map(|at| round(now[at] - self.before[at]));
        Ok(Growth { added, resident_mib, estimated_mib })
    }
}

/// A node's resident memory after a scrape, and its estimate of the catalog, in MiB.
async fn memory(node: &Node) -> anyhow::Result<[f64; 2]> {
    let url = format!("http://{}/metrics", node.addresses.metrics);
    let page = admin::client()?.get(url).send().await?.text().await?;
    let estimate = page.lines().find_map(|line| line.strip_prefix("turnpike_catalog_bytes "));
    let estimate = estimate.map_or(Ok(0.0), str::parse::<f64>)?;
    Ok([system::resident(node.process.pid())? as f64, estimate].map(|it| it / f64::from(1 << 20)))
}

fn report(growth: &[Growth], searches: &[(&str, f64)]) -> String {
    let row = |it: &Growth| {
        vec![it.added.clone(), it.resident_mib.to_string(), it.estimated_mib.to_string()]
    };
    let searches = searches.iter().map(|(name, time)| vec![(*name).to_owned(), time.to_string()]);
    format!(
        "{}\n\n{}\n\n{}",
        system::machine(),
        table::render(
            &["added", "resident MiB", "estimated MiB"],
            &Vec::from_iter(growth.iter().map(row))
        ),
        table::render(&["search", "CPU ms"], &Vec::from_iter(searches)),
    )
}
