//! Tells whether what a metric is about is still served, by the labels that it has there.

use super::canary::Side;
use super::directory::Directory;
use turnpike_model::rest::Verb;
use turnpike_model::rest::behavior::Difference;
use turnpike_observe::recorder::Subject;

impl Directory {
    /// Registers the failure counters of all stages, so that a scrape shows them before their first
    /// event. A node that is never scraped does not spend the memory.
    pub fn register_counters(&self) {
        for stage in self.stages() {
            let canary = stage.canary.as_ref().map(|_| Side::Canary);
            for side in [Side::Base].into_iter().chain(canary) {
                let labels = [stage.api.as_str(), &side.counted(&stage.name)];
                let failures = &stage.metrics(side).failures;
                if stage.deployed(side).behavior.has(Difference::UnroutedLabels) {
                    failures.register(labels);
                } else {
                    failures.register_causes(labels);
                }
            }
        }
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
