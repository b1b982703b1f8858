//! `turnpike serve`: a node of a cluster.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::bail;
use clap::Args;
use turnpike_cluster::{RESERVE, Start};

use super::authority::AcmeAuthority;
use super::aws_callers::CallersAtAws;
use super::backend_flags::BackendFlags;
use super::outbound::Outbound;
use super::secrets::{SecretFiles, Secrets};
use super::serve_console::ConsoleProvider;
use super::settings_file::SettingsFile;
use super::telemetry::TelemetryFlags;
use super::{log, output, websocket};
use crate::node::{Config, Limits, Node, Proxies, Tls};
use turnpike_aws::client::issuers::StandIn;
use turnpike_console::Console;
use turnpike_control::PublicUrl;
use turnpike_functions::{CredentialsOf, Settings, User};
use turnpike_http::server::{ProxyNetwork, TrustedProxies};
use turnpike_traffic::execute::PrivateNetwork;

/// Run a node of a cluster.
///
/// Integrations with AWS's services find endpoints and credentials as AWS's SDKs do: in variables
/// such as AWS_ENDPOINT_URL and AWS_ACCESS_KEY_ID, in the shared files, and where the machine has
/// them.
#[derive(Args)]
pub(super) struct Arguments {
    /// File with settings, in TOML: the names of these flags without their dashes, as in
    /// `max-request-mib = 20`. Flags and variables take precedence over it.
    #[arg(long, env = "TURNPIKE_CONFIG", value_name = "FILE")]
    config: Option<PathBuf>,
    /// The node's data directory.
    #[arg(long, env = "TURNPIKE_DATA", default_value = "turnpike-data")]
    data: PathBuf,
    /// The node's number; without it the first node is 1 and others are given a free one.
    #[arg(long, env = "TURNPIKE_NODE_ID", value_parser = clap::value_parser!(u64).range(1..=u64::from(u32::MAX)))]
    node_id: Option<u64>,
    /// Address that APIs are served on.
    #[arg(long, env = "TURNPIKE_GATEWAY", value_parser = address, default_value = "0.0.0.0:8080")]
    gateway: SocketAddr,
    /// Address of the control plane: the endpoint for AWS clients, and health.
    #[arg(long, env = "TURNPIKE_ADMIN", value_parser = address, default_value = "127.0.0.1:9000")]
    admin: SocketAddr,
    /// Address of Prometheus metrics.
    #[arg(long, env = "TURNPIKE_METRICS", value_parser = address, default_value = "0.0.0.0:9090")]
    metrics: SocketAddr,
    /// Address that other nodes connect to; only nodes with the cluster's secret, or a join token,
    /// are admitted.
    #[arg(long, env = "TURNPIKE_CLUSTER", value_parser = address, default_value = "0.0.0.0:9400")]
    cluster: SocketAddr,
    /// Serve both planes on one more address, for local development.
    #[arg(long, env = "TURNPIKE_EDGE", value_parser = address)]
    edge: Option<SocketAddr>,
    /// Serve APIs with TLS too, on this address, usually with port 8443.
    #[arg(long, env = "TURNPIKE_TLS_GATEWAY", value_parser = address)]
    tls_gateway: Option<SocketAddr>,
    /// Serve the control plane with TLS too, on this address, usually with port 9443.
    #[arg(long, env = "TURNPIKE_TLS_ADMIN", value_parser = address)]
    tls_admin: Option<SocketAddr>,
    /// Serve metrics with TLS too, on this address, usually with port 9543.
    #[arg(long, env = "TURNPIKE_TLS_METRICS", value_parser = address)]
    tls_metrics: Option<SocketAddr>,
    /// Directory with certificates for TLS, beside those of custom domain names, in PEM: NAME.pem or
    /// NAME.crt with its chain, and its private key NAME.key. Clients get the one for the host that
    /// they ask for, or else `default` or `tls`, or the first. Files that change are read again.
    #[arg(long, env = "TURNPIKE_TLS_CERTIFICATES", value_name = "DIR")]
    tls_certificates: Option<PathBuf>,
    /// How callers reach the cluster, for example by a load balancer: documentation, exports, SDKs
    /// and `apiEndpoint` show it in place of AWS's address. With `{api}` each API has a name of its
    /// own, as in `https://{api}.apis.example.com`, which nodes then answer to. Give it to all
    /// nodes.
    #[arg(long, env = "TURNPIKE_PUBLIC_URL", value_name = "URL")]
    public_url: Option<PublicUrl>,
    /// Addresses or CIDR blocks of the load balancers in front of this node. Their X-Forwarded-For,
    /// X-Forwarded-Proto and X-Forwarded-Port headers identify the caller. Any peer in these networks
    /// can claim any address, so list only proxies.
    #[arg(long, env = "TURNPIKE_TRUSTED_PROXIES", value_name = "CIDR", value_delimiter = ',')]
    trusted_proxies: Vec<ProxyNetwork>,
    /// Read the caller's address from a PROXY protocol header, version 1 or 2, on connections from
    /// --trusted-proxies. The header is required on the addresses that serve APIs, and optional on
    /// the admin and metrics addresses. Other peers connect without it.
    #[arg(long, env = "TURNPIKE_PROXY_PROTOCOL")]
    proxy_protocol: bool,
    /// Address that this node tells others to connect to, if they reach it by another name or port
    /// than --cluster has; without it the --cluster address, or this machine's own where that is
    /// 0.0.0.0.
    #[arg(long, env = "TURNPIKE_ADVERTISE")]
    advertise: Option<String>,
    /// Start a new cluster. Ignored on a directory that holds a node's data.
    #[arg(long, env = "TURNPIKE_BOOTSTRAP", conflicts_with = "join")]
    bootstrap: bool,
    /// Join the cluster that one of these addresses belongs to, with its secret, or with the token
    /// that `turnpike cluster token` prints in TURNPIKE_JOIN_TOKEN. Ignored on a directory that
    /// holds a node's data.
    #[arg(long, env = "TURNPIKE_JOIN", value_delimiter = ',')]
    join: Vec<String>,
    /// Stay a learner: replicate everything and serve traffic, without a vote.
    #[arg(long, env = "TURNPIKE_LEARNER")]
    learner: bool,
    #[command(flatten)]
    secret_files: SecretFiles,
    /// The account's twelve digits, as they appear in ARNs.
    #[arg(long, env = "TURNPIKE_ACCOUNT", default_value = "000000000000")]
    account: String,
    /// The cluster's region, as in its ARNs and endpoints. Calls may be signed for any region.
    #[arg(long, env = "TURNPIKE_REGION", default_value = "us-east-1")]
    region: String,
    /// Number of threads that serve APIs; without it, one for each processor.
    #[arg(long, env = "TURNPIKE_WORKERS")]
    workers: Option<usize>,
    /// Maximum timeout of an integration, in milliseconds: 29 seconds as at AWS, or up to 15
    /// minutes.
    #[arg(long, env = "TURNPIKE_MAX_INTEGRATION_TIMEOUT_MS", default_value_t = 29_000, value_parser = clap::value_parser!(u64).range(50..=900_000))]
    max_integration_timeout_ms: u64,
    /// Maximum size of a request's body, in MiB.
    #[arg(long, env = "TURNPIKE_MAX_REQUEST_MIB", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=1024))]
    max_request_mib: u64,
    /// Maximum size of an answer's body, in MiB; streamed answers have no limit.
    #[arg(long, env = "TURNPIKE_MAX_ANSWER_MIB", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..1 << 20))]
    max_answer_mib: u64,
    /// Memory for the bodies of all requests and answers that templates, models and functions read,
    /// in MiB; without it, a quarter of the node's memory. A request that finds no room waits for
    /// two seconds and then gets 503. Bodies of less than 64 KiB don't count.
    #[arg(long, env = "TURNPIKE_BODIES_MIB", value_parser = clap::value_parser!(u64).range(1..1 << 20))]
    bodies_mib: Option<u64>,
    /// Memory for the request bodies of the control plane and the console, including their decoded
    /// form, in MiB; without it, 512 or half of the node's memory, whichever is less. A call that
    /// finds no room waits for up to a minute and then gets 503.
    #[arg(long, env = "TURNPIKE_CONTROL_BODIES_MIB", value_parser = clap::value_parser!(u64).range(16..1 << 20))]
    control_bodies_mib: Option<u64>,
    #[command(flatten)]
    backends: BackendFlags,
    /// Refuse to start if a limit differs from AWS's.
    #[arg(long, env = "TURNPIKE_AWS_STRICT")]
    aws_strict: bool,
    /// Maximum time that a deployment waits until all live nodes serve it, in seconds.
    #[arg(long, env = "TURNPIKE_SETTLE_SECONDS", default_value_t = 10)]
    settle_seconds: u64,
    /// Round-trip time between nodes plus disk sync time, in milliseconds. Timeouts between nodes
    /// are extended by four times this value. By default each node measures it.
    #[arg(long, env = "TURNPIKE_CLUSTER_DELAY_MS", value_parser = clap::value_parser!(u64).range(..=10_000))]
    cluster_delay_ms: Option<u64>,
    /// MiB that stay free on the disk of the data directory: while there is less, changes are
    /// refused.
    #[arg(long, env = "TURNPIKE_DISK_RESERVE_MIB", default_value_t = RESERVE >> 20, value_parser = clap::value_parser!(u64).range(..1 << 40))]
    disk_reserve_mib: u64,
    /// Maximum time for requests in progress when the node is told to stop, in seconds.
    #[arg(long, env = "TURNPIKE_DRAIN_SECONDS", default_value_t = 30)]
    drain_seconds: u64,
    /// Seconds over which WebSocket connections are closed, one after the other, when the node is
    /// told to stop.
    #[arg(long, env = "TURNPIKE_WEBSOCKET_DRAIN_SECONDS", default_value_t = 10, value_parser = clap::value_parser!(u64).range(..=3600))]
    websocket_drain_seconds: u64,
    /// An issuer of tokens, such as Keycloak or Dex, in the place of a Cognito user pool: where an
    /// authorizer names the pool's ARN, tokens of this issuer are accepted, and no others. Can be
    /// given several times. The URL is the one in the tokens; it begins with https://, but for an
    /// issuer on this machine. Give it to all nodes.
    #[arg(long, env = "TURNPIKE_USER_POOL", value_name = "ARN=ISSUER", value_delimiter = ',')]
    user_pool: Vec<StandIn>,
    /// A network whose callers reach private APIs, and how policies know it: the ID of a VPC
    /// endpoint and, behind @, of a VPC. Can be given several times; the first that has the
    /// caller's address counts. Behind a proxy, set --trusted-proxies. Give it to all nodes.
    #[arg(long, env = "TURNPIKE_PRIVATE_NETWORK", value_name = "NETWORK[=VPCE[@VPC]]", value_delimiter = ',', default_value = PrivateNetwork::DEFAULT)]
    private_network: Vec<PrivateNetwork>,
    /// Run Lambda functions on this node, as processes of this machine. The value is their working
    /// directory, or "on" for one in the data directory. Run only functions that you trust: each
    /// process has limits on memory, files, processes and time, an environment of its own and, with
    /// --functions-user, a user of its own, but it sees the machine's files and network as that
    /// user does, and functions are not isolated from each other.
    #[arg(long, env = "TURNPIKE_FUNCTIONS", value_name = "DIR")]
    functions: Option<PathBuf>,
    /// User that functions run as, by name or UID:GID; the node must run as root then, and that
    /// user must have access to the functions' directory. Without it they run as the node's own
    /// user, and can read all that the node can.
    #[arg(long, env = "TURNPIKE_FUNCTIONS_USER", value_parser = User::find, requires = "functions")]
    functions_user: Option<User>,
    /// Maximum number of function processes on this node, busy and idle.
    #[arg(long, env = "TURNPIKE_FUNCTIONS_PROCESSES", default_value_t = Settings::PROCESSES, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    functions_processes: u32,
    /// Seconds until an asynchronous event is tried again after its function has failed; twice as
    /// long before the second retry.
    #[arg(long, env = "TURNPIKE_FUNCTIONS_RETRY_SECONDS", default_value_t = Settings::RETRY_SECONDS)]
    functions_retry_seconds: u64,
    /// Whose AWS credentials functions have in their environment: "node" for the node's own, or
    /// "role" for those of the function's execution role at AWS, which the node assumes. With "none"
    /// they have those of the execution role if it is one of the cluster's, and they are for the
    /// cluster.
    #[arg(
        long,
        env = "TURNPIKE_FUNCTIONS_CREDENTIALS",
        value_name = "WHOSE",
        default_value = "none"
    )]
    functions_credentials: CredentialsOf,
    #[command(flatten)]
    websocket: websocket::WebSocket,
    #[command(flatten)]
    outbound: Outbound,
    #[command(flatten)]
    acme: AcmeAuthority,
    #[command(flatten)]
    telemetry: TelemetryFlags,
    #[command(flatten)]
    aws_callers: CallersAtAws,
    #[command(flatten)]
    console: ConsoleProvider,
}

