//! Metrics that are looked up rather than counted: those of the cluster, the store, the process and
//! the client certificates.

use std::convert::Infallible;
use std::time::Duration;

use actix_web::{HttpRequest, HttpResponse};
use futures_util::stream;
use rustix::process::{Resource, getrlimit};
use turnpike_catalog::{Catalog, keys};
use turnpike_cluster::{Cluster, MemberState, Metrics, Role, RosterEntry};

use super::memory::Budgets;
use super::{backend_metrics, client_certificates};
use turnpike_events::mapping::Mapping;
use turnpike_http::usage;
use turnpike_model::id::{ApiId, FunctionName, UsagePlanId};
use turnpike_observe::clock::Clock;
use turnpike_observe::recorder::{Format, Recorder, Subject};
use turnpike_observe::tasks::next_turn;
use turnpike_observe::{metrics, process};
use turnpike_rollouts::OpenRollout;
use turnpike_traffic::balancers::Balancers;
use turnpike_traffic::stage::{Directory, WebAcls};
use turnpike_traffic::websocket::Registry;

/// Interval between refreshes of figures that are looked up.
const REFRESH: Duration = Duration::from_secs(5);
/// Number of refreshes between removals of series, for a node whose metrics nobody collects.
const REFRESHES_PER_REMOVAL: u32 = 12;
/// Time for which a deployment is exported, in seconds. Prometheus keeps the older ones.
const DEPLOYMENT_SHOWN: i64 = 3600;

/// The node's metrics, and what they are about.
#[derive(Clone)]
pub(super) struct Figures {
    pub(super) recorder: Recorder,
    pub(super) cluster: Cluster,
    pub(super) catalog: Catalog,
    pub(super) clock: Clock,
    pub(super) directory: Directory,
    pub(super) connections: Registry,
    pub(super) balancers: Balancers,
    pub(super) web_acls: WebAcls,
    pub(super) memory: Budgets,
}

impl Figures {
    /// Keeps the figures fresh.
    pub(super) async fn upkeep(self) {
        loop {
            for _ in 0..REFRESHES_PER_REMOVAL {
                record(&self.cluster);
                record_certificates(&self.catalog);
                next_turn(REFRESH).await;
            }
            self.remove_deleted();
        }
    }

    /// The page that Prometheus collects.
    pub(super) fn page(&self, request: &HttpRequest, has_traces: bool) -> HttpResponse {
        let accept = request.headers().get("accept").and_then(|value| value.to_str().ok());
        let is_asked = accept.is_some_and(|types| types.contains("application/openmetrics-text"));
        // Prometheus asks by default, and without traces the format has nothing more to tell.
        let (format, kind) = match is_asked && has_traces {
            true => {
                (Format::OpenMetrics, "application/openmetrics-text; version=1.0.0; charset=utf-8")
            }
            false => (Format::Prometheus, "text/plain; version=0.0.4; charset=utf-8"),
        };
        process::record();
        record_node();
        self.record_names();
        self.record_deployments();
        self.record_down_members();
        self.memory.record_limits();
        self.recorder.set_info(metrics::WEB_ACL_UNENFORCED, self.web_acls.unenforced());
        metrics::gauge_of(metrics::CATALOG_MEMORY).set(self.catalog.memory() as f64);
        metrics::gauge_of(metrics::CATALOG_BUDGET).set(self.catalog.budget() as f64);
        self.directory.register_counters(&self.recorder);
        backend_metrics::record(&self.balancers, &self.directory);
        record(&self.cluster);
        let pieces = self.recorder.pieces(format, process::cpu_seconds());
        // Afterwards, so that the last counts are collected once more.
        self.remove_deleted();
        let pieces = pieces.map(|piece| Ok::<_, Infallible>(piece.into()));
        HttpResponse::Ok().content_type(kind).streaming(stream::iter(pieces))
    }

