//! Startup of the data plane: the components that follow the catalog, and the clients of backends.

use std::sync::Arc;

use actix::{Actor, Arbiter};
use turnpike_cluster::Cluster;

use turnpike_aws::client::issuers::Issuers;
use turnpike_catalog::{Catalog, ChangeListener};
use turnpike_control::{PublicUrl, Settings};
use turnpike_functions::{ArnScope, Functions, Settings as FunctionSettings};
use turnpike_http::client::Upstream;
use turnpike_http::client::pool::Pools;
use turnpike_iam::Iam;
use turnpike_observe::clock::Clock;
use turnpike_observe::recorder::Recorder;
use turnpike_rollouts::{Conductor, Rollouts};
use turnpike_traffic::balancers::Balancers;
use turnpike_traffic::execute::{BodyMemory, Monitor, Owner, Reach};
use turnpike_traffic::integration::ClusterServices;
use turnpike_traffic::integration::lambda::{Lambda, Roles};
use turnpike_traffic::stage::{Directory, StageParts, Throttles, WebAcls};
use turnpike_traffic::usage::{PlanRegistry, Settings as UsageSettings, exchange_rule_counts};
use turnpike_traffic::websocket::{
    ConnectionLimiter, ConnectionRouter, DisconnectCoordinator, FailureDetector, Management,
    OrphanedConnections, Registry, Resumable,
};
use turnpike_waf::{Activity, Geo};

use super::figures::Figures;
use super::listeners::Sockets;
use super::memory::Budgets;
use super::shutdown::Signals;
use super::telemetry::Telemetry;
use super::{Backends, Config, Error, Options, backends, request_traces, service_proxy, stages};
use turnpike_observe::tasks;

/// Maximum number of threads that compile stages.
const MAX_COMPILING: usize = 4;

/// What follows the catalog and serves what it says.
pub(super) struct DataPlane {
    pub(super) directory: Directory,
    pub(super) portals: turnpike_portal::Directory,
    pub(super) stages: Vec<Arbiter>,
    pub(super) tls: Upstream,
    pub(super) balancers: Balancers,
    pub(super) plans: PlanRegistry,
    pub(super) throttles: Throttles,
    pub(super) waf: Activity,
    web_acls: WebAcls,
    pub(super) rollouts: Rollouts,
    pub(super) connections: Registry,
    detector: FailureDetector,
    pub(super) resumable: Resumable,
    pub(super) disconnects: DisconnectCoordinator,
    pub(super) orphans: OrphanedConnections,
    pub(super) telemetry: Telemetry,
    /// Signals are caught before the plans take their allowances, which only a clean stop gives up.
    pub(super) signals: Signals,
}

impl DataPlane {
    /// Returns when all stages are served that there are.
    pub(super) async fn start(
        (config, options, geo): (&Config, &Options, Arc<Geo>),
        sockets: &Sockets,
        catalog: &Catalog,
        clock: &Clock,
        iam: &Iam,
        recorder: &Recorder,
    ) -> Result<Self, Error> {
        let cluster = catalog.cluster();
        let ((directory, portals), stages) = (directories(config, catalog), compilers(config));
        let tls = Upstream::of_this_machine()?;
        let telemetry = Telemetry::start(config, cluster, catalog, clock, &tls, recorder);
        let signals = Signals::listen();
        let plans = plans(config, catalog, clock, &stages).await;
        let connections = Registry::default();
        let detector = FailureDetector::start(catalog.clone(), cluster.clone());
        let (disconnects, orphans) =
            DisconnectCoordinator::start(catalog.clone(), detector.clone(), connections.clone());
        let limits = (&config.connections, options.websocket_resume, &sockets.memory.callers);
        let resumable =
            Resumable::start((catalog, clock), (&detector, &connections, &directory), limits);
        let rollouts = rollouts(config, catalog, clock, &directory);
        let balancers = balancers(config, catalog, clock, &tls);
        backends::serve(cluster, &balancers);
        let listeners: Vec<Box<dyn ChangeListener>> = vec![
            Box::new(portals.clone()),
            Box::new(balancers.clone()),
            Box::new(plans.clone()),
            Box::new(disconnects.clone()),
            Box::new(resumable.clone()),
            Box::new(rollouts.clone()),
            Box::new(iam.clone()),
            Box::new(telemetry.sampler.clone()),
        ];
        let (throttles, waf) = (Throttles::start(catalog), Activity { geo, ..Activity::default() });
        exchange_rule_counts(&waf.rates, cluster, clock);
        let web_acls = WebAcls::new(waf.clone());
        let parts = StageParts::new(&throttles, &web_acls, &balancers);
        stages::wait_until_served(catalog, &directory, &tls, &stages, parts, listeners).await;
        Conductor::new(rollouts.clone()).start();
        Ok(Self {
            directory,
            portals,
            stages,
            tls,
            balancers,
            plans,
            throttles,
            waf,
            web_acls,
            rollouts,
            connections,
            detector,
            resumable,
            disconnects,
            orphans,
            telemetry,
            signals,
        })
    }

    /// Where the records of requests go. Other nodes can query the traces and failures.
    pub(super) fn monitor(&self, cluster: &Cluster, clock: &Clock) -> Monitor {
        self.telemetry.monitor(request_traces::serve(cluster, clock, &self.directory), clock)
    }

