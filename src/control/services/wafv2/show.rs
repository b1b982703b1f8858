//! Formats resources for responses.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::documents;
use super::kinds::wire_name;
use super::{Output, Target};
use turnpike_model::json::{take, without_nulls};
use turnpike_model::waf::{EDITION, Kind, Resource, lowercase_field_names};
use turnpike_waf::{Unenforced, managed_uses};

/// Returns a resource's summary, for a list or for the response to its creation.
pub(super) fn summary(resource: &Resource) -> Value {
    json!({
        "Name": resource.name,
        "Id": resource.id,
        "Description": resource.definition.get("Description").unwrap_or(&json!("")),
        "LockToken": resource.lock_token,
        "ARN": resource.arn,
    })
}

/// Adds Turnpike's own member `UnenforcedRules` to a response, unless it would be empty.
pub(super) fn with_unenforced(mut output: Value, rules: &[Unenforced]) -> Value {
    if !rules.is_empty() {
        let shown = |it: &Unenforced| {
            let counts = it.counts.then_some(true);
            without_nulls(json!({"Rule": it.rule, "Feature": it.feature, "Counts": counts}))
        };
        output["UnenforcedRules"] = rules.iter().map(shown).collect();
    }
    output
}

fn labels(names: impl Iterator<Item = String>) -> Value {
    names.collect::<BTreeSet<_>>().into_iter().map(|name| json!({"Name": name})).collect()
}

impl Target<'_> {
    /// The response that describes a resource.
    pub(super) fn show(&self, resource: &Resource) -> Output {
        let Resource { kind, name, .. } = resource;
        let mut shown = Value::Object(resource.definition.clone());
        (shown["Name"], shown["Id"]) = (json!(name), json!(resource.id));
        shown["ARN"] = json!(resource.arn);
        let mut output = without_nulls(json!({EDITION: take(&mut shown, EDITION)}));
        if matches!(kind, Kind::IpSet | Kind::RegexPatternSet) {
            output[wire_name(*kind)] = shown;
            return Ok(output);
        }
        lowercase_field_names(&mut shown["Rules"]);
        let namespace = format!("awswaf:{}:{kind}:{name}:", self.context.control.settings.account);
        // A definition that this release rejects must stay readable, so that it can be repaired.
        let report = turnpike_waf::describe(
            resource,
            &documents::referenced(self.catalog, resource)?,
            &self.state.activity.geo,
        );
        let (capacity, unenforced) =
            report.map(|it| (it.capacity, it.unenforced)).unwrap_or_default();
        if *kind == Kind::WebAcl {
            (shown["Capacity"], shown["ManagedByFirewallManager"]) =
                (capacity.into(), false.into());
        } else {
            let added = resource.find_all("RuleLabels").into_iter().filter_map(Value::as_array);
            let added = added.flatten().filter_map(|label| label["Name"].as_str());
            shown["AvailableLabels"] = labels(added.map(|label| format!("{namespace}{label}")));
            let matched = resource.find_all("LabelMatchStatement").into_iter();
            shown["ConsumedLabels"] =
                labels(matched.filter_map(|it| Some(it["Key"].as_str()?.into())));
        }
        shown["LabelNamespace"] = namespace.into();
        output[wire_name(*kind)] = shown;
        for used in managed_uses(resource) {
            output["ManagedVersions"][used.rule] = used.version.into();
        }
        Ok(with_unenforced(output, &unenforced))
    }
}
