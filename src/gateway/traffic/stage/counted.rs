//! Tells whether what a metric is about is still served, by the labels that it has there.

use std::collections::HashSet;

use super::canary::Side;
use super::directory::Directory;
use turnpike_model::rest::Verb;
use turnpike_observe::failures::FailureCounters;
use turnpike_observe::recorder::{Recorder, Subject};

/// Maximum number of stages without a request whose failure counters a node exports.
const MAX_IDLE: usize = 100;

impl Directory {
    /// Registers the failure counters of stages, so that a scrape shows them before their first event.
    /// A node that is never scraped does not spend the memory.
    ///
    /// Beyond [`MAX_IDLE`] idle stages, the counters appear with a stage's first request. The next
    /// scrape shows them as zero even if that request has failed, or `increase()` would miss it.
    pub fn register_counters(&self, recorder: &Recorder) {
        let (stages, mut exported) = (self.stages(), self.exported.lock());
        let previous = std::mem::take(&mut *exported);
        let mut sides = Vec::new();
        for stage in &stages {
            for side in [Side::Base].into_iter().chain(stage.canary.as_ref().map(|_| Side::Canary))
            {
                let labels = [stage.api.to_string(), side.counted(&stage.name).to_string()];
                sides.push((labels, stage.metrics(side).is_idle()));
            }
        }
        let kept = sides.iter().filter(|(it, is_idle)| *is_idle && previous.sides.contains(it));
        let (mut room, mut late) = (MAX_IDLE.saturating_sub(kept.count()), HashSet::new());
        for (labels, is_idle) in sides {
            let is_new = !previous.sides.contains(&labels);
            if is_new && is_idle {
                exported.has_omitted |= room == 0;
                let Some(left) = room.checked_sub(1) else { continue };
                room = left;
            } else if is_new && previous.has_omitted {
                late.insert(labels.clone());
            }
            if is_new {
                FailureCounters::default().register(labels.each_ref().map(String::as_str));
            }
            exported.sides.insert(labels);
        }
        recorder.show_as_zero(late);
    }

    /// Whether this node serves a method, a route or a stage.
    pub fn serves(&self, subject: Subject<'_>) -> bool {
        match subject {
            Subject::Method { api, stage, method, resource } => {
                let (stage, side) = Side::of_counted(stage);
                self.find(api, stage).zip(Verb::parse(method)).is_some_and(|(stage, verb)| {
                    let deployed = stage.deployed(side);
                    let found = deployed
                        .router
                        .get(resource, verb)
                        .or_else(|| deployed.http.as_ref()?.get(resource, verb));
                    (side == Side::Base || stage.canary.is_some())
                        && found.is_some_and(|found| found.resource_path == resource)
                })
            }
            Subject::Route { api, stage, route } => {
                let (stage, side) = Side::of_counted(stage);
                self.find(api, stage).is_some_and(|stage| {
                    let routes = stage.deployed(side).routes.as_ref();
                    (side == Side::Base || stage.canary.is_some())
                        && routes.is_some_and(|all| {
                            route.is_empty() || all.of_connection(route).is_some()
                        })
                })
            }
            Subject::Stage { api, stage } => {
                let (stage, side) = Side::of_counted(stage);
                self.find(api, stage).is_some_and(|it| side == Side::Base || it.canary.is_some())
            }
            Subject::Plan(_)
            | Subject::Function(_)
            | Subject::Mapping(_)
            | Subject::Node(_)
            | Subject::Peer(_)
            | Subject::Backend(..) => false,
        }
    }
}
