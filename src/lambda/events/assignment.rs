//! Assigns each job to one live node that can run it.
//!
//! No node coordinates the others, because the leader may run no functions.
//! Each node derives the jobs from the catalog, and claims those without a live owner by a
//! conditional commit. A hash of the job and the node decides which node tries first, which spreads
//! the jobs. A claim is not renewed: the cluster's probes show whether its node is alive.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::{LocalBoxFuture, join_all};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

use crate::lease::{Claim, Lease};
use turnpike_catalog::{Catalog, Edit, Error, Stored, keys};
use turnpike_cluster::{MemberState, Watch, WatchError};
use turnpike_functions::Functions;
use turnpike_observe::job_failed;

/// Interval between checks of the owners, while there are jobs.
const TICK: Duration = Duration::from_secs(1);
/// Silence after which an owner is suspected.
const SILENCE: Duration = Duration::from_secs(5);
/// Time for which a node with a majority must suspect an owner before it takes over. A node that
/// was cut off itself needs this time to hear from the others again.
const SUSPICION: Duration = Duration::from_secs(5);
/// Maximum number of ticks for which a node leaves a job to nodes that rank before it.
const MAX_RANK: usize = 3;
/// Pause before a job that has returned by itself runs again.
const RESTART: Duration = Duration::from_secs(5);
/// Interval between searches for a runtime that this node lacks.
const RUNTIME_CHECK: Duration = Duration::from_secs(60);
/// Timeout for giving up the claims when the node stops.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// Work that exactly one node runs.
#[derive(Clone, Debug, PartialEq)]
pub struct Job {
    /// The name, which is unique among all kinds of work.
    pub name: String,
    /// A change of this number restarts the job.
    pub revision: u64,
    /// The runtime that the node must have. Without one, any node with functions qualifies.
    pub runtime: Option<String>,
}

/// A kind of job.
pub trait Work {
    /// Whether a change of this key may change the jobs.
    fn depends_on(&self, key: &str) -> bool;

    /// The jobs in this node's copy of the catalog.
    fn jobs(&self) -> Result<Vec<Job>, Error>;

    /// Runs a job until its lease is ending. The future is dropped if the claim is lost.
    fn run(&self, name: &str, lease: Lease) -> LocalBoxFuture<'static, ()>;
}

/// A job that this node runs.
struct Running {
    revision: u64,
    lease: Lease,
    task: JoinHandle<()>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Claims and runs the jobs of one node.
pub struct Assigner {
    catalog: Catalog,
    /// `None` on a node without functions, which only gives up the claims that name it.
    functions: Option<Functions>,
    work: Vec<Rc<dyn Work>>,
    /// The jobs with their kinds; `None` if they must be read again.
    jobs: Option<Rc<Jobs>>,
    running: HashMap<String, Running>,
    /// Since when each job has had no live owner.
    vacant: HashMap<String, Instant>,
    /// The runtimes that this node lacks, with the time of the last search.
    missing: HashMap<String, Instant>,
    finished: Rc<Notify>,
}

type Jobs = BTreeMap<String, (Job, Rc<dyn Work>)>;

impl Assigner {
    /// An assigner for these kinds of work.
    pub fn new(catalog: Catalog, functions: Option<Functions>, work: Vec<Box<dyn Work>>) -> Self {
        Self {
            catalog,
            functions,
            work: work.into_iter().map(Rc::from).collect(),
            jobs: None,
            running: HashMap::new(),
            vacant: HashMap::new(),
            missing: HashMap::new(),
            finished: Rc::default(),
        }
    }