/// Nobody has said which cluster a new node belongs to. Starting it again does not help.
#[derive(Debug, thiserror::Error)]
#[error(
    "{} holds no node yet: say --bootstrap to begin a new cluster, or --join ADDRESS to join one",
    .0.display()
)]
pub(super) struct Unplaced(PathBuf);

pub(super) fn run(arguments: Arguments, file: Option<&SettingsFile>) -> anyhow::Result<()> {
    log::start("info,sled=warn,actix_server=warn");
    if let Some(warning) = file.and_then(SettingsFile::warning) {
        tracing::warn!("{warning}");
    }
    let secrets = arguments.secrets(file);
    let config = config(arguments, &secrets)?;
    let data = config.data.clone();
    actix_web::rt::System::new().block_on(async move {
        let node = Node::start(config).await?;
        if node.root.made {
            tracing::info!(
                access_key_id = node.root.credentials.access_key_id,
                "made the root credentials"
            );
            output::say(format!(
                "root credentials, shown this once: AWS_ACCESS_KEY_ID={} AWS_SECRET_ACCESS_KEY={}",
                node.root.credentials.access_key_id, node.root.credentials.secret_access_key
            ));
        }
        let addresses = node.addresses;
        let tls = [
            ("tls-gateway", addresses.tls_gateway),
            ("tls-admin", addresses.tls_admin),
            ("tls-metrics", addresses.tls_metrics),
        ];
        let tls =
            tls.into_iter().filter_map(|(flag, address)| Some(format!("{flag}={} ", address?)));
        output::say(format!(
            "ready node={} gateway={} admin={} metrics={} cluster={} {}data={}",
            node.cluster().id(),
            addresses.gateway,
            addresses.admin,
            addresses.metrics,
            addresses.cluster,
            tls.collect::<String>(),
            data.display()
        ));
        node.run().await?;
        Ok(())
    })
}

