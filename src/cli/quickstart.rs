//! `turnpike quickstart`: one node, a pet store behind it, a sample API in front of that, a sample
//! portal, and commands to try them.

mod local_authority;
mod sample_portal;
pub(super) mod trust;

use std::fs::{File, TryLockError};
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use clap::{Args, Command, ValueEnum};
use serde::{Deserialize, Serialize};
use serde_json::json;
use turnpike_cluster::{RESERVE, Start};

use super::ports::Ports;
use super::remote::Remote;
use super::secrets::Secrets;
use super::unflagged::{ROOT_ACCESS_KEY_ID, ROOT_SECRET_ACCESS_KEY, Unflagged};
use super::{default_data, emulator, log, output, petstore, serve, settings};
use crate::serve::isolation::{IsolationFlags, NamedPaths};
use crate::serve::root_credentials;
use turnpike_console::Console;
use turnpike_control::PublicUrl;
use turnpike_functions::{CredentialsOf, Settings};
use turnpike_http::client::Destinations;
use turnpike_identity::sigv4::Credentials;
use turnpike_model::json::items;
use turnpike_model::{arn, local_hosts};
use turnpike_node::{Config, Connections, Limits, Node, Options, Tls};
use turnpike_observe::clock::Clock;
use turnpike_traffic::execute::PrivateNetwork;

/// Start a local node with a sample API and portal, and print commands to try them.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(flatten)]
    paths: NamedPaths,
    /// The node's data directory.
    #[arg(long, env = "TURNPIKE_DATA", default_value_os_t = default_data())]
    data: PathBuf,
    #[command(flatten)]
    ports: Ports,
    /// URL to show in API endpoints, exports and SDKs, if clients reach the quickstart through a
    /// proxy or tunnel [default: the quickstart's own address]
    #[arg(long, env = "TURNPIKE_PUBLIC_URL", value_name = "URL")]
    public_url: Option<PublicUrl>,
    /// The form of APIs' URLs in stack outputs and printed commands, unless --public-url is set. The
    /// data directory remembers it [default: host for a new directory]
    #[arg(long, env = "TURNPIKE_URLS", value_enum)]
    urls: Option<Urls>,
    /// Run Lambda functions as local processes. The value is their working directory, or "on" to
    /// use one inside the data directory. See `turnpike serve --help` for how they are isolated.
    #[arg(long, env = "TURNPIKE_FUNCTIONS", value_name = "DIR")]
    functions: Option<PathBuf>,
    /// URL of an emulator, such as moto, for the AWS services that Turnpike does not provide.
    /// Stacks, integrations, functions and `turnpike env` use it instead of AWS.
    #[arg(long, env = "TURNPIKE_AWS_ENDPOINT", value_name = "URL", value_parser = emulator::parse)]
    aws_endpoint: Option<String>,
    /// Create new S3 buckets in the data directory instead of the emulator.
    #[arg(long, env = "TURNPIKE_KEEP_BUCKETS")]
    keep_buckets: bool,
    /// Country or city database in MaxMind's format, for the geo matches of web ACLs.
    #[arg(long, env = "TURNPIKE_GEO_DATABASE", value_name = "FILE")]
    geo_database: Option<PathBuf>,
    /// Reject or store web ACL rules that Turnpike cannot evaluate. Stored ones are not enforced.
    #[arg(long, env = "TURNPIKE_WEB_ACL_UNSUPPORTED", value_name = "ACTION",
        default_value = "reject", value_parser = ["reject", "store"])]
    web_acl_unsupported: String,
    /// Default region, which `turnpike env` sets. A project can still deploy to any other region.
    #[arg(long, env = "TURNPIKE_REGION", default_value = "us-east-1", value_parser = region)]
    region: String,
    /// AWS credentials to put in each function's environment. "node": the node's own credentials.
    /// "role": credentials for the function's execution role at AWS, which the node assumes.
    /// "none": no AWS credentials, but credentials for the cluster if the execution role exists in
    /// the cluster.
    #[arg(
        long,
        env = "TURNPIKE_FUNCTIONS_CREDENTIALS",
        value_name = "WHOSE",
        default_value = "none"
    )]
    functions_credentials: CredentialsOf,
    #[command(flatten)]
    isolation: IsolationFlags,
}

