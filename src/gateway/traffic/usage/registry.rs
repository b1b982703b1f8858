//! The usage plans and API keys that are in use on one node, kept in step with the catalog.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use actix::{Actor, Addr, Arbiter, ArbiterHandle};
use actix_web::rt::spawn;
use foldhash::HashMap;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout};
use turnpike_cluster::NodeId;

use super::actor::{Observe, Observed, PlanActor};
use super::cluster_host::{ClusterHost, ClusterLedger, PrepareRemoval};
use super::days::calendar::Calendar;
use super::days::open_day;
use super::host::{Host, has_plans};
use super::keys::key_access::{KeyAccess, PlanKey, PresentedKey};
use super::keys::key_lookup::{Found, find};
use super::keys::last_use::{self, KeyUses, UseTracker};
use super::limits::Limits;
use super::peers;
use super::quota::journal::JournalFile;
use turnpike_catalog::migrations::quota_tokens::SavedTokens;
use turnpike_catalog::{Catalog, ChangeListener, EncodedDocument, keys};
use turnpike_model::id::{ApiId, ApiKeyId, StageName, UsagePlanId};
use turnpike_model::rest::{HolderValue, UsagePlan};
use turnpike_observe::clock::Clock;
use turnpike_observe::job_failed;
use turnpike_observe::metrics;
use turnpike_observe::tasks::next_turn;

/// Interval between looks at which members are live.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);
/// Interval between comparisons of clocks. They are compared with each refresh until a majority has
/// answered, and while this node's calendar says another day than is open.
const CLOCK_INTERVAL: Duration = Duration::from_secs(10);
/// Time that a starting node waits for the current day, and for the return of [`SavedTokens`].
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay before another attempt to return [`SavedTokens`].
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Time that a removal waits for the member's counts, on a local network.
const REMOVAL_WAIT: Duration = Duration::from_secs(5);

/// The usage plans and API keys that are in use on this node. Cheap to clone.
#[derive(Clone)]
pub struct PlanRegistry {
    shared: Arc<Shared>,
}

/// What a registry needs.
pub struct Settings {
    /// Holds keys, plans and usage.
    pub catalog: Catalog,
    /// The node's data directory.
    pub data: PathBuf,
    /// Tells the time.
    pub clock: Clock,
    /// Threads for the plans' actors; at least one.
    pub threads: Vec<ArbiterHandle>,
}

struct Shared {
    ledger: Arc<ClusterLedger>,
    /// The thread of the reports. On the leader, all nodes depend on it, so it compiles no stages.
    reporting: ArbiterHandle,
    threads: Vec<ArbiterHandle>,
    /// Number of changes of keys and plans that this node has seen.
    changes: AtomicU64,
    plans: Mutex<HashMap<UsagePlanId, ActivePlan>>,
    /// The account key of each linked key that was granted access since its last change.
    links: Mutex<HashMap<ApiKeyId, ApiKeyId>>,
    uses: Arc<KeyUses>,
}

/// A plan that is in use.
struct ActivePlan {
    actor: Addr<PlanActor>,
    /// The plan's revision and the limits that its keys share, once one of them was looked up.
    limits: Option<(u64, Arc<Limits>)>,
    keys: HashMap<ApiKeyId, Arc<PlanKey>>,
}

type KeyInPlan = (Arc<PlanKey>, Arc<Limits>);

impl PlanRegistry {
    /// Continues from the journal of the last process. With a majority, this returns when the node has
    /// its allowances. Must be called in an actix arbiter.
    pub async fn start(settings: Settings) -> Self {
        let Settings { catalog, data, clock, threads } = settings;
        let (changes, plans, links, uses) = Default::default();
        spawn(last_use::record(Arc::downgrade(&uses), catalog.clone()));
        let (journal, recovered) = JournalFile::open(data.join("usage-journal"));
        let (host, calendar) = (ClusterHost::new(catalog), Calendar::new(clock));
        let ledger = Arc::new(ClusterLedger::new(host, calendar, journal, &recovered));
        peers::respond(&ledger);
        let (reporting, own) = (Arbiter::new().handle(), Arc::clone(&ledger));
        reporting.spawn_fn(|| drop(spawn(async move { own.run().await })));
        let returning = SavedTokens::load(&data)
            .map(|saved| spawn(return_tokens(saved, ledger.host.catalog.clone())));
        let shared = Arc::new(Shared { ledger, reporting, threads, changes, plans, links, uses });
        spawn(refresh(Arc::downgrade(&shared)));
        let ledger = &shared.ledger;
        if ledger.host.members().leader.is_some() && ledger.host.read(has_plans) {
            let _ = timeout(START_TIMEOUT, open_day::agree(&ledger.host, &ledger.calendar)).await;
            if let Some(returning) = returning {
                tracing::info!("waiting for the return of unused quota tokens");
                let _ = timeout(START_TIMEOUT, returning).await;
            }
            ledger.changed(None);
            ledger.ready().await;
        }
        spawn(compare_clocks(Arc::downgrade(ledger)));
        Self { shared }
    }

