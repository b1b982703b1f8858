//! Measures Turnpike's cost compared with its peers, and its promises about start, memory and
//! deployments.

mod options;
mod output;

mod broadcast;
mod catalog;
mod churn;
mod cloudwatch;
mod commits;
mod confinement;
mod console;
mod control;
mod deploys;
mod documents;
mod failover;
mod functions;
mod idle;
mod instructions;
mod links;
mod logs;
mod mirror;
mod phases;
mod proxy;
mod push;
mod rates;
mod retention;
mod stacks;
mod suite;
mod training;
mod websocket;

mod floor;
mod gateway;
mod grpc_upstream;
mod jobs;
mod kv;
mod load;
mod node;
mod relay;
mod upstream;

mod cores;
mod pages;
mod portal;
mod process;
mod sockets;
mod system;
mod system_calls;
mod table;
mod values;

use anyhow::Context as _;
use clap::{Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

/// The same allocator as the gateway's, which the measured nodes use as well.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Measures Turnpike and nginx side by side, and Turnpike's own promises.
#[derive(Parser)]
#[command(version, arg_required_else_help = true)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// All jobs beside all peers, and growth: tables, JSON and charts. bench/run prepares it
    Suite(suite::Options),
    /// The load from which bench/pgo takes its profile; it differs from the measured jobs
    Train(training::Options),
    /// Instructions per request by part, counted by callgrind, beside the accepted counts
    Instructions(instructions::Options),
    /// CPU time, throughput and latency of Turnpike and nginx as reverse proxies
    Proxy(proxy::Options),
    /// CPU time of a method that validates, throttles and maps requests, compared with one that
    /// forwards them
    Phases(phases::Options),
    /// Memory of an idle node, and its start time with many APIs
    Idle(idle::Options),
    /// Consecutive deployments on three nodes, each checked immediately on the other two
    Deploys(deploys::Options),
    /// Callers' p99 latency with and without a rollout's mirror step
    Mirror(mirror::Options),
    /// Creation, update and deletion of a stack of many resources on three nodes
    Stacks(stacks::Options),
    /// Latency of the control plane for an API with many resources and for importing a large file
    Control(control::Options),
    /// Memory that many deployments, APIs and keys add to a node, and CPU time of a search for keys
    Catalog(catalog::Options),
    /// Time and size of the console's pages with many APIs and keys
    Console(console::Options),
    /// Time and size of a portal's pages with many endpoints and customers
    Portal(portal::Options),
    /// CPU time of sending a message to a WebSocket connection, on the same node and on another
    /// one, compared with a plain request
    Push(push::Options),
    /// Time until the last of many connections on three nodes has received a broadcast
    Broadcast(broadcast::Options),
    /// Accuracy of a usage plan's rate and burst limits across nodes, and the commits that quota
    /// leases take
    Rates(rates::Options),
    /// Whether every line of an access log is kept at a fixed rate of requests
    Logs(logs::Options),
    /// CPU time, memory and disk that CloudWatch's metrics take
    Cloudwatch(cloudwatch::Options),
    /// How long which periods of CloudWatch's metrics are kept, in synthetic time
    Retention(retention::Options),
    /// Overhead of invoking a built-in function, compared with asking its process directly
    Functions(functions::Options),
    /// Cost of confining functions, for cold starts and warm calls
    Confinement(confinement::Options),
    /// Memory, disk usage and metrics of a node on which things are created, used and deleted all
    /// the time
    Churn(churn::Options),
    /// Time without writes after the leader of three nodes is killed
    Failover(failover::Options),
    /// Time of changes, deployments and a large import on three nodes with slow links or disks
    Links(links::Options),
    /// Commits and linearizable reads per second of three nodes of the cluster crate, compared with
    /// etcd
    Commits(commits::Options),
    /// Memory, restart time, snapshots and disk usage of a node of the cluster crate with many
    /// documents
    Documents(documents::Options),
    /// Memory of idle WebSocket connections and CPU time of echoes, compared with actix-web-actors
    /// and Node's ws
    Websocket(websocket::Options),
    /// Memory of idle WebSocket connections on three nodes, and of the records that each node keeps
    /// for another one
    Witness(websocket::WitnessOptions),
    /// WebSocket connections that idle or echo
    #[command(hide = true)]
    WebsocketLoad(websocket::LoadOptions),
    /// A relay that only copies bytes: the least that a proxy can cost
    #[command(hide = true)]
    Floor(floor::Options),
    /// A gRPC server that echoes
    #[command(hide = true)]
    GrpcUpstream,
    /// A bare WebSocket server
    #[command(hide = true)]
    WebsocketYardstick(websocket::YardstickOptions),
    /// A node of the cluster crate alone, without a gateway
    #[command(hide = true)]
    Node(node::Options),
    /// A TCP relay on loopback that adds delay and limits bandwidth
    Relay(relay::Options),
    /// Sends requests to one address of this machine and measures the responses
    Load(load::Options),
    /// The backend of every measurement: responds with 1 KB to every request
    Upstream(upstream::Options),
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    let arguments = Arguments::parse();
    let mut terminate = signal(SignalKind::terminate()).context("cannot listen for signals")?;
    // Returning from here, instead of dying by the signal, drops every child process, and a dropped
    // child is killed.
    tokio::select! {
        result = run(arguments.command) => result,
        _ = tokio::signal::ctrl_c() => anyhow::bail!("interrupted"),
        _ = terminate.recv() => anyhow::bail!("terminated"),
    }
}

async fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Suite(options) => Box::pin(suite::run(options)).await,
        Command::Train(options) => Box::pin(training::run(options)).await,
        Command::Instructions(options) => Box::pin(instructions::run(options)).await,
        Command::Proxy(options) => Box::pin(proxy::run(options)).await,
        Command::Phases(options) => Box::pin(phases::run(options)).await,
        Command::Idle(options) => Box::pin(idle::run(options)).await,
        Command::Stacks(options) => Box::pin(stacks::run(options)).await,
        Command::Deploys(options) => Box::pin(deploys::run(options)).await,
        Command::Mirror(options) => Box::pin(mirror::run(options)).await,
        Command::Control(options) => Box::pin(control::run(options)).await,
        Command::Catalog(options) => Box::pin(catalog::run(options)).await,
        Command::Console(options) => Box::pin(console::run(options)).await,
        Command::Portal(options) => Box::pin(portal::run(options)).await,
        Command::Push(options) => Box::pin(push::run(options)).await,
        Command::Broadcast(options) => Box::pin(broadcast::run(options)).await,
        Command::Rates(options) => Box::pin(rates::run(options)).await,
        Command::Cloudwatch(options) => Box::pin(cloudwatch::run(options)).await,
        Command::Retention(options) => Box::pin(retention::run(options)).await,
        Command::Logs(options) => Box::pin(logs::run(options)).await,
        Command::Confinement(options) => Box::pin(confinement::run(options)).await,
        Command::Functions(options) => Box::pin(functions::run(options)).await,
        Command::Churn(options) => Box::pin(churn::run(options)).await,
        Command::Failover(options) => Box::pin(failover::run(options)).await,
        Command::Links(options) => Box::pin(links::run(options)).await,
        Command::Relay(options) => relay::run(options).await,
        Command::Commits(options) => Box::pin(commits::run(options)).await,
        Command::Documents(options) => Box::pin(documents::run(options)).await,
        Command::Websocket(options) => Box::pin(websocket::run(options)).await,
        Command::Witness(options) => Box::pin(websocket::witness(options)).await,
        Command::WebsocketLoad(options) => Box::pin(websocket::load(options)).await,
        Command::WebsocketYardstick(options) => Box::pin(websocket::yardstick(options)).await,
        Command::Node(options) => Box::pin(node::run(options)).await,
        Command::Floor(options) => floor::run(options).await,
        Command::GrpcUpstream => grpc_upstream::run().await,
        Command::Load(options) => load::run(options).await,
        Command::Upstream(options) => upstream::run(options).await,
    }
}
