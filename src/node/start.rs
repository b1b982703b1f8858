//! Assembles a node from its parts, in the order in which they depend on each other.

use std::sync::Arc;

use futures_util::future::LocalBoxFuture;
use turnpike_apigateway::mistakes::MistakeFinder;
use turnpike_catalog::{Catalog, OperatorKeys, keys};
use turnpike_cluster::{Cluster, StartError};
use turnpike_control::{Control, PublicUrl, Settings};
use turnpike_http::client::Origin;
use turnpike_iam::Iam;
use turnpike_observe::clock::Clock;
use turnpike_observe::recorder::Recorder;
use turnpike_observe::tasks;
use turnpike_traffic::execute::{Owner, PublicSite, Reach};
use turnpike_traffic::usage::PlanRegistry;
use turnpike_traffic::websocket::{OrphanedConnections, Registry};

use crate::data_plane::{self, DataPlane};
use crate::departure::Departure;
use crate::encryption::{self, Encryption};
use crate::feeds::Feeds;
use crate::problems::{ProblemSources, Problems};
use crate::reports::Reporter;
use crate::secret_custody::SecretCustody;
use crate::service::Service;
use crate::shared::Shared;
use crate::{
    Addresses, Config, Error, Node, Options, PublishedSecrets, Root, SecretSetting, alarms, audit,
    clocks, credentials, drains, events, files, functions, geo_file, listeners, memory, migrations,
    names, services, systemd, throttling,
};

impl Node {
    /// Starts a node. Runs in an actix system, and returns when the node serves. Ports come first:
    /// one that is taken is found before anything is made.
    pub fn start(config: Config, options: Options) -> LocalBoxFuture<'static, Result<Self, Error>> {
        Box::pin(Self::assemble(config, options))
    }

    async fn assemble(config: Config, options: Options) -> Result<Self, Error> {
        let (clock, (recorder, ports, admin)) = (Clock::system(), claim(&config, &options)?);
        let setup = (&config, &options, geo_file::load(&options).map_err(Error::GeoDatabase)?);
        let (cluster, catalog, keys, reporter, _reports) = join(&config, &options).await?;
        let (encryption, root, iam) = secrets(&config, keys, &cluster, &catalog, &clock).await?;
        let settings = settings(&config, &options, &root, &ports)?;
        let plane = DataPlane::start(setup, &ports, &catalog, &clock, &iam, &recorder).await?;
        let reach = reach((&config, &settings), &catalog, &clock, &plane, &iam, &ports).await?;
        let base = control(catalog, &clock, iam, &reach, &plane, settings);
        let owner = owner(&config, &options, &ports);
        let (frame, stacks) = services::add(base, &config, &reach, &plane, &options, admin, &owner);
        let sources = sources(&plane, recorder, &ports, &frame, &reach, &config, &options);
        let shared = Shared {
            rehearsals: Default::default(),
            management: plane.management(&config, &owner),
            service: service(&config, &cluster, &plane.connections, &clock),
            connection_limiter: plane.connection_limiter(&config),
            monitor: sources.monitor.clone(),
            figures: sources.figures.clone(),
            problems: Problems::start(sources, frame.audit.clone()),
            metrics: plane.telemetry.metrics.clone(),
            control: frame,
            stacks,
            cluster: cluster.clone(),
            directory: plane.directory,
            portals: plane.portals,
            clock,
            owner,
            tls_gateway: ports.tls_gateway()?,
            limits: config.limits,
            connections: config.connections,
            reach,
            rollouts: plane.rollouts,
            undeployed: Default::default(),
            plans: plane.plans,
            registry: plane.connections,
            resumable: plane.resumable,
            departure: Departure::default(),
            feeds: Feeds::default(),
            restoring: Arc::default(),
            encryption,
            custody: SecretCustody::start(&cluster, &config, &options),
            console: config.console.clone(),
            admin_port: admin.port(),
            reporter,
        };
        let opened = open(ports, &shared, &config, &options, plane.orphans).await?;
        Ok(Self {
            servers: opened.servers,
            stages: plane.stages,
            events: opened.events,
            disconnects: plane.disconnects,
            telemetry: plane.telemetry,
            signals: plane.signals,
            shared,
            drains: [options.shutdown_delay, config.websocket_drain, config.drain],
            root,
            addresses: opened.addresses,
        })
    }
}

/// Reads the operator's keys, if the node has any.
async fn encryption_keys(config: &Config) -> Result<Option<OperatorKeys>, encryption::Error> {
    let Some(source) = &config.encryption_key else { return Ok(None) };
    Ok(Some(source.read().await?))
}

