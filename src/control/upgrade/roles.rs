//! Finds the roles that may not invoke the functions that deployed APIs name. 0.2.0 did not check.

use std::collections::HashMap;
use std::io;

use crate::findings::{Findings, Rule, Severity};
use crate::holders::HeldPolicies;
use crate::inventory::Inventory;
use crate::served::Served;
use turnpike_catalog::keys;
use turnpike_mapping::uri::Uri;
use turnpike_model::rest::Strings;

const ROLES: Rule<'_> = Rule {
    check: "invocation-roles",
    severity: Severity::Action,
    message: "The roles that invoke functions are checked, so these routes respond with 500.",
    remedy: "Let the role trust apigateway.amazonaws.com, and allow it lambda:InvokeFunction.",
};

/// The policies of the cluster's roles, by name. A role that does not trust the gateway has none.
pub(crate) struct Roles(HashMap<String, HeldPolicies>);

impl Roles {
    pub(crate) fn of(inventory: &Inventory) -> io::Result<Self> {
        let mut all = HashMap::new();
        for role in inventory.list(&keys::roles())? {
            let trusts =
                ["apigateway.amazonaws.com", "\"*\""].iter().any(|it| role.trust.contains(it));
            let mut held = HeldPolicies::default();
            if trusts {
                held.add(inventory, &role.policies)?;
            }
            all.insert(role.name.to_string(), held);
        }
        Ok(Self(all))
    }

    pub(crate) fn check(&self, served: &Served, findings: &mut Findings) {
        let routes = served.routes.iter();
        let routes =
            routes.map(|it| (it.key.clone(), &it.integration.uri, &it.integration.credentials));
        let authorizers = served.authorizers.iter();
        let authorizers = authorizers
            .map(|(it, _)| (format!("authorizer {}", it.name), &it.uri, &it.credentials));
        for (part, uri, role) in routes.chain(authorizers) {
            let Some((uri, role)) = uri.as_deref().zip(role.as_deref()) else { continue };
            for variables in &served.variable_sets {
                if let Some(role) = self.denied(uri, role, variables) {
                    findings.add(
                        ROLES,
                        served.subject(),
                        [format!("{} uses {role}", served.place(&part))],
                    );
                }
            }
        }
    }

    /// The name of the role, if it is in the cluster and may not invoke the URI's function. Condition
    /// keys count as absent.
    fn denied(&self, uri: &str, role: &str, variables: &Strings) -> Option<String> {
        let [uri, role] = [uri, role].map(|text| Uri::compile(text, variables).render(|_| None));
        let function = uri.split_once(":lambda:path/")?.1.split_once("/functions/")?.1;
        let name = role.split_once(":role/")?.1.rsplit('/').next()?;
        let is_allowed =
            self.0.get(name)?.allows("lambda:InvokeFunction", function.split('/').next()?);
        (!is_allowed).then(|| name.to_owned())
    }
}
