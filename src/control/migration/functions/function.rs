//! One function: what is read of it, and its unpublished version.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::{Value, json};

use super::configuration::{self, obstacle};
use super::lambda::{LAMBDA, download, list, path};
use super::permissions;
use super::versions::{self, Numbers, Versions};
use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use crate::side::{Rejected, found};
use crate::tags::{remove_system_tags, report_stack};
use turnpike_mapping::query::encoded;
use turnpike_model::json::{members, text};

pub(super) const KIND: &str = "function";
/// Maximum number of a function's newest versions that move although nothing uses them.
const MAX_UNUSED: usize = 10;
/// What does not move: its name, the path and member of its list, and the advice.
const LEFT: [[&str; 4]; 4] = [
    [
        "event source mappings",
        "/2015-03-31/event-source-mappings?FunctionName={}",
        "EventSourceMappings",
        "Create them in the cluster at the cutover, and disable them at the source.",
    ],
    [
        "URLs",
        "/2021-10-31/functions/{}/urls",
        "FunctionUrlConfigs",
        "Create them in the cluster with CreateFunctionUrlConfig. They get new addresses.",
    ],
    [
        "settings for asynchronous invocations",
        "/2019-09-25/functions/{}/event-invoke-config/list",
        "FunctionEventInvokeConfigs",
        "Set them in the cluster with PutFunctionEventInvokeConfig.",
    ],
    [
        "provisioned concurrency settings",
        "/2019-09-30/functions/{}/provisioned-concurrency?List=ALL",
        "ProvisionedConcurrencyConfigs",
        "Expect a cold start on each node.",
    ],
];

/// A function at the source.
pub(super) struct Function {
    pub(super) name: String,
    /// The response to `GetFunction`.
    latest: Value,
    /// The versions that move, and the numbers of those that an API invokes.
    pub(super) versions: Versions,
    needed: BTreeSet<u64>,
    /// The numbers of all published versions.
    published: Vec<u64>,
    aliases: Vec<Value>,
}

impl Function {
    /// Reads a function. `qualifiers` are the versions and aliases that APIs name.
    pub(super) async fn read(
        run: &Run<'_>,
        name: &str,
        qualifiers: &BTreeSet<String>,
    ) -> Result<Self> {
        let latest = run.source.get(LAMBDA, &path(name, "")).await?;
        let aliases = list(run.source, &path(name, "/aliases"), "Aliases").await?;
        let mut all =
            versions::by_number(list(run.source, &path(name, "/versions"), "Versions").await?);
        let named = aliases.iter().filter(|it| qualifiers.contains(text(&it["Name"])));
        let needed =
            named.flat_map(versions::of_alias).chain(qualifiers.iter().map(String::as_str));
        let needed: BTreeSet<u64> = needed.filter_map(|it| it.parse().ok()).collect();
        let published: Vec<_> = all.keys().copied().collect();
        let aliased = aliases.iter().flat_map(versions::of_alias).filter_map(|it| it.parse().ok());
        let wanted: BTreeSet<u64> =
            aliased.chain(published.iter().rev().take(MAX_UNUSED).copied()).collect();
        all.retain(|at, it| needed.contains(at) || (wanted.contains(at) && obstacle(it).is_none()));
        Ok(Self { name: name.to_owned(), latest, versions: all, needed, published, aliases })
    }

    /// The configurations without which the function cannot move.
    pub(super) fn essential(&self) -> impl Iterator<Item = &Value> {
        let needed = self.needed.iter().filter_map(|number| self.versions.get(number));
        [&self.latest["Configuration"]].into_iter().chain(needed)
    }

    /// Copies the function. The result has the numbers of its versions, if the cluster has it.
    pub(super) async fn copy(&self, run: &Run<'_>) -> Result<Option<Numbers>> {
        let name = &self.name;
        let present = found(run.target.get(LAMBDA, &path(name, "")).await)?;
        let mut source = normalized(&self.latest);
        source["Configuration"] = configuration::renamed(run, &self.latest["Configuration"]);
        let stack = remove_system_tags(source.get_mut("Tags"));
        let mut target = present.as_ref().map(normalized);
        remove_system_tags(target.as_mut().and_then(|it| it.get_mut("Tags")));
        let item = Item::new(KIND, name, "", source, target);
        report_stack(&item, stack);
        configuration::report(run, &item);
        self.report_left(run, &item).await?;
        if !run.sync(&item, async || write(run, &item).await).await? {
            return Ok(None);
        }
        permissions::copy(run, name, [""; 2]).await?;
        let numbers = Box::pin(versions::copy(run, &item, &self.versions)).await?;
        for (from, to) in &numbers {
            permissions::copy(run, name, [from, to]).await?;
        }
        Box::pin(versions::copy_aliases(run, name, &self.aliases, &numbers)).await?;
        Ok(Some(numbers))
    }

