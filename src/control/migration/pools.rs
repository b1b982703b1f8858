//! The backend pools of another cluster: load balancers and their target groups.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use serde_json::{Value, json};

use crate::arns;
use crate::documents::{self, Documents};
use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use crate::side::{Rejected, found};
use turnpike_mapping::path;
use turnpike_model::balancer::{DNS_SUFFIX, ResourceKind, ResourceName};
use turnpike_model::json::{items, text};

const SERVICE: &str = "elasticloadbalancing";
const PREFIXES: [&str; 2] = ["balancers/", "balancertags/"];
/// The kinds, each with the prefix of its main documents.
const GROUP: (&str, &str) = ("target group", "balancers/groups/");
const POOL: (&str, &str) = ("backend pool", "balancers/loadbalancers/");

/// Copies all pools, or those that the chosen APIs use, and reports the pools that are missing.
pub(crate) async fn copy(
    run: &Run<'_>,
    definitions: &[&Value],
    apis: &BTreeSet<String>,
) -> Result<()> {
    let texts: Vec<_> = definitions.iter().map(|it| it.to_string()).collect();
    let mut hosts: BTreeSet<_> = texts.iter().flat_map(|text| pools_in_hosts(text)).collect();
    if run.has_documents {
        let mut used: BTreeSet<_> = hosts.iter().map(|name| format!("{}{name}", POOL.1)).collect();
        used.extend(texts.iter().flat_map(|text| named_by_arns(text)));
        // A stage variable can have the first label of a host.
        let variables = definitions.iter().flat_map(|it| [&it["variables"], &it["stageVariables"]]);
        let values = variables.filter_map(Value::as_object).flat_map(|all| all.values());
        if texts.iter().any(|text| text.contains(&format!("}}{DNS_SUFFIX}"))) {
            used.extend(values.map(|value| format!("{}{}", POOL.1, text(value).to_lowercase())));
        }
        let known = copy_used(run, used, apis).await?;
        hosts.retain(|name| !known.contains(&format!("{}{name}", POOL.1)));
    }
    for name in hosts {
        report_missing(run, &name).await?;
    }
    Ok(())
}

/// Returns the keys of the source's pools and groups.
async fn copy_used(
    run: &Run<'_>,
    mut used: BTreeSet<String>,
    apis: &BTreeSet<String>,
) -> Result<BTreeSet<String>> {
    let sources = documents::grouped(&documents::read(run.source, &PREFIXES).await?, owner);
    let targets = documents::grouped(&documents::read(run.target, &PREFIXES).await?, owner);
    let is_own = |kind: &str, key: &str| {
        let name = key.rsplit('/').next().unwrap_or_default();
        targets.contains_key(key) && run.records.get(&format!("{kind}/{name}")).is_none()
    };
    for (key, pool) in sources.iter().filter(|(key, _)| key.starts_with(POOL.1)) {
        if used.contains(key) && !is_own(POOL.0, key) {
            used.extend(named_by_arns(&documents::json(pool, key).to_string()));
        }
    }
    for (kind, prefix) in [GROUP, POOL] {
        let has = |side: &BTreeMap<_, _>, name: &str| side.contains_key(&format!("{prefix}{name}"));
        run.report_deleted(kind, |name| !has(&sources, name) && has(&targets, name));
        for (key, source) in &sources {
            let is_of_service =
                || apis.contains(text(&documents::json(source, key)["owner"]["api"]));
            let is_chosen = run.options.apis.is_empty() || used.contains(key) || is_of_service();
            let Some(name) = key.strip_prefix(prefix).filter(|_| is_chosen) else { continue };
            if is_own(kind, key) {
                let [theirs, own] = [source, &targets[key]].map(|it| documents::json(it, key));
                keep_own(run, &Item::about(kind, name, ""), &theirs, &own);
            } else {
                let wanted = renamed(run, key, source);
                documents::sync(run, (kind, name, ""), &wanted, targets.get(key)).await?;
            }
        }
    }
    Ok(sources.into_keys().collect())
}

/// Clusters often have pools of the same name with different targets, so those are never replaced.
fn keep_own(run: &Run<'_>, item: &Item, source: &Value, own: &Value) {
    run.renames.add(text(&source["arn"]), text(&own["arn"]));
    for listener in items(&source["listeners"]) {
        if let Some(same) =
            items(&own["listeners"]).iter().find(|it| it["port"] == listener["port"])
        {
            run.renames.add(text(&listener["arn"]), text(&same["arn"]));
        }
    }
    let message = "The cluster has its own resource of this name, which the moved APIs use.";
    item.report(Level::Note, message, "Check its targets with `turnpike backends list`.");
    run.count(item.kind, |counts| &mut counts.unchanged);
    run.add_findings(item);
}

/// A resource's documents with the cluster's account and region in their ARNs.
fn renamed(run: &Run<'_>, key: &str, source: &Documents) -> Documents {
    let [from, to] = [run.from, run.to].map(|account| account.arn_start(SERVICE));
    let all = arns::find(&documents::json(source, key).to_string());
    for arn in all.iter().filter(|arn| main_key(arn).as_deref() == Some(key)) {
        run.renames.add(arn, arn.replace(&from, &to));
    }
    let mut wanted: Documents =
        source.iter().map(|(key, it)| (key.replace(&from, &to), it.clone())).collect();
    wanted.values_mut().for_each(|bytes| documents::rename(run, bytes));
    wanted
}

async fn report_missing(run: &Run<'_>, name: &str) -> Result<()> {
    let item = Item::about(POOL.0, name, "");
    let input = json!({"Names": [name]});
    let described = run.target.action(SERVICE, ["DescribeLoadBalancers", "2015-12-01"], &input);
    let (level, state) = match found(described.await) {
        Ok(Some(_)) => return Ok(()),
        Ok(None) if run.has_documents => (Level::Warning, "neither side has it".to_owned()),
        Ok(None) => (Level::Error, "the cluster does not have it".to_owned()),
        Err(error) => (Level::Warning, error.downcast::<Rejected>()?.message),
    };
    let message =
        format!("The pool did not move, and {state}. Without it, requests get status 500.");
    item.report(level, message, "Create it with `turnpike backends add`.");
    run.add_findings(&item);
    Ok(())
}

/// The key of the main document of the resource that a document belongs to.
fn owner(key: &str) -> Option<String> {
    match key.strip_prefix("balancertags/") {
        Some(arn) => main_key(&path::decoded(arn)),
        None => Some(key.to_owned()),
    }
}

fn main_key(arn: &str) -> Option<String> {
    let ResourceName { kind, name } = ResourceName::parse(arn)?;
    let (_, prefix) = if kind == ResourceKind::TargetGroup { GROUP } else { POOL };
    Some(format!("{prefix}{}", name.to_lowercase()))
}

fn named_by_arns(text: &str) -> Vec<String> {
    arns::find(text).iter().filter_map(|arn| main_key(arn)).collect()
}

/// The names of the pools whose host names are in a text.
fn pools_in_hosts(text: &str) -> Vec<String> {
    let text = text.to_lowercase();
    let label =
        |(end, _)| text[..end].rsplit(|it: char| !it.is_ascii_alphanumeric() && it != '-').next();
    let labels = text.match_indices(DNS_SUFFIX).filter_map(label);
    labels.filter(|name| !name.is_empty() && !name.starts_with('-')).map(str::to_owned).collect()
}