/// A form of URLs.
#[derive(Clone, Copy, Default, PartialEq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Urls {
    /// Each API has a host name below localhost, with HTTPS. Applications' own links need this.
    Host,
    /// The path names the API, without TLS.
    #[default]
    Path,
}

/// What the quickstart leaves for `turnpike env`, readable by its owner alone.
#[derive(Serialize, Deserialize)]
pub(super) struct Left {
    pub(super) endpoint: String,
    pub(super) region: String,
    pub(super) access_key_id: String,
    pub(super) secret_access_key: String,
    pub(super) backend_port: u16,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) aws_endpoint: Option<String>,
    /// A directory that has recorded no form uses paths, which its stacks' outputs already have.
    #[serde(default)]
    pub(super) urls: Urls,
    /// Whether APIs have host names, which a public URL prevents.
    #[serde(default)]
    pub(super) has_hosts: bool,
}

impl Left {
    pub(super) fn credentials(&self) -> Credentials {
        Credentials {
            access_key_id: self.access_key_id.clone(),
            secret_access_key: self.secret_access_key.clone(),
        }
    }
}

const API_NAME: &str = "Pet store";
const STAGE: &str = "dev";

pub(super) fn run(arguments: Arguments) -> anyhow::Result<()> {
    log::start("warn,access=info");
    warn_of_ignored_variables();
    serve::in_system(serve(arguments))
}

fn region(text: &str) -> Result<String, &'static str> {
    arn::is_region(text).then(|| text.to_owned()).ok_or("expected a region such as eu-west-1")
}

/// Warns about each variable that is set and that only `turnpike serve` reads.
fn warn_of_ignored_variables() {
    let variables = |command: Command| -> Vec<String> {
        let names = command.get_arguments().filter_map(|flag| flag.get_env()?.to_str());
        names.map(str::to_owned).collect()
    };
    let mut read = variables(Arguments::augment_args(Command::new("quickstart")));
    for root in [ROOT_ACCESS_KEY_ID, ROOT_SECRET_ACCESS_KEY] {
        read.extend([root.variable(), format!("{}_FILE", root.variable())]);
    }
    let unflagged = Unflagged::ALL.map(|setting| setting.variable());
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let otel = names.filter(|name| name.starts_with("OTEL_"));
    for name in variables(settings::flags()).into_iter().chain(unflagged).chain(otel) {
        if !read.contains(&name) && std::env::var_os(&name).is_some_and(|it| !it.is_empty()) {
            let tls = if name.starts_with("TURNPIKE_TLS_") { "; for HTTPS, use --tls" } else { "" };
            output::mention(format!(
                "warning: the quickstart ignores {name}, which only `turnpike serve` reads{tls}"
            ));
        }
    }
}

/// Refuses to start beside a quickstart that uses the same directory.
fn refuse_second(data: &Path) -> anyhow::Result<()> {
    if let Some(running) = running(data) {
        bail!(
            "a quickstart is already running in {}, at {}; use it, or choose another data \
             directory with --data",
            data.display(),
            running.endpoint
        );
    }
    Ok(())
}

/// Starts the pet store, on its port of the last time if that is free; returns its port.
fn start_backend(last_port: Option<u16>) -> anyhow::Result<u16> {
    // The sample API names the last port.
    let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    let backend = last_port.map_or_else(|| bind(0), |port| bind(port).or_else(|_| bind(0)))?;
    let port = backend.local_addr()?.port();
    petstore::start(backend)?;
    Ok(port)
}

/// The settings of HTTPS, with a newly issued certificate.
fn tls(
    Arguments { data, region, .. }: &Arguments,
    gateway: Option<SocketAddr>,
) -> anyhow::Result<Tls> {
    let certificates = local_authority::issue(data, region, Clock::system().seconds());
    let certificates = Some(certificates.context("can't create the certificate for HTTPS")?);
    Ok(Tls { gateway, admin: None, metrics: None, certificates })
}

