//! The canary of a stage: a second deployment that receives a share of the requests.

use serde::{Deserialize, Serialize};

use super::Strings;
use crate::id::DeploymentId;

/// A canary: a second deployment that receives a share of the requests.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Canary {
    /// The canary's deployment.
    pub deployment: DeploymentId,
    /// Its share of the requests, 0 to 100.
    pub percent_traffic: f64,
    /// Stage variables that the canary overrides. Absent and empty differ in AWS's responses.
    pub stage_variable_overrides: Option<Strings>,
    /// Whether it uses the stage's cache.
    pub use_stage_cache: bool,
    /// What a rollout adds, while one decides about this canary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<Trial>,
}

/// What a rollout adds to a canary's settings. Clients of AWS don't see it.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Trial {
    /// Number of the measurement: nodes count the requests of both sides anew under each number.
    /// 0 as long as no rollout has begun, when nothing is counted.
    pub measurement: u64,
    /// Up to 8 variables of access logs, such as `$context.error.responseType`, whose values say
    /// that a request failed: all but none, `-`, `0` and `false`.
    pub failure_fields: Vec<String>,
    /// Whether clients of AWS see the canary's deployment as the one that the stage serves, and no
    /// canary.
    pub is_shown_as_deployed: bool,
    /// The settings of the mirror step, while that step is in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mirror: Option<Box<Mirror>>,
}

/// A rollout's first step, in which the canary receives only copies of requests.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Mirror {
    /// The minimum duration of the step.
    pub seconds: u64,
    /// The share of requests that are copied, in percent.
    pub sample: f64,
    /// The methods whose requests are copied.
    pub methods: Vec<String>,
    /// The response headers that are compared, in lowercase.
    pub headers: Vec<String>,
    /// The paths of JSON fields that are not compared, such as `meta.debug`.
    pub ignored: Vec<String>,
    /// Whether the values in bodies are compared, and not only their structure.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub compares_values: bool,
}

impl Default for Mirror {
    fn default() -> Self {
        Self {
            seconds: 0,
            sample: 10.0,
            methods: vec!["GET".to_owned(), "HEAD".to_owned()],
            headers: vec!["content-type".to_owned()],
            ignored: Vec::new(),
            compares_values: false,
        }
    }
}

/// Name of the tag of a stage whose new deployments are rolled out step by step; its value is the
/// plan.
pub const ROLLOUT_TAG: &str = "turnpike:canary-rollout";

/// What a stage serves: its own deployment, the canary if there is one, and the stage variables.
#[derive(Clone, Debug, PartialEq)]
pub struct Served {
    /// The stage's own deployment. Stages of V2 may have none yet.
    pub deployment: Option<DeploymentId>,
    /// The canary.
    pub canary: Option<Canary>,
    /// The stage variables, which the canary may override.
    pub variables: Strings,
}

impl Served {
    /// The deployments that are served.
    pub fn deployments(&self) -> impl Iterator<Item = &DeploymentId> {
        self.deployment.iter().chain(self.canary.as_ref().map(|canary| &canary.deployment))
    }

    /// The stage's variables, followed by the canary's if it overrides any.
    pub fn variable_sets(&self) -> Vec<Strings> {
        let overrides = self.canary.as_ref().and_then(|it| it.stage_variable_overrides.clone());
        let of_canary = overrides.map(|it| self.variables.clone().into_iter().chain(it).collect());
        std::iter::once(self.variables.clone()).chain(of_canary).collect()
    }

    /// The same as clients of AWS see it: a deployment that a tag has rolled out is the stage's
    /// from the moment when they set it, and so are its variables.
    pub fn shown(&self) -> Self {
        let Some(canary) = self.hidden() else { return self.clone() };
        let mut variables = self.variables.clone();
        variables.extend(canary.stage_variable_overrides.clone().unwrap_or_default());
        Self { deployment: Some(canary.deployment.clone()), canary: None, variables }
    }

