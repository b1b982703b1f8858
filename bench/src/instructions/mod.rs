//! `instructions`: what a request costs outside the kernel, counted by callgrind.
//!
//! The count hardly depends on the machine or on what else it does. Only the worker's thread is
//! counted, on connections that are open and warm.

mod callgrind;
mod parts;
mod report;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use serde_json::json;
use tokio::net::TcpStream;

use crate::gateway::admin::Api;
use crate::jobs::{Fixture, Kind, Site, api, web_acl};
use crate::load::{Call, Client, Clients};
use crate::options::{self, Common};
use crate::output::{self, Format};
use crate::{push, sockets, websocket};
use callgrind::{Callgrind, Profile};
use report::{Count, Counts, TOLERANCE};

/// Number of callers, each with one request at a time.
const CALLERS: u32 = 16;
/// Number of requests of each caller before anything is counted.
const WARM_UP: u32 = 20;
/// Number of counts of a job. The lowest is taken, because timers and short turns of the event
/// loop only ever add to it.
const ROUNDS: u32 = 3;
/// Timeout for all rounds of a job.
const JOB_TIMEOUT: Duration = Duration::from_secs(900);

/// Options of `instructions`.
#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    common: Common,
    /// Jobs, separated by commas [default: all]
    #[arg(long, alias = "job", value_enum, value_delimiter = ',')]
    jobs: Vec<Job>,
    /// Number of requests in each of three rounds
    #[arg(long, default_value_t = 800, value_parser = clap::value_parser!(u32).range(16..=100_000))]
    requests: u32,
    /// The file with the accepted counts
    #[arg(long, value_name = "FILE", default_value = "bench/instructions.json")]
    accepted: PathBuf,
    /// Write the counts of these jobs to that file, instead of failing if they are higher
    #[arg(long)]
    accept: bool,
    /// Keep callgrind's file of each job in this directory, as JOB.callgrind
    #[arg(long, value_name = "DIRECTORY")]
    keep: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Job {
    /// A GET request through HTTP_PROXY, with a response of 1 KB
    Plain,
    /// Plain, to a host name with three addresses
    Pool,
    /// Plain, to a load balancer with three targets
    DeclaredPool,
    /// With API key, usage plan, throttle and quota
    Keyed,
    /// A body of 1 KB through a validator and two templates
    Full,
    /// Signed by an IAM user
    Signed,
    /// With a token that was seen before
    Jwt,
    /// Plain proxy of an HTTP API
    HttpApi,
    /// A known JWT in an HTTP API
    HttpApiJwt,
    /// With an access log in a log group
    Logged,
    /// With 5 % of requests traced by OTLP
    Traced,
    /// Plain, with a query and a User-Agent header
    NoWebAcl,
    /// The same request through a web ACL with 10 rules and an IP set of 10,000 blocks
    WebAcl,
    /// Over TLS, without the handshake
    Tls,
    /// In HTTP/2 over TLS
    Http2,
    /// A WebSocket message that templates send back
    Echo,
    /// A signed message to a WebSocket connection of the same node
    Push,
}

/// Counts; fails if a request failed or a job has become dearer.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let mut accepted = match options.accept && !options.accepted.exists() {
        true => Counts::new(),
        false => read(&options.accepted).with_context(|| {
            format!("cannot read {}: name it with --accepted", options.accepted.display())
        })?,
    };
    let found = count_all(&options).await?;
    let dearer = found
        .iter()
        .filter(|(job, count)| accepted.get(job).is_some_and(|old| count.is_dearer_than(old)));
    let dearer: Vec<&str> = dearer.map(|(job, _)| job.as_str()).collect();
    output::print(&match options.common.output {
        Format::Table => report::tables(&found, &accepted),
        Format::Json => {
            let jobs: Counts = found.iter().cloned().collect();
            json!({ "jobs": jobs, "accepted": accepted, "dearer": dearer }).to_string()
        }
    });
    if options.accept {
        accepted.extend(found);
        return output::save(&options.accepted, &format!("{:#}\n", json!(accepted)));
    }
    anyhow::ensure!(dearer.is_empty(), "more than {TOLERANCE} % dearer: {}", dearer.join(", "));
    Ok(())
}

fn read(file: &Path) -> anyhow::Result<Counts> {
    Ok(serde_json::from_slice(&std::fs::read(file)?)?)
}

