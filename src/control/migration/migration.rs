//! The order in which resources move. Each refers only to those before it.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use crate::domains::Domains;
use crate::item::Item;
use crate::portals::Portals;
use crate::records::Records;
use crate::report::{Level, Report};
use crate::run::{Account, Options, Run};
use crate::side::{GATEWAY, RELEASE, Rejected, Side};
use crate::{apis, causes, functions, inventory, keys, plans, pools, supporting, usage, web_acls};
use turnpike_identity::policy::Wildcards;
use turnpike_model::json::text;

const ROUTE: &str = "/_turnpike/migrations";

/// A migration whose two sides have responded.
pub struct Migration {
    source: Side,
    target: Side,
    /// The source's account.
    pub from: Account,
    /// The cluster's account.
    pub to: Account,
    /// The name of the source in the cluster's records.
    name: String,
}

impl Migration {
    /// Asks both sides for their accounts.
    pub async fn connect(source: Side, target: Side) -> Result<Self> {
        let (mut to, cluster) = account(&target).await.context("can't identify the cluster")?;
        let status =
            target.get(GATEWAY, ROUTE).await.context("can't use the cluster as a target")?;
        text(&status["region"]).clone_into(&mut to.region);
        to.partition = turnpike_model::arn::partition(&to.region).to_owned();
        let (from, source_cluster) =
            account(&source).await.context("can't identify the source account")?;
        ensure!(
            source_cluster != cluster,
            "the source and the target are the same cluster; check --admin-url and the profile's endpoint_url"
        );
        if source.is_cluster() {
            // A copy of an older cluster's API could behave differently, and show a hidden body.
            for (name, side) in [("source", &source), ("target", &target)] {
                ensure!(
                    side.is_current(),
                    "the {name} cluster runs a release before {RELEASE}; upgrade both clusters \
                     before you migrate between them"
                );
            }
        }
        // Clusters often have the same account and region.
        let name =
            [&*from.id, &*from.region, &*source_cluster].join("-").trim_end_matches('-').to_owned();
        Ok(Self { source, target, from, to, name })
    }

    /// Copies everything that has changed. `progress` gets the name of each resource.
    pub fn run<'a>(
        &'a self,
        options: &'a Options,
        progress: &'a dyn Fn(&str),
    ) -> LocalBoxFuture<'a, Result<Report>> {
        if options.dry_run {
            Box::pin(self.rehearse(options, progress))
        } else {
            Box::pin(self.copy(options, progress))
        }
    }

    async fn rehearse(&self, options: &Options, progress: &dyn Fn(&str)) -> Result<Report> {
        let id = match self.target.call(GATEWAY, "POST", ROUTE, &Value::Null).await {
            Ok(begun) => text(&begun["id"]).to_owned(),
            Err(error) => return self.compare(options, progress, error.downcast()?).await,
        };
        self.target.rehearsal.replace(Some(id.clone()));
        let report = self.copy(&Options { dry_run: false, ..options.clone() }, progress).await;
        self.target.rehearsal.take();
        // If this fails, the node ends the rehearsal when it has been idle.
        let _ = self
            .target
            .call(GATEWAY, "DELETE", &format!("{ROUTE}/rehearsals/{id}"), &Value::Null)
            .await;
        Ok(Report { dry_run: true, ..report? })
    }

    /// The dry run for a cluster that rejects a rehearsal.
    async fn compare(
        &self,
        options: &Options,
        progress: &dyn Fn(&str),
        why: Rejected,
    ) -> Result<Report> {
        let mut report = self.copy(options, progress).await?;
        let item = Item::about("account", &self.to.id, "");
        let message = format!(
            "The dry run only compared both sides, so the real run may have more errors: {why}"
        );
        let advice = "To have the cluster validate the changes, allow turnpike:ImportResources.";
        report.gaps.insert(format!("The dry run only compared both sides. {advice}"));
        item.report(Level::Warning, message, advice);
        report.findings.extend(item.findings.take());
        Ok(report)
    }

    async fn copy(&self, options: &Options, progress: &dyn Fn(&str)) -> Result<Report> {
        let Self { source, target, from, to, name } = self;
        let records = Records::read(target, name).await?;
        let report = Report { dry_run: options.dry_run, ..Report::default() }.into();
        let mut run = Run {
            source,
            target,
            from,
            to,
            options,
            has_documents: false,
            records,
            renames: Default::default(),
            report,
            outdated: Default::default(),
            whole_web_acls: Default::default(),
            progress,
        };
        run.has_documents = inventory::check_access(&run).await?;
        let copied = Box::pin(copy_all(&run)).await;
        // The records of a failed run still save the next run some work.
        copied.and(run.records.save(target).await)?;
        let mut report = run.report.into_inner();
        causes::assign(&mut report.findings);
        report.findings.sort_by(|a, b| (a.level, &a.resource).cmp(&(b.level, &b.resource)));
        Ok(Report { source_calls: source.calls(), ..report })
    }
}

