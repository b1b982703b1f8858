//! Triggers invoke functions for EventBridge, SNS and S3, which can't reach the cluster themselves.
//!
//! A stack stores one [`Trigger`] for each rule, schedule, subscription or bucket that targets a
//! function. One node runs it: it fires the schedule (`ticks`), and consumes the queues to which
//! the outside service sends its events (`bridge`). Both use `invoker` to queue an invocation.

mod bridge;
mod cron;
mod declared;
mod input;
mod invoker;
mod log_group;
mod schedule;
mod ticks;
mod trigger;

use std::hash::{DefaultHasher, Hash, Hasher};

use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join_all};

pub use declared::{QUEUE_PREFIX, is_bridge};
pub use input::Input;
pub use schedule::Schedule;
pub use trigger::{Target, Trigger};

use crate::mapping::Consumer;
use crate::{Job, Lease, Services, Work};
use invoker::Invoker;
use turnpike_catalog::{Error, keys};

/// Prefix of the names of triggers' jobs.
const JOB: &str = "trigger:";

/// The jobs of all triggers.
pub struct Triggers(pub Services);

impl Triggers {
    /// The runtime of a trigger's functions, because the node that queues an event also runs it.
    /// Several runtimes give `None`: a runtime that no node has must not stop the other targets.
    fn runtime(&self, id: &str) -> Option<String> {
        let Services { catalog, functions, .. } = &self.0;
        let trigger = Trigger::read(catalog, id).ok()??;
        let mut runtimes = trigger.targets.iter().filter_map(|target| {
            let named = functions.arn_scope().parse(&target.function, None).ok()?;
            let arn = target.function.clone();
            let function = Consumer { name: named.name, qualifier: named.qualifier, arn };
            Some(catalog.read(|documents| function.find(documents)).ok()??.runtime)
        });
        let first = runtimes.next()?;
        runtimes.all(|other| other == first).then_some(first)
    }
}

impl Work for Triggers {
    fn depends_on(&self, key: &str) -> bool {
        key.starts_with(keys::triggers().as_str()) || keys::parse_function(key).is_some()
    }

    fn jobs(&self) -> Result<Vec<Job>, Error> {
        let all = self.0.catalog.pick_all(&keys::triggers());
        let jobs = all.iter().map(|found| {
            let (runtime, mut hasher) = (self.runtime(found.name()), DefaultHasher::new());
            (found.revision(), &runtime).hash(&mut hasher);
            Job { name: format!("{JOB}{}", found.name()), revision: hasher.finish(), runtime }
        });
        Ok(jobs.collect())
    }

    fn run(&self, name: &str, lease: Lease) -> LocalBoxFuture<'static, ()> {
        let (services, id) = (self.0.clone(), name.trim_start_matches(JOB).to_owned());
        Box::pin(async move {
            let trigger = match Trigger::read(&services.catalog, &id) {
                Ok(Some(trigger)) => trigger,
                Ok(None) => return,
                Err(error) => return tracing::warn!(%error, "failed to read a trigger"),
            };
            let (mut tasks, lease) = (Vec::new(), &lease);
            for target in &trigger.targets {
                let invoker = Invoker { services: &services, trigger: &trigger, target };
                if let Some(queue) = &target.queue {
                    tasks.push(bridge::run(invoker, queue, lease).boxed_local());
                }
                if let Some(schedule) = trigger.schedule.as_ref().filter(|_| !target.is_retired) {
                    tasks.push(ticks::run(invoker, &id, schedule, lease).boxed_local());
                }
            }
            join_all(tasks).await;
            lease.ending().await;
        })
    }
}
