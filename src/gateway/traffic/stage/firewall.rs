//! Writes a service's firewall as the web ACL that does the same. It exists only in memory.

use std::collections::BTreeSet;

use ipnet::IpNet;
use serde_json::{Value, json};

use turnpike_model::http::Api;
use turnpike_model::id::DeploymentId;
use turnpike_model::service::{AttackRules, Firewall, Service};
use turnpike_model::waf::{Edition, Kind, Referenced, Resource};
use turnpike_waf::{ATTACK_GROUPS, Version, attack_rules};

/// The web ACL of a service's deployment, and its IP sets, if it needs one. It lacks the limits of addresses.
pub(super) fn web_acl(
    service: &Service,
    api: &Api,
    deployment: &DeploymentId,
    arn: &str,
) -> Option<(Resource, Referenced)> {
    let Firewall { allow, deny, attacks, per_address: _ } = &service.outer_firewall();
    if allow.is_none() && deny.is_empty() && attacks.is_none() {
        return None;
    }
    let (mut rules, mut sets) = (Vec::new(), Referenced::new());
    let mut add = |name: &str, action: (&str, Value), statement: Value| {
        rules.push(json!({
            "Name": name,
            "Priority": rules.len(),
            action.0: action.1,
            "Statement": statement,
            "VisibilityConfig": visibility(name),
        }));
    };
    let block = || ("Action", json!({"Block": {}}));
    if !deny.is_empty() {
        add("deny", block(), listed("deny", deny, &mut sets));
    }
    if let Some(allow) = allow {
        add(
            "allow",
            block(),
            json!({"NotStatement": {"Statement": listed("allow", allow, &mut sets)}}),
        );
    }
    for (attacks, group) in attacks.iter().flat_map(|it| ATTACK_GROUPS.map(|group| (it, group))) {
        let counted = attack_rules(group)
            .filter(|it| AttackRules::TOO_STRICT.contains(it) || attacks.except.contains(*it));
        let overrides: Value =
            counted.map(|it| json!({"Name": it, "ActionToUse": {"Count": {}}})).collect();
        let statement =
            json!({"VendorName": "AWS", "Name": group, "RuleActionOverrides": overrides});
        let action = json!({if attacks.blocks { "None" } else { "Count" }: {}});
        let name = format!("attacks-{}", group.trim_start_matches("AWSManagedRules"));
        add(&name, ("OverrideAction", action), json!({"ManagedRuleGroupStatement": statement}));
    }
    let definition = json!({"DefaultAction": {"Allow": {}}, "VisibilityConfig": visibility(&api.name), "Rules": rules});
    let (id, lock_token) = (api.id.to_string(), Firewall::token(&api.id, deployment));
    let acl = Resource { id, lock_token, ..resource(Kind::WebAcl, &api.name, arn, definition) };
    Some((acl.with_edition(Some(Edition { signatures: Version::LATEST, has_geo: false })), sets))
}

fn resource(kind: Kind, name: &str, arn: &str, definition: Value) -> Resource {
    Resource {
        kind,
        id: name.to_owned(),
        name: name.to_owned(),
        arn: arn.to_owned(),
        lock_token: String::new(),
        tags: Default::default(),
        definition: if let Value::Object(members) = definition {
            members
        } else {
            Default::default()
        },
        replaced: None,
    }
}

fn visibility(name: &str) -> Value {
    json!({"SampledRequestsEnabled": true, "CloudWatchMetricsEnabled": true, "MetricName": name})
}

/// A statement that matches the addresses of a list.
fn listed(name: &str, list: &BTreeSet<IpNet>, sets: &mut Referenced) -> Value {
    let statements = [("IPV4", true), ("IPV6", false)].map(|(version, is_v4)| {
        let blocks: Vec<_> = list.iter().filter(|it| it.addr().is_ipv4() == is_v4).collect();
        let arn = format!("arn:aws:wafv2:::regional/ipset/{name}/{version}");
        let definition = json!({"IPAddressVersion": version, "Addresses": blocks});
        sets.insert(arn.clone(), resource(Kind::IpSet, name, &arn, definition));
        json!({"IPSetReferenceStatement": {"ARN": arn}})
    });
    json!({"OrStatement": {"Statements": statements}})
}
