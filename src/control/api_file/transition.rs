//! Keeps every route protected while an earlier deployment still serves.
//!
//! Guards change at once, and routes change with the deployment. If the new deployment rejects requests
//! that the old one serves, a guard that the file loosens therefore stays until the new one is live.
//! Otherwise, the old deployment would serve behind the new guards, with less protection than both
//! files give.

use serde_json::Value;

use crate::difference::SettingDifference;
use crate::guards::StageGuards;
use crate::observed::Observed;
use crate::route_differences::DeployedSettings;
use crate::stage_guard::StageGuard;
use crate::wanted::WantedApi;
use turnpike_model::json::{items, text};

/// The time until the file's deployment is live.
pub(crate) struct Transition {
    /// The guards of that time.
    pub(crate) guards: StageGuards,
    /// The resources with guards that were set by hand, and stay meanwhile.
    pub(crate) spared: Vec<String>,
    /// Whether all guards stay as they are.
    is_frozen: bool,
    /// Whether an earlier deployment serves requests that the file rejects.
    pub(crate) is_closing: bool,
    /// Why no order of the changes is safe, if that is so.
    pub(crate) refusal: Option<&'static str>,
}

impl Transition {
    /// The state in which only the file's deployment serves.
    pub(crate) fn ended(api: &WantedApi) -> Self {
        Self {
            guards: api.guards.clone(),
            spared: Vec::new(),
            is_frozen: false,
            is_closing: false,
            refusal: None,
        }
    }

    pub(crate) fn new(api: &WantedApi, observed: &Observed, is_renamed: bool) -> Self {
        let (wanted, before) = (DeployedSettings::of_file(api), &observed.record.guards);
        let serving = [&observed.base, &observed.canary].map(|id| observed.parts_of(id.as_deref()));
        let serving: Vec<_> =
            serving.into_iter().flatten().map(DeployedSettings::of_parts).collect();
        let is_closing = serving.iter().any(|it| it.is_weaker_than(&wanted));
        let is_opening = serving.iter().any(|it| wanted.is_weaker_than(it));
        let mut this = Self { is_closing, ..Self::ended(api) };
        let routes: Vec<_> = api.routes.keys().map(ToString::to_string).collect();
        if is_closing || (is_renamed && !serving.is_empty()) {
            this.guards = api.guards.keeping(before, is_opening, &routes);
        }
        // With other routes, the same request may count against another route's rate.
        if !is_renamed && serving.iter().any(|it| !it.routes.keys().eq(api.routes.keys())) {
            this.guards.keep_rates(before, &routes);
            let served = serving.iter().flat_map(|it| it.routes.keys());
            for route in served.filter(|it| !api.routes.contains_key(it)).map(ToString::to_string) {
                let rate = before.route_rates.get(&route).copied();
                this.guards.route_rates.extend(rate.map(|rate| (route, rate)));
            }
            this.spared.extend(changed_rates(observed).next().map(|_| "Stage".to_owned()));
        }
        let by_hand = if is_closing { guarded_by_hand(observed) } else { Vec::new() };
        if !by_hand.is_empty() {
            // Nothing is known about those guards, so they cannot be combined with the file's.
            (this.guards, this.is_frozen) = (before.clone(), true);
            this.spared.extend(by_hand);
            this.refusal = (is_opening || is_renamed).then_some(
                "guards have been changed by hand, and must stay until the file protects its \
                 routes; protect them in one apply, and open others or rename the stage in the next",
            );
        }
        if observed.has_other_credential {
            this.refusal = misdirected_credential(api, &wanted, &serving).or(this.refusal);
        }
        this
    }

    /// Whether a change waits because of guards that were set by hand.
    pub(crate) fn spares(&self, change: &SettingDifference) -> bool {
        match change.guard {
            None | Some(StageGuard::Endpoint) => false,
            Some(StageGuard::Rate(_)) => {
                self.is_frozen || (change.changed_by_hand && !self.spared.is_empty())
            }
            Some(StageGuard::Firewall(_) | StageGuard::WebAcl | StageGuard::ForeignWebAcl) => {
                self.is_frozen
            }
        }
    }
}

/// Why the credential cannot change yet, if that is so. All deployments share it, so those that still
/// serve would send the new value.
fn misdirected_credential(
    api: &WantedApi,
    wanted: &DeployedSettings,
    serving: &[DeployedSettings],
) -> Option<&'static str> {
    let senders = || serving.iter().filter(|it| it.sends_credential());
    if senders().any(|it| it.is_weaker_than(wanted)) {
        return Some(
            "the new credential would also reach the backend through the routes that the file \
             protects or removes; change the routes first, and change the credential after the \
             rollout or in the next apply",
        );
    }
    let calls_another = senders().any(|it| !it.authorities().is_subset(&wanted.authorities()));
    (calls_another && api.file.has_rollout()).then_some(
        "the old backend would get the new credential throughout the rollout; change the two in \
         separate applies, or set `rollout: off` if each backend accepts only its own",
    )
}

/// Whether a deployment is more open than the file's, and loses address or attack rules with it.
pub(crate) fn is_exposed(api: &WantedApi, observed: &Observed, deployment: Option<&str>) -> bool {
    let looser = api.guards.looser_than(&observed.record.guards);
    let is_loosened = looser.iter().any(|it| !matches!(it, StageGuard::Rate(_)))
        || !guarded_by_hand(observed).is_empty();
    let earlier =
        observed.parts_of(deployment).filter(|_| is_loosened).map(DeployedSettings::of_parts);
    earlier.is_some_and(|it| it.is_weaker_than(&DeployedSettings::of_file(api)))
}

/// The resources that hold the guards, if the stage may have guards that no apply has set.
fn guarded_by_hand(observed: &Observed) -> Vec<String> {
    let is_of_web_acl = |id: &&String| {
        ["WebAcl", "Association", "Allow", "Deny"].iter().any(|start| id.starts_with(start))
    };
    let mut found: Vec<_> = observed.drifts.keys().filter(is_of_web_acl).cloned().collect();
    let is_changed = found.is_empty() || found.iter().any(|id| observed.has_drifted(id));
    let has_other_web_acl = observed.web_acl.is_some() && is_changed;
    let has_other_rates = changed_rates(observed).any(|it| it["DifferenceType"] != "REMOVE");
    if !has_other_web_acl {
        found.clear();
    }
    found.extend(has_other_web_acl.then(|| "Association".to_owned()));
    found.extend(has_other_rates.then(|| "Stage".to_owned()));
    found
}

/// The `PropertyDifference`s of the stage's throttles.
fn changed_rates(observed: &Observed) -> impl Iterator<Item = &Value> {
    let all =
        observed.drifts.get("Stage").into_iter().flat_map(|it| items(&it["PropertyDifferences"]));
    all.filter(|it| text(&it["PropertyPath"]).contains("RouteSettings"))
}
