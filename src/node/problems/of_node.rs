//! The problems that each node finds in itself: its view of the targets, and its budgets.

use std::collections::HashMap;

use rustix::process::{Resource, getrlimit};
use tokio::time::Instant;

use super::problem::{Problem, ProblemKind, Severity, command};
use crate::figures::Figures;
use turnpike_http::client::pool::{Endpoint, Health, Target};
use turnpike_model::balancer::ResourceName;
use turnpike_observe::process;

// These thresholds match those in `helm/alerts.yaml`.
/// Usage above which the file limit or the catalog's budget is a problem, in percent.
const NEARLY_FULL: u64 = 70;
/// Usage above which a memory budget is a problem, in percent.
const MEMORY_NEARLY_FULL: u64 = 80;
/// Free disk space below which a disk is critical, whatever its reserve.
const MIN_FREE_BYTES: u64 = 128 << 20;

/// The targets that this node does not consider up, as `turnpike_backend_up` reports them.
pub(super) fn targets(figures: &Figures) -> Vec<Problem> {
    let (now, mut problems) = (Instant::now(), Vec::new());
    let is_down = |target: &Target| !target.is_up(now) || target.is_failing(now);
    let mut declared = None;
    for pool in figures.balancers.pools().all() {
        let mut targets = pool.targets();
        targets.retain(|target| !target.is_standby());
        let up = targets.iter().filter(|target| !is_down(target)).count();
        for target in targets.iter().filter(|target| is_down(target)) {
            let declared = declared.get_or_insert_with(|| descriptions(figures));
            let description = declared.get(&(pool.name.clone(), target.endpoint.clone()));
            // The stage's problem reports a plain backend that fails at all its addresses.
            if description.is_none() && up == 0 {
                continue;
            }
            let fault = match target.health() {
                Health::Unhealthy => "fails its health checks",
                Health::Healthy | Health::Unknown => "fails its requests",
            };
            let (name, all) = (&pool.name, targets.len());
            let subject = match target.endpoint.to_string() {
                host if description.is_some() && host != target.address.to_string() => {
                    format!("{host} ({}) of pool {name}", target.address)
                }
                _ => format!("{} of pool {name}", target.address),
            };
            let summary = format!("Target {subject} {fault}. Targets that are up: {up} of {all}.");
            let next = "Start or repair the target, or remove it.";
            problems.push(Problem {
                severity: Severity::critical_if(up == 0),
                detail: description.cloned().flatten(),
                command: description.and_then(|_| command(&["backends", "list", name])),
                pool: Some(name.clone()),
                ..Problem::new(ProblemKind::UnhealthyTarget, subject, summary, next)
            });
        }
    }
    problems
}

/// The targets of the declared pools, each with the reason of a failed health check.
fn descriptions(figures: &Figures) -> HashMap<(String, Endpoint), Option<String>> {
    let mut all = HashMap::<_, Option<String>>::new();
    for status in figures.balancers.statuses() {
        let pool = ResourceName::parse(&status.group_arn).map(|it| it.name.to_owned());
        let key = (pool.unwrap_or_default(), Endpoint { host: status.id, port: status.port });
        let known = all.entry(key).or_default();
        *known = known.take().or(status.description);
    }
    all
}

/// A limited resource of the node.
struct Usage {
    kind: ProblemKind,
    what: &'static str,
    used: u64,
    limit: u64,
    /// The share from which it is a problem, in percent.
    threshold: u64,
    next: &'static str,
}

/// The budgets that are nearly full.
pub(super) fn budgets(figures: &Figures) -> Vec<Problem> {
    let (callers, node) = (&figures.memory.callers, figures.cluster.id());
    let memory = |what, (used, limit): (usize, usize), next| Usage {
        kind: ProblemKind::Memory,
        what,
        used: used as u64,
        limit: limit as u64,
        threshold: MEMORY_NEARLY_FULL,
        next,
    };
    let all = [
        memory(
            "memory for callers",
            (callers.used(), callers.capacity()),
            "Add nodes, or raise --callers-mib.",
        ),
        memory("memory for large bodies", callers.bodies(), "Add nodes, or raise --bodies-mib."),
        Usage {
            kind: ProblemKind::Files,
            what: "file descriptors",
            used: process::open_files().unwrap_or_default(),
            limit: getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX),
            threshold: NEARLY_FULL,
            next: "Add nodes, or raise the limit of open files and restart the node.",
        },
        Usage {
            kind: ProblemKind::Catalog,
            what: "memory for the catalog",
            used: figures.catalog.memory(),
            limit: figures.catalog.budget(),
            threshold: NEARLY_FULL,
            next: "Delete unused APIs, stages and keys, or raise --catalog-mib.",
        },
    ];
    let problem = |Usage { kind, what, used, limit, threshold, next }| {
        let percent = used.saturating_mul(100) / limit.max(1);
        (used.saturating_mul(100) > limit.saturating_mul(threshold)).then(|| {
            let summary = format!("Node {node} uses {percent}% of its {what}.");
            let severity = Severity::critical_if(used >= limit);
            Problem {
                severity,
                ..Problem::new(kind, format!("{what} of node {node}"), summary, next)
            }
        })
    };
    all.into_iter().filter_map(problem).chain(disk(figures)).collect()
}

fn disk(figures: &Figures) -> Option<Problem> {
    let (node, (free, required)) = (figures.cluster.id(), figures.cluster.disk_space());
    (free < required.saturating_mul(2).max(MIN_FREE_BYTES)).then(|| {
        let summary = format!(
            "Node {node} has {} MiB of free disk space, and rejects changes below {} MiB.",
            free >> 20,
            required >> 20
        );
        let next = "Free up space, or enlarge the volume.";
        Problem {
            severity: Severity::critical_if(free < required.max(MIN_FREE_BYTES)),
            ..Problem::new(ProblemKind::Disk, format!("disk of node {node}"), summary, next)
        }
    })
}

/// The problem of a node that has just shed requests.
pub(super) fn overload(figures: &Figures) -> Problem {
    let node = figures.cluster.id();
    let summary = format!("Node {node} is overloaded, and rejects requests with 503.");
    let next = "Add nodes or CPUs, or throttle the busiest stage.";
    Problem {
        severity: Severity::Critical,
        command: command(&["top"]),
        ..Problem::new(ProblemKind::Overload, format!("node {node}"), summary, next)
    }
}
