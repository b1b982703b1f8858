//! The usage plans and API keys that are in use on one node, kept in step with the catalog.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use actix::{Actor, Addr, ArbiterHandle};
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::Instant;
use turnpike_cluster::Cluster;

use super::actor::{Close, Observe, Observed, PlanActor, Recall, Resume, Withdraw};
use super::cluster_store::ClusterStore;
use super::days::calendar::Calendar;
use super::days::open_day;
use super::handle::PlanHandle;
use super::inbox::PlanInbox;
use super::keys::key_access::{KeyAccess, PlanKey};
use super::keys::key_lookup::{Found, find};
use super::keys::last_use::{self, KeyUses, UseTracker};
use super::limits::Limits;
use super::peers;
use super::quota::leases::{MAX_RESERVES, revoke_tokens};
use super::quota::leftovers;
use super::quota::local_quota::LocalQuota;
use super::quota::usage_changes::CLOSE_TIMEOUT;
use turnpike_catalog::{Catalog, ChangeListener, QuotaBalance, keys};
use turnpike_model::id::{ApiId, ApiKeyId, StageName, UsagePlanId};
use turnpike_model::rest::{HolderValue, UsagePlan};
use turnpike_observe::clock::Clock;
use turnpike_observe::job_failed;
use turnpike_observe::metrics;

/// Interval between looks at which members are live.
const REFRESH_INTERVAL: Duration = Duration::from_millis(250);
/// Interval between comparisons of clocks. They are compared with each refresh until a majority has
/// answered, and while this node's calendar says another day than is open.
const CLOCK_INTERVAL: Duration = Duration::from_secs(10);
/// Time that a withdrawal or a usage report waits for a key's commits.
const COMMIT_TIMEOUT: Duration = Duration::from_millis(500);
/// Time after which a recall is answered although its tokens are still on their way. The node that
/// asks waits longer, and then asks again.
const RECALL_TIMEOUT: Duration = Duration::from_millis(250);
/// Time that a node that stops has for each key, in addition to [`CLOSE_TIMEOUT`].
const CLOSE_PER_KEY: Duration = Duration::from_micros(150);
/// Interval between checks of a key's commits.
const COMMIT_POLL: Duration = Duration::from_millis(10);

/// The usage plans and API keys that are in use on this node. Cheap to clone.
#[derive(Clone)]
pub struct PlanRegistry {
    shared: Arc<Shared>,
}

/// What a registry needs.
pub struct Settings {
    /// Holds keys, plans and usage.
    pub catalog: Catalog,
    /// Reaches the other nodes.
    pub cluster: Cluster,
    /// Tells the time.
    pub clock: Clock,
    /// Threads for the plans' actors; at least one.
    pub threads: Vec<ArbiterHandle>,
}

struct Shared {
    store: Arc<ClusterStore>,
    threads: Vec<ArbiterHandle>,
    /// Number of changes of keys and plans that this node has seen.
    changes: AtomicU64,
    plans: Mutex<HashMap<UsagePlanId, ActivePlan>>,
    /// The account key of each linked key that was granted access since its last change.
    links: Mutex<HashMap<ApiKeyId, ApiKeyId>>,
    uses: Arc<KeyUses>,
    /// The file for [`leftovers`].
    file: OnceLock<PathBuf>,
}

/// A plan that is in use.
struct ActivePlan {
    handle: PlanHandle,
    keys: HashMap<ApiKeyId, Arc<PlanKey>>,
}

impl ActivePlan {
    /// Revokes everything that follows from the plan as it was: access has to be looked up again,
    /// and tokens are given back.
    fn revoke(&self) {
        self.keys.values().for_each(|key| key.revoke_access());
        let returned = self.keys.values().filter_map(|key| revoke_tokens(&key.quota)).collect();
        self.handle.plan_changed(returned);
    }
}

impl PlanRegistry {
    /// Starts with no keys or plans in use. Must be called in an actix arbiter.
    pub fn start(settings: Settings) -> Self {
        let Settings { catalog, cluster, clock, threads } = settings;
        let store = Arc::new(ClusterStore::new(catalog, cluster, Calendar::new(clock)));
        let changes = AtomicU64::new(0);
        let (plans, links) = (Mutex::default(), Mutex::default());
        let uses = Arc::default();
        actix_web::rt::spawn(last_use::record(Arc::downgrade(&uses), store.catalog.clone()));
        let shared =
            Arc::new(Shared { store, threads, changes, plans, links, uses, file: OnceLock::new() });
        let registry = Self { shared };
        registry.answer_others();
        actix_web::rt::spawn(refresh(Arc::downgrade(&registry.shared)));
        registry
    }