    /// The rollouts in progress.
    pub(super) fn open_rollouts(&self) -> Vec<OpenRollout> {
        let stages = self.directory.stages().into_iter().filter(|stage| stage.canary.is_some());
        stages.filter_map(|it| OpenRollout::of(&self.catalog, &it.api, &it.name)).collect()
    }

    /// Publishes the recent deployments and the rollouts in progress.
    fn record_deployments(&self) {
        let first = self.clock.seconds() - DEPLOYMENT_SHOWN;
        let recent = self.directory.stages().into_iter().filter_map(|stage| {
            let since = stage.latest_deployment.as_ref()?.since.filter(|time| *time >= first)?;
            Some((vec![stage.api.to_string(), stage.name.to_string()], since as f64))
        });
        self.recorder.set_all(metrics::STAGE_DEPLOYED, recent);
        let labels = |it: OpenRollout| {
            vec![it.api.to_string(), it.stage.to_string(), it.progress.as_str().to_owned()]
        };
        self.recorder.set_info(metrics::ROLLOUT_INFO, self.open_rollouts().into_iter().map(labels));
    }

    fn record_down_members(&self) {
        let labels = |member: &RosterEntry| {
            let address = self.cluster.address_of(member.id).unwrap_or_default();
            let kind = if member.is_voter { "voter" } else { "learner" };
            vec![member.id.to_string(), address, kind.into(), member.state.as_str().into()]
        };
        let roster = self.cluster.roster();
        let down = roster.members().iter().filter(|it| it.state != MemberState::Serving);
        self.recorder.set_info(metrics::MEMBER_DOWN, down.map(labels));
    }

    /// Publishes the current name of each API and usage plan.
    fn record_names(&self) {
        let (rest, others) = self.catalog.read(|documents| {
            let rest = documents.piece(&keys::rest_apis(), None, usize::MAX);
            (rest, documents.piece(&keys::apis(), None, usize::MAX))
        });
        let rest = rest.iter().filter_map(|api| api.read().ok()).map(|api| (api.id, api.name));
        let others = others.iter().filter_map(|api| api.read().ok()).map(|api| (api.id, api.name));
        let labels = |(id, name): (ApiId, String)| vec![id.to_string(), name];
        self.recorder.set_info(metrics::API_INFO, rest.chain(others).map(labels));
        let plans = self.catalog.pick_all(&keys::usage_plans());
        let plans = plans.iter().filter_map(|plan| plan.read().ok());
        self.recorder
            .set_info(metrics::PLAN_INFO, plans.map(|it| vec![it.id.to_string(), it.name]));
    }

    /// Removes the series of what was deleted some time ago.
    fn remove_deleted(&self) {
        self.connections.remove_stages(|api, stage| self.directory.find(api, stage).is_some());
        let (lag, health) = (lag(&self.cluster.metrics()), self.cluster.health());
        let backends = backend_metrics::record(&self.balancers, &self.directory);
        let exists = |subject: Subject<'_>| match subject {
            Subject::Method { .. } | Subject::Route { .. } | Subject::Stage { .. } => {
                self.directory.serves(subject)
            }
            Subject::Plan(id) => {
                let key = keys::usage_plan(&UsagePlanId::new(id));
                self.catalog.read(|documents| documents.exists(&key))
            }
            Subject::Function(name) => {
                let key = keys::function(&FunctionName::new(name));
                self.catalog.read(|documents| documents.exists(&key))
            }
            Subject::Mapping(uuid) => {
                let key = keys::event_sources::<Mapping>().key(uuid);
                self.catalog.read(|documents| documents.exists(&key))
            }
            Subject::Backend(pool, target) => {
                backends.contains(&(pool.to_owned(), target.map(str::to_owned)))
            }
            Subject::Node(id) => lag.iter().any(|(node, _)| node.to_string() == id),
            Subject::Peer(id) => health.round_trips.iter().any(|(node, _)| node.to_string() == id),
        };
        self.recorder.remove_deleted(self.clock.since_epoch(), exists);
    }
}

