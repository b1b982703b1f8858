//! The kinds of requests that are measured, and a node that serves all of them.

pub(crate) mod api;
pub(crate) mod browser;
pub(crate) mod http_api;
mod issuer;
pub(crate) mod monitored;
mod pools;
pub(crate) mod signature;
pub(crate) mod web_acl;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use tempfile::TempDir;
use tokio::process::Command;

use crate::cores::{self, Cores};
use crate::gateway::admin::{Admin, Api, Key};
use crate::gateway::keys;
use crate::gateway::turnpike::{self, Addresses, Launch, Node};
use crate::load::{Call, SERVER_NAME};
use crate::output;
use crate::process::Process;
use crate::upstream::Upstream;
use issuer::Issuer;
pub(crate) use pools::Pool;
use signature::Signer;

/// Maximum length of a body that gateways read whole before they forward it, in bytes.
const BUFFERED: usize = 64 * 1024;
/// Timeout for a backend to listen.
const READY_TIMEOUT: Duration = Duration::from_secs(20);

/// How a site's nodes are started.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Settings {
    /// With this number of workers, a collector for traces, and only warnings in the log.
    Quiet(u32),
    /// With [`Settings::WORKERS`] workers and the defaults, as an operator starts them.
    Usual,
}

impl Settings {
    /// Number of workers with the usual settings.
    pub(crate) const WORKERS: u32 = 2;
}

/// What all gateways of a run have in common: cores, upstream, certificate and issuer of tokens.
pub(crate) struct Fixture {
    /// The turnpike program.
    pub(crate) program: PathBuf,
    /// Where gateways and load run.
    pub(crate) cores: Cores,
    /// The backend of all gateways.
    pub(crate) upstream: Upstream,
    /// That backend and two more.
    pub(crate) pool: Pool,
    /// A certificate with a P-256 key, which is beside it with the extension `key`.
    pub(crate) certificate: PathBuf,
    issuer: Issuer,
    /// For files that last as long as the run.
    pub(crate) directory: TempDir,
}

impl Fixture {
    /// Starts upstream and issuer; `program` is the value of `--turnpike`.
    pub(crate) async fn start(program: Option<&Path>) -> anyhow::Result<Fixture> {
        let (program, cores) = (turnpike::program(program)?, Cores::choose(None, None)?);
        let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
        let upstream = Upstream::start(&cores.load, directory.path()).await?;
        let pool = Pool::start(upstream.address.port(), &cores.load, directory.path()).await?;
        std::fs::create_dir(directory.path().join("tls"))?;
        let certificate = directory.path().join("tls/default.crt");
        let made = rcgen::generate_simple_self_signed([SERVER_NAME.to_owned()])?;
        std::fs::write(&certificate, made.cert.pem())?;
        std::fs::write(certificate.with_extension("key"), made.signing_key.serialize_pem())?;
        let issuer = Issuer::start().await?;
        Ok(Fixture { program, cores, upstream, pool, certificate, issuer, directory })
    }

    /// Starts a backend by one of this program's commands, and returns where it listens.
    pub(crate) async fn backend(&self, name: &str) -> anyhow::Result<(Process, SocketAddr)> {
        let mut command = cores::pinned(&std::env::current_exe()?, &self.cores.load);
        command.arg(name);
        let mut process = Process::spawn(command, &self.directory.path().join(name))?;
        let address = process.announced("listening ", READY_TIMEOUT).await?.parse()?;
        Ok((process, address))
    }

    /// Starts a node with one worker on the gateways' core.
    pub(crate) async fn site(&self) -> anyhow::Result<Site> {
        self.site_by(cores::pinned(&self.program, &self.cores.gateway)).await
    }

    /// Like [`site`](Self::site), with a program and the API that one kind of request needs.
    pub(crate) async fn site_for(
        &self,
        kind: Kind,
        program: &Path,
        settings: Settings,
    ) -> anyhow::Result<Site> {
        let command = cores::pinned(program, &self.cores.gateway);
        let mut site = self.site_with(command, settings).await?;
        let (admin, node) = (&site.admin, site.node.addresses);
        if kind == Kind::Pool {
            site.api =
                api::deploy_without_key(admin, self.pool.declared(node.admin).await?).await?;
        } else if kind == Kind::Mix {
            let balancer = self.pool.declared(node.admin).await?;
            site.api = monitored::deploy(admin, balancer, monitored::LOGGED).await?;
            site.key = admin.key(&site.api).await?;
            web_acl::protect(&site.api, node.admin, node.gateway).await?;
        } else if kind == Kind::Events {
            site.api = http_api::transparent(admin, self.upstream.address).await?;
        }
        Ok(site)
    }

