//! `turnpike apply`, `diff` and `delete`: the commands for the files that describe APIs.
//!
//! The node decides what has to change, and changes it. This module reads the files, and prints.

mod choice;
mod files;
mod inputs;
mod preview;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use clap::Args;
use clap::builder::Resettable;
use serde_json::{Value, json};

use super::endpoint::Admin;
use super::output::{self, Output, Progress};
use super::remote::{Refused, Remote, encoded};
use super::rollout_wait::{POLL, Wait, seconds};
use choice::FileChoice;
use files::Parsed;
use inputs::Secrecy;
use preview::Outcome;
use turnpike_apply::{Applied, ApplyRequest, Preview, Subject};
use turnpike_import::fate::{self, Fate};
use turnpike_import::url_of;
use turnpike_model::json::text;

/// Timeout for a certificate and a portal's pages, after the deployment is live.
const COMPLETION_TIMEOUT: Duration = Duration::from_secs(300);
/// Pause between two checks of them.
const COMPLETION_POLL: Duration = Duration::from_millis(250);
/// The exit status of `diff` if the cluster differs from the file.
const DIFFERS: u8 = 3;

/// Create or update APIs from files, after showing the changes.
///
/// A file needs only a name and a backend. It can add keys, plans, tokens, CORS, limits, a domain
/// name and a rollout, with other values for each environment. All files are applied together, or none.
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
    /// Only check the files in all environments and run their tests, without a cluster or secrets.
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

/// Show what applying files would change.
///
/// The exit status is 0 if the cluster matches the files, and 3 if it does not.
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
pub(super) struct Delete {
    /// The service's file, or its name.
    #[arg(value_name = "FILE|NAME")]
    file: PathBuf,
    /// One of the file's environments [default: the settings at its top level].
    #[arg(long, value_name = "NAME")]
    env: Option<String>,
    /// Delete the API without confirmation.
    #[arg(long)]
    yes: bool,
    /// Delete it even if another service then passes its requests to the same backend with fewer checks.
    #[arg(long)]
    allow_unprotected: bool,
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
            let checked = self.file.check().await?;
            return self.output.print(
                &json!({"apis": checked.names, "tests": checked.tests}),
                preview::checked(&checked),
            );
        }
        let (mut request, remote) =
            (self.file.request(Secrecy::Required).await?, self.admin.remote()?);
        (request.yes, request.allow_unprotected) = (self.yes, self.allow_unprotected);
        request.remove_plans_with_keys = self.remove_plans_with_keys;
        let (mut outcomes, mut others) = (Vec::new(), Vec::new());
        for mut review in self.confirmed(&remote, request).await?.reviews {
            let Some(applied) = review.applied.take() else {
                others.push(review);
                continue;
            };
            let url = url_of(&remote, &applied.api, &applied.stage, true).await;
            let fate = if applied.is_live { Fate::Live } else { Fate::Pending };
            outcomes.push(Outcome { review, applied, url, fate });
        }
        // The output comes first even after a rollback, because it names the APIs.
        let (mut failures, is_single) = (Vec::new(), self.file.is_single() && others.is_empty());
        for outcome in &mut outcomes {
            let failure = self.finish(&remote, outcome).await.err();
            failures.extend(
                failure.map(
                    |it| {
                        if is_single { it } else { it.context(outcome.review.name.clone()) }
                    },
                ),
            );
        }
        match &outcomes[..] {
            [only] if is_single => self.output.print(&only.to_json(), only.lines())?,
            all => self.output.print(
                &preview::outcomes_to_json(all, &others),
                preview::outcome_lines(all, &others),
            )?,
        }
        let last = failures.pop();
        failures.iter().for_each(|it| output::mention(output::lines([format!("error: {it:#}")])));
        last.map_or(Ok(()), Err)
    }

    /// Shows the changes, and applies them once they are confirmed.
    async fn confirmed(
        &self,
        remote: &Remote,
        mut request: ApplyRequest,
    ) -> anyhow::Result<Preview> {
        let first = self.send(remote, &request).await?;
        let lines = preview::lines(&first, self.file.is_single());
        match self.output {
            Output::Table => output::say(&lines),
            Output::Json => first.reviews.iter().for_each(preview::warn_of_openings),
        }
        let refusals = preview::refusals(&first, self.file.is_single());
        if !refusals.is_empty() {
            bail!("{}; nothing was changed", files::several(refusals));
        } else if first.is_applied {
            return Ok(first);
        } else if self.output == Output::Json {
            output::mention(lines);
        }
        ensure!(
            output::confirm("Apply these changes?")?,
            "the apply was canceled; nothing was changed"
        );
        request.confirms = Some(first.token);
        let second = self.send(remote, &request).await?;
        ensure!(
            second.is_applied,
            "the API has changed since the preview; nothing was changed, so apply again"
        );
        Ok(second)
    }

    async fn send(&self, remote: &Remote, request: &ApplyRequest) -> anyhow::Result<Preview> {
        let (start, progress) = (Instant::now(), Progress::new());
        loop {
            let is_patient = self.upgrade_timeout.is_some_and(|it| start.elapsed().as_secs() < it);
            match compare(remote, "PUT", request).await {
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
        Outcome { review, applied, fate, .. }: &mut Outcome,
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
                serde_json::from_value(remote.get(&path(&review.name)).await?)?;
            // Another apply may have started the next rollout.
            (applied.awaits, applied.problem, applied.portal_url) =
                (awaits.filter(|_| is_live), problem, portal_url);
        }
        Ok(())
    }
}

