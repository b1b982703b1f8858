//! `links`: the time of changes, deployments and a large import on three nodes that are connected
//! through slow relays, or have slow disks.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use futures_util::future::try_join_all;
use rand::distr::{Alphanumeric, SampleString};
use serde_json::{Map, Value, json};
use tokio::net::TcpListener;
use tokio::process::Command;
use tokio::task::JoinSet;

use crate::gateway::admin::{Admin, Integration};
use crate::gateway::turnpike::{self, Addresses, Launch, Node};
use crate::options::Common;
use crate::output::{self, Format};
use crate::relay::{self, Link};
use crate::values::quantile;
use crate::{system, table};

/// Timeout for three nodes to become voters.
const FORMING_TIMEOUT: Duration = Duration::from_secs(120);
/// Heads of the table's columns, and the fields of the JSON output.
const COLUMNS: [(&str, &str); 9] = [
    ("round trip, ms", "round_trip_ms"),
    ("Mbit/s", "megabits"),
    ("fsync, ms", "sync_ms"),
    ("change on the leader, ms", "leader_change_ms"),
    ("change on a follower, ms", "follower_change_ms"),
    ("deployment on a follower, ms", "deployment_ms"),
    ("import on a follower, ms", "import_ms"),
    ("slowest change meanwhile, ms", "slowest_change_ms"),
    ("peak memory, MiB", "peak_mib"),
];

/// Options of `links`.
#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    common: Common,
    /// The cases to measure, each as ROUND_TRIP_MS/MEGABITS/ADDED_FSYNC_MS. A slow fsync needs a C
    /// compiler
    #[arg(
        long,
        value_delimiter = ',',
        value_parser = case,
        default_value = "1/1000/0,30/1000/0,80/1000/0,200/1000/0,300/1000/0,1/100/0,1/10/0,80/10/0,1/1000/200"
    )]
    cases: Vec<(Link, u64)>,
    /// Number of changes and deployments whose median is reported
    #[arg(long, default_value_t = 9, value_parser = clap::value_parser!(u32).range(1..=1000))]
    count: u32,
    /// Size of the imported document, in kB
    #[arg(long, default_value_t = 3000, value_parser = clap::value_parser!(u32).range(1..=6000))]
    import_kb: u32,
}

fn case(text: &str) -> anyhow::Result<(Link, u64)> {
    let numbers: Vec<u32> = text.split('/').map(str::parse).collect::<Result<_, _>>()?;
    let [round_trip, megabits @ (1..), sync] = numbers[..] else {
        anyhow::bail!("expected three numbers such as 80/100/0, with a bandwidth above 0");
    };
    Ok((Link { round_trip_ms: round_trip.into(), megabits }, sync.into()))
}

/// Runs the measurement. It fails if any call does.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let program = turnpike::program(options.common.turnpike.as_deref())?;
    let mut rows = Vec::new();
    for &(link, sync) in &options.cases {
        let name = format!("{} ms, {} Mbit/s, fsync +{sync} ms", link.round_trip_ms, link.megabits);
        output::remark(&format!("measuring {name}"));
        let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
        let (nodes, _relays) = start(&program, directory.path(), link, sync).await?;
        let measured = measure(&nodes, &options).await.context(name)?;
        rows.push(
            [[link.round_trip_ms, link.megabits.into(), sync].as_slice(), &measured].concat(),
        );
    }
    match options.common.output {
        Format::Table => {
            let text = |row: &Vec<u64>| row.iter().map(u64::to_string).collect();
            let rows: Vec<Vec<String>> = rows.iter().map(text).collect();
            let table = table::render(&COLUMNS.map(|(head, _)| head), &rows);
            output::print(&format!("three nodes; {}\n\n{table}", system::machine()));
        }
        Format::Json => {
            let fields = COLUMNS.map(|(_, field)| field.to_owned());
            let object = |row: Vec<u64>| fields.clone().into_iter().zip(row).collect();
            let cases: Vec<Value> = rows.into_iter().map(object).collect();
            output::print(&json!({"machine": system::machine(), "cases": cases}).to_string());
        }
    }
    Ok(())
}

