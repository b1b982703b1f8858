//! `turnpike apply`, `diff` and `delete`: the commands for a file that describes an API.
//!
//! The node decides what has to change, and changes it. This module reads the files, and prints.

mod inputs;
mod preview;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use clap::Args;
use clap::builder::Resettable;
use serde_json::{Value, json};

use super::endpoint::Admin;
use super::output::{self, Output, Progress};
use super::remote::{Refused, Remote, encoded};
use super::rollout_wait::{POLL, Wait, seconds};
use inputs::{FileChoice, Secrecy};
use preview::Outcome;
use turnpike_apply::{Applied, ApplyRequest, Review};
use turnpike_import::fate::{self, Fate};
use turnpike_import::url_of;
use turnpike_model::json::text;

/// Timeout for a certificate and a portal's pages, after the deployment is live.
const COMPLETION_TIMEOUT: Duration = Duration::from_secs(300);
/// Pause between two checks of them.
const COMPLETION_POLL: Duration = Duration::from_millis(250);
/// The exit status of `diff` if the cluster differs from the file.
const DIFFERS: u8 = 3;

/// Create or update an API from a file, after showing the changes.
///
/// The file needs only a name and a backend. It can add keys, plans, tokens, CORS, limits, a domain
/// name and a rollout, with other values for each environment.
#[derive(Args)]
#[command(mut_arg("wait", |wait| wait.requires(Resettable::Reset)))]
#[command(mut_arg("file", |file| file.required(false).required_unless_present("print_schema")))]
pub(super) struct Apply {
    #[command(flatten)]
    file: FileChoice,
    /// Apply the changes of an existing API without confirmation.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    wait: Wait,
    /// Remove plans from the API even if they have keys, which then stop working.
    #[arg(long)]
    remove_plans_with_keys: bool,
    /// Apply even if that lets more callers in because the file lacks a setting, such as `auth` or `allow`.
    #[arg(long)]
    allow_unprotected: bool,
    /// Only check the file and all its environments, without a cluster or secrets.
    #[arg(long, conflicts_with = "wait")]
    check: bool,
    /// Wait this long for an upgrade of the cluster that the apply needs [default: fail at once].
    #[arg(long, value_name = "DURATION", value_parser = seconds, env = "TURNPIKE_UPGRADE_TIMEOUT")]
    upgrade_timeout: Option<u64>,
    /// Print the JSON Schema of such files, for editors.
    #[arg(long, conflicts_with_all = ["file", "env", "check", "wait"])]
    print_schema: bool,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

/// Show what applying a file would change.
///
/// The exit status is 0 if the cluster matches the file, and 3 if it does not.
#[derive(Args)]
pub(super) struct Diff {
    #[command(flatten)]
    file: FileChoice,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

/// Delete a service, by its file or its name. Its keys and their usage stay.
#[derive(Args)]
#[command(mut_arg("file", |file| file.value_name("FILE|NAME").help("The service's file, or its name")))]
pub(super) struct Delete {
    #[command(flatten)]
    file: FileChoice,
    /// Delete the API without confirmation.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

impl Apply {
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        if self.print_schema {
            return Ok(output::json(&turnpike_api_file::schema())?);
        } else if self.check {
            let names = self.file.check()?;
            return self
                .output
                .print(&json!({"apis": names}), format!("valid: {}", names.join(", ")));
        }
        let ((name, mut request), remote) =
            (self.file.read(Secrecy::Required)?, self.admin.remote()?);
        (request.yes, request.allow_unprotected) = (self.yes, self.allow_unprotected);
        request.remove_plans_with_keys = self.remove_plans_with_keys;
        let mut review = self.send(&remote, &name, &request).await?;
        review.warnings.iter().for_each(|it| self.file.warn(it));
        match self.output {
            Output::Table => output::say(preview::lines(&name, &review)),
            Output::Json => preview::warn_of_openings(&review),
        }
        if let Some(why) = &review.refusal {
            bail!("{why}; nothing was changed");
        } else if review.applied.is_none() {
            if self.output == Output::Json {
                output::mention(preview::lines(&name, &review));
            }
            ensure!(
                output::confirm("Apply these changes?")?,
                "the apply was canceled; nothing was changed"
            );
            request.confirms = Some(review.token.clone());
            review.applied = self.send(&remote, &name, &request).await?.applied;
        }
        let applied = review.applied.take();
        let applied = applied.context(
            "the API has changed since the preview; nothing was changed, so apply again",
        )?;
        let url = url_of(&remote, &applied.api, &applied.stage, true).await;
        let fate = if applied.is_live { Fate::Live } else { Fate::Pending };
        let mut outcome = Outcome { name, review, applied, url, fate };
        // The output comes first even after a rollback, because it names the API.
        let finished = self.finish(&remote, &mut outcome).await;
        self.output.print(&outcome.to_json(), outcome.lines())?;
        finished
    }