    /// Runs until `stop` resolves. The jobs then get the time that it returns to finish.
    pub fn run(mut self, stop: LocalBoxFuture<'static, Duration>) -> LocalBoxFuture<'static, ()> {
        Box::pin(async move {
            let grace = tokio::select! {
                grace = stop => grace,
                () = self.follow() => Duration::ZERO,
            };
            self.running.values().for_each(|running| running.lease.end());
            let tasks = self.running.values_mut().map(|running| &mut running.task);
            let _ = timeout(grace, join_all(tasks)).await;
            let releases: Vec<_> = self.running.drain().map(|(_, it)| it.lease.release()).collect();
            let commits = releases.into_iter().map(|edit| self.catalog.commit(edit));
            let _ = timeout(RELEASE_TIMEOUT + self.catalog.allowance(), join_all(commits)).await;
        })
    }

    async fn follow(&mut self) {
        let mut changes = self.catalog.watch(self.catalog.read(|documents| documents.index()));
        loop {
            let has_work = self.reconcile().await.unwrap_or_else(|error| {
                self.report(&error);
                true
            });
            let finished = Rc::clone(&self.finished);
            tokio::select! {
                is_running = self.changed(&mut changes) => if !is_running { return },
                () = tokio::time::sleep(TICK), if has_work => {}
                () = finished.notified() => {}
            }
        }
    }

    /// Waits for a change of the jobs or the claims. Returns `false` if the cluster has stopped.
    async fn changed(&mut self, changes: &mut Watch) -> bool {
        let claims = keys::claims::<Claim>();
        loop {
            match changes.next().await {
                Ok(changed) => {
                    let mut keys = changed.keys.iter().map(|it| &*it.key);
                    if keys.clone().any(|key| self.work.iter().any(|it| it.depends_on(key))) {
                        self.jobs = None;
                        return true;
                    }
                    if keys.any(|key| key.starts_with(claims.as_str())) {
                        return true;
                    }
                }
                Err(WatchError::Lagged { resume_at }) => {
                    *changes = self.catalog.watch(resume_at);
                    self.jobs = None;
                    return true;
                }
                Err(WatchError::Stopped) => return false,
            }
        }
    }

    /// Starts, ends, claims and releases jobs. Returns whether there are any jobs or claims.
    async fn reconcile(&mut self) -> Result<bool, Error> {
        let jobs = self.jobs()?;
        self.running.retain(|name, running| {
            if jobs.get(name).is_none_or(|(job, _)| job.revision != running.revision) {
                running.lease.end();
            }
            running.lease.is_held() && !running.task.is_finished()
        });
        let claims = self.catalog.pick_all(&keys::claims::<Claim>());
        // Reverses the escaping of a key's component.
        let claimed = claims.iter().map(|it| it.name().replace("%2F", "/").replace("%25", "%"));
        let names: BTreeSet<String> = claimed.chain(jobs.keys().cloned()).collect();
        self.vacant.retain(|name, _| names.contains(name));
        if !names.is_empty() && !self.catalog.cluster().health().has_majority {
            self.vacant.clear();
            return Ok(true);
        }
        for name in &names {
            if !self.running.contains_key(name) {
                match self.assign(name, jobs.get(name)).await {
                    Ok(()) | Err(Error::Conflict { .. }) => {}
                    Err(error) => self.report(&error),
                }
            }
        }
        Ok(!names.is_empty())
    }

    fn jobs(&mut self) -> Result<Rc<Jobs>, Error> {
        if let Some(jobs) = &self.jobs {
            return Ok(Rc::clone(jobs));
        }
        let mut jobs = Jobs::new();
        for work in &self.work {
            let own = work.jobs()?.into_iter();
            jobs.extend(own.map(|job| (job.name.clone(), (job, Rc::clone(work)))));
        }
        Ok(Rc::clone(self.jobs.insert(Rc::new(jobs))))
    }

    /// Takes the next step for a job or a claim that is not running here.
    async fn assign(&mut self, name: &str, job: Option<&(Job, Rc<dyn Work>)>) -> Result<(), Error> {
        let (key, own) = (keys::claims::<Claim>().key(name), self.own_claim());
        let found = self.catalog.get(&key)?;
        let is_own = found.as_ref().is_some_and(|found| found.value == own);
        if !is_own && !self.is_due(name, found.as_ref().map(|found| &found.value)) {
            return Ok(());
        }
        let can_run = match job {
            Some((job, _)) => self.can_run(job).await,
            None => false,
        };
        let claim = match (found, can_run) {
            (Some(found), true) if is_own => found,
            (found, true) => {
                let edit = Edit::new().upsert(&key, found.as_ref(), &own);
                let revision = self.catalog.commit(edit).await?;
                let previous = found.map(|found| found.value.node);
                tracing::info!(job = name, previous, "this node now runs an event source");
                Stored { revision, value: own }
            }
            (Some(found), false) if is_own || self.functions.is_some() => {
                return self.catalog.commit(Edit::new().delete(&key, &found)).await.map(drop);
            }
            (_, false) => return Ok(()),
        };
        if let Some((job, work)) = job {
            self.start(job, Rc::clone(work), Lease::new(self.catalog.clone(), key, claim));
        }
        Ok(())
    }

    fn own_claim(&self) -> Claim {
        let cluster = self.catalog.cluster();
        Claim { cluster: format!("{:032x}", cluster.cluster()), node: cluster.id() }
    }

    /// Whether a job has had no live owner for long enough that this node may claim it.
    fn is_due(&mut self, name: &str, claim: Option<&Claim>) -> bool {
        let (cluster, own) = (self.catalog.cluster(), self.own_claim());
        let limit = SILENCE + cluster.allowance();
        let owner = claim.filter(|claim| claim.cluster == own.cluster);
        let suspicion = match owner.and_then(|claim| cluster.state_of(claim.node)) {
            Some(state) if !state.is_down_for(limit) => {
                self.vacant.remove(name);
                return false;
            }
            Some(MemberState::Stopped { .. }) | None => Duration::ZERO,
            Some(_) => SUSPICION,
        };
        let live = cluster.roster().serving_ids().into_iter();
        let delay = suspicion + TICK * rank(name, own.node, live);
        self.vacant.entry(name.to_owned()).or_insert_with(Instant::now).elapsed() >= delay
    }

    async fn can_run(&mut self, job: &Job) -> bool {
        let Some(functions) = &self.functions else { return false };
        let Some(runtime) = &job.runtime else { return true };
        if self.missing.get(runtime).is_some_and(|at| at.elapsed() < RUNTIME_CHECK) {
            return false;
        }
        let is_found = functions.can_run(runtime).await.is_ok();
        if !is_found {
            self.missing.insert(runtime.clone(), Instant::now());
        }
        is_found
    }

    fn start(&mut self, job: &Job, work: Rc<dyn Work>, lease: Lease) {
        let (name, held, finished) = (job.name.clone(), lease.clone(), Rc::clone(&self.finished));
        let task = tokio::task::spawn_local(async move {
            // This node's copy may be old, and the job reads its state from there.
            while held.confirm().await {
                work.run(&name, held.clone()).await;
                held.sleep(RESTART).await;
            }
            finished.notify_one();
        });
        self.vacant.remove(&job.name);
        self.running.insert(job.name.clone(), Running { revision: job.revision, lease, task });
    }

    fn report(&self, error: &Error) {
        job_failed!("event-sources", %error, "failed to assign an event source to a node");
    }
}

/// The node that has claimed a job, as far as this node knows.
pub fn owner(catalog: &Catalog, job: &str) -> Result<Option<u64>, Error> {
    let found = catalog.get(&keys::claims::<Claim>().key(job))?;
    Ok(found.map(|found| found.value.node))
}

/// The number of nodes that may claim a job before `node`, by rendezvous hashing.
fn rank(job: &str, node: u64, nodes: impl Iterator<Item = u64>) -> u32 {
    let weight = |node: u64| {
        let mut hasher = DefaultHasher::new();
        (job, node).hash(&mut hasher);
        hasher.finish()
    };
    nodes.filter(|other| weight(*other) > weight(node)).take(MAX_RANK).count() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_node_ranks_first_and_jobs_are_spread() {
        let mut firsts = [0; 3];
        for job in 0..300 {
            let ranks = [1, 2, 3].map(|node| rank(&job.to_string(), node, 1..=3));
            assert_eq!(BTreeSet::from(ranks), BTreeSet::from([0, 1, 2]));
            firsts[ranks.iter().position(|rank| *rank == 0).expect("a first")] += 1;
        }
        assert!(firsts.iter().all(|count| *count > 60), "{firsts:?}");
    }
}