/// Joins the cluster, or begins it, and catches up with what it has committed meanwhile. The
/// service manager gives the start more time until the reports are dropped.
async fn join(
    config: &Config,
    options: &Options,
) -> Result<(Cluster, Catalog, Option<OperatorKeys>, Reporter, systemd::Reports), Error> {
    let operator_keys = encryption_keys(config).await?;
    files::raise();
    let reports = systemd::Reports::of_start();
    let published = PublishedSecrets::of(config).find(operator_keys.as_ref());
    let published: Vec<_> = published.into_iter().map(SecretSetting::name).collect();
    for setting in &published {
        tracing::warn!(setting, "a secret is an example from a manual, so anyone can know it");
    }
    let mut tuning = config.tuning(options);
    tuning.refuses_bootstrap = !published.is_empty();
    let cluster = match Cluster::start_with(config.cluster(), tuning).await {
        Err(StartError::BootstrapRefused) => {
            return Err(Error::PublishedSecret(published.join(" and ")));
        }
        started => started?,
    };
    let reporter = Reporter::start(&cluster, config.data.clone());
    // Callers with a quota are served while there is too little space for changes of APIs.
    // So are resumable connections.
    cluster
        .exempt_from_reserve(keys::WRITTEN_BY_QUOTAS.into_iter().chain([keys::CONNECTION_SHARDS]));
    let catalog = Catalog::new(cluster.clone());
    catalog.set_budget(memory::for_catalog(options));
    // Only a removal stops a node that is starting.
    let has_majority = cluster.caught_up().await.map_err(|_| Error::Removed(cluster.id()))?;
    if !has_majority {
        tracing::warn!(
            "could not catch up with the cluster: no majority responds; serving from local data"
        );
    }
    if cluster.has_bootstrapped() {
        throttling::initialize(&catalog).await;
    }
    migrations::start(&catalog, has_majority).await;
    tasks::align_turns(cluster.started());
    Ok((cluster, catalog, operator_keys, reporter, reports))
}

/// Opens the cluster's secrets, keeps them encrypted with the operator's key, and reads the root
/// credentials among them. Returns the identities that can sign calls as well.
async fn secrets(
    config: &Config,
    keys: Option<OperatorKeys>,
    cluster: &Cluster,
    catalog: &Catalog,
    clock: &Clock,
) -> Result<(Encryption, Root, Iam), Error> {
    let encryption =
        Encryption::start(config.encryption_key.clone(), keys, cluster, catalog).await?;
    let root = credentials::root(config, catalog).await?;
    tasks::spawn_local(encryption.clone().renew());
    let iam = root.identities(config, catalog, clock);
    Ok((encryption, root, iam))
}

/// Connects the data plane with backends and functions.
async fn reach(
    setup: (&Config, &Settings),
    catalog: &Catalog,
    clock: &Clock,
    plane: &DataPlane,
    iam: &Iam,
    sockets: &listeners::Sockets,
) -> Result<Reach, Error> {
    or_close(data_plane::reach(setup, catalog, clock, plane, iam, sockets), &plane.plans).await
}

/// The node's records of requests, its metrics, and the other sources of problems.
fn sources(
    plane: &DataPlane,
    recorder: Recorder,
    sockets: &listeners::Sockets,
    Control { catalog, clock, .. }: &Control,
    reach: &Reach,
    config: &Config,
    options: &Options,
) -> ProblemSources {
    ProblemSources {
        figures: plane.figures(recorder, &sockets.memory, catalog, clock),
        monitor: plane.monitor(catalog.cluster(), clock),
        mistakes: MistakeFinder::new(&options.mistakes),
        tls: sockets.tls.clone(),
        published: PublishedSecrets::of(config),
        function_refusal: reach.lambda.functions().and_then(|functions| functions.refusal()),
    }
}

/// Gives up this node's allowances if a step of its start has failed.
async fn or_close<T>(step: Result<T, Error>, plans: &PlanRegistry) -> Result<T, Error> {
    if step.is_err() {
        plans.close().await;
    }
    step
}

/// What runs on a node that is ready.
struct Opened {
    servers: listeners::Servers,
    addresses: Addresses,
    events: events::Events,
}

