//! How each kind of document counts toward the catalog's memory budget.

/// Documents that the cluster writes in order to keep running. Each kind has a limit of its own, or
/// grows only with other documents.
const OF_OPERATION: &[&str] = &[
    "acme/",
    "alarmactions/",
    "alarmchange",
    "alarmhistory/",
    "apikeyuses/",
    "audit/",
    "claims/",
    "connections/",
    "earlywrites/",
    "encryption/",
    "eventprogress/",
    "identity/root",
    "invocations/",
    "openday",
    "origins",
    "rollouts/",
    "sales/expiries/",
    "servicework/",
    "stacks/",
    "stackwork/",
    "throttling",
    "triggerticks/",
    "usage/",
];

/// The kind of a document that belongs to an API or a portal, such as `stages`, if it has a name.
fn kind_below<'a>(owners: &[&str], key: &'a str) -> Option<&'a str> {
    let rest = owners.iter().find_map(|owner| key.strip_prefix(owner))?;
    Some(rest.split_once('/')?.1.split_once('/')?.0)
}

/// Whether a document has the contents of a deployment. Only the stages that serve it need them in
/// memory, and they hold them in compiled form.
pub fn is_kept_on_disk(key: &str) -> bool {
    matches!(kind_below(&["restapis/", "apis/"], key), Some("snapshots" | "annotations"))
}

/// Whether a write is subject to the budget. Deployments are not, so that a full cluster can still
/// deploy a fix.
pub(crate) fn is_budgeted(key: &str) -> bool {
    !(OF_OPERATION.iter().any(|start| key.starts_with(start))
        || key.starts_with("loggroups/") && !key.contains("/streams/")
        || is_kept_on_disk(key)
        || matches!(kind_below(&["restapis/", "apis/"], key), Some("deployments" | "flushes"))
        || key.starts_with("sales/portals/") && key.ends_with("/deliveryerror")
        || matches!(kind_below(&["sales/portals/"], key), Some("outbox" | "former")))
}

/// Whether a document is a setting of another resource, so that adding it is an update. Each resource
/// has a limited number of them.
pub(crate) fn is_setting(key: &str) -> bool {
    matches!(
        key.split('/').collect::<Vec<_>>()[..],
        ["account"]
            | ["acls", "stages", _]
            | ["balancertags" | "servicecredentials", ..]
            | ["domainnames", _, "key" | "truststore"]
            | ["functions", _, "environment" | "invokeconfigs", _]
            | ["parameters", _, "versions", _]
            | ["restapis", _, "gatewayresponses", _]
            | ["sales", "portals", _, "invitations", _]
            | ["sales", "secrets", _, _]
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn documents_are_classified_by_their_keys() {
        for (key, on_disk, budgeted) in [
            ("restapis/a", false, true),
            ("restapis/a/annotations", false, true),
            ("restapis/a/annotations/d", true, false),
            ("restapis/a/snapshots/d", true, false),
            ("apis/a/snapshots/d", true, false),
            ("apis/a/deployments/d", false, false),
            ("restapis/a/stages/snapshots", false, true),
            ("restapis/a/resources/r/children/snapshots", false, true),
            ("apikeys/k", false, true),
            ("usageplans/p", false, true),
            ("usage/p/k/2026-01", false, false),
            ("loggroups/g", false, false),
            ("loggroups/g/streams/s", false, true),
            ("stacknames/s", false, true),
            ("sales/portals/p/customers/c", false, true),
            ("sales/portals/p/outbox/e", false, false),
        ] {
            assert_eq!((is_kept_on_disk(key), is_budgeted(key)), (on_disk, budgeted), "{key}");
        }
    }
}