    async fn send(
        &self,
        remote: &Remote,
        name: &str,
        request: &ApplyRequest,
    ) -> anyhow::Result<Review> {
        let (start, progress) = (Instant::now(), Progress::new());
        loop {
            let is_patient = self.upgrade_timeout.is_some_and(|it| start.elapsed().as_secs() < it);
            match review(remote, "PUT", name, request).await {
                Err(error)
                    if is_patient && error.downcast_ref().is_some_and(Refused::needs_upgrade) =>
                {
                    progress.show_or_log("waiting until all members are upgraded");
                    tokio::time::sleep(POLL).await;
                }
                result => return result,
            }
        }
    }

    /// Waits for the rollout if that is asked for, and for what follows a live deployment.
    async fn finish(
        &self,
        remote: &Remote,
        Outcome { name, applied, fate, .. }: &mut Outcome,
    ) -> anyhow::Result<()> {
        if self.wait.wait && !applied.is_live {
            let path = fate::path(&applied.api, &applied.stage);
            let mut standing = remote.get(&path).await?;
            self.wait.follow(remote, (&path, &applied.deployment_id), &mut standing).await?;
            *fate = Fate::of(&standing, &applied.deployment_id);
            fate.require_live()?;
        }
        let (start, progress) = (Instant::now(), Progress::new());
        while let Some(awaited) = applied.awaits.as_ref().filter(|_| *fate == Fate::Live) {
            if let Some(problem) = &applied.problem {
                bail!("the API is live, but the cluster has not completed the apply: {problem}");
            }
            ensure!(
                start.elapsed() < COMPLETION_TIMEOUT,
                "the API is live, but the cluster still waits for {awaited}"
            );
            progress.show_or_log(&format!("waiting for {awaited}"));
            tokio::time::sleep(COMPLETION_POLL).await;
            let Applied { awaits, problem, portal_url, is_live, .. } =
                serde_json::from_value(remote.get(&path(name)).await?)?;
            // Another apply may have started the next rollout.
            (applied.awaits, applied.problem, applied.portal_url) =
                (awaits.filter(|_| is_live), problem, portal_url);
        }
        Ok(())
    }
}

impl Diff {
    pub(super) async fn run(&self) -> anyhow::Result<ExitCode> {
        let (name, request) = self.file.read(Secrecy::Optional)?;
        let review = review(&self.admin.remote()?, "POST", &name, &request).await?;
        review.warnings.iter().for_each(|it| self.file.warn(it));
        let is_same = review.differences.is_empty();
        let result = json!({
            "api": review.api,
            "matches": is_same,
            "differences": review.differences,
            "notes": review.notes,
        });
        self.output.print(&result, preview::lines(&name, &review))?;
        Ok(if is_same { ExitCode::SUCCESS } else { ExitCode::from(DIFFERS) })
    }
}

impl Delete {
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        let (name, query) = match self.file.service_name() {
            Some(name) => (name, String::new()),
            None => self
                .file
                .select()
                .map(|(file, _)| (file.name(), format!("?baseName={}", file.base_name)))?,
        };
        let remote = self.admin.remote()?;
        if !self.yes && !output::confirm(&format!("Delete the API {name}?"))? {
            bail!("the deletion was canceled; nothing was changed");
        }
        let deleted = remote.call("DELETE", &(path(&name) + &query), None).await?;
        let mut lines = vec![match deleted["api"] {
            Value::Null => format!("there is no API {name}"),
            _ => format!("deleted the API {name}"),
        }];
        let kept = deleted["planNames"].as_object().into_iter().flatten();
        lines.extend(kept.map(|(plan, it)| {
            format!("kept the plan {plan} for its keys and usage, as {}", text(it))
        }));
        self.output.print(
            &json!({"api": deleted["api"], "keptPlans": deleted["keptPlans"]}),
            output::lines(lines),
        )
    }
}

/// The admin route of a service.
pub(super) fn path(name: &str) -> String {
    format!("/_turnpike/services/{}", encoded(name))
}

async fn review(
    remote: &Remote,
    method: &str,
    name: &str,
    request: &ApplyRequest,
) -> anyhow::Result<Review> {
    Ok(serde_json::from_value(remote.call(method, &path(name), Some(json!(request))).await?)?)
}