fn config(arguments: &Arguments, urls: Urls, console: Console) -> anyhow::Result<Config> {
    let (listen, credentials) = (arguments.ports.find()?, arguments.functions_credentials);
    let isolation = arguments.isolation.settings(&arguments.paths, true)?;
    let functions = Settings::from_flag(arguments.functions.clone(), &arguments.data)
        .map(|settings| Settings { credentials, isolation, ..settings });
    let has_tls = listen.tls.is_some() || urls == Urls::Host;
    let own_url = format!("http://{}", listen.edge).parse().ok();
    Ok(Config {
        data: arguments.data.clone(),
        node_id: None,
        gateway: listen.gateway,
        admin: listen.admin,
        metrics: listen.metrics,
        cluster: listen.cluster,
        edge: Some(listen.edge),
        tls: has_tls.then(|| tls(arguments, listen.tls)).transpose()?,
        public_url: arguments.public_url.clone().or(own_url),
        advertise: None,
        start: Start::Bootstrap,
        learner: false,
        ephemeral: None,
        secret: None,
        next_secret: None,
        encryption_key: None,
        join_token: None,
        root: Secrets::of_environment().root()?,
        backup_key: None,
        admin_auth: true,
        account: "000000000000".to_owned(),
        region: arguments.region.clone(),
        follows_regions: true,
        aws_endpoint: arguments.aws_endpoint.clone(),
        workers: serve::processors(),
        backends: serve::backend_flags::defaults(),
        limits: Limits { bodies: serve::memory_for_bodies(), ..Limits::default() },
        connections: Connections::default(),
        control_bodies: serve::memory_for_control_bodies(None),
        longest_integration: Duration::from_secs(29),
        settle_within: Duration::from_secs(10),
        cluster_delay: None,
        reserve: RESERVE,
        drain: Duration::from_secs(5),
        websocket_drain: Duration::from_secs(1),
        aws_callers: None,
        proxies: Default::default(),
        user_pools: Vec::new(),
        private_networks: PrivateNetwork::defaults(),
        functions,
        telemetry: Default::default(),
        integrations_reach_private_apis: false,
        destinations: Destinations::default(),
        authority: None,
        console,
    })
}

async fn serve(arguments: Arguments) -> anyhow::Result<()> {
    refuse_second(&arguments.data)?;
    if let Some(url) = &arguments.aws_endpoint {
        emulator::wait_for(url).await?;
    }
    let last = read(&arguments.data)?;
    let backend_port = start_backend(last.as_ref().map(|left| left.backend_port))?;
    let urls = arguments.urls.or(last.map(|left| left.urls)).unwrap_or(Urls::Host);
    let has_hosts = urls == Urls::Host && arguments.public_url.is_none();
    let (console, mut options) = (Console::new(None), Options::default());
    options.local_authority = has_hosts.then(|| authority(&arguments.data));
    options.keeps_buckets = arguments.keep_buckets;
    // A public URL implies a proxy, whose callers would pass for local programs.
    options.shares_emulator = arguments.public_url.is_none();
    options.geo_database.clone_from(&arguments.geo_database);
    options.stores_unenforced_rules = arguments.web_acl_unsupported == "store";
    let config = config(&arguments, urls, console.clone())?;
    if has_hosts || arguments.data.join(local_authority::OF_PROXY).exists() {
        let issuer =
            local_authority::ProxyIssuer::open(&arguments.data, Clock::system().seconds())?;
        options.issuer = Some(std::sync::Arc::new(issuer));
    }
    let functions = config.functions.as_ref().filter(|_| has_hosts).map(|it| it.directory.clone());
    let node = Node::start(config, options).await?;
    if let Some(functions) = functions {
        trust::for_functions(&arguments.data, &functions)
            .context("can't write the certificate authorities for functions")?;
    }
    let endpoint = format!("http://{}", node.addresses.edge.unwrap_or(node.addresses.admin));
    let credentials = node.root.credentials.clone();
    let left = Left {
        endpoint: endpoint.clone(),
        region: arguments.region.clone(),
        access_key_id: credentials.access_key_id.clone(),
        secret_access_key: credentials.secret_access_key.clone(),
        backend_port,
        aws_endpoint: arguments.aws_endpoint.clone(),
        urls,
        has_hosts,
    };
    // Locked for as long as this runs: see `running`.
    let _lock = write(&arguments.data, &left)?;
    let remote = Remote::new(&endpoint, credentials.into(), &arguments.region)?;
    let (api, found) =
        sample(&remote, backend_port).await.context("can't deploy the sample API")?;
    // The node is useful without the sample portal, for example if it has no room for another.
    let portal = sample_portal::provide(&remote, &arguments.data, backend_port).await;
    let portal = portal.unwrap_or_else(|error| {
        output::mention(format!("warning: can't set up the sample portal: {error:#}"));
        String::new()
    });
    let hosts = if has_hosts { about_hosts(&node, &api, &arguments).await } else { String::new() };
    let access = access(&node, &console, &arguments.data)?;
    tell(&node, (&api, found), (&portal, &hosts), &access, &arguments);
    Ok(node.run().await?)
}