/// Publishes the release, the file limit, and the connections and bytes of callers.
fn record_node() {
    metrics::gauge_with_label(metrics::BUILD_INFO, env!("CARGO_PKG_VERSION").to_owned()).set(1.0);
    let limit = getrlimit(Resource::Nofile).current;
    metrics::gauge_of(metrics::MAX_FILES).set(limit.map_or(f64::INFINITY, |files| files as f64));
    let usage = usage::total();
    metrics::gauge_of(metrics::HTTP_CONNECTIONS).set(usage.connections as f64);
    metrics::counter_of(metrics::HTTP_RECEIVED).absolute(usage.received);
    metrics::counter_of(metrics::HTTP_SENT).absolute(usage.sent);
}

/// Shows the figures of the cluster as metrics.
pub(super) fn record(cluster: &Cluster) {
    let (figures, health) = (&cluster.metrics(), cluster.health());
    let set = |metric, value: u64| metrics::gauge_of(metric).set(value as f64);
    set(metrics::TERM, figures.term);
    set(metrics::COMMITTED, figures.committed);
    set(metrics::APPLIED, figures.applied);
    set(metrics::DOCUMENTS, figures.documents);
    set(metrics::DISK, figures.disk_bytes);
    set(metrics::FREE, figures.free_bytes);
    set(metrics::RESERVE, cluster.disk_space().1);
    set(metrics::HAS_LEADER, figures.has_leader.into());
    metrics::gauge_of(metrics::STALLED).set(health.stalled.unwrap_or_default().as_secs_f64());
    metrics::gauge_of(metrics::SYNC).set(health.sync.unwrap_or_default().as_secs_f64());
    for (node, time) in health.round_trips {
        metrics::gauge_with_label(metrics::ROUND_TRIP, node.to_string()).set(time.as_secs_f64());
    }
    let roster = cluster.roster();
    let stopped = roster.members().iter().filter(|member| member.state.is_stopped());
    let (voters, learners): (Vec<&RosterEntry>, _) = stopped.partition(|member| member.is_voter);
    for (kind, presence, stopped) in
        [("voter", figures.voters, voters), ("learner", figures.learners, learners)]
    {
        let set = |metric, count: usize| {
            metrics::gauge_with_label(metric, kind.to_owned()).set(count as f64);
        };
        set(metrics::MEMBERS, presence.members);
        set(metrics::LIVE_MEMBERS, presence.live);
        set(metrics::STOPPED_MEMBERS, stopped.len());
    }
    let role = role(figures);
    for name in ["leader", "follower", "candidate", "learner"] {
        let is = f64::from(u8::from(role == name));
        metrics::gauge_with_label(metrics::ROLE, name.to_owned()).set(is);
    }
    for (node, lag) in lag(figures) {
        metrics::gauge_with_label(metrics::LAG, node.to_string()).set(lag as f64);
    }
}

/// The entries that nodes are behind, as far as this one knows.
fn lag(figures: &Metrics) -> Vec<(u64, u64)> {
    let own = (figures.id, figures.last.saturating_sub(figures.applied));
    figures.lag.iter().copied().chain([own]).collect()
}

/// A node's role. Raft does not tell a leader that it is cut off from the majority, without which
/// it leads nobody.
fn role(figures: &Metrics) -> &'static str {
    match figures.role {
        Role::Leader if figures.has_leader => "leader",
        Role::Leader | Role::Candidate => "candidate",
        Role::Follower => "follower",
        Role::Learner => "learner",
    }
}

/// Shows when the first client certificate expires.
fn record_certificates(catalog: &Catalog) {
    let first = client_certificates::expiries(catalog).into_iter().map(|(_, time)| time).min();
    metrics::gauge_of(metrics::CERTIFICATE_EXPIRY).set(first.map_or(f64::INFINITY, |it| it as f64));
}
