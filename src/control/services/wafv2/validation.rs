//! Decides whether a definition may be stored. `turnpike_waf::check` validates its rules.

use serde_json::{Map, Value, json};

use super::documents;
use super::errors::{invalid, over_limit, rejected};
use super::kinds::noun;
use super::nodes::Nodes;
use super::{Output, Target, members, show};
use turnpike_catalog::{Document, migrations};
use turnpike_control::NO_EFFECT;
use turnpike_control::wire::Error;
use turnpike_model::json::items;
use turnpike_model::waf::{Kind, Resource};
use turnpike_waf::{Report, Unenforced, check, managed_uses};

/// Maximum size of a stored resource, in bytes. An IP set of 10,000 IPv6 blocks takes half of it.
const MAX_SIZE: usize = 1 << 20;
/// Maximum number of unenforced rules that an error names.
const MAX_NAMED: usize = 10;

/// Rejects a resource that is too large to store, or too deeply nested to be read again.
fn check_size(resource: &Resource) -> Result<(), Error> {
    let stored = resource.encode().map_err(|_| Error::internal())?;
    if stored.len() > MAX_SIZE || Resource::decode(&stored).is_err() {
        return Err(over_limit(format!(
            "The {} is too large or too deeply nested: the limit is {MAX_SIZE} bytes of JSON.",
            noun(resource.kind)
        )));
    }
    Ok(())
}

impl Target<'_> {
    /// Validates a resource against the current state of the resources that it references.
    pub(super) fn validate(&self, resource: &Resource, nodes: &Nodes) -> Result<(), Error> {
        check_size(resource)?;
        self.check_members()?;
        self.check_enforced(resource, &self.report(resource)?.unenforced, nodes)?;
        self.check_harmless(resource)
    }

    fn check_harmless(&self, resource: &Resource) -> Result<(), Error> {
        if resource.find_all("Statements").iter().any(|it| items(it).len() == 1) {
            let message = "An AndStatement or an OrStatement needs at least two statements.";
            self.context.tolerate("an AndStatement or OrStatement with one statement", || {
                invalid(message)
            })?;
        }
        migrations::check_labels(resource).map_err(invalid)?;
        for used in managed_uses(resource).iter().filter(|it| !it.unknown_overrides.is_empty()) {
            self.context.control.warn(format!(
                "{NO_EFFECT}the managed group of the rule {} has no rule {:.500}. \
             DescribeManagedRuleGroup lists its rules.",
                used.rule,
                used.unknown_overrides.join(" or ")
            ));
        }
        Ok(())
    }

    fn check_members(&self) -> Result<(), Error> {
        members::check(self.context.operation(), &self.input.0)
    }

    pub(super) fn report(&self, resource: &Resource) -> Result<Report, Error> {
        let referenced = documents::referenced(self.catalog, resource)?;
        check(resource, &referenced).map_err(|why| rejected("", &why))
    }

    /// Rejects a change that invalidates a resource that references the changed one.
    pub(super) fn validate_dependents(&self, changed: &Resource) -> Result<(), Error> {
        for user in documents::dependents(self.catalog, changed)? {
            let referenced =
                user.gather(|kind, id| match kind == changed.kind && id == changed.id {
                    true => Ok::<_, Error>(Some(changed.clone())),
                    false => Ok(documents::by_id(self.catalog, kind, id)?.map(|found| found.value)),
                })?;
            let context = format!("The change would break the {} {}: ", noun(user.kind), user.name);
            // Resources that are both invalid could otherwise never be repaired one after the other.
            if let Err(why) = check(&user, &referenced)
                && self.report(&user).is_ok()
            {
                return Err(rejected(&context, &why));
            }
        }
        Ok(())
    }

    /// Rejects unenforced rules, unless the operator has allowed them.
    pub(super) fn check_enforced(
        &self,
        owner: &Resource,
        rules: &[Unenforced],
        nodes: &Nodes,
    ) -> Result<(), Error> {
        if rules.is_empty() || self.state.stores_unenforced {
            return Ok(());
        }
        let named =
            rules.iter().take(MAX_NAMED).map(|it| format!("{} uses {}", it.rule, it.feature));
        let more =
            (rules.len() > MAX_NAMED).then(|| format!("and {} more", rules.len() - MAX_NAMED));
        let remedy = rules.iter().find_map(|it| nodes.remedy(it));
        Err(invalid(format!(
            "Turnpike cannot enforce these rules of the {} {}: {}. {} them, or start the nodes \
             with `--web-acl-unsupported store` to store them without enforcing them.",
            noun(owner.kind),
            owner.name,
            named.chain(more).collect::<Vec<_>>().join(", "),
            remedy.map_or("Remove".to_owned(), |it| format!("{it} Otherwise, remove"))
        )))
    }

    /// The engine validates whole resources, so the rules are put in a web ACL that has every
    /// response body that they name.
    pub(super) async fn check_capacity(&self) -> Output {
        let edition = self.nodes().await.edition(None);
        let mut web_acl =
            Resource { definition: Map::new(), ..self.draft(Kind::WebAcl) }.with_edition(edition);
        web_acl.definition.insert("Rules".into(), self.input.list::<Value>("Rules")?.into());
        let body = json!({"ContentType": "TEXT_PLAIN", "Content": "-"});
        let keys = web_acl.find_all("CustomResponseBodyKey").into_iter();
        let bodies: Value = keys.filter_map(Value::as_str).map(|key| (key, body.clone())).collect();
        let visibility = json!({
            "MetricName": "capacity",
            "SampledRequestsEnabled": false,
            "CloudWatchMetricsEnabled": false,
        });
        web_acl.definition.extend([
            ("DefaultAction".into(), json!({"Allow": {}})),
            ("VisibilityConfig".into(), visibility),
            ("CustomResponseBodies".into(), bodies),
        ]);
        check_size(&web_acl)?;
        self.check_members()?;
        let report = self.report(&web_acl)?;
        self.check_harmless(&web_acl)?;
        Ok(show::with_unenforced(json!({"Capacity": report.capacity}), &report.unenforced))
    }
}
