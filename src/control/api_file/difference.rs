//! A difference between the cluster and a file, in the file's terms.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use turnpike_model::json::{scalar, written};

/// Maximum length of a value in a line, in characters.
const MAX_SHOWN: usize = 400;

/// The values of settings as a file has them, by names such as `limits.rate`.
pub type SettingValues = BTreeMap<String, Value>;

/// When a change reaches callers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Timing {
    /// With the new deployment, and therefore through the rollout.
    Deployment,
    /// During the apply, for all callers.
    #[default]
    AtOnce,
    /// After the new deployment is live.
    AfterDeployment,
}

/// One setting that differs.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SettingDifference {
    /// The setting, such as `plans.free.quota`.
    pub setting: String,
    /// Its value in the cluster, unless the cluster lacks the setting.
    pub before: Option<String>,
    /// Its value in the file, unless the file lacks the setting.
    pub after: Option<String>,
    /// The routes that the change concerns, unless it concerns all.
    pub routes: Vec<String>,
    /// Whether the change may let someone in.
    pub opens_access: bool,
    /// When the change reaches callers.
    pub applies: Timing,
    /// The full name of the setting for each route, if the change is one of routes.
    #[serde(skip)]
    pub parts: Vec<String>,
    /// The deployed routes whose callers the change may reject.
    #[serde(skip)]
    pub rejects: Vec<String>,
    /// The recent requests of those routes, if all nodes have reported them.
    pub recent_requests: Option<u64>,
}

impl SettingDifference {
    /// A change that applies at once.
    pub fn new(setting: impl Into<String>, before: Option<String>, after: Option<String>) -> Self {
        Self { setting: setting.into(), before, after, ..Self::default() }
    }

    /// The differences between two sets of values.
    pub fn between(before: &SettingValues, after: &SettingValues) -> Vec<Self> {
        let added = after.keys().filter(|name| !before.contains_key(*name));
        let changed = before.keys().chain(added).filter(|it| before.get(*it) != after.get(*it));
        changed
            .map(|it| Self::new(it, before.get(it).map(words), after.get(it).map(words)))
            .collect()
    }
}

impl fmt::Display for SettingDifference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = |value: &String| match value.chars().count() {
            ..=MAX_SHOWN => value.clone(),
            _ => format!("{value:.MAX_SHOWN$}…"),
        };
        let setting = &self.setting;
        match (self.before.as_ref().map(shown), self.after.as_ref().map(shown)) {
            (Some(before), Some(after)) => write!(f, "~ {setting}: {before} → {after}"),
            (Some(before), None) => write!(f, "- {setting}: {before}"),
            (None, after) => write!(f, "+ {setting}: {}", after.unwrap_or_default()),
        }
    }
}

/// A value as a file would have it, without quotes.
pub(crate) fn words(value: &Value) -> String {
    match value {
        Value::Array(items) => {
            format!("[{}]", items.iter().map(words).collect::<Vec<_>>().join(", "))
        }
        Value::Object(all) => {
            let entries = all.iter().map(|(key, it)| format!("{key}: {}", words(it)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        }
        Value::Null => "null".to_owned(),
        other => scalar(other).unwrap_or_else(|| written(other)),
    }
}
