//! Web ACLs: the rules that are not enforced, and the nodes' geo databases.

use std::path::Path;

use serde_json::{Value, json};

use super::{Finding, State};
use turnpike_model::json::{items, text};
use turnpike_observe::clock::Clock;

/// The endpoint that reports them.
pub(super) const PATH: &str = "/_turnpike/web-acls";
/// Age from which a geo database is old. Vendors publish a new one at least every month.
const MAX_GEO_DAYS: i64 = 45;

pub(super) fn check(status: &Value) -> Vec<Finding> {
    let web_acls = items(&status["webAcls"]);
    let mut findings: Vec<_> = web_acls.iter().flat_map(of_web_acl).collect();
    let is_needed = web_acls.iter().any(|web_acl| web_acl["hasGeoMatch"] == true);
    let databases = items(&status["geoDatabases"]).iter();
    findings.extend(
        databases
            .filter(|it| is_needed || !it["built"].is_null())
            .map(|it| geo_database(format!("geo database of node {}", it["node"]), it)),
    );
    if findings.iter().all(|it| it.state == State::Ok) && !web_acls.is_empty() {
        findings.push(Finding::ok("web ACLs", "all rules are enforced"));
    }
    findings
}

/// Checks the file with which this node would start.
pub(super) fn geo_file(path: &Path) -> Finding {
    geo_database(
        format!("geo database {}", path.display()),
        &json!(turnpike_node::geo_file::inspect(path)),
    )
}

fn geo_database(check: String, status: &Value) -> Finding {
    if let Some(error) = status["error"].as_str() {
        let advice = "restore the file, because the node cannot start without it";
        return Finding::error(check, format!("the file is unusable: {error}"), advice);
    }
    let Some(built) = status["built"].as_i64() else {
        let message = "the file is missing, so geo matches know no caller's country";
        return Finding::error(check, message, "restart the node with --geo-database FILE");
    };
    let days = (Clock::system().seconds() - built).max(0) / 86_400;
    let message = format!("the database is {days} days old");
    if days > MAX_GEO_DAYS {
        return Finding::warning(check, message, "replace the file; no restart is needed");
    }
    Finding::ok(check, message)
}

fn of_web_acl(web_acl: &Value) -> Vec<Finding> {
    let check = format!("web ACL {}", text(&web_acl["name"]));
    if let Some(error) = web_acl["error"].as_str() {
        return vec![Finding::error(check, error, "correct the web ACL with UpdateWebACL")];
    }
    let finding = |it: &Value| {
        let (rule, feature) = (text(&it["rule"]), text(&it["feature"]));
        let (state, advice) = if it["counts"] == true {
            ("only counts", "review `turnpike counted`, then update the resource that has the rule")
        } else if feature.contains("GeoMatchStatement") {
            ("is not enforced", "start all nodes with --geo-database, then save the rule again")
        } else {
            ("is not enforced", "replace the rule, or enforce it in front of the cluster")
        };
        Finding::warning(
            &check,
            format!("the rule {rule} {state}, because it uses {feature}"),
            advice,
        )
    };
    items(&web_acl["unenforced"]).iter().map(finding).collect()
}