    /// The node's metrics.
    pub(super) fn figures(
        &self,
        recorder: Recorder,
        memory: &Budgets,
        catalog: &Catalog,
        clock: &Clock,
    ) -> Figures {
        Figures {
            recorder,
            memory: memory.clone(),
            cluster: catalog.cluster().clone(),
            catalog: catalog.clone(),
            clock: clock.clone(),
            directory: self.directory.clone(),
            connections: self.connections.clone(),
            balancers: self.balancers.clone(),
            web_acls: self.web_acls.clone(),
        }
    }

    /// Limits new WebSocket connections.
    pub(super) fn connection_limiter(&self, config: &Config) -> ConnectionLimiter {
        ConnectionLimiter::new(&config.connections, &self.throttles)
    }

    /// Serves `@connections` calls.
    pub(super) fn management(&self, config: &Config, owner: &Arc<Owner>) -> Management {
        Management::new(
            self.directory.clone(),
            ConnectionRouter::start(
                self.detector.clone(),
                self.connections.clone(),
                self.resumable.clone(),
            ),
            !config.admin_auth,
            Arc::clone(owner),
            &config.connections,
        )
        .with_throttles(&self.throttles)
    }
}

/// The directories of APIs and of portals.
fn directories(config: &Config, catalog: &Catalog) -> (Directory, turnpike_portal::Directory) {
    let domain = config.public_url.as_ref().and_then(PublicUrl::domain_of_apis);
    (Directory::with_apis_below(domain), turnpike_portal::Directory::new(catalog.clone()))
}

/// The usage plans, whose actors run on these threads.
async fn plans(
    config: &Config,
    catalog: &Catalog,
    clock: &Clock,
    threads: &[Arbiter],
) -> PlanRegistry {
    PlanRegistry::start(UsageSettings {
        catalog: catalog.clone(),
        data: config.data.clone(),
        clock: clock.clone(),
        threads: threads.iter().map(Arbiter::handle).collect(),
    })
    .await
}

/// The threads that compile stages.
fn compilers(config: &Config) -> Vec<Arbiter> {
    (0..config.workers.clamp(1, MAX_COMPILING)).map(|_| Arbiter::new()).collect()
}

fn rollouts(config: &Config, catalog: &Catalog, clock: &Clock, directory: &Directory) -> Rollouts {
    let (count, destinations) = (stages::count(directory), config.destinations.clone());
    Rollouts::new(catalog.clone(), catalog.cluster().clone(), clock.clone(), count, destinations)
}

/// The pools of backends. Their health checks have a thread of their own, so that other work can't
/// make them time out.
fn balancers(config: &Config, catalog: &Catalog, clock: &Clock, tls: &Upstream) -> Balancers {
    let destinations = config.destinations.clone();
    let pools = Pools::new(Backends { destinations, ..config.backends.clone() });
    let balancers = Balancers::new(catalog.clone(), pools, clock.clone());
    let (checked, tls) = (balancers.clone(), Arc::clone(tls.plain()));
    Arbiter::new().spawn_fn(|| drop(tasks::spawn_local(checked.check_health(tls))));
    balancers
}

/// What integrations call: backends by HTTP, services of AWS, and functions, here or at AWS. The
/// service proxy is where functions find all services.
pub(super) fn reach(
    (config, control): (&Config, &Settings),
    catalog: &Catalog,
    clock: &Clock,
    DataPlane { tls, balancers, telemetry, directory, .. }: &DataPlane,
    iam: &Iam,
    sockets: &Sockets,
) -> Result<Reach, Error> {
    let aws = telemetry.aws.clone();
    aws.bridge_account(&config.account);
    if config.functions.is_some() || config.aws_endpoint.is_some() {
        tasks::spawn_local(aws.clone().report_accounts());
    }
    let scope = ArnScope { account: config.account.clone(), region: config.region.clone() };
    let start = |settings: FunctionSettings| {
        let credentials = sockets.start_proxy(|socket, local| {
            let node = service_proxy::Settings {
                aws: aws.clone(),
                iam: iam.clone(),
                catalog: catalog.clone(),
                directory: directory.clone(),
                local,
                region: config.region.clone(),
                credentials: settings.credentials,
                admin_auth: config.admin_auth,
                control: control.clone(),
            };
            service_proxy::start(socket, node)
        })?;
        Functions::start(catalog.clone(), clock.clone(), scope, settings, credentials)
            .map_err(Error::from)
    };
    let functions = telemetry.functions(config).map(start).transpose()?;
    let own = functions.map(|it| (it, Roles::new(iam.clone(), catalog.clone())));
    let lambda = Lambda::new(aws.clone(), own);
    let issuers =
        Issuers::new(clock.clone(), config.user_pools.clone(), config.destinations.clone())
            .with_endpoints(&aws);
    let memory = BodyMemory::new(sockets.memory.callers.clone());
    let (tls, balancers) = (Arc::clone(tls.plain()), balancers.clone());
    let cluster =
        Arc::new(ClusterServices::new(iam.clone(), catalog.clone(), sockets.admin_address()?));
    Ok(Reach { tls, balancers, aws, cluster, lambda, issuers, memory })
}