impl Arguments {
    /// The settings that have no flag.
    pub(super) fn secrets(&self, file: Option<&SettingsFile>) -> Secrets {
        Secrets::of_node(&self.secret_files, file)
    }

    /// How a node without data begins.
    fn start(&self) -> anyhow::Result<Start> {
        let holds_data = self.data.join("identity").exists();
        Ok(match (self.bootstrap, self.join.is_empty()) {
            (true, _) => Start::Bootstrap,
            (false, false) => Start::Join(self.join.clone()),
            (false, true) if holds_data => Start::Resume,
            (false, true) => bail!(Unplaced(self.data.clone())),
        })
    }

    /// The data directory.
    pub(super) fn data(&self) -> &Path {
        &self.data
    }

    /// Refuses limits that AWS does not have.
    fn check_strict(&self) -> anyhow::Result<()> {
        for (flag, value, at_aws) in [
            ("--max-integration-timeout-ms", self.max_integration_timeout_ms, 29_000),
            ("--max-request-mib", self.max_request_mib, 10),
            ("--max-answer-mib", self.max_answer_mib, 10),
        ] {
            if value != at_aws {
                bail!(
                    "{flag} {value} is not what AWS has, and --aws-strict asks for that: leave one of the two out"
                );
            }
        }
        if let Some(flag) = self.websocket.beyond_aws() {
            bail!(
                "{flag} is not what AWS has, and --aws-strict asks for that: leave one of the two out"
            );
        }
        Ok(())
    }

