//! One attempt to apply all files, on one fork.

use std::collections::{BTreeSet, HashSet};

use serde_json::json;

use crate::found::Found;
use crate::hosts::{self, Tenant};
use crate::messages::{ApplyRequest, Preview, Review, Subject};
use crate::review::{Attempt, Attempted};
use crate::rights::Rights;
use crate::shared::Sharing;
use crate::staged::{Staged, base_name};
use crate::{handover, plans, portal, removal};
use turnpike_api_file::{Folder, SettingDifference, WantedApi, digest};
use turnpike_catalog::keys;
use turnpike_control::wire::Error;
use turnpike_model::service::ServiceRecord;

/// The files of an apply or a diff.
#[derive(Clone, Copy)]
pub(crate) struct Batch<'a> {
    pub(crate) rights: Rights<'a>,
    pub(crate) request: &'a ApplyRequest,
    pub(crate) folder: &'a Folder,
    /// Who applies the files.
    pub(crate) by: &'a str,
}

impl Batch<'_> {
    /// Commits the changes if the operation does that, and if they are confirmed and not refused.
    pub(crate) async fn run(self) -> Result<Preview, Error> {
        let Self { rights, request, folder, by } = self;
        let (staged, mut reviews) = (&Staged::new(rights.control).await?, Vec::new());
        let found = self.find(staged).await?;
        let served = json!(Vec::from_iter(found.iter().flatten().map(|it| &it.stage.deployment)));
        let existing = found
            .iter()
            .zip(&folder.services)
            .filter_map(|(it, wanted)| Some((it.as_ref()?.api.id.clone(), wanted)));
        let shared = Box::pin(
            Sharing { staged, rights, request, folder, existing: existing.collect() }
                .write(&mut reviews),
        )
        .await?;
        let mut services = Vec::new();
        for (wanted, found) in folder.services.iter().zip(found) {
            let attempt = Attempt { staged, wanted, request, shared: &shared, by };
            services.push(
                Box::pin(attempt.run(found))
                    .await
                    .map_err(|it| self.about(&wanted.file_name, it))?,
            );
            tokio::task::yield_now().await;
        }
        let (pruned, records): (Vec<_>, Vec<_>) =
            Box::pin(self.prune(staged)).await?.into_iter().unzip();
        let hosts = Box::pin(self.write_hosts(staged, &mut services, &records)).await?;
        let records = Vec::from_iter(services.iter().map(|it| (&it.before, &it.record)));
        Box::pin(shared.finish(staged, &records, &mut reviews)).await?;
        for service in &services {
            service.lock(staged).await?;
        }
        reviews.extend(services.into_iter().map(|it| it.review).chain(pruned));
        handover::review(staged, (request, folder), &hosts, &mut reviews)?;
        let changes = reviews.iter().map(|it| {
            json!([it.name, it.api, Vec::from_iter(it.differences.iter().map(identity))])
        });
        let token = digest(&json!([served, Vec::from_iter(changes)]), 16);
        let only_adds = reviews.iter().all(|it| it.only_adds || it.differences.is_empty());
        let is_confirmed =
            request.yes || request.confirms.as_ref().map_or(only_adds, |it| *it == token);
        let is_applied =
            rights.commits && is_confirmed && reviews.iter().all(|it| it.refusal.is_none());
        if is_applied {
            staged.commit().await?;
        }
        Ok(Preview { reviews, token, is_applied })
    }

    /// Returns the hosts at which the services were before.
    async fn write_hosts(
        self,
        staged: &Staged<'_>,
        services: &mut [Attempted],
        pruned: &[ServiceRecord],
    ) -> Result<HashSet<String>, Error> {
        let former = services.iter().map(|it| &it.before).chain(pruned);
        let former = former.flat_map(|it| &it.addresses).map(|it| it.host.clone()).collect();
        let tenants = self.folder.services.iter().zip(services);
        let tenants = tenants.map(|(wanted, it)| Tenant {
            wanted,
            record: &it.record,
            review: &mut it.review,
        });
        hosts::write(staged, self.rights, &mut Vec::from_iter(tenants), &former)
            .await
            .map(|()| former)
    }

    /// The API of each service, if it has one.
    async fn find(self, staged: &Staged<'_>) -> Result<Vec<Option<Found>>, Error> {
        let mut all = Vec::new();
        for wanted in &self.folder.services {
            let (file, name) = (&wanted.file, wanted.file.name());
            let found = Found::of_file(staged, &name, file.stage(), Some(&file.base_name)).await;
            let found = found.map_err(|it| self.about(&wanted.file_name, it))?;
            found.iter().try_for_each(|it| self.rights.take_over(it, "PATCH"))?;
            all.push(found);
        }
        Ok(all)
    }

    /// Among several files, an error names the one that has caused it.
    fn about(self, file: &str, error: Error) -> Error {
        match error.parts() {
            (status @ ..500, code, message)
                if self.request.resources.len() > 1 && !message.starts_with(file) =>
            {
                Error::told(status, code, format!("{file}: {message}"))
            }
            _ => error,
        }
    }

    /// Deletes the owner's services whose files are gone, if that is asked for.
    async fn prune(self, staged: &Staged<'_>) -> Result<Vec<(Review, ServiceRecord)>, Error> {
        let (request, mut all, mut portals) = (self.request, Vec::new(), BTreeSet::new());
        if !request.prune {
            return Ok(all);
        }
        let names: HashSet<_> = self.folder.services.iter().map(|it| it.file.name()).collect();
        let environment = request.environment.clone().unwrap_or_default();
        for stored in staged
            .control
            .catalog
            .pick_all(&keys::services())
            .iter()
            .filter(|it| !names.contains(it.name()))
        {
            let (name, mut record) = (stored.name(), stored.read()?);
            if record.owner != request.owner
                || request.kept.contains(&record.base_name)
                || !record.environments.remove(&environment)
            {
                continue;
            }
            self.rights.delete(&format!("/services/{name}"))?;
            // A file without environments is part of each one that has applied it.
            if !record.environments.is_empty() {
                staged.write(&keys::service(name), &record).await?;
            } else if let Some(found) = Found::of_file(staged, name, "", None).await? {
                let refusal = self.protect_keys(staged, &found)?;
                let kept = Box::pin(removal::remove(staged, name, &found, &mut portals)).await?;
                let note = |(plan, (_, name)): (&String, &(_, String))| {
                    format!("the plan {plan} stays for its keys and usage, as {name}")
                };
                let review = Review {
                    subject: Subject::PrunedService,
                    name: name.to_owned(),
                    file: found.api.file.unwrap_or_default(),
                    api: Some(record.api.to_string()),
                    differences: vec![SettingDifference::new("name", Some(name.to_owned()), None)],
                    notes: kept.iter().map(note).collect(),
                    refusal,
                    ..Review::default()
                };
                all.push((review, record));
            }
            tokio::task::yield_now().await;
        }
        portal::publish(staged, portals).await.map(|()| all)
    }

    /// Refuses to prune a service with keys whose file is not gone, but describes another service now.
    fn protect_keys(
        self,
        staged: &Staged<'_>,
        Found { record, api, .. }: &Found,
    ) -> Result<Option<String>, Error> {
        let is_successor = |it: &&WantedApi| {
            it.file.base_name == record.base_name
                || Some(base_name(&it.file_name)) == api.file.as_deref()
                    && staged.real.catalog.read(|all| !all.exists(&keys::service(&it.file.name())))
        };
        let has_keys =
            plans::current(staged, record)?.iter().any(|it| plans::has_keys(staged, &it.1.id));
        let successor = self
            .folder
            .services
            .iter()
            .find(is_successor)
            .filter(|_| has_keys && !self.request.remove_plans_with_keys);
        Ok(successor.map(|it| {
            format!("the file now describes {}, so the keys of {} would stop working; restore the service, or add --remove-plans-with-keys", it.file.name(), api.name)
        }))
    }
}

/// A difference without its count of requests, which changes while a person reads it.
fn identity(difference: &SettingDifference) -> SettingDifference {
    SettingDifference { recent_requests: None, ..difference.clone() }
}