    /// Sets the file in which [`close`](Self::close) saves the tokens that it could not return, and
    /// returns the tokens that the file has now. Without a majority, that continues in the background.
    pub async fn with_file(self, file: PathBuf) -> Self {
        let file = self.shared.file.get_or_init(|| file).clone();
        if let Some(all) = leftovers::load(&file) {
            let (store, within) =
                (Arc::downgrade(&self.shared.store), self.time_to_return(all.len()));
            let returning = actix_web::rt::spawn(leftovers::return_saved(store, file, all));
            // The node serves nothing during this wait.
            if self.shared.store.cluster.health().has_majority {
                tracing::info!("waiting for the return of unused quota tokens");
                let _ = tokio::time::timeout(within, returning).await;
            }
        }
        self
    }

    fn time_to_return(&self, keys: usize) -> Duration {
        CLOSE_TIMEOUT
            + CLOSE_PER_KEY * keys.min(MAX_RESERVES) as u32
            + self.shared.store.cluster.allowance()
    }

    /// The catalog and the cluster.
    pub(crate) fn store(&self) -> &ClusterStore {
        &self.shared.store
    }

    fn answer_others(&self) {
        let ClusterStore { catalog, cluster, calendar, .. } = &*self.shared.store;
        let registry = self.clone();
        peers::answer(cluster, calendar, move |plan, key| {
            let registry = registry.clone();
            async move { registry.give_back(&plan, key).await }
        });
        let registry = self.clone();
        catalog.on_balance_request_async(move |plan, keys| {
            let registry = registry.clone();
            async move { registry.held(&plan, &keys).await }
        });
        let registry = self.clone();
        catalog.on_return_request(move |plan, key| {
            let registry = registry.clone();
            async move { registry.withdraw(plan, key).await }
        });
        let registry = self.clone();
        catalog.on_resume_request(move |plan, key| {
            // If the mailbox is full, the pause ends by its timeout.
            let _ = registry.shared.actor(&plan).map(|actor| actor.try_send(Resume(key)));
        });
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
        let Some(Found { key, linked, plan, is_of_customer }) =
            find(&self.shared.store, value, api, stage)?
        else {
            return Ok(None);
        };
        let link = linked.as_ref().map(|linked| (linked.id.clone(), key.clone()));
        let tracker = is_of_customer.then(|| UseTracker::new(&self.shared.uses));
        let access =
            self.plan_key(key, plan).grant(HolderValue::shown(value), linked, tracker, api, stage);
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

    /// A key in its plan as the plan is now. Both come into use with this if they were not.
    fn plan_key(&self, key: ApiKeyId, plan: UsagePlan) -> Arc<PlanKey> {
        let mut plans = self.shared.plans.lock();
        let count = plans.len();
        let active =
            plans.entry(plan.id.clone()).or_insert_with(|| self.shared.activate(&plan.id, count));
        if let Some(known) = active.keys.get(&key) {
            if known.quota.limits.load().plan != plan {
                known.quota.limits.store(Arc::new(Limits::new(plan)));
            }
            return Arc::clone(known);
        }
        // All keys of a plan share its limits, as long as the plan has not changed.
        let limits = active.keys.values().next().map(|other| other.quota.limits.load_full());
        let limits = limits
            .filter(|limits| limits.plan == plan)
            .unwrap_or_else(|| Arc::new(Limits::new(plan)));
        let store = &self.shared.store;
        let added = Arc::new(PlanKey::new(
            LocalQuota::new(key.clone(), limits),
            active.handle.clone(),
            Arc::clone(&store.calendar),
            store.limiter.clone(),
            store.catalog.clone(),
        ));
        active.keys.insert(key, Arc::clone(&added));
        active.handle.add_key(&added.quota);
        added
    }

    /// The unspent tokens and the unrecorded requests of these keys on this node. Each key is read
    /// while none of its commits is in flight, unless the timeout expires first.
    async fn held(&self, plan: &UsagePlanId, keys: &[ApiKeyId]) -> Vec<QuotaBalance> {
        let mut waiting: Vec<Arc<LocalQuota>> = match self.shared.plans.lock().get(plan) {
            Some(plan) => {
                keys.iter().filter_map(|key| Some(Arc::clone(&plan.keys.get(key)?.quota))).collect()
            }
            None => Vec::new(),
        };
        let deadline = Instant::now() + COMMIT_TIMEOUT + self.shared.store.cluster.allowance();
        let mut all = Vec::new();
        loop {
            let is_last = Instant::now() >= deadline;
            waiting.retain(|quota| {
                let (balances, is_settled) = quota.settlement.observe(|| quota.balances());
                if is_settled || is_last {
                    all.extend(balances);
                }
                !is_settled
            });
            if waiting.is_empty() || is_last {
                let unsettled = |key| QuotaBalance { key, day: 0, unspent: 0, uncounted: 0 };
                all.extend(waiting.iter().map(|quota| unsettled(quota.key.to_string())));
                return all;
            }
            tokio::time::sleep(COMMIT_POLL).await;
        }
    }

    /// Gives back the tokens of a key that can be spared. Returns whether there were any.
    async fn give_back(&self, plan: &UsagePlanId, key: ApiKeyId) -> bool {
        let quota = |plan: &ActivePlan| Some(Arc::clone(&plan.keys.get(&key)?.quota));
        let quota = self.shared.plans.lock().get(plan).and_then(quota);
        let Some((actor, quota)) = self.shared.actor(plan).zip(quota) else { return false };
        let deadline = Instant::now() + RECALL_TIMEOUT + self.shared.store.cluster.allowance();
        let is_returning = actor.send(Recall(key)).await.unwrap_or(false);
        while is_returning && !quota.returning.is_empty() && Instant::now() < deadline {
            tokio::time::sleep(COMMIT_POLL).await;
        }
        is_returning
    }

    /// Gives back all tokens of a key. Returns whether that succeeded in time.
    async fn withdraw(&self, plan: UsagePlanId, key: ApiKeyId) -> bool {
        // Without an actor the plan is not in use here, so there are no tokens.
        let Some(actor) = self.shared.actor(&plan) else { return true };
        let deadline = Instant::now() + COMMIT_TIMEOUT + self.shared.store.cluster.allowance();
        while Instant::now() < deadline {
            if actor.send(Withdraw(key.clone())).await.unwrap_or(true) {
                return true;
            }
            tokio::time::sleep(COMMIT_POLL).await;
        }
        false
    }

    /// The state of every plan's actor.
    pub async fn observe(&self) -> Vec<Observed> {
        let mut all = Vec::new();
        for actor in self.shared.actors() {
            all.extend(actor.send(Observe).await);
        }
        all
    }

    /// Gives back all tokens, as far as that is possible within a few seconds. Requests that come
    /// later find none. Returns whether this node has nothing left to record.
    pub async fn close(&self) -> bool {
        let closing =
            self.shared.actors().into_iter().map(|actor| async move { actor.send(Close).await });
        let closing = join_all(closing.collect::<Vec<_>>());
        let keys: usize = self.shared.plans.lock().values().map(|plan| plan.keys.len()).sum();
        let within = self.time_to_return(keys);
        let closed = tokio::time::timeout(within, closing).await;
        if closed.is_err() {
            tracing::warn!("failed to return all unused quota tokens within {within:?}");
        }
        self.shared.save_leftovers();
        let has_leftovers = self.shared.file.get().is_some_and(|file| file.exists());
        // A deleted plan's actor has stopped, and has nothing to record.
        !has_leftovers && closed.is_ok_and(|plans| plans.into_iter().all(|it| it.unwrap_or(true)))
    }
}

impl ChangeListener for PlanRegistry {
    fn changed(&self, key: &str) {
        self.shared.changed(key);
    }