impl Diff {
    pub(super) async fn run(&self) -> anyhow::Result<ExitCode> {
        let request = self.file.request(Secrecy::Optional).await?;
        let found = compare(&self.admin.remote()?, "POST", &request).await?;
        let is_same = found.reviews.iter().all(|it| it.differences.is_empty());
        let result = match &found.reviews[..] {
            [only] if self.file.is_single() && only.subject == Subject::Service => {
                preview::review_to_json(only)
            }
            all => preview::reviews_to_json(all),
        };
        self.output.print(&result, preview::lines(&found, self.file.is_single()))?;
        for refusal in preview::refusals(&found, self.file.is_single()) {
            output::mention(output::lines([format!(
                "warning: an apply would be refused: {refusal}"
            )]));
        }
        Ok(if is_same { ExitCode::SUCCESS } else { ExitCode::from(DIFFERS) })
    }
}

impl Delete {
    /// The service's name, and the parameter that names its file.
    fn service(&self) -> anyhow::Result<(String, String)> {
        ensure!(
            !self.file.is_dir() || !self.file.to_string_lossy().contains(['.', '/']),
            "expected one file or the name of a service, but this is a folder"
        );
        if let Some(name) =
            self.file.to_str().filter(|it| !it.contains(['.', '/']) && !self.file.is_file())
        {
            return Ok((
                self.env.as_ref().map_or(name.to_owned(), |it| format!("{name}-{it}")),
                String::new(),
            ));
        }
        let parsed = Parsed::read(&self.file)?;
        ensure!(
            parsed.file.name().is_some(),
            "the file has shared plans; to remove them, apply their folder without it, with --owner and --prune"
        );
        let file = parsed.select(self.env.as_deref())?;
        Ok((file.name(), format!("&baseName={}", file.base_name)))
    }

    pub(super) async fn run(&self) -> anyhow::Result<()> {
        let (name, query) = self.service()?;
        let remote = self.admin.remote()?;
        if !self.yes && !output::confirm(&format!("Delete the API {name}?"))? {
            bail!("the deletion was canceled; nothing was changed");
        }
        let target = format!("{}?allowUnprotected={}{query}", path(&name), self.allow_unprotected);
        let deleted = remote.call("DELETE", &target, None).await?;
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

/// Sends the files to the node, and prints their warnings unless a preview has done so.
async fn compare(remote: &Remote, method: &str, request: &ApplyRequest) -> anyhow::Result<Preview> {
    let found: Preview = serde_json::from_value(
        remote.call(method, "/_turnpike/services", Some(json!(request))).await?,
    )?;
    for review in found.reviews.iter().filter(|_| request.confirms.is_none()) {
        review.warnings.iter().for_each(|it| files::warn(&review.file, it));
    }
    Ok(found)
}
