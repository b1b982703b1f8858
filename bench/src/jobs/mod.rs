//! The kinds of requests that are measured, and a node that serves all of them.

pub(crate) mod api;
mod http_api;
mod issuer;
pub(crate) mod monitored;
pub(crate) mod signature;
pub(crate) mod web_acl;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use tempfile::TempDir;
use tokio::process::Command;

use crate::cores::{self, Cores};
use crate::gateway::admin::{Admin, Api, Key};
use crate::gateway::turnpike::{self, Addresses, Launch, Node};
use crate::load::{Call, SERVER_NAME};
use crate::upstream::Upstream;
use issuer::Issuer;
use signature::Signer;

/// What all gateways of a run have in common: cores, upstream, certificate and issuer of tokens.
pub(crate) struct Fixture {
    /// The turnpike program.
    pub(crate) program: PathBuf,
    /// Where gateways and load run.
    pub(crate) cores: Cores,
    /// The backend of all gateways.
    pub(crate) upstream: Upstream,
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
        std::fs::create_dir(directory.path().join("tls"))?;
        let certificate = directory.path().join("tls/default.crt");
        let made = rcgen::generate_simple_self_signed([SERVER_NAME.to_owned()])?;
        std::fs::write(&certificate, made.cert.pem())?;
        std::fs::write(certificate.with_extension("key"), made.signing_key.serialize_pem())?;
        let issuer = Issuer::start().await?;
        Ok(Fixture { program, cores, upstream, certificate, issuer, directory })
    }

    /// Starts a node with one worker on the gateways' core.
    pub(crate) async fn site(&self) -> anyhow::Result<Site> {
        self.site_by(cores::pinned(&self.program, &self.cores.gateway)).await
    }

    /// Like [`site`](Self::site), by a command that ends with the turnpike program.
    pub(crate) async fn site_by(&self, mut command: Command) -> anyhow::Result<Site> {
        // Variables, which earlier releases ignore. The upstream stands in for a collector.
        command.env("TURNPIKE_TRACES_TO", format!("http://{}", self.upstream.address));
        command.env("RUST_LOG", std::env::var("RUST_LOG").as_deref().unwrap_or("warn"));
        let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
        let launch = Launch {
            program: &self.program,
            data: directory.path().join("node"),
            listen: Addresses::free(),
            join: None,
            secret: turnpike::SECRET,
            cores: &self.cores.gateway,
            workers: 1,
            root: Some(signature::ROOT),
        };
        let tls = format!("--tls-certificates={}/tls", self.directory.path().display());
        let pool = format!("--user-pool={}={}", issuer::POOL, self.issuer.url);
        let node = launch.start_by(command, &["--tls-gateway=127.0.0.1:0", &tls, &pool]).await?;
        let admin = Admin::new(node.addresses.admin)?;
        let (api, key) = api::deploy(&admin, self.upstream.address).await?;
        let http_api = http_api::deploy(&admin, self.upstream.address, &self.issuer.url).await;
        let logged = monitored::deploy(&admin, self.upstream.address, monitored::LOGGED).await?;
        let traced = monitored::deploy(&admin, self.upstream.address, monitored::TRACED).await?;
        let user = Signer::user(node.addresses.admin).await.context("cannot create a user")?;
        let tls = node.tls_gateway.context("the node does not listen with TLS")?;
        let listeners = Listeners { plain: node.addresses.gateway, tls };
        Ok(Site { node, listeners, admin, api, http_api, logged, traced, key, user, directory })
    }

    /// A request for the API of `site`, sent to `to`: the site itself, or a peer that imitates it.
    pub(crate) fn call(&self, kind: Kind, site: &Site, to: Listeners) -> anyhow::Result<Call> {
        let get = |path: &str| Call::get(site.api.url_of(to.plain, path));
        let post = |path| Call { body: Some(api::body()), ..get(&format!("{path}{}", api::QUERY)) };
        let host = format!("{SERVER_NAME}:{}", to.tls.port());
        let url = format!("https://{host}{}", site.api.path_of("plain"));
        let tls =
            Call { trust: Some(self.certificate.clone()), host: Some(host), ..Call::get(url) };
        let with = |header, path| Call { header: vec![header], ..get(path) };
        let token = format!("Authorization: {}", self.issuer.token);
        let route = |path| match &site.http_api {
            Ok(api) => Ok(Call::get(api.url_of(to.plain, path))),
            Err(error) => Err(anyhow::anyhow!("cannot create an HTTP API: {error:#}")),
        };
        Ok(match kind {
            Kind::Plain => get("plain"),
            Kind::Large => get("large"),
            Kind::Keyed => with(format!("x-api-key: {}", site.key.value), "keyed"),
            Kind::Posted => post("plain"),
            Kind::Full => post("full"),
            Kind::Signed => site.user.sign(get("signed"), "execute-api")?,
            Kind::Jwt => with(token, "jwt"),
            Kind::HttpApi => route("plain")?,
            Kind::HttpApiJwt => Call { header: vec![token], ..route("jwt")? },
            Kind::Logged => Call::get(site.logged.url_of(to.plain, "plain")),
            Kind::Traced => Call::get(site.traced.url_of(to.plain, "plain")),
            Kind::Tls => tls,
            Kind::Resumed => Call { reconnect: true, ..tls },
            Kind::Http2 => Call { http2: true, ..tls },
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

/// A kind of request. The upstream responds with 1 KB to all but `Large`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A GET request that is forwarded.
    Plain,
    /// The same with a response of 1 MB.
    Large,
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
