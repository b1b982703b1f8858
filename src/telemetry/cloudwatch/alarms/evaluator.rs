//! Evaluates alarms and carries out their actions, while this node leads.

use std::cell::RefCell;
use std::collections::HashSet;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::{LocalBoxFuture, join};
use futures_util::{StreamExt, stream};
use tokio::time::sleep;
use turnpike_cluster::Cluster;

use super::actions::{self, Notification, Notifier};
use super::alarm::{Alarm, Condition};
use super::history::{self, HistoryItem};
use super::state::State;
use crate::error::Error;
use crate::metric::MINUTE;
use crate::metrics::Metrics;
use turnpike_catalog::{Catalog, keys};
use turnpike_observe::clock::Clock;
use turnpike_observe::job_failed;
use turnpike_observe::tasks;

/// Interval between looks at what is due.
const TICK: Duration = Duration::from_millis(500);
/// Seconds after the end of a minute at which it is evaluated: other clocks may be behind.
const DELAY: i64 = 3;
/// Pause after an action has failed.
const RETRY: Duration = Duration::from_secs(5);
/// Maximum number of alarms that are evaluated at the same time, and of targets that are called.
const MAX_AT_WORK: usize = 32;

/// What evaluates alarms; each node has one.
pub struct Evaluator {
    /// Says whether this node leads.
    pub cluster: Cluster,
    /// Has the alarms.
    pub catalog: Catalog,
    /// The time.
    pub clock: Clock,
    /// What alarms watch.
    pub metrics: Metrics,
    /// Carries out actions.
    pub notifier: Box<dyn Notifier>,
}

impl Evaluator {
    /// Works for as long as the node runs, in a runtime that takes local tasks.
    pub fn run(self) -> LocalBoxFuture<'static, ()> {
        let this = Rc::new(self);
        Box::pin(async move {
            join(this.every_minute(), this.after_changes()).await;
        })
    }

    async fn every_minute(&self) {
        let mut evaluated = None;
        loop {
            self.cluster.leader_tick(TICK).await;
            let minute = (self.clock.seconds() - DELAY) / MINUTE * MINUTE;
            if evaluated.replace(minute) == Some(minute) {
                continue;
            }
            let evaluate = async |name: String| report(self.evaluate(&name, minute).await);
            stream::iter(self.names("MetricAlarm"))
                .map(evaluate)
                .buffer_unordered(MAX_AT_WORK)
                .count()
                .await;
            report(history::trim(&self.catalog, minute).await.map_err(Error::from));
        }
    }

    async fn after_changes(self: &Rc<Self>) {
        let (mut seen, busy) = (None, Rc::new(RefCell::new(HashSet::new())));
        loop {
            self.cluster.leader_tick(TICK).await;
            let last = self
                .catalog
                .read(|documents| documents.pick(&keys::last_alarm_change::<HistoryItem>()));
            let last = last.map(|item| item.revision());
            if std::mem::replace(&mut seen, last) != last {
                for name in self.names("CompositeAlarm") {
                    seen = report(self.combine(&name).await).and(seen);
                }
            }
            // A target that does not answer holds up no other.
            for (target, waiting) in actions::waiting(&self.catalog) {
                if busy.borrow().len() < MAX_AT_WORK && busy.borrow_mut().insert(target.clone()) {
                    let (this, busy) = (Rc::clone(self), Rc::clone(&busy));
                    tasks::spawn_local(async move {
                        this.notify(&waiting).await;
                        busy.borrow_mut().remove(&target);
                    });
                }
            }
        }
    }

    async fn notify(&self, waiting: &[Notification]) {
        for one in waiting {
            if report(actions::carry_out(one, &*self.notifier, &self.catalog, &self.clock).await)
                != Some(true)
            {
                return sleep(RETRY).await;
            }
        }
    }

    fn names(&self, kind: &str) -> Vec<String> {
        let all = report(Alarm::all(&self.catalog)).unwrap_or_default();
        all.into_iter()
            .filter(|alarm| alarm.kind() == kind)
            .map(|alarm| alarm.definition.alarm_name)
            .collect()
    }

    /// Evaluates a metric alarm up to the start of a minute.
    async fn evaluate(&self, name: &str, minute: i64) -> Result<(), Error> {
        let Some(found) = Alarm::find(&self.catalog, name)? else { return Ok(()) };
        let Condition::Metric(threshold) = &found.value.condition else { return Ok(()) };
        let results = threshold.queries(minute)?.run(&self.metrics).await?;
        let judged = threshold.judge(&results.found, self.clock.seconds());
        let judged = judged.filter(|(state, ..)| *state != found.value.state);
        let Some((state, mut reason, data)) = judged else { return Ok(()) };
        // Alarms matter most when nodes fail, so they go by what the others know.
        if !results.silent.is_empty() {
            reason += &format!(" The values from nodes {:?} are missing.", results.silent);
        }
        let alarm = Alarm { state, reason, reason_data: Some(data), ..found.value.clone() };
        self.catalog.commit(alarm.replace(&found, self.clock.since_epoch())).await?;
        Ok(())
    }

    /// Evaluates a composite alarm, if it is new or one of its children has another state.
    async fn combine(&self, name: &str) -> Result<(), Error> {
        let Some(found) = Alarm::find(&self.catalog, name)? else { return Ok(()) };
        let Some(rule) = found.value.rule() else { return Ok(()) };
        let children = rule.children();
        let states = children
            .iter()
            .map(|child| Ok(Alarm::find(&self.catalog, child)?.map(|it| it.value.state)));
        let states = states.collect::<Result<Vec<_>, Error>>()?;
        if found.value.evaluated_with.as_ref() == Some(&states) {
            return Ok(());
        }
        let holds = rule.holds(&|name| states[children.iter().position(|child| child == name)?]);
        let told = children
            .iter()
            .zip(&states)
            .filter_map(|(child, state)| Some(format!("{child} is {}", (*state)?.as_str())));
        let reason = format!("The rule is {holds}: {:.900}", told.collect::<Vec<_>>().join(", "));
        let state = if holds { State::Alarm } else { State::Ok };
        let alarm = Alarm {
            state,
            reason,
            reason_data: None,
            evaluated_with: Some(states),
            ..found.value.clone()
        };
        self.catalog.commit(alarm.replace(&found, self.clock.since_epoch())).await?;
        Ok(())
    }
}

/// Logs a failure; the work is tried again when it is next due.
fn report<T>(result: Result<T, Error>) -> Option<T> {
    result.inspect_err(|error| job_failed!("alarms", %error, "failed to process an alarm")).ok()
}