    fn reload(&self) {
        self.shared.changes.fetch_add(1, Ordering::AcqRel);
        self.shared.links.lock().clear();
        self.shared.store.refresh_open_day();
        for plan in self.shared.plans.lock().values() {
            plan.revoke();
            plan.keys.values().for_each(|key| key.set_gone(!key.is_member()));
        }
    }
}

impl Shared {
    /// Starts the actor of a plan that comes into use, on the next thread in turn.
    fn activate(self: &Arc<Self>, id: &UsagePlanId, count: usize) -> ActivePlan {
        let inbox = Arc::<PlanInbox>::default();
        let (shared, plan) = (Arc::downgrade(self), id.clone());
        let forget =
            move |key: &ApiKeyId| shared.upgrade().is_some_and(|shared| shared.forget(&plan, key));
        let store = Arc::downgrade(&self.store);
        let actor = PlanActor::new(store, id.clone(), Arc::clone(&inbox), forget);
        let thread = &self.threads[count % self.threads.len()];
        let actor = PlanActor::start_in_arbiter(thread, |_| actor);
        ActivePlan { handle: PlanHandle { actor, inbox }, keys: HashMap::new() }
    }

    fn save_leftovers(&self) {
        let mut all = Vec::new();
        for (id, plan) in &*self.plans.lock() {
            all.extend(
                plan.keys.values().flat_map(|it| leftovers::take(&*self.store, id, &it.quota)),
            );
        }
        let Some(file) = self.file.get().filter(|_| !all.is_empty()) else { return };
        match leftovers::save(file, &all) {
            Ok(()) => {
                tracing::info!(keys = all.len(), "the next start will return unused quota tokens")
            }
            Err(error) => {
                tracing::warn!(%error, ?file, "failed to save unused quota tokens; they count as requests")
            }
        }
    }

