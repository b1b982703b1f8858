//! The users and roles of a cluster, each with all policies that grant its permissions.

use std::collections::BTreeSet;
use std::io;

use serde_json::{Value, json};

use crate::findings::Subject;
use crate::inventory::Inventory;
use turnpike_catalog::keys;
use turnpike_iam::managed;
use turnpike_identity::policy::{AccessRequest, Decision, Policy};
use turnpike_model::iam::Policies;
use turnpike_model::json::{items, text};

/// The policies of one user or role.
#[derive(Default)]
pub(crate) struct HeldPolicies {
    /// Each policy with its name.
    pub(crate) documents: Vec<(String, Value)>,
    policies: Vec<Policy>,
    /// The resource patterns of all statements.
    pub(crate) resources: BTreeSet<String>,
}

impl HeldPolicies {
    /// Adds inline and attached policies.
    pub(crate) fn add(&mut self, inventory: &Inventory, policies: &Policies) -> io::Result<()> {
        for (name, document) in &policies.inline {
            self.add_document(name, serde_json::from_str(document).unwrap_or_default());
        }
        for arn in &policies.attached {
            let partition = arn.split(':').nth(1).unwrap_or_default();
            let name = arn.rsplit('/').next().unwrap_or_default();
            let policy = match managed::policy(partition, arn) {
                Some(policy) => Some(policy),
                None => inventory.get(&keys::managed_policy(name))?,
            };
            if let Some(document) = policy.as_ref().and_then(|it| it.default_document()) {
                self.add_document(name, serde_json::from_str(document).unwrap_or_default());
            }
        }
        Ok(())
    }

    fn add_document(&mut self, name: &str, document: Value) {
        for statement in items(&document["Statement"]) {
            let named =
                items(&statement["Resource"]).iter().chain(items(&statement["NotResource"]));
            self.resources.extend(named.map(|resource| text(resource).to_owned()));
        }
        self.policies.extend(Policy::parse(&document));
        self.documents.push((name.to_owned(), document));
    }

    /// The policies for a call that meets the conditions of all statements with one of these effects,
    /// and no others.
    pub(crate) fn meeting_conditions(&self, effects: &[&str]) -> Self {
        let mut held = Self::default();
        for (name, document) in &self.documents {
            let mut statements = items(&document["Statement"]).to_vec();
            statements.retain_mut(|statement| {
                let condition = statement.as_object_mut().and_then(|it| it.remove("Condition"));
                condition.is_none() || effects.contains(&text(&statement["Effect"]))
            });
            // Without a version, variables are text, so each resource matches itself.
            held.add_document(name, json!({"Statement": statements}));
        }
        held
    }

    /// Whether the policies allow a call. Condition keys count as absent.
    pub(crate) fn allows(&self, action: &str, resource: &str) -> bool {
        let request = AccessRequest { action, resource, also_in: None, context: &|_| Vec::new() };
        let decisions: Vec<_> = self.policies.iter().map(|it| it.decide(&request)).collect();
        decisions.contains(&Decision::Allowed) && !decisions.contains(&Decision::ExplicitDeny)
    }

    /// Whether the policies allow an action on one of the resources that they name.
    pub(crate) fn allows_somewhere(&self, action: &str) -> bool {
        self.resources.iter().any(|resource| self.allows(action, resource))
    }
}

impl Inventory {
    /// Visits each user, with the policies of its groups, and each role.
    pub(crate) fn each_holder(
        &self,
        mut visit: impl FnMut(&Subject, &HeldPolicies),
    ) -> io::Result<()> {
        let groups = self.list(&keys::groups())?;
        for user in self.list(&keys::users())? {
            let mut held = HeldPolicies::default();
            held.add(self, &user.policies)?;
            for group in groups.iter().filter(|group| user.groups.contains(&group.name)) {
                held.add(self, &group.policies)?;
            }
            visit(&Subject::new("user", user.name), &held);
        }
        for role in self.list(&keys::roles())? {
            let mut held = HeldPolicies::default();
            held.add(self, &role.policies)?;
            visit(&Subject::new("role", role.name), &held);
        }
        Ok(())
    }
}
