//! `websocket`: cost of WebSocket connections, idle and echoing, compared with a bare
//! actix-web-actors server, fastwebsockets and Node's `ws`.

mod load;
mod report;
mod server;
mod witness;
mod yardstick;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;

use crate::cores::Cores;
use crate::options::{Common, Rounds};
use crate::output::{self, Format};
use crate::system;
use crate::values::Spread;
use server::{Server, Servers};

pub(crate) use load::{Load, Options as LoadOptions, echo_while, run as load};
pub(crate) use server::{Target, echo_api};
pub(crate) use witness::{Options as WitnessOptions, run as witness};
pub(crate) use yardstick::{Options as YardstickOptions, run as yardstick};

/// Number of connections that echo while the others idle.
const ECHOING: u32 = 64;
/// Number of connections that are opened and used before the measurement.
const WARM_UP: u32 = 500;
/// Time for which a server idles before its memory is read.
const IDLE_TIME: Duration = Duration::from_secs(2);

/// Options of `websocket`.
#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    common: Common,
    /// A folder with `ws` in its `node_modules`, to measure Node's as well
    #[arg(long, value_name = "PATH")]
    ws: Option<PathBuf>,
    /// The echo server of bench/peers/fastwebsockets, to measure it as well
    #[arg(long, value_name = "PATH")]
    fastwebsockets: Option<PathBuf>,
    /// Number of idle connections. A node reserves some of its open files, so the default
    /// needs a limit of 14,000.
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    connections: u32,
    #[command(flatten)]
    repeat: Rounds,
}

/// The results of one server.
struct Found {
    name: &'static str,
    /// Resident memory per idle connection, in bytes.
    bytes: f64,
    /// New connections per second.
    connects: f64,
    /// CPU time per echoed message while the others idle, in microseconds.
    echo: Vec<f64>,
    /// Number of echoed messages.
    echoes: u64,
}

/// Runs the measurement; fails if a message was lost.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let cores = Cores::choose(None, None)?;
    let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
    let servers = Servers {
        turnpike: options.common.turnpike.as_deref(),
        ws: options.ws.as_deref(),
        fastwebsockets: options.fastwebsockets.as_deref(),
        cores: &cores.gateway,
        directory: directory.path(),
    };
    let mut started = servers.start().await?;
    let mut found = Vec::new();
    let mut idle = Vec::new();
    for server in &mut started {
        output::remark(&format!("opening {} connections to {}", options.connections, server.name));
        let (one, held) = open(server, &options, &cores).await?;
        found.push(one);
        idle.push(held);
    }
    for round in 1..=options.repeat.rounds {
        output::remark(&format!("echoes, round {round} of {}", options.repeat.rounds));
        echo(&started, &mut found, &options, &cores).await?;
    }
    drop(idle);
    match options.common.output {
        Format::Table => output::print(&report::table(&options, &found)),
        Format::Json => output::print(&report::document(&options, &found).to_string()),
    }
    Ok(())
}

/// Opens the idle connections, and measures their memory and the rate of opening them.
async fn open(
    server: &Server,
    options: &Options,
    cores: &Cores,
) -> anyhow::Result<(Found, load::Held)> {
    let warm = Load { target: &server.target, connections: WARM_UP, seconds: Some(1) };
    warm.echo(&cores.load).await?;
    tokio::time::sleep(IDLE_TIME).await;
    let before = system::resident(server.process.pid())?;
    let load = Load { target: &server.target, connections: options.connections, seconds: None };
    let held = load.hold(&cores.load).await?;
    tokio::time::sleep(IDLE_TIME).await;
    let after = system::resident(server.process.pid())?;
    let found = Found {
        name: server.name,
        bytes: after.saturating_sub(before) as f64 / f64::from(options.connections),
        connects: held.per_second,
        echo: Vec::new(),
        echoes: 0,
    };
    Ok((found, held))
}

/// Runs one round with all servers at once on one core, so that other activity of the machine
/// affects all of them.
async fn echo(
    servers: &[Server],
    found: &mut [Found],
    options: &Options,
    cores: &Cores,
) -> anyhow::Result<()> {
    let cpu = |server: &Server| system::cpu_time(server.process.pid());
    let before: Vec<Duration> = servers.iter().map(cpu).collect::<Result<_, _>>()?;
    let mut loads = Vec::new();
    for server in servers {
        let load = Load {
            target: &server.target,
            connections: ECHOING,
            seconds: Some(options.repeat.seconds),
        };
        loads.push(load.start(&cores.load)?);
    }
    for ((server, found), (load, before)) in
        servers.iter().zip(found).zip(loads.into_iter().zip(before))
    {
        let echoes = load.finish().await?;
        let took = cpu(server)?.saturating_sub(before);
        found.echo.push(took.as_secs_f64() * 1e6 / echoes.max(1) as f64);
        found.echoes += echoes;
    }
    Ok(())
}

impl Found {
    fn echo(&self) -> Spread {
        Spread::of(self.echo.iter().copied())
    }

    /// The ratios to another server's CPU time, by round.
    fn beside(&self, other: &Found) -> Spread {
        Spread::of(self.echo.iter().zip(&other.echo).map(|(one, other)| one / other))
    }
}