    /// The settings of functions, if the node runs any.
    fn functions(&self) -> Option<Settings> {
        Some(Settings {
            user: self.functions_user,
            processes: self.functions_processes as usize,
            retry_after: Duration::from_secs(self.functions_retry_seconds),
            credentials: self.functions_credentials,
            ..Settings::from_flag(self.functions.clone(), &self.data)?
        })
    }

    /// The proxies in front of the listeners.
    fn proxies(&self) -> Proxies {
        let trusted = TrustedProxies::new(self.trusted_proxies.clone());
        Proxies { trusted, use_protocol: self.proxy_protocol }
    }

    /// The listeners with TLS, if there are any, or certificates for some.
    fn tls(&self) -> Option<Tls> {
        let Self { tls_gateway: gateway, tls_admin: admin, tls_metrics: metrics, .. } = *self;
        let certificates = self.tls_certificates.clone();
        let has_listener = gateway.or(admin).or(metrics).is_some();
        let tls = Tls { gateway, admin, metrics, certificates };
        (has_listener || tls.certificates.is_some()).then_some(tls)
    }
}

/// Reads where to listen.
fn address(text: &str) -> Result<SocketAddr, &'static str> {
    text.parse().map_err(|_| "an address and a port are wanted, such as 127.0.0.1:8080")
}

