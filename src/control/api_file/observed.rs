//! What the caller has read of an API in the cluster.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::file::Environment;
use crate::record::{ApplyRecord, Generation, plan_id};
use turnpike_model::json::text;
use turnpike_rollouts::difference::Parts;

/// The state of a stack and its API. The default stands for an API that does not exist.
#[derive(Default)]
pub struct Observed {
    pub(crate) template: Value,
    pub(crate) record: ApplyRecord,
    /// The `StackResourceDrift` of each resource, by its logical ID.
    pub(crate) drifts: BTreeMap<String, Value>,
    /// The ID of the deployment that the stage serves.
    pub base: Option<String>,
    /// The ID of the deployment that is being rolled out.
    pub canary: Option<String>,
    /// The parts of those deployments and of [`Observed::deployments`], by their IDs.
    pub parts: BTreeMap<String, Parts>,
    /// The parts of the API as it would be deployed now.
    pub draft: Option<Parts>,
    /// The name of the stage's web ACL.
    pub web_acl: Option<String>,
    /// The use of each plan that the file does not have, by its name.
    pub plan_use: BTreeMap<String, PlanUse>,
    /// Whether the stored credential of the backend differs from the file's.
    pub has_other_credential: bool,
}

/// What a usage plan holds of its customers.
#[derive(Clone, Copy, PartialEq)]
pub enum PlanUse {
    /// The plan has keys.
    Keys,
    /// The plan has only the usage of keys that have left it.
    Usage,
    /// The plan has nothing.
    Unused,
}

impl Observed {
    /// Takes a stack's template. Fails with a description of the stack if it belongs to something else.
    pub fn new(file: &Environment, template: Value) -> Result<Self, String> {
        let record = ApplyRecord::of(&template).ok_or("was not created from an API file")?;
        if (&record.name, &record.environment) != (&file.base_name, &file.label) {
            let environment = record.environment.map(|it| format!(" in the environment {it}"));
            return Err(format!(
                "belongs to the API {}{}",
                record.name,
                environment.unwrap_or_default()
            ));
        }
        Ok(Self { template, record, ..Self::default() })
    }

    /// Adds the results of a drift detection.
    pub fn add_drifts(&mut self, drifts: &[Value]) {
        let named = drifts.iter().map(|it| (text(&it["LogicalResourceId"]).to_owned(), it.clone()));
        self.drifts.extend(named);
    }

    /// Whether the stack exists.
    pub fn exists(&self) -> bool {
        !self.template.is_null()
    }

    /// The physical ID of a resource, unless the resource has been deleted.
    pub(crate) fn id_of(&self, logical_id: &str) -> Option<&str> {
        let drift = self.drifts.get(logical_id);
        let drift = drift.filter(|it| it["StackResourceDriftStatus"] != "DELETED");
        drift.map(|it| text(&it["PhysicalResourceId"]))
    }

    /// The ID of the API.
    pub fn api(&self) -> Option<&str> {
        self.id_of("Api")
    }

    /// The name of the stage.
    pub fn stage(&self) -> Option<&str> {
        self.id_of("Stage")
    }

    /// The name that the last apply gave the stage, even if the stage has been deleted.
    pub fn applied_stage(&self) -> &str {
        &self.record.stage
    }

    /// The domain name.
    pub fn domain(&self) -> Option<&str> {
        self.id_of("Domain")
    }

    /// The name of the portal that the last apply has added the API to.
    pub fn portal(&self) -> Option<&str> {
        self.record.portal.as_deref()
    }

    /// All portals that may show the API, each with the stage that it shows.
    pub fn portals(&self) -> BTreeSet<(String, String)> {
        let last = self.record.portal.clone().map(|name| (name, self.record.stage.clone()));
        self.record.former_portals.iter().cloned().chain(last).collect()
    }

    /// Notes that these portals no longer show the API.
    pub fn forget_portals(&mut self, left: &BTreeSet<(String, String)>) {
        self.record.former_portals.retain(|it| !left.contains(it));
    }

    /// The IDs of the stack's deployments.
    pub fn deployments(&self) -> impl Iterator<Item = &str> {
        self.record.deployments.iter().filter_map(|it| self.id_of(&it.logical_id()))
    }

    /// The name and the ID of each plan, including those that the file no longer has.
    pub fn plans(&self) -> impl Iterator<Item = (&str, &str)> {
        let names = self.record.plans.keys();
        names.filter_map(|name| Some((name.as_str(), self.id_of(&plan_id(name))?)))
    }

    /// Whether the file of the last apply had a plan.
    pub fn serves_plan(&self, name: &str) -> bool {
        self.record.plans.get(name) == Some(&true)
    }

    /// The properties that a resource has now, or null.
    pub(crate) fn actual(&self, logical_id: &str) -> Value {
        let written = self.drifts.get(logical_id).map(|it| text(&it["ActualProperties"]));
        serde_json::from_str(written.unwrap_or_default()).unwrap_or_default()
    }

    /// Whether a resource of the stack has been changed or deleted by hand.
    pub(crate) fn has_drifted(&self, logical_id: &str) -> bool {
        self.drifts.get(logical_id).is_some_and(|it| it["StackResourceDriftStatus"] != "IN_SYNC")
    }

    /// The parts of a deployment.
    pub(crate) fn parts_of(&self, deployment: Option<&str>) -> Option<&Parts> {
        self.parts.get(deployment?)
    }

    /// The stack's deployment that has this ID, or else the same content.
    pub(crate) fn generation_of(&self, deployment: Option<&str>) -> Option<&Generation> {
        let (parts, all) = (self.parts_of(deployment)?, &self.record.deployments);
        let id = |it: &Generation| self.id_of(&it.logical_id());
        let is_equal =
            |it: &&Generation| self.parts_of(id(it)).is_some_and(|it| is_same(it, parts));
        all.iter().find(|it| id(it) == deployment).or_else(|| all.iter().find(is_equal))
    }
}

/// Whether two definitions are equal in all that an import sets.
pub(crate) fn is_same(one: &Parts, other: &Parts) -> bool {
    let differences = turnpike_rollouts::difference::differences(one, other);
    !differences.iter().any(|it| is_imported(&it.of, &it.member))
}

/// Whether a file decides about a member of a part. The others are left to the operator.
pub(crate) fn is_imported(part: &str, member: &str) -> bool {
    const OF_API: [&str; 6] = [
        "apiKeySelectionExpression",
        "cors",
        "description",
        "disableExecuteApiEndpoint",
        "tags",
        "version",
    ];
    match part {
        "API" => OF_API.contains(&member.split('.').next().unwrap_or_default()),
        // The issuer chooses this address.
        _ => member != "jwt.jwksUri",
    }
}
