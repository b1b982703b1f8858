//! Keeps every route protected while an earlier deployment still serves.
//!
//! Guards change at once, and routes change with the deployment. If the new deployment rejects requests
//! that the old one serves, a guard that the file loosens therefore stays until the new one is live.
//! Otherwise, the old deployment would serve behind the new guards, with less protection than both
//! files give.

use crate::guards::StageGuards;
use crate::observed::Observed;
use crate::route_differences::DeployedSettings;
use crate::wanted::WantedApi;
use turnpike_model::json::{items, text};

/// The time until the file's deployment is live.
pub(crate) struct Transition {
    /// The guards of that time.
    pub(crate) guards: StageGuards,
    /// The resources with guards that were set by hand, and stay meanwhile.
    pub(crate) spared: Vec<String>,
    /// Whether an earlier deployment serves requests that the file rejects.
    pub(crate) is_closing: bool,
    /// Why no order of the changes is safe, if that is so.
    pub(crate) refusal: Option<&'static str>,
}

impl Transition {
    /// The state in which only the file's deployment serves.
    pub(crate) fn ended(api: &WantedApi) -> Self {
        Self { guards: api.guards.clone(), spared: Vec::new(), is_closing: false, refusal: None }
    }

    pub(crate) fn new(api: &WantedApi, observed: &Observed, is_renamed: bool) -> Self {
        let (wanted, before) = (DeployedSettings::of_file(api), &observed.record.guards);
        let serving = [&observed.base, &observed.canary].map(|id| observed.parts_of(id.as_deref()));
        let serving: Vec<_> =
            serving.into_iter().flatten().map(DeployedSettings::of_parts).collect();
        let is_closing = serving.iter().any(|it| it.is_weaker_than(&wanted));
        let is_opening = serving.iter().any(|it| wanted.is_weaker_than(it));
        let mut this = Self { is_closing, ..Self::ended(api) };
        if is_closing || (is_renamed && !serving.is_empty()) {
            let routes: Vec<_> = api.routes.keys().map(ToString::to_string).collect();
            this.guards = api.guards.keeping(before, is_opening, &routes);
        }
        if is_renamed {
            return this;
        }
        // A route that only an earlier deployment has keeps its rate.
        let (actual, served) =
            (observed.actual("Stage"), serving.iter().flat_map(|it| it.routes.keys()));
        for route in served.filter(|it| !api.routes.contains_key(it)).map(ToString::to_string) {
            let rate = before.route_rates.get(&route).filter(|rate| {
                let found = &actual["RouteSettings"][&route];
                found["ThrottlingRateLimit"].as_f64() == Some(rate.per_second())
                    && found["ThrottlingBurstLimit"] == rate.burst
            });
            this.guards.route_rates.extend(rate.map(|rate| (route, *rate)));
        }
        if is_closing {
            this.spared = guarded_by_hand(observed);
        }
        if !this.spared.is_empty() {
            // Nothing is known about those guards, so they cannot be combined with the file's.
            this.guards = before.clone();
            this.refusal = is_opening.then_some(
                "guards have been changed by hand, and the file both opens and protects routes; \
                 protect the routes in one apply, and open the others in the next",
            );
        }
        if is_closing && observed.has_other_credential && api.file.has_rollout() {
            this.refusal = Some(
                "the new credential would also reach the backend through the routes that the \
                 rollout has yet to protect or remove; change the credential after the rollout",
            );
        }
        this
    }
}

/// The resources that hold the guards, if the stage may have guards that no apply has set.
pub(crate) fn guarded_by_hand(observed: &Observed) -> Vec<String> {
    let is_of_web_acl = |id: &&String| {
        ["WebAcl", "Association", "Allow", "Deny"].iter().any(|start| id.starts_with(start))
    };
    let mut found: Vec<_> = observed.drifts.keys().filter(is_of_web_acl).cloned().collect();
    let is_changed = found.is_empty() || found.iter().any(|id| observed.has_drifted(id));
    let has_other_web_acl = observed.web_acl.is_some() && is_changed;
    let stage =
        observed.drifts.get("Stage").map_or(&[][..], |it| items(&it["PropertyDifferences"]));
    let has_other_rates = stage.iter().any(|it| {
        text(&it["PropertyPath"]).contains("RouteSettings") && it["DifferenceType"] != "REMOVE"
    });
    if !has_other_web_acl {
        found.clear();
    }
    found.extend(has_other_web_acl.then(|| "Association".to_owned()));
    found.extend(has_other_rates.then(|| "Stage".to_owned()));
    found
}