/// Starts three nodes, each of which advertises the address of a relay.
async fn start(
    program: &Path,
    directory: &Path,
    link: Link,
    sync: u64,
) -> anyhow::Result<(Vec<Node>, JoinSet<anyhow::Result<()>>)> {
    let library = directory.join("slow_sync.so");
    if sync > 0 {
        let source = library.with_extension("c");
        std::fs::write(&source, include_str!("slow_sync.c"))?;
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-o"]).args([&library, &source]).arg("-ldl");
        anyhow::ensure!(compiler.status().await.context("cannot run cc")?.success(), "cc failed");
    }
    let (mut nodes, mut relays) = (Vec::<Node>::new(), JoinSet::new());
    for number in 1..=3 {
        let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let listener = TcpListener::bind(any).await?;
        let cluster = TcpListener::bind(any).await?.local_addr()?;
        let advertised = listener.local_addr()?.to_string();
        relays.spawn(relay::serve(listener, cluster, link));
        let launch = Launch {
            program,
            data: directory.join(format!("node-{number}")),
            listen: Addresses { cluster, ..Addresses::free() },
            join: nodes.first().map(|first| first.addresses.cluster),
            secret: turnpike::SECRET,
            cores: "",
            workers: 1,
            root: None,
        };
        let mut command = Command::new(program);
        if sync > 0 {
            command.env("LD_PRELOAD", &library).env("SLOW_SYNC_MS", sync.to_string());
        }
        nodes.push(launch.start_by(command, &["--advertise", &advertised]).await?);
    }
    Ok((nodes, relays))
}

/// The values of the measured columns.
async fn measure(nodes: &[Node], options: &Options) -> anyhow::Result<[u64; 6]> {
    let admins = nodes.iter().map(|node| Admin::new(node.addresses.admin));
    let admins = admins.collect::<anyhow::Result<Vec<_>>>()?;
    let started = Instant::now();
    let at = loop {
        if let Some(leader) = admins[0].leader_of(3).await? {
            break usize::try_from(leader - 1)?;
        }
        anyhow::ensure!(started.elapsed() < FORMING_TIMEOUT, "the nodes did not become voters");
        tokio::time::sleep(Duration::from_millis(100)).await;
    };
    let (leader, follower) = (&admins[at], &admins[(at + 1) % 3]);
    let api = follower.create("links", &Integration::Mock).await?;
    let on_leader = median(options.count, || leader.write()).await?;
    let on_follower = median(options.count, || follower.write()).await?;
    let deployment = median(options.count, || follower.deploy(&api)).await?;

    let (document, imported) =
        (document(options.import_kb as usize * 1000), tokio::sync::OnceCell::new());
    let importing = imported.get_or_try_init(|| milliseconds(follower.import(document)));
    let writers = admins.iter().map(async |admin| {
        let mut slowest = 0_f64;
        while !imported.initialized() {
            slowest = slowest.max(milliseconds(admin.write()).await?);
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        anyhow::Ok(slowest.max(milliseconds(admin.write()).await?))
    });
    let (import, slowest) = tokio::try_join!(importing, try_join_all(writers))?;
    let peaks = nodes.iter().map(|node| system::peak(node.process.pid()));
    let peak = peaks.collect::<anyhow::Result<Vec<_>>>()?.into_iter().max().unwrap_or_default();
    let measured =
        [on_leader, on_follower, deployment, *import, quantile(&slowest, 1.0), (peak >> 20) as f64];
    Ok(measured.map(|value| value.round() as u64))
}

async fn milliseconds<T>(call: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<f64> {
    let started = Instant::now();
    call.await?;
    Ok(started.elapsed().as_secs_f64() * 1000.0)
}

async fn median<F>(count: u32, call: impl Fn() -> F) -> anyhow::Result<f64>
where
    F: Future<Output = anyhow::Result<()>>,
{
    let mut times = Vec::new();
    for _ in 0..count {
        times.push(milliseconds(call()).await?);
    }
    Ok(quantile(&times, 0.5))
}

/// An OpenAPI document of about `size` bytes. The descriptions of its models are random, so it
/// compresses much less than a real document.
fn document(size: usize) -> String {
    let random = |length| Alphanumeric.sample_string(&mut rand::rng(), length);
    let model = |number| {
        let property = |_| (random(12), json!({"type": "string", "description": random(150)}));
        let properties: Map<_, _> = (0..50).map(property).collect();
        (format!("Model{number}"), json!({"type": "object", "properties": properties}))
    };
    let schemas: Map<_, _> = (0..size.div_ceil(10_000)).map(model).collect();
    let info = json!({"title": "large", "version": "1"});
    json!({"openapi": "3.0.1", "info": info, "paths": {}, "components": {"schemas": schemas}})
        .to_string()
}