/// Starts the tasks and the listeners; from then on the node is ready.
async fn open(
    sockets: listeners::Sockets,
    shared: &Shared,
    config: &Config,
    options: &Options,
    orphans: OrphanedConnections,
) -> Result<Opened, Error> {
    start_tasks(shared, config, orphans);
    let served = listeners::serve(sockets, shared.clone(), config, options);
    let (servers, addresses) = or_close(served, &shared.plans).await?;
    // After the listeners, which provide the certificates of domain names.
    tasks::spawn_local(shared.problems.clone().upkeep());
    shared.service.begin();
    let events = events::Events::start(shared);
    shared.cluster.handlers_registered();
    Ok(Opened { servers, addresses, events })
}

/// Starts the work that no request asks for.
fn start_tasks(shared: &Shared, config: &Config, orphans: OrphanedConnections) {
    tasks::spawn_local(orphans.run(shared.execute()));
    tasks::spawn_local(shared.resumable.clone().run(shared.execute()));
    tasks::spawn_local(shared.figures.clone().upkeep());
    tasks::spawn_local(Arc::clone(&shared.stacks).run(shared.cluster.clone()));
    tasks::spawn_local(turnpike_apply::complete_on_leader(shared.control.clone()));
    functions::tell(&shared.cluster, shared.reach.lambda.functions());
    alarms::start(shared, config.destinations.clone());
    audit::start(shared, config);
    let sales = turnpike_sales::Sales::new(shared.control.catalog.clone(), shared.clock.clone());
    tasks::spawn_local(sales.run(config.destinations.clone()));
}

/// Claims what a process has only once: the metrics recorder, and the ports with the admin address.
fn claim(
    config: &Config,
    options: &Options,
) -> Result<(Recorder, listeners::Sockets, std::net::SocketAddr), Error> {
    let (recorder, ports) = (Recorder::install()?, listeners::bind(config, options)?);
    let admin = ports.admin_address()?;
    Ok((recorder, ports, admin))
}

/// Whose APIs these are.
fn owner(config: &Config, options: &Options, sockets: &listeners::Sockets) -> Arc<Owner> {
    Arc::new(Owner {
        account: config.account.clone(),
        region: config.region.clone(),
        private_networks: config.private_networks.clone(),
        nodes: config.destinations.clone(),
        admits_integrations: config.integrations_reach_private_apis,
        public_site: config.public_url.as_ref().and_then(public_site),
        names: Some(Box::new(names::Names::new(config, sockets.tls.as_deref()))),
        caps: options.caps,
    })
}

fn public_site(url: &PublicUrl) -> Option<PublicSite> {
    let text = url.to_string().replacen("{api}.", "", 1);
    let (origin, path) = Origin::parse(&text)?;
    Some(PublicSite { origin, is_by_api: url.domain_of_apis().is_some(), path: path.to_owned() })
}

/// Whether this node takes part, which other nodes may ask for and decide. They ask for its clock
/// too.
fn service(config: &Config, cluster: &Cluster, connections: &Registry, clock: &Clock) -> Service {
    let service = Service::new(cluster.clone(), connections.clone(), config.websocket_drain);
    drains::obey(cluster, &service);
    clocks::tell(cluster, clock);
    service
}

/// The control plane, without its services.
fn control(
    catalog: Catalog,
    clock: &Clock,
    iam: Iam,
    reach: &Reach,
    plane: &DataPlane,
    settings: Settings,
) -> Control {
    let clients = (reach.aws.clone(), reach.issuers.clone());
    Control::new(catalog, clock.clone(), iam, clients, plane.telemetry.audit.clone(), settings)
}

/// The control plane's settings.
fn settings(
    config: &Config,
    options: &Options,
    root: &Root,
    sockets: &listeners::Sockets,
) -> Result<Settings, Error> {
    let (gateway_port, edge_port) = sockets.ports()?;
    let s3_url = options.s3_url.as_ref().or(config.public_url.as_ref());
    Ok(Settings {
        account: config.account.clone(),
        region: config.region.clone(),
        follows_regions: config.follows_regions,
        authentication: root.authentication(config),
        gateway_port,
        edge_port,
        public_url: config.public_url.clone(),
        local_authority: options.local_authority.clone(),
        forwards: config.aws_endpoint.is_some(),
        keeps_buckets: options.keeps_buckets,
        shares_emulator: options.shares_emulator,
        s3_url: s3_url
            .filter(|url| config.aws_endpoint.is_some() && url.host_for_s3().is_some())
            .cloned(),
        longest_integration: config.longest_integration,
        body_memory: config.control_bodies,
        settle_within: config.settle_within,
        aws_callers: config.aws_callers.clone(),
        runs_functions: config.functions.is_some(),
        has_authority: config.authority.is_some(),
    })
}
