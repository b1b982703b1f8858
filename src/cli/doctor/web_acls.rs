//! Web ACLs: the rules and the nodes that do not enforce them.

use serde_json::Value;

use super::Finding;
use turnpike_model::json::{items, text};

/// The endpoint that reports them.
pub(super) const PATH: &str = "/_turnpike/web-acls";

/// A cluster without web ACLs has no findings.
pub(super) fn check(status: &Value) -> Vec<Finding> {
    let web_acls = items(&status["webAcls"]);
    let mut findings: Vec<_> = web_acls.iter().flat_map(of_web_acl).collect();
    if web_acls.iter().any(|web_acl| web_acl["stages"] != 0) {
        findings.extend(items(&status["outdatedNodes"]).iter().map(|node| {
            Finding::warning(
                "web ACLs",
                format!("node {node} runs a release without web ACLs, and does not enforce them"),
                "upgrade the node, or send no requests to it",
            )
        }));
    }
    if findings.is_empty() && !web_acls.is_empty() {
        findings.push(Finding::ok("web ACLs", "all rules are enforced"));
    }
    findings
}

fn of_web_acl(web_acl: &Value) -> Vec<Finding> {
    let check = format!("web ACL {}", text(&web_acl["name"]));
    if let Some(error) = web_acl["error"].as_str() {
        return vec![Finding::error(check, error, "correct the web ACL with UpdateWebACL")];
    }
    let finding = |it: &Value| {
        let (rule, feature) = (text(&it["rule"]), text(&it["feature"]));
        let message = format!("the rule {rule} is not enforced, because it uses {feature}");
        Finding::warning(&check, message, "replace the rule, or enforce it in front of the cluster")
    };
    items(&web_acl["unenforced"]).iter().map(finding).collect()
}
