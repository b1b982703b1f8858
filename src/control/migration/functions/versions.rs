//! Published versions and aliases. Lambda publishes only `$LATEST`, which is therefore changed and restored.

use std::collections::BTreeMap;

use anyhow::Result;
use serde_json::{Value, json};

use super::configuration::{normalized, renamed, set_latest};
use super::lambda::{LAMBDA, download, list, path, qualified};
use super::permissions;
use crate::compare::is_same;
use crate::item::Item;
use crate::members::{Members, without};
use crate::report::Level;
use crate::run::Run;
use crate::side::found;
use turnpike_model::json::{members, text};

const VERSION: &str = "function version";
const ALIAS: &str = "function alias";
/// Maximum number of versions that are published and deleted so that the next one keeps its number.
const MAX_GAP: u64 = 1000;
// botocore: lambda AliasConfiguration
const ALIAS_CONFIGURATION: Members = Members {
    moved: "Name FunctionVersion Description RoutingConfig",
    computed: "AliasArn RevisionId",
};

/// Configurations by the numbers of their versions.
pub(super) type Versions = BTreeMap<u64, Value>;
/// The cluster's numbers by the source's.
pub(super) type Numbers = BTreeMap<String, String>;

/// The published versions in a list.
pub(super) fn by_number(listed: Vec<Value>) -> Versions {
    listed.into_iter().filter_map(|it| Some((text(&it["Version"]).parse().ok()?, it))).collect()
}

/// Copies versions of the function that `function` stands for.
pub(super) async fn copy(run: &Run<'_>, function: &Item, sources: &Versions) -> Result<Numbers> {
    let (name, mut numbers, mut saved) = (&function.id, Numbers::new(), None);
    let listed = found(list(run.target, &path(name, "/versions"), "Versions").await)?;
    let mut present = by_number(listed.unwrap_or_default());
    let highest = present.keys().copied().max().unwrap_or_default();
    for (&number, source) in sources {
        let mut item =
            Item::new(VERSION, &format!("{name}:{number}"), "", renamed(run, source), None);
        let is_reachable = number > highest && number - highest <= MAX_GAP;
        let is_copy = |it: &Value| !is_reachable && is_same("", &item.source, &normalized(it));
        // A version with the number of another source version is left to that one, if they are alike.
        let is_taken = |at: &u64, it: &Value| {
            *at > number
                && sources
                    .get(at)
                    .is_some_and(|other| is_same("", &renamed(run, other), &normalized(it)))
        };
        let copies = present.iter().filter(|(at, it)| is_copy(it) && !is_taken(at, it));
        let existing = copies.map(|(at, _)| *at).min_by_key(|at| *at != number);
        item.target = existing.and_then(|at| present.remove(&at)).as_ref().map(normalized);
        item.is_atomic = true;
        let mut copy = existing.unwrap_or(number).to_string();
        let write = async || {
            if saved.is_none() {
                let latest =
                    normalized(&run.target.get(LAMBDA, &path(name, "/configuration")).await?);
                // A rehearsal does not store the packages that it receives.
                let is_rehearsed = run.target.rehearsal.borrow().is_some()
                    && latest["CodeSha256"] == function.source["Configuration"]["CodeSha256"];
                let holder = if is_rehearsed { run.source } else { run.target };
                let package = download(holder, &path(name, ""), &latest["CodeSha256"]).await?;
                saved = Some((latest, package, run.mark_pending(&function.record_name()).await?));
            }
            let published = publish(run, name, number, &item.source).await?;
            text(&published["Version"]).clone_into(&mut copy);
            Ok(normalized(&published))
        };
        if run.sync(&item, write).await? {
            if copy != number.to_string() {
                let message = format!(
                    "The version has the number {copy} in the cluster. Aliases and ARNs were changed accordingly."
                );
                item.report(
                    Level::Warning,
                    message,
                    "Update stage variables and callers that name only the number.",
                );
                run.add_findings(&item);
            }
            numbers.insert(number.to_string(), copy);
        }
    }
    if let Some((latest, package, record)) = saved {
        set_latest(run, name, &latest, async || Ok(package)).await?;
        run.records.set(run.target, &function.record_name(), record).await?;
    }
    Ok(numbers)
}