async fn copy_all(run: &Run<'_>) -> Result<()> {
    rename_account(run);
    let all = apis::read(run).await?;
    let references: BTreeSet<String> = all.iter().flat_map(apis::Api::references).collect();
    rename_patterns(run, &references);
    let definitions: Vec<_> = all.iter().flat_map(apis::Api::definitions).collect();
    Box::pin(functions::copy(run, &references, &definitions)).await?;
    let chosen = all.iter().map(|api| api.id().to_owned()).collect();
    Box::pin(pools::copy(run, &definitions, &chosen)).await?;
    Box::pin(supporting::copy(run, &definitions)).await?;
    Box::pin(web_acls::copy(run, &references)).await?;
    let domains = Box::pin(Domains::guard(run, &chosen)).await?;
    let mut moved = BTreeSet::new();
    for api in all {
        let id = api.id().to_owned();
        if Box::pin(apis::copy(run, api, domains.open_for(&id))).await? {
            moved.insert(id);
        }
    }
    Box::pin(domains.copy(run, &moved)).await?;
    let plans = plans::copy(run, &moved).await?;
    let portals =
        if run.moves_portals() { Box::pin(Portals::copy(run)).await? } else { Portals::default() };
    run.target.moves_customers.set(Portals::has_copies(run));
    keys::copy(run, &moved, &plans, &portals.moved).await?;
    run.target.moves_customers.set(false);
    Box::pin(portals.copy_customers(run)).await?;
    // The source reports usage with a delay, so it is read last.
    usage::copy(run, &plans, &portals.subscriptions()).await?;
    if run.has_documents && run.options.apis.is_empty() {
        inventory::report(run).await?;
    }
    Ok(())
}

/// Returns a side's account, and its cluster ID, which is empty at AWS.
async fn account(side: &Side) -> Result<(Account, String)> {
    let [id, cluster] = side.identify().await?;
    let region = side.region().to_owned();
    ensure!(!id.is_empty(), "the response to GetCallerIdentity has no account");
    let partition = turnpike_model::arn::partition(&region).to_owned();
    Ok((Account { partition, region, id }, cluster))
}

/// Makes the wildcards in resource policies match the cluster's APIs. A denial would otherwise stop
/// applying.
fn rename_patterns(run: &Run<'_>, references: &BTreeSet<String>) {
    let adapted = |pattern: &str, from: &str, to: &str| {
        let kept = if Wildcards::new(pattern).matches(to) { pattern } else { to };
        Wildcards::new(pattern).matches(from).then(|| kept.to_owned())
    };
    let (from, to) = (run.from, run.to);
    for arn in references {
        if let ["arn", partition, "execute-api", region, id, ..] =
            arn.split(':').collect::<Vec<_>>()[..]
            && let Some(new_partition) = adapted(partition, &from.partition, &to.partition)
            && let Some(new_region) = adapted(region, &from.region, &to.region)
            && let Some(new_id) = adapted(id, &from.id, &to.id)
        {
            let new = format!("arn:{new_partition}:execute-api:{new_region}:{new_id}");
            run.renames.add(format!("arn:{partition}:execute-api:{region}:{id}"), new);
        }
    }
}

/// Renames the ARNs of APIs and log groups, and reports the differences that apply to all resources.
fn rename_account(run: &Run<'_>) {
    let (from, to) = (run.from, run.to);
    for service in ["execute-api", "logs"] {
        run.renames.add(from.arn_start(service), to.arn_start(service));
    }
    let item = Item::about("account", &from.id, &from.region);
    if from != to {
        let message = format!(
            "The cluster is account {} in {}. The ARNs of moved resources were changed accordingly, but not \
             those in the code of functions or in other services' policies.",
            to.id, to.region
        );
        item.report(
            Level::Warning,
            message,
            "Update them, or create the cluster with the source's --account and --region.",
        );
    }
    item.report(
        Level::Note,
        "The source's execute-api host names, open connections, logs, metrics and IAM users do not move. Backends see the \
         nodes' addresses. Stages and documentation versions get new creation times, and all resources get new \
         modification times. Web ACLs and certificates have other IDs, and domain names have other DNS targets.",
        "Point callers at a custom domain name, and add the nodes to the backends' allow lists.",
    );
    run.add_findings(&item);
}
