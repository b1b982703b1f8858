//! Finds the users and roles whose calls need other permissions from 0.4.0 or 0.5.0 on.

use std::io;

use crate::findings::{Findings, Rule, Severity};
use crate::holders::HeldPolicies;
use crate::inventory::Inventory;
use crate::nodes::NodeSettings;
use crate::release::Release;

const DENIED_BUSES: Rule<'_> = Rule {
    check: "event-buses",
    severity: Severity::Action,
    message: "Statements about an event bus take effect, so these calls will be denied.",
    remedy: "Remove the statements that should not apply.",
};
const ALLOWED_BUSES: Rule<'_> = Rule {
    severity: Severity::Access,
    message: "Statements about an event bus take effect, so these calls will be allowed.",
    ..DENIED_BUSES
};
/// The operations on a bus that 0.3.0 authorized on the resource `*`.
const BUS_ACTIONS: [&str; 12] = [
    "events:CreateArchive",
    "events:CreateEventBus",
    "events:DeleteEventBus",
    "events:DescribeEventBus",
    "events:ListTagsForResource",
    "events:PutEvents",
    "events:PutPermission",
    "events:RemovePermission",
    "events:StartReplay",
    "events:TagResource",
    "events:UntagResource",
    "events:UpdateEventBus",
];
const PORTAL_NAMES: Rule<'_> = Rule::notice(
    "portal-domain-names",
    "Publishing a portal under a new custom name needs the permission for CreateDomainName.",
    "If they choose such names, allow these publishers apigateway:POST on /domainnames.",
);
const FURTHER_ACTIONS: Rule<'_> = Rule::notice(
    "forwarded-actions",
    "A call for the emulator needs further permissions, as at AWS, such as those for an ACL, \
     tags, a version or an index in its input.",
    "If the calls have such inputs, add the missing permissions before the upgrade.",
);
/// The actions of EventBridge that need `events:TagResource` if their input has tags.
const TAGGING_ACTIONS: [&str; 2] = ["events:CreateEventBus", "events:PutRule"];
/// The further actions that a call needs on another resource than its own.
const OTHER_RESOURCES: [&str; 5] = [
    "iam:PassRole",
    "kms:ReEncryptTo",
    "secretsmanager:GetSecretValue",
    "secretsmanager:ListSecrets",
    "sqs:SendMessage",
];

pub(crate) fn check(
    inventory: &Inventory,
    release: Release,
    nodes: &NodeSettings,
    findings: &mut Findings,
) -> io::Result<()> {
    inventory.each_holder(|subject, held| {
        if nodes.has_emulator {
            let granted = held.meeting_conditions(&["Allow"]);
            for held in [held, &granted, &held.meeting_conditions(&["Allow", "Deny"])] {
                findings.add_parts(FURTHER_ACTIONS, subject.clone(), missing_actions(held, nodes));
                findings.add_parts(FURTHER_ACTIONS, subject.clone(), missing_indexes(held));
            }
        }
        if release >= Release::V0_4 {
            return;
        }
        if publishes_without_domain_names(held) {
            findings.add(PORTAL_NAMES, subject.clone(), []);
        }
        // Earlier releases did not serve EventBridge.
        if release == Release::V0_3 {
            for (rule, call) in changed_bus_calls(held) {
                findings.add(rule, subject.clone(), [call]);
            }
        }
    })
}

fn changed_bus_calls(held: &HeldPolicies) -> Vec<(Rule<'static>, String)> {
    let mut changed = Vec::new();
    for pattern in &held.resources {
        let parts: Vec<_> = pattern.splitn(6, ':').collect();
        let ["arn", _, "events", _, _, name] = parts[..] else { continue };
        if name != "*" && !name.starts_with("event-bus") {
            continue;
        }
        for action in BUS_ACTIONS {
            let rule = match (held.allows(action, "*"), held.allows(action, pattern)) {
                (true, false) => DENIED_BUSES,
                (false, true) => ALLOWED_BUSES,
                _ => continue,
            };
            changed.push((rule, format!("{action} on {name}")));
        }
    }
    changed
}

fn publishes_without_domain_names(held: &HeldPolicies) -> bool {
    let may_create = |pattern: &String| {
        let start = pattern.split('/').next().unwrap_or_default();
        held.allows("apigateway:POST", &format!("{start}/domainnames"))
    };
    held.allows_somewhere("apigateway:PublishPortal") && !held.resources.iter().any(may_create)
}

fn missing_actions(held: &HeldPolicies, nodes: &NodeSettings) -> Vec<String> {
    let pairs = nodes.further_actions.iter().map(|(own, further)| (own.as_str(), further.as_str()));
    let pairs = pairs.chain(TAGGING_ACTIONS.map(|own| (own, "events:TagResource")));
    let is_missing = |(own, further): &(&str, &str)| {
        if OTHER_RESOURCES.contains(further) && !held.allows(further, "*") {
            return held.allows_somewhere(own) && !held.allows_somewhere(further);
        }
        held.resources.iter().any(|it| held.allows(own, it) && !held.allows(further, it))
    };
    pairs.filter(is_missing).map(|(own, further)| format!("{own} without {further}")).collect()
}

fn missing_indexes(held: &HeldPolicies) -> Vec<String> {
    let mut missing = Vec::new();
    for pattern in held.resources.iter().filter(|pattern| pattern.contains(":table/")) {
        let (table, index) = pattern.split_once("/index/").unwrap_or((pattern, "*"));
        let index = format!("{table}/index/{index}");
        for action in ["dynamodb:Query", "dynamodb:Scan"] {
            if held.allows(action, table) && !held.allows(action, &index) {
                missing.push(format!("{action} without {index}"));
            }
        }
    }
    missing
}