    fn actor(&self, plan: &UsagePlanId) -> Option<Addr<PlanActor>> {
        self.plans.lock().get(plan).map(|plan| plan.handle.actor.clone())
    }

    fn actors(&self) -> Vec<Addr<PlanActor>> {
        self.plans.lock().values().map(|plan| plan.handle.actor.clone()).collect()
    }

    /// Removes a key, unless a request or a worker's cache still uses it. Returns whether it did.
    fn forget(&self, plan: &UsagePlanId, key: &ApiKeyId) -> bool {
        let mut plans = self.plans.lock();
        let Some(plan) = plans.get_mut(plan) else { return true };
        if let Some(known) = plan.keys.get(key) {
            known.revoke_access();
            if Arc::strong_count(known) > 1 {
                return false;
            }
        }
        plan.keys.remove(key);
        true
    }

    fn changed(&self, key: &str) {
        if key == keys::open_day().as_str() {
            self.store.refresh_open_day();
        } else if let Some((plan, key)) = keys::parse_usage(key) {
            let plans = self.plans.lock();
            if let Some(known) = plans.get(&plan).and_then(|plan| plan.keys.get(&key)) {
                known.quota.reopen();
            }
        } else if let Some(key) = keys::parse_api_key(key).or_else(|| keys::parse_api_key_link(key))
        {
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
            let Some(known) = plan.keys.get(key) else { return };
            known.revoke_access();
            // A key that returns to the plan may have used these tokens' share in another one.
            plan.handle.plan_changed(Vec::from_iter(revoke_tokens(&known.quota)));
            return known.set_gone(!known.is_member());
        }
        plan.revoke();
        let exists = self.store.catalog.read(|documents| documents.exists(&keys::usage_plan(id)));
        if let Some(deleted) = (!exists).then(|| plans.remove(id)).flatten() {
            deleted.keys.values().for_each(|key| key.set_gone(true));
            deleted.handle.plan_deleted();
        }
    }
}

/// Keeps what is known of clocks and members up to date.
///
/// Clocks are compared once a quota has been in use anywhere, on all nodes: even a node that serves
/// no requests with quotas for days has a say in which day it is.
async fn refresh(shared: Weak<Shared>) {
    let mut compared: Option<Instant> = None;
    while let Some(shared) = shared.upgrade() {
        let store = &shared.store;
        store.limiter.refresh();
        store.refresh_open_day();
        let calendar = &store.calendar;
        let is_due =
            compared.is_none_or(|last| last.elapsed() >= CLOCK_INTERVAL) || calendar.is_doubtful();
        let is_used = calendar.open_day() != 0 || !shared.plans.lock().is_empty();
        if is_due && is_used {
            match open_day::agree(&**store, calendar).await {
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
        drop(shared);
        tokio::time::sleep(REFRESH_INTERVAL).await;
    }
}