/// Finds the sample API, or builds it as a user would: by the control plane. Answers with its id,
/// and whether it was there.
async fn sample(remote: &Remote, backend_port: u16) -> anyhow::Result<(String, bool)> {
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    let uri = |path: &str| format!("http://${{stageVariables.backend}}/{path}");
    let host = format!("127.0.0.1:{backend_port}");
    let apis = remote.get("/restapis?limit=500").await?;
    let known = items(&apis["item"]).iter().find(|api| api["name"] == API_NAME);
    if let Some(api) = known {
        let id = text(&api["id"]);
        let patch = json!({"patchOperations": [{"op": "replace", "path": "/variables/backend", "value": host}]});
        remote.call("PATCH", &format!("/restapis/{id}/stages/{STAGE}"), Some(patch)).await?;
        return Ok((id, true));
    }
    let description = "Sample API created by the quickstart";
    let new = json!({"name": API_NAME, "description": description, "endpointConfiguration": {"types": ["REGIONAL"]}});
    let api = remote.call("POST", "/restapis", Some(new)).await?;
    let (id, root) = (text(&api["id"]), text(&api["rootResourceId"]));
    let resources = format!("/restapis/{id}/resources");
    let create = async |parent: &str, part: &str| {
        let body = json!({"pathPart": part});
        let made = remote.call("POST", &format!("{resources}/{parent}"), Some(body)).await?;
        anyhow::Ok(text(&made["id"]))
    };
    let pets = create(&root, "pets").await?;
    let pet = create(&pets, "{petId}").await?;
    for (resource, verb, path, parameter) in [
        (&pets, "GET", "pets", false),
        (&pets, "POST", "pets", false),
        (&pet, "GET", "pets/{petId}", true),
    ] {
        let method = format!("{resources}/{resource}/methods/{verb}");
        let (declared, mapped) = if parameter {
            (
                json!({"method.request.path.petId": true}),
                json!({"integration.request.path.petId": "method.request.path.petId"}),
            )
        } else {
            (json!({}), json!({}))
        };
        let body = json!({"authorizationType": "NONE", "requestParameters": declared});
        remote.call("PUT", &method, Some(body)).await?;
        let body = json!({"type": "HTTP_PROXY", "httpMethod": verb, "uri": uri(path), "requestParameters": mapped});
        remote.call("PUT", &format!("{method}/integration"), Some(body)).await?;
    }
    let body = json!({"stageName": STAGE, "variables": {"backend": host}});
    remote.call("POST", &format!("/restapis/{id}/deployments"), Some(body)).await?;
    Ok((id, false))
}

/// The file that clients must trust.
fn authority(data: &Path) -> PathBuf {
    let data = std::path::absolute(data).unwrap_or_else(|_| data.to_owned());
    data.join(local_authority::CERTIFICATE)
}

/// The paragraphs about the host names of APIs.
async fn about_hosts(node: &Node, api: &str, Arguments { data, region, .. }: &Arguments) -> String {
    /// Time after which a name counts as unknown to the system's resolver.
    const LOOKUP: Duration = Duration::from_millis(500);
    let port = node.addresses.edge.unwrap_or(node.addresses.admin).port();
    let host = format!("{}:{port}", local_hosts::of_api(api, region));
    let advice = match tokio::time::timeout(LOOKUP, tokio::net::lookup_host(&host)).await {
        Ok(Ok(_)) => "",
        _ => {
            "\n\nOn this machine, only browsers and curl resolve such names. Run other programs with\n\
             `turnpike env --proxy -- COMMAND`, install libnss-myhostname, or start with --urls path."
        }
    };
    format!(
        "\n\nEach API has its own host name, with HTTPS. After `turnpike env`, clients trust it \
         without --cacert.\n\n  curl https://{host}/{STAGE}/pets --cacert {}{advice}\n\n\
         Use AWS's clients:",
        word(&authority(data))
    )
}