async fn publish(run: &Run<'_>, name: &str, number: u64, wanted: &Value) -> Result<Value> {
    let code = path(name, &qualified(&number.to_string()));
    let package = async || download(run.source, &code, &wanted["CodeSha256"]).await;
    set_latest(run, name, wanted, package).await?;
    let body =
        json!({"Description": text(&wanted["Description"]), "CodeSha256": wanted["CodeSha256"]});
    let mut last = 0;
    loop {
        // Only a changed function gets a new version.
        let change = json!({"Description": format!("Version {number} is being copied ({last}).")});
        run.target.call(LAMBDA, "PUT", &path(name, "/configuration"), &change).await?;
        let published = run.target.call(LAMBDA, "POST", &path(name, "/versions"), &body).await?;
        let next: u64 = text(&published["Version"]).parse()?;
        if next <= last || !(1..=MAX_GAP).contains(&number.saturating_sub(next)) {
            return Ok(published);
        }
        run.target
            .call(LAMBDA, "DELETE", &path(name, &qualified(&next.to_string())), &Value::Null)
            .await?;
        last = next;
    }
}

/// The versions that an alias runs.
pub(super) fn of_alias(alias: &Value) -> impl Iterator<Item = &str> {
    let weighted = members(&alias["RoutingConfig"]["AdditionalVersionWeights"]);
    weighted.map(|(number, _)| number.as_str()).chain([text(&alias["FunctionVersion"])])
}

/// Copies the aliases whose versions have moved, with their policies.
pub(super) async fn copy_aliases(
    run: &Run<'_>,
    name: &str,
    sources: &[Value],
    numbers: &Numbers,
) -> Result<()> {
    let (aliases, id) =
        (path(name, "/aliases"), |it: &Value| format!("{name}:{}", text(&it["Name"])));
    let listed = found(list(run.target, &aliases, "Aliases").await)?.unwrap_or_default();
    let mut present: BTreeMap<_, _> =
        listed.iter().map(|it| (id(it), alias(it, str::to_owned))).collect();
    for source in sources {
        let (target, qualifier) = (present.remove(&id(source)), text(&source["Name"]));
        let number = |it: &str| numbers.get(it).map_or(it, String::as_str).to_owned();
        let item = Item::new(ALIAS, &id(source), "", alias(source, number), target);
        if let Some(missing) =
            of_alias(source).find(|it| !it.starts_with('$') && !numbers.contains_key(*it))
        {
            let message = format!("The alias did not move, because its version {missing} did not.");
            item.report(
                Level::Warning,
                message,
                "Point the alias at a version that the cluster can run.",
            );
            run.add_findings(&item);
            continue;
        }
        let write = async || {
            let (method, target, body) = match item.target {
                Some(_) => {
                    ("PUT", format!("{aliases}/{qualifier}"), without(&item.source, &["Name"]))
                }
                None => ("POST", aliases.clone(), item.source.clone()),
            };
            Ok(alias(&run.target.call(LAMBDA, method, &target, &body).await?, str::to_owned))
        };
        if run.sync(&item, write).await? {
            permissions::copy(run, name, [qualifier; 2]).await?;
        }
    }
    if !run.options.skip_drafts {
        run.report_deleted(ALIAS, |id| present.contains_key(id));
    }
    Ok(())
}

fn alias(given: &Value, number: impl Fn(&str) -> String) -> Value {
    let mut alias = ALIAS_CONFIGURATION.known(given.clone());
    let weights = members(&given["RoutingConfig"]["AdditionalVersionWeights"]);
    let weights: Value =
        weights.map(|(version, weight)| (number(version), weight.clone())).collect();
    alias["RoutingConfig"] = json!({"AdditionalVersionWeights": weights});
    alias["FunctionVersion"] = number(text(&given["FunctionVersion"])).into();
    alias["Description"] = text(&given["Description"]).into();
    alias
}
