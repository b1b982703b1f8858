//! `turnpike migrate`: copies an account from Amazon API Gateway or from another cluster.

mod report;
mod verify;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};

use super::endpoint::Admin;
use super::incomplete;
use super::output::{self, Output, Progress};
use turnpike_migration::{Migration, Options, Side};

/// The IAM policy that allows everything that the command reads at the source.
const SOURCE_POLICY: &str = include_str!("../../../docs/policies/migration-source.json");

/// Copy APIs, keys, plans and usage from Amazon API Gateway or another cluster.
///
/// The source is only read. Resources keep their IDs, and each stage serves what it serves at the
/// source, but only once it has all its guards. Run the command again to resume it, or to copy what
/// has changed. The report lists everything that did not move; the exit status is 1 if it has
/// errors.
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// AWS CLI profile with the source's credentials, region and, optionally, endpoint_url.
    #[arg(long, value_name = "NAME", required_unless_present = "print_policy")]
    source_profile: Option<String>,
    /// ID or name of an API to move, with the plans, keys, domain names and functions that it uses.
    /// Repeat it for several APIs [default: all].
    #[arg(long = "api", value_name = "API")]
    apis: Vec<String>,
    /// Have the cluster validate the whole move, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long, short)]
    yes: bool,
    /// Replace resources that have the same ID in the cluster, or that were changed in the cluster.
    #[arg(long)]
    overwrite: bool,
    /// Leave Lambda functions at AWS, and print the policy that the nodes need to invoke them.
    #[arg(long)]
    leave_functions: bool,
    /// Do not copy another cluster's portals and their customers.
    #[arg(long)]
    leave_portals: bool,
    /// Do not read the draft or the functions of an API that has moved and has no new deployment.
    #[arg(long)]
    skip_drafts: bool,
    /// Confirm that each draft is deployed at the source. A stage whose deployment cannot be read,
    /// such as that of a WebSocket API at AWS, then serves the draft.
    #[arg(long)]
    serve_drafts: bool,
    /// Let stages serve although they are known to lack a guard, such as a web ACL's rule that the
    /// cluster cannot evaluate.
    #[arg(long)]
    allow_unprotected: bool,
    /// Calls per second to the source. AWS allows 10 for all clients of an account together.
    #[arg(long, value_name = "CALLS", default_value_t = 4.0, value_parser = rate)]
    rate: f64,
    /// Print the read-only IAM policy that the source's credentials need, and exit.
    #[arg(long)]
    print_policy: bool,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
    #[command(flatten)]
    admin: Admin,
}

#[derive(Subcommand)]
enum Command {
    Verify(Box<verify::Arguments>),
}

fn rate(text: &str) -> Result<f64, &'static str> {
    let rate = text.parse().ok().filter(|rate| (0.1..=10_000.0).contains(rate));
    rate.ok_or("expected a number from 0.1 to 10000")
}

impl Arguments {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        if let Some(Command::Verify(verify)) = self.command {
            return verify.run(&self.admin).await;
        }
        let Some(profile) = self.source_profile.as_ref().filter(|_| !self.print_policy) else {
            output::document(SOURCE_POLICY);
            return Ok(());
        };
        let (source, remote) = (Side::of_profile(profile, self.rate)?, self.admin.remote()?);
        let target = Side::of_node(remote.endpoint(), remote.session().await?, source.region())?;
        let migration = Migration::connect(source, target).await?;
        let (from, verb) = (&migration.from, if self.dry_run { "comparing" } else { "copying" });
        output::mention(format!(
            "{verb} account {} in {} to {}",
            from.id,
            from.region,
            remote.endpoint()
        ));
        if !self.dry_run && !self.yes && !output::confirm("Continue?")? {
            bail!("nothing was copied");
        }
        let options = Options {
            apis: self.apis,
            dry_run: self.dry_run,
            overwrite: self.overwrite,
            leave_functions: self.leave_functions,
            leave_portals: self.leave_portals,
            skip_drafts: self.skip_drafts,
            serve_drafts: self.serve_drafts,
            allow_unprotected: self.allow_unprotected,
        };
        let progress = Progress::new();
        let report = migration.run(&options, &|line| progress.show_or_log(line)).await;
        drop(progress);
        let stopped = if self.dry_run {
            "the dry run stopped"
        } else {
            "the migration stopped, and the next run resumes it"
        };
        let report = report.context(stopped)?;
        self.output.print(&report, report::text(&report))?;
        report.gaps.iter().for_each(incomplete::report);
        if report.has_errors() {
            bail!(
                "some resources {} not move; see the report",
                if self.dry_run { "would" } else { "did" }
            );
        }
        Ok(())
    }
}