    /// What the stage serves after a client of AWS has changed what it saw to `wanted`.
    ///
    /// Where a new deployment `is_rolled_out`, the stage goes on with the old one, and the new one
    /// becomes a canary that waits for its rollout. It alone gets the new values of variables.
    ///
    /// The change is later than a running rollout, whose end must not revert it. A new deployment
    /// therefore ends the rollout, and a new value of a variable applies to both sides.
    pub fn changed(&self, mut wanted: Self, is_rolled_out: bool) -> Self {
        let shown = self.shown();
        if wanted == shown {
            return self.clone();
        }
        if self.replaces_base_of_rollout(&wanted) {
            wanted.canary = None;
        }
        if wanted.deployment == shown.deployment
            && wanted.canary == shown.canary
            && self.canary.as_ref().is_some_and(|canary| canary.trial.is_some())
        {
            return self.with_variables(&shown.variables, &wanted.variables);
        }
        let is_same = wanted.deployment == shown.deployment;
        let hidden = self.hidden().filter(|_| is_same);
        if let Some(canary) = wanted.canary.clone() {
            // The client speaks of a canary itself, and sees it from now on.
            let is_hidden = hidden.is_some_and(|hidden| hidden.deployment == canary.deployment);
            if !is_hidden {
                return Self { canary: Some(canary), ..wanted };
            }
            let (variables, overrides) = self.divided(wanted.variables);
            let mut overrides = overrides.unwrap_or_default();
            overrides.extend(canary.stage_variable_overrides.unwrap_or_default());
            let overrides = (!overrides.is_empty()).then_some(overrides);
            let canary = Canary { stage_variable_overrides: overrides, ..canary };
            return Self { deployment: self.deployment.clone(), canary: Some(canary), variables };
        }
        let canary = match (&self.deployment, &wanted.deployment) {
            (Some(before), Some(now)) if is_rolled_out && before != now => {
                Canary::waiting(now.clone())
            }
            _ => return wanted,
        };
        let (variables, overrides) = self.divided(wanted.variables);
        let canary = Canary { stage_variable_overrides: overrides, ..canary };
        Self { deployment: self.deployment.clone(), canary: Some(canary), variables }
    }

    /// Whether `wanted` keeps a rollout's canary beside a third deployment.
    fn replaces_base_of_rollout(&self, wanted: &Self) -> bool {
        let Some((running, kept)) = self.canary.as_ref().zip(wanted.canary.as_ref()) else {
            return false;
        };
        running.trial.is_some()
            && kept.deployment == running.deployment
            && wanted.deployment != self.deployment
            && wanted.deployment.as_ref() != Some(&running.deployment)
    }

    /// Gives both sides the variables that differ between `before` and `after`.
    fn with_variables(&self, before: &Strings, after: &Strings) -> Self {
        let mut changed = self.clone();
        let mut overrides =
            changed.canary.as_mut().and_then(|canary| canary.stage_variable_overrides.as_mut());
        for name in before.keys().chain(after.keys()) {
            if before.get(name) == after.get(name) {
                continue;
            }
            if let Some(overrides) = &mut overrides {
                overrides.remove(name);
            }
            match after.get(name) {
                Some(value) => changed.variables.insert(name.clone(), value.clone()),
                None => changed.variables.remove(name),
            };
        }
        changed
    }

    /// The canary that clients of AWS see as the stage's deployment.
    fn hidden(&self) -> Option<&Canary> {
        self.canary.as_ref().filter(|canary| canary.is_shown_as_deployed())
    }

    /// Divides wanted variables into those that the stage has already, and new values, which are
    /// the canary's. What is no longer wanted is gone for both.
    fn divided(&self, wanted: Strings) -> (Strings, Option<Strings>) {
        let mut kept = self.variables.clone();
        kept.retain(|name, _| wanted.contains_key(name));
        let is_new = |(name, value): &(String, String)| self.variables.get(name) != Some(value);
        let overrides: Strings = wanted.into_iter().filter(is_new).collect();
        (kept, (!overrides.is_empty()).then_some(overrides))
    }
}

impl Canary {
    /// A new deployment that gets no requests before its rollout begins.
    pub fn waiting(deployment: DeploymentId) -> Self {
        Self {
            deployment,
            percent_traffic: 0.0,
            stage_variable_overrides: None,
            use_stage_cache: false,
            trial: Some(Trial { is_shown_as_deployed: true, ..Trial::default() }),
        }
    }

