//! The users and roles of a cluster, each with all policies that grant its permissions.

use std::collections::BTreeSet;
use std::io;

use serde_json::Value;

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
    pub(crate) policies: Vec<(String, Policy)>,
    /// The resource patterns of all statements.
    pub(crate) resources: BTreeSet<String>,
}

impl HeldPolicies {
    /// Adds inline and attached policies.
    pub(crate) fn add(&mut self, inventory: &Inventory, policies: &Policies) -> io::Result<()> {
        for (name, document) in &policies.inline {
            self.add_document(name, document);
        }
        for arn in &policies.attached {
            let partition = arn.split(':').nth(1).unwrap_or_default();
            let name = arn.rsplit('/').next().unwrap_or_default();
            let policy = match managed::policy(partition, arn) {
                Some(policy) => Some(policy),
                None => inventory.get(&keys::managed_policy(name))?,
            };
            if let Some(document) = policy.as_ref().and_then(|it| it.default_document()) {
                self.add_document(name, document);
            }
        }
        Ok(())
    }

    fn add_document(&mut self, name: &str, document: &str) {
        let document: Value = serde_json::from_str(document).unwrap_or_default();
        for statement in items(&document["Statement"]) {
            let named =
                items(&statement["Resource"]).iter().chain(items(&statement["NotResource"]));
            self.resources.extend(named.map(|resource| text(resource).to_owned()));
        }
        self.policies.extend(Policy::parse(&document).map(|policy| (name.to_owned(), policy)));
    }

    /// Whether the policies allow a call. Condition keys count as absent.
    pub(crate) fn allows(&self, action: &str, resource: &str) -> bool {
        let request = AccessRequest { action, resource, also_in: None, context: &|_| Vec::new() };
        let decisions: Vec<_> = self.policies.iter().map(|(_, it)| it.decide(&request)).collect();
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