/// The settings of the node; an error if they can't be.
pub(super) fn config(arguments: Arguments, secrets: &Secrets) -> anyhow::Result<Config> {
    if arguments.aws_strict {
        arguments.check_strict()?;
    }
    let start = arguments.start()?;
    let tls = arguments.tls();
    let functions = arguments.functions();
    let connections = arguments.websocket.limits();
    let config = Config {
        proxies: arguments.proxies(),
        data: arguments.data,
        node_id: arguments.node_id,
        gateway: arguments.gateway,
        admin: arguments.admin,
        metrics: arguments.metrics,
        cluster: arguments.cluster,
        edge: arguments.edge,
        tls,
        public_url: arguments.public_url,
        advertise: arguments.advertise,
        start,
        learner: arguments.learner,
        secret: secrets.cluster()?,
        encryption_key: secrets.encryption_key()?,
        join_token: secrets.join_token()?,
        root: secrets.root()?,
        admin_auth: secrets.admin_auth()?,
        account: arguments.account,
        region: arguments.region,
        workers: arguments.workers.unwrap_or_else(processors),
        limits: Limits {
            body: arguments.max_request_mib << 20,
            answer: arguments.max_answer_mib << 20,
            bodies: arguments.bodies_mib.map_or_else(memory_for_bodies, |mib| mib << 20),
            message: connections.wire.message as u64,
            sends_binary: connections.wire.takes_binary,
            ..Limits::default()
        },
        backends: arguments.backends.settings(),
        connections,
        control_bodies: memory_for_control_bodies(arguments.control_bodies_mib),
        longest_integration: Duration::from_millis(arguments.max_integration_timeout_ms),
        settle_within: Duration::from_secs(arguments.settle_seconds),
        cluster_delay: arguments.cluster_delay_ms.map(Duration::from_millis),
        reserve: arguments.disk_reserve_mib << 20,
        drain: Duration::from_secs(arguments.drain_seconds),
        websocket_drain: Duration::from_secs(arguments.websocket_drain_seconds),
        aws_callers: arguments.aws_callers.trusted(),
        console: Console::new(arguments.console.open_id()),
        user_pools: arguments.user_pool,
        private_networks: arguments.private_network,
        functions,
        telemetry: arguments.telemetry.config()?,
        integrations_reach_private_apis: arguments.outbound.integrations_reach_private_apis,
        destinations: arguments.outbound.destinations(),
        authority: arguments.acme.authority(),
    };
    config.check()?;
    Ok(config)
}

/// A quarter of the node's memory.
pub(super) fn memory_for_bodies() -> u64 {
    turnpike_observe::process::memory().map_or(Limits::default().bodies, |memory| memory / 4)
}

/// The control plane's budget in bytes, for a value of `--control-bodies-mib`.
pub(super) fn memory_for_control_bodies(mib: Option<u64>) -> u64 {
    let half = turnpike_observe::process::memory().map_or(u64::MAX, |memory| memory / 2);
    mib.map_or(half.min(turnpike_control::bodies::DEFAULT_BUDGET), |mib| mib << 20)
}

pub(super) fn processors() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}