/// The lines with the root credentials and the console's link, which signs in as the root user. If
/// the output may be logged, the lines name a file instead.
fn access(node: &Node, console: &Console, data: &Path) -> anyhow::Result<String> {
    let credentials = &node.root.credentials;
    let link = format!("http://{}{}", node.addresses.admin, console.root_link());
    if root_credentials::may_print() {
        let Credentials { access_key_id, secret_access_key } = credentials;
        return Ok(format!(
            "Access key               {access_key_id}\n  \
             Secret key               {secret_access_key}\n  \
             Console, signed in       {link}"
        ));
    }
    let mut lines = root_credentials::assignments(credentials);
    lines.push(format!("CONSOLE_URL={link}"));
    let path = root_credentials::save(data, &lines)?;
    Ok(format!("Keys and console link    {}", path.display()))
}

fn tell(
    node: &Node,
    (api, found): (&str, bool),
    (portal, hosts): (&str, &str),
    access: &str,
    arguments: &Arguments,
) {
    let data = arguments.data.as_path();
    let emulator = arguments.aws_endpoint.as_ref();
    let emulator = emulator.map(|url| format!("\n  Other AWS services       {url}"));
    let addresses = node.addresses;
    let edge = addresses.edge.unwrap_or(addresses.admin);
    let binary = std::env::current_exe().map_or_else(|_| "turnpike".to_owned(), |path| word(&path));
    let made =
        if found { "Found the sample API from an earlier run" } else { "Deployed a sample API" };
    let data_flag =
        if data == default_data() { String::new() } else { format!(" --data {}", word(data)) };
    let pets = format!("/_aws/execute-api/{api}/{STAGE}/pets");
    let (https, curl_https) = addresses.tls_gateway.map_or_else(Default::default, |address| {
        let authority = word(&authority(data));
        (
            format!("\n  APIs over HTTPS          https://{address}"),
            format!("\n\n  curl --cacert {authority} https://{address}{pets}"),
        )
    });
    output::say(format!(
        "
Turnpike is running. Its data is in {data}. Press Ctrl-C to stop it.

  Control plane and APIs   http://{edge}
  APIs only                http://{gateway}{https}
  Control plane only       http://{admin}
  Metrics                  http://{metrics}/metrics{emulator}
  {access}{portal}

{made} ({api}) in front of a pet store.

Try it in another shell:

  curl http://{edge}{pets}{curl_https}{hosts}

  eval \"$({binary} env{data_flag})\" && aws apigateway get-resources --rest-api-id {api}

  eval \"$({binary} env{data_flag})\" && python3 -c 'import boto3; print(boto3.client(\"apigateway\").get_stages(restApiId=\"{api}\")[\"item\"])'
",
        data = data.display(),
        emulator = emulator.unwrap_or_default(),
        gateway = addresses.gateway,
        admin = addresses.admin,
        metrics = addresses.metrics,
    ));
}

/// A path as one word of a shell command, quoted only if necessary.
fn word(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain = text.chars().all(|it| it.is_alphanumeric() || "/._-".contains(it));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

/// What the last quickstart left in a directory.
pub(super) fn read(data: &Path) -> anyhow::Result<Option<Left>> {
    let path = path(data);
    let reading = || format!("can't read {}", path.display());
    match std::fs::read(&path) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
        bytes => {
            Ok(Some(serde_json::from_slice(&bytes.with_context(reading)?).with_context(reading)?))
        }
    }
}

/// The quickstart of a directory, if it runs: it keeps what it left locked, and the kernel unlocks
/// that whichever way it ends.
pub(super) fn running(data: &Path) -> Option<Left> {
    let file = File::open(path(data)).ok()?;
    match file.try_lock_shared() {
        Err(TryLockError::WouldBlock) => read(data).ok().flatten(),
        Ok(()) | Err(TryLockError::Error(_)) => None,
    }
}

fn path(data: &Path) -> PathBuf {
    data.join("quickstart.json")
}

/// Writes what this quickstart leaves, and locks it.
fn write(data: &Path, left: &Left) -> anyhow::Result<File> {
    use std::os::unix::fs::OpenOptionsExt;
    let path = path(data);
    let file = File::options().create(true).truncate(true).write(true).mode(0o600).open(&path);
    let mut file = file.with_context(|| format!("can't write {}", path.display()))?;
    file.write_all(&serde_json::to_vec_pretty(left)?)?;
    file.try_lock().with_context(|| format!("can't lock {}", path.display()))?;
    Ok(file)
}