async fn count_all(options: &Options) -> anyhow::Result<Vec<(String, Count)>> {
    let callgrind = Callgrind::new().await?;
    let fixture = Fixture::start(options.common.turnpike.as_deref()).await?;
    output::remark("starting a node under callgrind");
    let mut command = callgrind.command(&fixture.program);
    command.env("TURNPIKE_DNS_SERVER", fixture.pool.dns.to_string());
    let site = fixture.site_by(command).await?;
    let (pid, each) = (site.node.process.pid(), options.requests / CALLERS);
    callgrind.tell(pid, "instrumentation on").await?;
    let mut found = Vec::new();
    for job in options::chosen(&options.jobs) {
        let name = options::name(job);
        let counting = async {
            let mut callers = Callers::of(*job, &fixture, &site).await?;
            cheapest_round(&mut callers, each, &callgrind, pid).await
        };
        let counted = tokio::time::timeout(JOB_TIMEOUT, counting).await.context(name.clone())?;
        let (worker, other_threads) = counted.context(name.clone())?;
        if let Some(directory) = &options.keep {
            output::save(&directory.join(format!("{name}.callgrind")), &worker.text)?;
        }
        let count = per_request(&worker, other_threads, u64::from(each * CALLERS));
        output::remark(&format!("{name}: {} in each of {} requests", count.total, each * CALLERS));
        found.push((name, count));
    }
    Ok(found)
}

/// The worker's profile, and the instructions of all other threads meanwhile.
async fn cheapest_round(
    callers: &mut Callers,
    each: u32,
    callgrind: &Callgrind,
    pid: u32,
) -> anyhow::Result<(Profile, u64)> {
    callers.send(WARM_UP.min(each)).await?;
    callgrind.dump(pid).await?;
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        callers.send(each).await?;
        let mut threads = callgrind.dump(pid).await?;
        let serves = |name: &String| name.contains("turnpike_traffic::");
        let worker = threads.iter().rposition(|thread| thread.functions.keys().any(serves));
        let worker = threads.remove(worker.context("no worker found: is the program stripped?")?);
        rounds.push((worker, threads.iter().map(Profile::total).sum()));
    }
    rounds.into_iter().min_by_key(|(worker, _)| worker.total()).context("there was no round")
}

fn per_request(worker: &Profile, other_threads: u64, requests: u64) -> Count {
    let mut parts = BTreeMap::<String, u64>::new();
    for (function, cost) in &worker.functions {
        *parts.entry(parts::of(function).to_owned()).or_default() += cost;
    }
    parts.values_mut().for_each(|cost| *cost /= requests);
    parts.retain(|_, cost| *cost > 0);
    Count { total: worker.total() / requests, parts, other_threads: other_threads / requests }
}

/// The connections of a job.
enum Callers {
    Http(Vec<Client>),
    Echoing(Vec<TcpStream>),
}

impl Callers {
    async fn of(job: Job, fixture: &Fixture, site: &Site) -> anyhow::Result<Callers> {
        let (call, node) = (|kind| fixture.call(kind, site, site.listeners), site.listeners.plain);
        let (admin, upstream) = (site.node.addresses.admin, fixture.upstream.address);
        let plain_of = async |authority: String| {
            let api = api::deploy_without_key(&site.admin, authority).await?;
            anyhow::Ok(Call::get(api.url_of(node, "plain")))
        };
        let call = match job {
            Job::Plain => call(Kind::Plain)?,
            Job::Pool => plain_of(fixture.pool.named()).await?,
            Job::DeclaredPool => plain_of(fixture.pool.declared(admin).await?).await?,
            Job::Keyed => call(Kind::Keyed)?,
            Job::Full => call(Kind::Full)?,
            Job::Signed => call(Kind::Signed)?,
            Job::Jwt => call(Kind::Jwt)?,
            Job::HttpApi => call(Kind::HttpApi)?,
            Job::HttpApiJwt => call(Kind::HttpApiJwt)?,
            Job::Logged => call(Kind::Logged)?,
            Job::Traced => call(Kind::Traced)?,
            Job::NoWebAcl => web_acl::call(&site.api, node),
            Job::WebAcl => {
                let api = api::deploy_without_key(&site.admin, upstream).await?;
                web_acl::protect(&api, admin, node).await?;
                web_acl::call(&api, node)
            }
            Job::Tls => call(Kind::Tls)?,
            Job::Http2 => call(Kind::Http2)?,
            Job::Push => {
                let api = Api { id: site.admin.sockets().await?, resource: String::new() };
                push::message(&api.url_of(node, &push::connect(&api, node, 1).await?))?
            }
            Job::Echo => {
                let path = websocket::echo_api(&site.admin).await?;
                return Ok(Callers::Echoing(sockets::open(node, &path, CALLERS as usize).await?));
            }
        };
        Ok(Callers::Http(Clients::of(&call)?.make(CALLERS)?))
    }

    /// Has each caller send this number of requests or messages.
    async fn send(&mut self, each: u32) -> anyhow::Result<()> {
        let echo = |stream| websocket::echo_while(stream, move |done| done < u64::from(each));
        match self {
            Callers::Http(all) => {
                try_join_all(all.iter_mut().map(|one| one.repeat(each))).await.map(drop)
            }
            Callers::Echoing(all) => try_join_all(all.iter_mut().map(echo)).await.map(drop),
        }
    }
}
