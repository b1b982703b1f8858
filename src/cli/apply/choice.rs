//! Turns the files that a command names into a request, after all checks that need no cluster.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::PathBuf;

use anyhow::{Context, ensure};
use clap::Args;

use super::files::{self, Parsed, several, warn};
use super::inputs::{Inputs, Secrecy, check_certificates};
use turnpike_api_file::Folder;
use turnpike_apigateway::apigatewayv2::new_api;
use turnpike_apply::{ApplyRequest, MAX_REQUEST};
use turnpike_http::client::Upstream;
use turnpike_model::http::Protocol;
use turnpike_traffic::execute::dry_run::DryRun;

/// The files and the environment that a command is about.
#[derive(Args)]
pub(super) struct FileChoice {
    /// The YAML files that describe the APIs, or folders with such files.
    #[arg(required = true, value_name = "FILE|FOLDER")]
    file: Vec<PathBuf>,
    /// One of the files' environments [default: the settings at their top level].
    #[arg(long, value_name = "NAME")]
    env: Option<String>,
    /// Mark the services and shared plans with this name, for example their repository's.
    #[arg(long, value_name = "NAME")]
    owner: Option<String>,
    /// Also delete the owner's services of this environment whose files are gone.
    #[arg(long, requires = "owner")]
    prune: bool,
    /// Take services and shared plans from another owner.
    #[arg(long, requires = "owner")]
    change_owner: bool,
}

/// What `--check` has found valid.
pub(super) struct Checked {
    /// The names of the services.
    pub(super) names: Vec<String>,
    pub(super) tests: usize,
}

impl FileChoice {
    /// Whether the command names one file. Its result then has that file's service alone.
    pub(super) fn is_single(&self) -> bool {
        matches!(&self.file[..], [only] if !only.is_dir()) && !self.prune
    }

    /// The request for the chosen environment.
    pub(super) async fn request(&self, secrecy: Secrecy) -> anyhow::Result<ApplyRequest> {
        let all = self.find()?;
        if self.env.is_none() {
            all.iter()
                .filter(|it| it.file.name().is_some() && !it.file.has_backend())
                .try_for_each(|it| it.select(None).map(drop))?;
        }
        let (request, folder) = self.read(&all, self.env.as_deref(), secrecy)?;
        for parsed in
            all.iter().filter(|it| !request.files.iter().any(|file| file.name == it.name()))
        {
            warn(&parsed.name(), "skipped, because it has only other environments");
        }
        let size: usize = request
            .files
            .iter()
            .flat_map(|it| it.secrets.values().chain(&it.document).chain([&it.text]))
            .map(String::len)
            .sum();
        ensure!(
            size < MAX_REQUEST / 4 * 3,
            "the files and their documents exceed {} MiB; apply the folder in parts, each with its own owner",
            (MAX_REQUEST / 4 * 3) >> 20
        );
        run_tests(&folder).await?;
        Ok(request)
    }

    /// Checks the chosen environment, or else all.
    pub(super) async fn check(&self) -> anyhow::Result<Checked> {
        let all = self.find()?;
        let mut labels: BTreeSet<_> =
            all.iter().flat_map(|it| it.file.environments()).map(Some).collect();
        let has_top_level = |it: &Parsed| {
            it.file.name().is_some()
                && it.file.has_backend()
                && it.file.environments().next().is_some()
        };
        if self.env.is_some() || labels.is_empty() {
            labels = [self.env.as_deref()].into();
        } else if all.iter().any(has_top_level) {
            labels.insert(None);
        }
        let (mut checked, mut warnings, mut addresses) =
            (Checked { names: Vec::new(), tests: 0 }, HashSet::new(), HashMap::new());
        for label in labels {
            let about =
                || label.map_or("invalid file".into(), |it| format!("invalid environment {it}"));
            let (_, mut folder) = self.read(&all, label, Secrecy::Public).with_context(about)?;
            folder.services.retain(|it| !checked.names.contains(&it.file.name()));
            checked.tests += run_tests(&folder).await.with_context(about)?;
            for api in folder.services {
                let is_taken = api
                    .file
                    .addresses()
                    .filter(|it| addresses.insert((*it).clone(), label).is_some())
                    .count()
                    > 0;
                let problem = "another environment has this name; they cannot share a cluster";
                let taken = is_taken.then(|| api.file.error(&["domain"], problem).to_string());
                let all = api.warnings.iter().chain(&api.repairs).chain(&taken);
                all.filter(|it| warnings.insert((api.file_name.clone(), (*it).clone())))
                    .for_each(|it| warn(&api.file_name, it));
                checked.names.push(api.file.name());
            }
        }
        Ok(checked)
    }

    /// Reads the files, and rejects an environment that looks like a mistake.
    fn find(&self) -> anyhow::Result<Vec<Parsed>> {
        let all = files::find(&self.file)?;
        let Some(label) = self.env.as_deref() else { return Ok(all) };
        if all.iter().all(|it| it.file.environments().all(|it| it != label)) {
            // The environment of a file without any still chooses its shared plans.
            let is_lone = |it: &Parsed| {
                self.is_single()
                    && self.owner.is_none()
                    && it.file.name().is_some()
                    && it.file.select(None).is_ok_and(|it| it.shared_plans.is_empty())
            };
            let mistaken = all.iter().find(|it| {
                it.file.environments().next().is_some() && it.file.name().is_some() || is_lone(it)
            });
            mistaken.map(|it| it.select(Some(label))).transpose()?;
        }
        Ok(all)
    }

    fn read(
        &self,
        all: &[Parsed],
        label: Option<&str>,
        secrecy: Secrecy,
    ) -> anyhow::Result<(ApplyRequest, Folder)> {
        let mut request = ApplyRequest {
            environment: label.map(str::to_owned),
            owner: self.owner.clone(),
            prune: self.prune,
            change_owner: self.change_owner,
            ..ApplyRequest::default()
        };
        let (mut inputs, mut chosen) = (Inputs::new(secrecy), Vec::new());
        for parsed in all {
            match parsed.file.choose(label).with_context(|| parsed.name())? {
                Some(file) => {
                    request.files.push(inputs.read(parsed, &file)?);
                    chosen.push(Ok(file));
                }
                None => request.kept.extend(parsed.file.name().map(str::to_owned)),
            }
        }
        let folder = Folder::of(chosen.into_iter().zip(request.files.clone()))?;
        ensure!(
            !self.prune || !folder.services.is_empty(),
            "the files have no service, so nothing is pruned; delete the last service by its name"
        );
        check_certificates(&folder)?;
        request.resources = ApplyRequest::resources_of(&folder, label);
        Ok((request, folder))
    }
}

/// Runs the tests of all files, and returns their number.
async fn run_tests(folder: &Folder) -> anyhow::Result<usize> {
    let tested = Vec::from_iter(folder.services.iter().filter(|it| it.file.test_calls().len() > 0));
    if tested.is_empty() {
        return Ok(0);
    }
    let (upstream, mut count, mut failures) = (Upstream::of_this_machine()?, 0, Vec::new());
    for api in tested {
        let service =
            DryRun::new(&api.service, new_api(Protocol::Http, api.file.name(), 0), &upstream);
        for (index, call) in api.file.test_calls().enumerate() {
            let judged = api.judge(index, &service.run(&call).await);
            failures.extend(judged.err().map(|it| format!("{}: {it}", api.file_name)));
            count += 1;
        }
    }
    if failures.is_empty() { Ok(count) } else { Err(several(failures)) }
}