    /// Like [`site`](Self::site), by a command that ends with the turnpike program.
    pub(crate) async fn site_by(&self, command: Command) -> anyhow::Result<Site> {
        self.site_with(command, Settings::Quiet(1)).await
    }

    /// Adds a node on the gateways' core to a site's cluster.
    pub(crate) async fn join(
        &self,
        site: &Site,
        program: &Path,
        number: u32,
    ) -> anyhow::Result<(Node, Listeners)> {
        let (command, data) = (
            cores::pinned(program, &self.cores.gateway),
            site.directory.path().join(format!("node-{number}")),
        );
        self.node(command, site.settings, data, Some(site.node.addresses.cluster)).await
    }

    async fn node(
        &self,
        mut command: Command,
        settings: Settings,
        data: PathBuf,
        join: Option<SocketAddr>,
    ) -> anyhow::Result<(Node, Listeners)> {
        // Variables, which earlier releases ignore. The upstream stands in for a collector, and for
        // Lambda.
        let upstream = format!("http://{}", self.upstream.address);
        command.env("AWS_ENDPOINT_URL_LAMBDA", &upstream);
        command.env("AWS_ACCESS_KEY_ID", "bench").env("AWS_SECRET_ACCESS_KEY", "bench");
        let workers = match settings {
            Settings::Quiet(workers) => {
                command.env("TURNPIKE_TRACES_TO", upstream);
                command.env("RUST_LOG", std::env::var("RUST_LOG").as_deref().unwrap_or("warn"));
                workers
            }
            Settings::Usual => Settings::WORKERS,
        };
        let launch = Launch {
            program: &self.program,
            data,
            listen: Addresses::free(),
            join,
            secret: turnpike::SECRET,
            cores: &self.cores.gateway,
            workers,
            root: Some(signature::ROOT),
        };
        let tls = format!("--tls-certificates={}/tls", self.directory.path().display());
        let pool = format!("--user-pool={}={}", issuer::POOL, self.issuer.url);
        let node = launch.start_by(command, &["--tls-gateway=127.0.0.1:0", &tls, &pool]).await?;
        let tls = node.tls_gateway.context("the node does not listen with TLS")?;
        let listeners = Listeners { plain: node.addresses.gateway, tls };
        Ok((node, listeners))
    }

    /// Like [`site_by`](Self::site_by), with these settings.
    pub(crate) async fn site_with(
        &self,
        command: Command,
        settings: Settings,
    ) -> anyhow::Result<Site> {
        let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
        let (node, listeners) =
            self.node(command, settings, directory.path().join("node"), None).await?;
        let admin = Admin::new(node.addresses.admin)?;
        let (api, key) = api::deploy(&admin, self.upstream.address).await?;
        let http_api = http_api::deploy(&admin, self.upstream.address, &self.issuer.url).await;
        let logged = monitored::deploy(&admin, self.upstream.address, monitored::LOGGED).await?;
        let traced = monitored::deploy(&admin, self.upstream.address, monitored::TRACED).await?;
        let user = Signer::user(node.addresses.admin).await.context("cannot create a user")?;

        Ok(Site {
            node,
            listeners,
            admin,
            api,
            http_api,
            logged,
            traced,
            key,
            user,
            settings,
            directory,
        })
    }

    /// A file with the keys or tokens of this number of callers, for [`Call::callers`].
    pub(crate) fn callers(&self, kind: Kind, count: u32) -> anyhow::Result<PathBuf> {
        let name = if kind.has_key() { "x-api-key" } else { "Authorization" };
        let file = self.directory.path().join(format!("{name}-{count}"));
        if !file.exists() {
            let values = if kind.has_key() {
                (0..count).map(keys::value).collect()
            } else {
                self.issuer.tokens(count)?
            };
            output::save(
                &file,
                &String::from_iter(values.iter().map(|value| format!("{name}: {value}\n"))),
            )?;
        }
        Ok(file)
    }

