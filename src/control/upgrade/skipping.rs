//! Reports an upgrade that skips a release, and the remedies that 0.4.0 lacks.

use std::io;

use crate::findings::{Findings, Rule, Severity, Subject};
use crate::inventory::Inventory;
use crate::nodes::NodeSettings;
use turnpike_catalog::keys;

const SKIPPED: Rule<'_> = Rule::notice(
    "skipped-release",
    "This upgrade skips a release, and only consecutive releases can run together.",
    "Stop all nodes before you start the first with the new release, or upgrade through each release.",
);
const REMEDIES: Rule<'_> = Rule::notice(
    "skipped-remedies",
    "0.4.0 ignores the tags turnpike:paths and turnpike:tls, and lacks --keep-buckets. Callers that \
     need these remedies fail while a node runs it.",
    "Do not upgrade through 0.4.0. Stop all nodes, and start them with the new release.",
);

pub(crate) fn check(
    inventory: &Inventory,
    nodes: &NodeSettings,
    findings: &mut Findings,
) -> io::Result<()> {
    // A single node never runs beside another release.
    let severity = if nodes.has_several_members { Severity::Action } else { Severity::Notice };
    findings.add(Rule { severity, ..SKIPPED }, Subject::new("setting", "release"), []);
    if nodes.keeps_buckets {
        findings.add(REMEDIES, Subject::new("setting", "--keep-buckets"), []);
    }
    for portal in inventory.list(&keys::portals())? {
        if portal.has_tls_proxy() {
            let subject = Subject { name: Some(portal.name), ..Subject::new("portal", portal.id) };
            findings.add(REMEDIES, subject, []);
        }
    }
    inventory.each_served(|served| {
        if !served.has_path_readings && !served.is_websocket_api {
            findings.add(REMEDIES, served.subject(), []);
        }
    })
}