    /// Whether clients of AWS see its deployment as the one that the stage serves.
    pub fn is_shown_as_deployed(&self) -> bool {
        self.trial.as_ref().is_some_and(|trial| trial.is_shown_as_deployed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `base`, `base+canary` as AWS has them, `base~canary` for one that is shown as deployed, or
    /// `base*canary` for the canary of `turnpike canary start`.
    fn served(text: &str) -> Served {
        let id = |id: &str| Some(DeploymentId::new(id)).filter(|id| !id.as_str().is_empty());
        let variables = Strings::new();
        if let Some((base, canary)) = text.split_once('~') {
            let canary = Some(Canary::waiting(DeploymentId::new(canary)));
            return Served { deployment: id(base), canary, variables };
        }
        let (base, canary) = text.split_once(['+', '*']).unwrap_or((text, ""));
        let trial = text.contains('*').then(Trial::default);
        let canary = id(canary).map(|id| Canary { trial, ..Canary::waiting(id) });
        Served { deployment: id(base), canary, variables }
    }

    #[test]
    fn clients_of_aws_see_what_they_have_set() {
        for (stage, shown) in [("1", "1"), ("1+2", "1+2"), ("1~2", "2"), ("", "")] {
            assert_eq!(served(stage).shown(), served(shown), "{stage}");
        }
    }

    #[test]
    fn a_change_is_made_to_what_was_shown() {
        for (stage, wanted, tagged, untagged) in [
            // Nothing changes.
            ("1", "1", "1", "1"),
            ("1+2", "1+2", "1+2", "1+2"),
            ("1~2", "2", "1~2", "1~2"),
            // A new deployment.
            ("1", "2", "1~2", "2"),
            ("1~2", "3", "1~3", "3"),
            ("", "1", "1", "1"),
            // Back to the old one.
            ("1~2", "1", "1", "1"),
            // Canaries that the client speaks of.
            ("1", "1+2", "1+2", "1+2"),
            ("1+2", "1", "1", "1"),
            ("1+2", "2+2", "2+2", "2+2"),
            ("1~2", "2+2", "1+2", "1+2"),
            ("1~2", "2+3", "2+3", "2+3"),
            ("1+2", "3", "1~3", "3"),
            // A later deployment ends a rollout, but not a manual canary.
            ("1*2", "3*2", "1~3", "3"),
            ("1*2", "2*2", "2*2", "2*2"),
            ("1+2", "3+2", "3+2", "3+2"),
        ] {
            for (is_rolled_out, expected) in [(true, tagged), (false, untagged)] {
                assert_eq!(
                    served(stage).changed(served(wanted), is_rolled_out),
                    served(expected),
                    "{stage} to {wanted}, rolled out: {is_rolled_out}"
                );
            }
        }
    }

    #[test]
    fn new_values_of_variables_come_with_the_new_deployment() {
        let strings = |pairs: &[(&str, &str)]| -> Strings {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        let with = |text: &str, pairs| Served { variables: strings(pairs), ..served(text) };
        let before = with("1", &[("kept", "a"), ("changed", "a"), ("gone", "a")]);
        let wanted = with("2", &[("kept", "a"), ("changed", "b"), ("new", "b")]);
        let changed = before.changed(wanted.clone(), true);
        assert_eq!(changed.variables, strings(&[("kept", "a"), ("changed", "a")]));
        let overrides = changed.canary.as_ref().and_then(|it| it.stage_variable_overrides.clone());
        assert_eq!(overrides, Some(strings(&[("changed", "b"), ("new", "b")])));
        assert_eq!(changed.shown(), wanted);
        // A later change applies to both sides, so a rollback does not revert it.
        let wanted = with("2", &[("changed", "c")]);
        let changed = changed.changed(wanted.clone(), true);
        assert_eq!(changed.variables, strings(&[("changed", "c")]));
        assert_eq!(changed.shown(), wanted);
        // Without a rollout everybody has them at once.
        assert_eq!(before.changed(wanted.clone(), false), wanted);
    }
}
