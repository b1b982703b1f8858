//! A stage: a name under which a deployment is served, with settings that apply at once.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{CACHE_TAG, ResponseCache, RouteKey};
use crate::id::{DeploymentId, StageName};
use crate::rest::{AccessLog, Canary, History, PathPart, ROLLOUT_TAG, Served, Strings, spelled};

/// A stage of an API of V2.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Stage {
    /// Its name, the first segment of its path.
    pub name: StageName,
    /// The deployment that it serves; absent until there is one.
    pub deployment: Option<DeploymentId>,
    /// The canary of a rollout. AWS has none in V2, so its clients don't see it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub canary: Option<Canary>,
    /// The description.
    pub description: Option<String>,
    /// Time of creation, in seconds since 1970.
    pub created: i64,
    /// Time of the last change, in seconds since 1970.
    pub updated: i64,
    /// Whether every change of the API is deployed to it.
    pub auto_deploy: bool,
    /// The status of the last automatic deployment.
    pub last_deployment_status: Option<String>,
    /// Stage variables.
    pub variables: Strings,
    /// Settings of all routes.
    pub default_route_settings: RouteSettings,
    /// Settings of single routes, by their keys.
    pub route_settings: BTreeMap<String, RouteSettings>,
    /// Destination and format of the access log.
    pub access_log: Option<AccessLog>,
    /// The client certificate that is presented to backends.
    pub client_certificate_id: Option<String>,
    /// Tags.
    pub tags: Strings,
    /// What it has served.
    #[serde(default, skip_serializing_if = "History::is_empty")]
    pub history: History,
    /// Whether quick create has made it (`apiGatewayManaged`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_managed: bool,
    /// Set if the stage is a service's.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<ServiceStage>,
}

/// The settings of a service's stage that other stages have as tags.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ServiceStage {
    /// The plan of each rollout.
    pub rollout: Option<String>,
    /// What keeps a caller on one side of a rollout.
    pub sticky: Option<String>,
    /// The ARN under which logs and metrics show the service's firewall.
    pub firewall_arn: String,
    /// The only domain names that serve the stage; empty if all addresses do.
    #[serde(default)]
    pub only_hosts: BTreeSet<String>,
    /// Whether backends may see any host that a caller names, if the service takes all hosts.
    pub trusts_any_host: bool,
}

/// Settings of one route, or of all routes; absent members were never set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RouteSettings {
    /// Whether the full contents of messages are logged.
    pub data_trace_enabled: Option<bool>,
    /// Whether there are metrics for each route.
    pub detailed_metrics_enabled: Option<bool>,
    /// What is logged.
    pub logging_level: Option<LoggingLevel>,
    /// Capacity of the token bucket.
    pub throttling_burst_limit: Option<i64>,
    /// Messages per second.
    pub throttling_rate_limit: Option<f64>,
}

impl Stage {
    /// What it serves.
    pub fn served(&self) -> Served {
        Served {
            deployment: self.deployment.clone(),
            canary: self.canary.clone(),
            variables: self.variables.clone(),
        }
    }

    /// The plan by which its new deployments are rolled out.
    pub fn rollout_plan(&self) -> Option<&str> {
        self.service
            .as_ref()
            .map_or(self.tags.get(ROLLOUT_TAG), |it| it.rollout.as_ref())
            .map(String::as_str)
    }

    /// The cache that its tag asks for, if it is an HTTP API's.
    pub fn cache(&self) -> Option<ResponseCache> {
        ResponseCache::parse(self.tags.get(CACHE_TAG)?).ok()
    }

    /// The key under which the stage has a route's settings. Settings also apply under other names of
    /// the path's variables, so that a deployment which renames one lifts no limit.
    pub fn settings_key<'k>(&'k self, route_key: &'k str) -> &'k str {
        if self.route_settings.contains_key(route_key) || RouteKey::parse(route_key).is_none() {
            return route_key;
        }
        let mut keys = self.route_settings.keys().map(String::as_str);
        keys.find(|key| PathPart::is_same_path(key, route_key)).unwrap_or(route_key)
    }

    /// The effective settings of a route: its own, completed with the defaults.
    pub fn settings_of(&self, route_key: &str) -> RouteSettings {
        let all = &self.default_route_settings;
        let Some(own) = self.route_settings.get(self.settings_key(route_key)) else {
            return all.clone();
        };
        RouteSettings {
            data_trace_enabled: own.data_trace_enabled.or(all.data_trace_enabled),
            detailed_metrics_enabled: own.detailed_metrics_enabled.or(all.detailed_metrics_enabled),
            logging_level: own.logging_level.or(all.logging_level),
            throttling_burst_limit: own.throttling_burst_limit.or(all.throttling_burst_limit),
            throttling_rate_limit: own.throttling_rate_limit.or(all.throttling_rate_limit),
        }
    }
}

impl RouteSettings {
    /// Whether an execution log is written.
    pub fn is_traced(&self) -> bool {
        self.data_trace_enabled == Some(true)
            || matches!(self.logging_level, Some(LoggingLevel::Error | LoggingLevel::Info))
    }
}

spelled!(
    /// What is logged.
    LoggingLevel {
        /// Nothing is logged.
        Off = "OFF",
        /// Errors are logged.
        Error = "ERROR",
        /// Everything is logged.
        Info = "INFO",
    }
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_route_has_its_own_settings_and_of_the_rest_those_of_all() {
        let settings = |rate, level| RouteSettings {
            throttling_rate_limit: rate,
            logging_level: level,
            ..RouteSettings::default()
        };
        let stage: Stage = serde_json::from_value(serde_json::json!({
            "name": "prod", "created": 0, "updated": 0, "auto_deploy": false, "variables": {}, "tags": {},
            "default_route_settings": settings(Some(5.0), Some(LoggingLevel::Info)),
            "route_settings": {"own": settings(Some(1.0), None), "quiet": settings(None, Some(LoggingLevel::Off))},
        }))
        .expect("a stage");
        for (key, rate, level) in [
            ("own", Some(1.0), Some(LoggingLevel::Info)),
            ("quiet", Some(5.0), Some(LoggingLevel::Off)),
            ("other", Some(5.0), Some(LoggingLevel::Info)),
        ] {
            assert_eq!(stage.settings_of(key), settings(rate, level), "{key}");
        }
        assert!(stage.settings_of("own").is_traced() && !stage.settings_of("quiet").is_traced());
    }
}