    pub(super) fn ledger(&self) -> &ClusterLedger {
        &self.shared.ledger
    }

    /// What the key with this value may do at a stage. None if no such key is enabled, or none of
    /// its plans includes the stage.
    pub fn look_up(
        &self,
        value: &str,
        api: &ApiId,
        stage: &StageName,
    ) -> Result<Option<Arc<KeyAccess>>, turnpike_catalog::Error> {
        let before = self.shared.changes.load(Ordering::Acquire);
        let Some(Found { key, linked, plans, is_of_customer, customer, expires }) =
            find(&self.shared.ledger, value)?
        else {
            return Ok(None);
        };
        let Some((plan_key, limits)) = self.plan_key(&key, plans, api, stage)? else {
            return Ok(None);
        };
        let link = linked.clone().map(|linked| (linked, key));
        let tracker = is_of_customer.then(|| UseTracker::new(&self.shared.uses));
        let key =
            PresentedKey { value: HolderValue::shown(value), customer, linked, expires, tracker };
        let access = plan_key.grant(limits, key, api, stage);
        // The link is noted after the grant, so a change that removes the note revokes the access.
        if let Some((linked, account)) = link {
            self.shared.links.lock().insert(linked, account);
        }
        // The access may miss a change that was made meanwhile, so it is for this request alone.
        if self.shared.changes.load(Ordering::Acquire) != before {
            access.revoke();
        }
        Ok(Some(access))
    }

    /// A key in the one of its plans that includes a stage. Both come into use if they were not.
    fn plan_key(
        &self,
        key: &ApiKeyId,
        joined: Vec<(UsagePlanId, EncodedDocument<UsagePlan>)>,
        api: &ApiId,
        stage: &StageName,
    ) -> Result<Option<KeyInPlan>, turnpike_catalog::Error> {
        let includes_stage = |plan: &UsagePlan| {
            plan.api_stages.iter().any(|one| one.api == *api && one.stage == *stage)
        };
        for (id, stored) in joined {
            let known = self.shared.plans.lock().get(&id).and_then(|plan| plan.limits.clone());
            let limits = match known.filter(|(revision, _)| *revision == stored.revision()) {
                Some((_, limits)) => includes_stage(&limits.plan).then_some(limits),
                None => Some(stored.read()?).filter(includes_stage).map(Limits::new).map(Arc::new),
            };
            let Some(limits) = limits else { continue };
            let mut plans = self.shared.plans.lock();
            let active = self.shared.activate(&mut plans, id);
            active.limits = Some((stored.revision(), Arc::clone(&limits)));
            let key = active.keys.entry(key.clone()).or_insert_with(|| {
                let ledger = Arc::clone(&self.shared.ledger);
                Arc::new(PlanKey::new(ledger, &limits.plan.id, key.clone()))
            });
            return Ok(Some((Arc::clone(key), limits)));
        }
        Ok(None)
    }

    /// The state of every plan's actor.
    pub async fn observe(&self) -> Vec<Observed> {
        let actors =
            Vec::from_iter(self.shared.plans.lock().values().map(|plan| plan.actor.clone()));
        let mut all = Vec::new();
        for actor in actors {
            all.extend(actor.send(Observe).await);
        }
        all
    }

    /// Has a running member report its counts and give up its allowances, which it cannot do after
    /// its removal. The member then rejects requests with a key until it stops.
    pub async fn prepare_removal(&self, member: NodeId) {
        let host = &self.shared.ledger.host;
        if host.read(has_plans) {
            let within = REMOVAL_WAIT + host.delay();
            host.catalog.cluster().ask_each(&[member], &PrepareRemoval, within).await;
        }
    }

    /// Reports all counts, as far as that is possible within a few seconds. Later requests are rejected.
    /// Returns whether this node has nothing left to report.
    pub async fn close(&self) -> bool {
        let has_reported = self.shared.ledger.close().await;
        self.shared.reporting.stop();
        if !has_reported {
            tracing::info!(
                "the cluster has not confirmed all usage; the next start will report it"
            );
        }
        has_reported
    }
}

impl ChangeListener for PlanRegistry {
    fn changed(&self, key: &str) {
        self.shared.ledger.changed(Some(key));
        self.shared.changed(key);
    }

    fn usage_changed(&self, key: &str) {
        self.shared.ledger.changed(Some(key));
    }

    fn reload(&self) {
        self.shared.changes.fetch_add(1, Ordering::AcqRel);
        self.shared.links.lock().clear();
        self.shared.ledger.changed(None);
        let plans = Vec::from_iter(self.shared.plans.lock().keys().cloned());
        plans.iter().for_each(|plan| self.shared.plan_changed(plan, None));
    }
}