    /// A request for the API of `site`, sent to `to`: the site itself, or a peer that imitates it.
    pub(crate) fn call(&self, kind: Kind, site: &Site, to: Listeners) -> anyhow::Result<Call> {
        let get = |path: &str| Call::get(site.api.url_of(to.plain, path));
        let post = |path| Call { body: Some(api::body()), ..get(&format!("{path}{}", api::QUERY)) };
        let host = format!("{SERVER_NAME}:{}", to.tls.port());
        let tls = |path: &str| Call {
            trust: Some(self.certificate.clone()),
            host: Some(host.clone()),
            ..Call::get(format!("https://{host}{}", site.api.path_of(path)))
        };
        let key = format!("x-api-key: {}", site.key.value);
        let with = |header, path| Call { header: vec![header], ..get(path) };
        let token = format!("Authorization: {}", self.issuer.token);
        let route = |path| match &site.http_api {
            Ok(api) => Ok(Call::get(api.url_of(to.plain, path))),
            Err(error) => Err(anyhow::anyhow!("cannot create an HTTP API: {error:#}")),
        };
        Ok(match kind {
            Kind::Plain | Kind::Pool => get("plain"),
            Kind::Post(bytes @ ..=BUFFERED) => Call { body_bytes: Some(bytes), ..get("post") },
            Kind::Post(bytes) => Call { body_bytes: Some(bytes), ..get("upload") },
            Kind::Reconnect => Call { reconnect: true, ..get("plain") },
            Kind::Browser => {
                Call { header: browser::headers(), ..get(&format!("plain{}", browser::QUERY)) }
            }
            Kind::Slow => get("slow"),
            Kind::Events => get("events"),
            Kind::Lambda => get("lambda"),
            Kind::Mix => Call {
                header: vec![key, browser::AGENT.to_owned()],
                ..tls(&format!("keyed{}", browser::QUERY))
            },
            Kind::Large => get("large"),
            Kind::Keyed => with(key, "keyed"),
            Kind::Posted => post("plain"),
            Kind::Full => post("full"),
            Kind::Signed => site.user.sign(get("signed"), "execute-api")?,
            Kind::Jwt => with(token, "jwt"),
            Kind::HttpApi => route("plain")?,
            Kind::HttpApiJwt => Call { header: vec![token], ..route("jwt")? },
            Kind::Logged => Call::get(site.logged.url_of(to.plain, "plain")),
            Kind::Traced => Call::get(site.traced.url_of(to.plain, "plain")),
            Kind::Tls => tls("plain"),
            Kind::Resumed => Call { reconnect: true, ..tls("plain") },
            Kind::Http2 => Call { http2: true, ..tls("plain") },
        })
    }
}

/// A node with the API of [`api`].
pub(crate) struct Site {
    /// The node.
    pub(crate) node: Node,
    /// Where it serves callers.
    pub(crate) listeners: Listeners,
    /// A client of its control plane.
    pub(crate) admin: Admin,
    /// The deployed API.
    pub(crate) api: Api,
    /// A key for the API.
    pub(crate) key: Key,
    /// An error for releases without HTTP APIs, whose other requests can still be measured.
    http_api: anyhow::Result<Api>,
    logged: Api,
    traced: Api,
    user: Signer,
    settings: Settings,
    directory: TempDir,
}

impl Site {
    /// The node's data directory.
    pub(crate) fn data(&self) -> PathBuf {
        self.directory.path().join("node")
    }
}

/// Where a gateway serves callers.
#[derive(Clone, Copy)]
pub(crate) struct Listeners {
    /// Without TLS.
    pub(crate) plain: SocketAddr,
    /// With TLS.
    pub(crate) tls: SocketAddr,
}

/// A kind of request. The upstream responds with 1 KB to all but `Large` and `Events`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A GET request that is forwarded.
    Plain,
    /// The same with a response of 1 MB.
    Large,
    /// A POST request with a body of this number of bytes.
    Post(usize),
    /// Each on a new connection.
    Reconnect,
    /// With a browser's header fields and a query.
    Browser,
    /// To a backend that responds after 20 ms.
    Slow,
    /// Through a transparent API, to a backend that responds with a stream of events.
    Events,
    /// To a pool of three targets.
    Pool,
    /// To a function, through a Lambda proxy integration.
    Lambda,
    /// With TLS, an API key, an access log, a web ACL and a pool.
    Mix,
    /// With an API key, whose plan has a throttle and a quota.
    Keyed,
    /// The request of `Full`, which is only forwarded.
    Posted,
    /// A body of 1 KB that is validated; request and response go through templates.
    Full,
    /// Signed by an IAM user.
    Signed,
    /// With a token that the node has seen before.
    Jwt,
    /// Plain proxy of an HTTP API.
    HttpApi,
    /// A known JWT in an HTTP API.
    HttpApiJwt,
    /// With an access log in a log group.
    Logged,
    /// With 5 % of requests traced by OTLP.
    Traced,
    /// Over TLS, on connections that stay open.
    Tls,
    /// Over TLS, each on a new connection with a resumed handshake.
    Resumed,
    /// In HTTP/2 over TLS.
    Http2,
}

impl Kind {
    /// Whether the request has an API key.
    pub(crate) fn has_key(self) -> bool {
        matches!(self, Kind::Keyed | Kind::Mix)
    }

    /// Whether the request's first header field is a caller's key or token.
    pub(crate) fn has_caller(self) -> bool {
        self.has_key() || matches!(self, Kind::Jwt | Kind::HttpApiJwt)
    }
}