    async fn report_left(&self, run: &Run<'_>, item: &Item) -> Result<()> {
        let omitted = self.published.iter().filter(|it| !self.versions.contains_key(it));
        let omitted: Vec<_> = omitted.map(u64::to_string).collect();
        if !omitted.is_empty() {
            let message = "Some versions that no API invokes did not move, because they are old or can't run in the cluster.";
            item.report_all(
                Level::Note,
                message,
                omitted,
                "To move an old version, give it an alias at the source.",
            );
        }
        if self.latest["TagsError"].is_object() {
            item.report(
                Level::Error,
                "The source did not return the tags.",
                "Allow lambda:ListTags, and run the command again.",
            );
        }
        let recursion = format!("/2024-08-31/functions/{}/recursion-config", self.name);
        if run.source.get(LAMBDA, &recursion).await.is_ok_and(|it| it["RecursiveLoop"] == "Allow") {
            let message = "The function allows recursive loops, and that setting does not move.";
            item.report(
                Level::Warning,
                message,
                "Set it in the cluster with PutFunctionRecursionConfig.",
            );
        }
        for [what, target, member, advice] in LEFT {
            match list(run.source, &target.replace("{}", &self.name), member).await {
                Ok(all) if all.is_empty() => {}
                Ok(_) => item.report(
                    Level::Warning,
                    format!("The function's {what} do not move."),
                    advice,
                ),
                Err(error) => {
                    let error = error.downcast::<Rejected>()?;
                    // A source without the operation has no such resources.
                    if matches!(error.status, 401 | 403) {
                        item.report(
                            Level::Warning,
                            format!("The function may have {what}, which do not move: {error}"),
                            advice,
                        );
                    }
                }
            }
        }
        Ok(())
    }
}

fn normalized(function: &Value) -> Value {
    let tags: Value =
        members(&function["Tags"]).map(|(key, it)| (key.clone(), it.clone())).collect();
    json!({
        "Configuration": configuration::normalized(&function["Configuration"]),
        "Tags": tags,
        "ReservedConcurrentExecutions": function["Concurrency"]["ReservedConcurrentExecutions"],
    })
}

async fn write(run: &Run<'_>, item: &Item) -> Result<Value> {
    let (name, wanted) = (&item.id, &item.source["Configuration"]);
    let own = path(name, "");
    let package = async || download(run.source, &own, &wanted["CodeSha256"]).await;
    if item.target.is_some() {
        configuration::set_latest(run, name, wanted, package).await?;
    } else {
        let mut body = configuration::request(wanted);
        (body["FunctionName"], body["Code"]) = (json!(name), json!({"ZipFile": package().await?}));
        run.target.call(LAMBDA, "POST", "/2015-03-31/functions", &body).await?;
    }
    let (present, member) =
        (item.target.clone().unwrap_or_default(), "ReservedConcurrentExecutions");
    let concurrency = format!("/2017-10-31/functions/{name}/concurrency");
    let tags = format!(
        "/2017-03-31/tags/{}",
        encoded(&format!("{}:function:{name}", run.to.arn_start(LAMBDA)))
    );
    let mut calls = Vec::new();
    match &item.source[member] {
        reserved if *reserved == present[member] => {}
        Value::Null => calls.push(("DELETE", concurrency, Value::Null)),
        reserved => calls.push(("PUT", concurrency, json!({member: reserved}))),
    }
    for (key, _) in
        members(&present["Tags"]).filter(|(key, _)| item.source["Tags"].get(key).is_none())
    {
        calls.push(("DELETE", format!("{tags}?tagKeys={}", encoded(key)), Value::Null));
    }
    if members(&item.source["Tags"]).next().is_some() {
        calls.push(("POST", tags, json!({"Tags": item.source["Tags"]})));
    }
    for (method, target, body) in calls {
        item.check("A setting", run.target.call(LAMBDA, method, &target, &body).await)?;
    }
    let mut written = normalized(&run.target.get(LAMBDA, &own).await?);
    remove_system_tags(written.get_mut("Tags"));
    Ok(written)
}