impl Shared {
    /// Finds a plan. If it comes into use, its actor starts on the next thread in turn.
    fn activate<'a>(
        self: &Arc<Self>,
        plans: &'a mut HashMap<UsagePlanId, ActivePlan>,
        id: UsagePlanId,
    ) -> &'a mut ActivePlan {
        let thread = &self.threads[plans.len() % self.threads.len()];
        plans.entry(id).or_insert_with_key(|id| {
            let (shared, plan) = (Arc::downgrade(self), id.clone());
            let forget = move || shared.upgrade().iter().for_each(|it| it.forget_idle_keys(&plan));
            let actor = PlanActor {
                ledger: Arc::clone(&self.ledger),
                plan: id.clone(),
                forget_idle_keys: Box::new(forget),
                cut_off: Default::default(),
            };
            let actor = PlanActor::start_in_arbiter(thread, |_| actor);
            ActivePlan { actor, limits: None, keys: HashMap::default() }
        })
    }

    /// Removes a plan's idle keys, once no request and no worker's cache uses them.
    fn forget_idle_keys(&self, plan: &UsagePlanId) {
        let mut plans = self.plans.lock();
        let Some(plan) = plans.get_mut(plan) else { return };
        plan.keys.retain(|_, key| {
            let is_idle = key.is_idle();
            if is_idle {
                key.revoke_access();
            }
            !is_idle || Arc::strong_count(key) > 1
        });
    }

    fn changed(&self, key: &str) {
        if let Some(key) = keys::parse_api_key(key).or_else(|| keys::parse_api_key_link(key)) {
            self.changes.fetch_add(1, Ordering::AcqRel);
            let key = self.links.lock().remove(&key).unwrap_or(key);
            let plans = self.plans.lock();
            let known = plans.values().filter_map(|plan| plan.keys.get(&key));
            known.for_each(|key| key.revoke_access());
        } else if let Some((plan, key)) = keys::parse_usage_plan(key) {
            self.changes.fetch_add(1, Ordering::AcqRel);
            self.plan_changed(&plan, key.as_ref());
        }
    }

    /// Follows a change of a plan, or of whether a key belongs to it.
    fn plan_changed(&self, id: &UsagePlanId, key: Option<&ApiKeyId>) {
        let mut plans = self.plans.lock();
        let Some(plan) = plans.get(id) else { return };
        if let Some(key) = key {
            return plan.keys.get(key).iter().for_each(|key| key.revoke_access());
        }
        plan.keys.values().for_each(|key| key.revoke_access());
        if !self.ledger.host.read(|documents| documents.exists(&keys::usage_plan(id))) {
            plans.remove(id);
        }
    }
}

/// Returns saved tokens as soon as the cluster is available.
async fn return_tokens(saved: SavedTokens, catalog: Catalog) {
    while let Err(error) = saved.give_back(&catalog).await {
        job_failed!("quota-tokens", %error, "failed to return the quota tokens of the last stop");
        sleep(RETRY_DELAY).await;
    }
}

/// Follows the members. A plan in which this node has leases needs its actor even without requests.
async fn refresh(shared: Weak<Shared>) {
    while let Some(shared) = shared.upgrade() {
        shared.ledger.host.limiter.refresh();
        shared.ledger.tick();
        for plan in shared.ledger.plans_with_leases() {
            let mut plans = shared.plans.lock();
            if shared.ledger.host.read(|documents| documents.exists(&keys::usage_plan(&plan))) {
                shared.activate(&mut plans, plan);
            } else {
                shared.ledger.review(&plan);
            }
        }
        drop(shared);
        next_turn(REFRESH_INTERVAL).await;
    }
}

/// Compares clocks once a plan has existed, on all nodes: even a node that serves no requests with
/// quotas for days has a say in which day it is.
async fn compare_clocks(ledger: Weak<ClusterLedger>) {
    let mut compared: Option<Instant> = None;
    while let Some(ledger) = ledger.upgrade() {
        let (host, calendar) = (&ledger.host, &ledger.calendar);
        let is_due =
            compared.is_none_or(|last| last.elapsed() >= CLOCK_INTERVAL) || calendar.is_doubtful();
        if is_due && (calendar.open_day() != 0 || host.read(has_plans)) {
            match open_day::agree(host, calendar).await {
                Ok(None) => {}
                Ok(Some(ahead)) => {
                    metrics::record_clock(ahead);
                    compared = Some(Instant::now());
                }
                Err(error) => {
                    job_failed!(
                        "quota-day", %error,
                        "the cluster could not agree on the current quota day"
                    )
                }
            }
        }
        drop(ledger);
        next_turn(REFRESH_INTERVAL).await;
    }
}
