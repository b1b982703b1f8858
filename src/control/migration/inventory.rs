//! Reports everything in another cluster's catalog that has not moved. A kind of document that the
//! table lacks is reported too, so nothing is lost without a word.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::{Value, json};

use crate::documents::ROUTE;
use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use crate::side::{GATEWAY, Rejected, Side};
use Fate::{Handled, Listed, Local, Mentioned, PartOf};
use turnpike_mapping::path;
use turnpike_model::json::{items, members, text};

const CREATE: &str = "Create those that you need in the cluster, or restore a backup instead.";

/// The treatment of one kind of document.
#[derive(Clone, Copy)]
enum Fate {
    /// Another module moves these documents, or reports each one that it does not move.
    Handled,
    /// The documents share the fate of this other kind.
    PartOf(&'static str),
    /// The documents describe the running cluster itself.
    Local,
    /// The report lists the resources that the target lacks, under this plural noun.
    Listed(&'static str),
    /// The report has this note if the source has any such document.
    Mentioned(&'static str),
}

/// The kinds, as the catalog's inventory names them.
const KINDS: &[(&[&str], Fate)] = &[
    (&["account", "apikeys", "apis", "restapis", "throttling", "usageplans"], Handled),
    (&["acls/resources", "acls/stages", "balancers/groups", "balancers/loadbalancers"], Handled),
    (&["clientcertificates", "domainaccess", "domainnames", "vpclinks", "vpclinksv2"], Handled),
    (&["portalproducts", "portals", "services"], Handled),
    (
        &[
            "earlywrites",
            "fileowners",
            "servicecredentials",
            "servicehosts",
            "serviceplans",
            "servicework",
        ],
        PartOf("services"),
    ),
    (&["apikeylinks", "portaldomains", "portalsites", "sales"], PartOf("portals")),
    (&["apikeyformervalues", "apikeyvalues"], PartOf("apikeys")),
    (&["balancertags"], PartOf("balancers/groups")),
    (&["alarms"], Listed("alarms")),
    (&["alarmactions", "alarmchange", "alarmhistory"], PartOf("alarms")),
    (&["buckets"], Listed("buckets")),
    (&["eventsources"], Listed("event source mappings")),
    (&["eventprogress"], PartOf("eventsources")),
    (&["functions"], Listed("functions")),
    (&["functioncode", "functionurls"], PartOf("functions")),
    (&["identity/groups"], Listed("IAM groups")),
    (&["identity/instanceprofiles"], Listed("instance profiles")),
    (&["identity/oidcproviders"], Listed("OpenID Connect providers")),
    (&["identity/policies"], Listed("IAM policies")),
    (&["identity/roles"], Listed("IAM roles")),
    (&["identity/users"], Listed("IAM users")),
    (&["identity/accesskeys"], PartOf("identity/users")),
    (&["layers"], Listed("layers")),
    (&["logdeliveries/deliveries"], Listed("log deliveries")),
    (&["logdeliveries/destinations"], Listed("log delivery destinations")),
    (&["logdeliveries/sources"], Listed("log delivery sources")),
    (&["logdeliveries/policies", "logdeliveries/stages"], PartOf("logdeliveries/deliveries")),
    (&["logpolicies/account", "logpolicies/groups"], Listed("resource policies of logs")),
    (&["samplingrules"], Listed("sampling rules")),
    (&["stackmacros"], Listed("macros")),
    (&["stacknames"], Listed("stacks")),
    (&["stackexports", "stacks", "stackwork"], PartOf("stacknames")),
    (&["suppliedlayers"], Listed("supplied layers")),
    (&["trails"], Listed("trails")),
    (&["triggernames"], Listed("rules and schedules")),
    (&["triggers", "triggerticks"], PartOf("triggernames")),
    (&["apikeyuses"], Mentioned("the times at which customers last used their keys")),
    (&["audit"], Mentioned("the audit trail")),
    (&["certificates"], Mentioned("certificates, and their renewal")),
    (&["acme/accounts", "acme/challenges", "acme/requests"], PartOf("certificates")),
    (&["identity/pools"], Mentioned("the roles of identity pools")),
    (&["invocations"], Mentioned("queued invocations of functions")),
    (&["loggroups"], Mentioned("log groups, with their events and retention")),
    (&["migrations"], Mentioned("the records of earlier migrations into the source")),
    (&["parameters"], Mentioned("Systems Manager parameters, except the credentials of backends")),
    (&["rollouts"], Mentioned("the history of rollouts")),
    (&["truststores"], Mentioned("trust stores that no domain name uses")),
    (
        &["usage"],
        Mentioned("the usage of earlier quota periods, and of keys that have left a plan"),
    ),
    (&["claims", "cluster", "connections", "encryption", "format", "openday", "origins"], Local),
    (&["identity/deletedroles", "identity/root", "identity/signouts"], Local),
];

fn fate(kind: &str) -> Option<Fate> {
    KINDS.iter().find(|(kinds, _)| kinds.contains(&kind)).map(|(_, fate)| *fate)
}

async fn read(side: &Side) -> Result<Value> {
    let listed = KINDS.iter().filter(|(_, fate)| matches!(fate, Listed(_)));
    let names: Vec<_> = listed.flat_map(|(kinds, _)| kinds.iter().copied()).collect();
    let names = turnpike_mapping::query::encoded(&names.join(","));
    Ok(side.get(GATEWAY, &format!("{ROUTE}/kinds?names={names}")).await?["kinds"].take())
}

/// Returns whether documents can move between the sides. If the source is a cluster and they cannot,
/// the report says why.
pub(crate) async fn check_access(run: &Run<'_>) -> Result<bool> {
    if !run.source.is_cluster() {
        return Ok(false);
    }
    let probes = async {
        for side in [run.source, run.target] {
            side.get(GATEWAY, &format!("{ROUTE}/kinds")).await?;
        }
        run.target.call(GATEWAY, "PUT", ROUTE, &json!({})).await
    };
    let Err(error) = probes.await else { return Ok(true) };
    let reason = error.downcast::<Rejected>()?.message;
    let item = Item::about("account", &run.from.id, &run.from.region);
    let message = format!(
        "Pools, portals and reference details cannot move, and the source's other resources cannot \
         be listed: {reason}"
    );
    let advice = "Allow turnpike:ExportDocuments in both clusters, and turnpike:ImportDocuments in the target.";
    run.add_gap(&format!("Some of the source's resources cannot be listed. {advice}"));
    item.report(Level::Warning, message, advice);
    run.add_findings(&item);
    Ok(false)
}

/// Reports what the source has beyond the resources that have moved.
pub(crate) async fn report(run: &Run<'_>) -> Result<()> {
    let source = read(run.source).await?;
    let target = read(run.target).await?;
    let item = Item::about("account", &run.from.id, &run.from.region);
    let mut mentioned = Vec::new();
    for (kind, names) in members(&source) {
        match fate(kind) {
            Some(Handled | Local) => {}
            Some(PartOf(parent)) => debug_assert!(fate(parent).is_some()),
            Some(Mentioned(note)) => mentioned.push(note.to_owned()),
            Some(Listed(noun)) => {
                let present: BTreeSet<_> = items(&target[kind]).iter().map(text).collect();
                let missing = items(names).iter().map(text).filter(|name| !present.contains(name));
                let missing: Vec<_> = missing.map(|it| path::decoded(it).into_owned()).collect();
                if !missing.is_empty() {
                    item.report_all(
                        Level::Warning,
                        format!("These {noun} did not move."),
                        missing,
                        CREATE,
                    );
                }
            }
            None => {
                let message =
                    format!("This release does not know the source's {kind}, which did not move.");
                item.report(Level::Warning, message, "Run the command with the source's release.");
            }
        }
    }
    if !mentioned.is_empty() {
        let advice = "Keep the source or its backup while you need it.";
        item.report_all(Level::Note, "This data stays at the source.", mentioned, advice);
    }
    run.add_findings(&item);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The kinds of documents below an API, all of which `apis/` moves, rebuilds or reports.
    const BELOW_APIS: [&str; 17] = [
        "annotations",
        "authorizers",
        "deployments",
        "documentation",
        "flushes",
        "gatewayresponses",
        "integrations",
        "mappings",
        "models",
        "requestvalidators",
        "resources",
        "routekeys",
        "routes",
        "routingrules",
        "snapshots",
        "stages",
        "usageplans",
    ];

    /// The keys that the catalog documents in its table, and those that it builds.
    fn catalog_keys() -> Vec<String> {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../base/catalog/keys");
        let mut keys = Vec::new();
        for file in std::fs::read_dir(folder).unwrap() {
            let source = std::fs::read_to_string(file.unwrap().path()).unwrap();
            let source = source.split("#[cfg(test)]").next().unwrap();
            for row in source.lines().filter_map(|line| line.strip_prefix("//! | `")) {
                keys.extend(
                    row.split(" | ").next().unwrap().split('`').step_by(2).map(String::from),
                );
            }
            let compact: String = source.split_whitespace().collect();
            for start in [">=\"", "Key::new(format!(\"", "Prefix::new(format!(\""] {
                let literals = compact.split(start).skip(1).map(|it| it.split('"').next().unwrap());
                keys.extend(literals.map(String::from));
            }
        }
        keys.retain(|key| key.starts_with(char::is_lowercase));
        keys
    }

    #[test]
    fn every_kind_of_document_moves_or_is_reported() {
        let keys = catalog_keys();
        assert!(keys.len() > 250, "found only {} keys", keys.len());
        for key in keys {
            let parts: Vec<_> = key.split('/').collect();
            let found =
                (1..=parts.len().min(2)).find_map(|length| fate(&parts[..length].join("/")));
            let found = found.unwrap_or_else(|| panic!("add the kind of {key} to KINDS"));
            if let PartOf(parent) = found {
                assert!(matches!(fate(parent), Some(Handled | Listed(_) | Mentioned(_))), "{key}");
            }
            if let ["apis" | "restapis", _, kind, ..] = parts[..] {
                assert!(kind.is_empty() || BELOW_APIS.contains(&kind), "move or report {key}");
            }
        }
    }
}
