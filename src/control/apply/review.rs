//! Makes the changes of a service's file on a fork, and describes them.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::completion::{self, owned_keys};
use crate::deployment::{self, Deployer};
use crate::found::Found;
use crate::messages::{ApplyRequest, Review};
use crate::shared::{self, SharedPlans};
use crate::staged::{Staged, base_name};
use crate::{addresses, credentials, plans, portal, recent};
use turnpike_api_file::{
    DEFAULT_PLAN, LOG_FORMAT, ServiceChange, SettingDifference, SettingValues, Timing, WantedApi,
    log_format_with_units,
};
use turnpike_catalog::keys;
use turnpike_control::wire::Error;
use turnpike_model::access::refusal;
use turnpike_model::http::{FileOwner, Stage};
use turnpike_model::rest::{STICKY_TAG, Strings};
use turnpike_model::service::ServiceRecord;

/// One attempt to apply a service's file. The hosts and the shared plans follow after all services.
pub(crate) struct Attempt<'a> {
    pub(crate) staged: &'a Staged<'a>,
    pub(crate) wanted: &'a WantedApi,
    pub(crate) request: &'a ApplyRequest,
    pub(crate) shared: &'a SharedPlans,
    /// Who applies the file.
    pub(crate) by: &'a str,
}

/// A service whose own changes are on the fork.
pub(crate) struct Attempted {
    pub(crate) review: Review,
    pub(crate) before: ServiceRecord,
    pub(crate) record: ServiceRecord,
    /// The documents that the service has owned before.
    owned: BTreeSet<String>,
}

impl Attempt<'_> {
    /// `found` is the API with the service's name, if there is one.
    pub(crate) async fn run(&self, found: Option<Found>) -> Result<Attempted, Error> {
        let Self { staged, wanted, request, .. } = *self;
        let (file, is_new) = (&wanted.file, found.is_none());
        let mut found = match found {
            Some(found) => found,
            None => deployment::create(staged, &file.name(), file.stage()).await?,
        };
        let mut review = Review {
            name: file.name(),
            file: wanted.file_name.clone(),
            api: (!is_new).then(|| found.api.id.to_string()),
            is_open: wanted.is_open(),
            warnings: wanted.warnings.clone(),
            only_adds: is_new,
            ..Review::default()
        };
        if found.takeover.is_some() {
            self.prepare_takeover(&mut found)?;
        }
        let mut before = SettingValues::new();
        if !is_new {
            before = settings(staged, &found.record, &found.stage)?;
        }
        let (mut record, owned) = (found.record.clone(), owned_keys(staged, &found.record)?);
        let mut omissions = self.write_deployment(&found, &mut record, &mut review).await?;
        let with_keys = self.write_plans(&mut record, review.is_gradual).await?;
        let clients = addresses::clients(staged, wanted, &record)?;
        addresses::leave(staged, &mut record, file.addresses().cloned().collect()).await?;
        addresses::follow_stage(staged, &record).await?;
        let offering = self.shared.portal_of(&record).filter(|_| !file.is_off(&["portal"]));
        portal::write(staged, file.portal(), offering, &mut record).await?;
        review.refuse(shared::change_owner(&mut record.owner, request));
        record.environments.retain(|_| record.owner == found.record.owner);
        record.environments.extend(
            request.owner.as_ref().map(|_| request.environment.clone().unwrap_or_default()),
        );
        record.base_name.clone_from(&file.base_name);
        let stage = staged.require(&keys::api_stage(&record.api, &record.stage))?;
        let mut changed = SettingDifference::between(&before, &settings(staged, &record, &stage)?);
        changed.extend(clients);
        omissions.extend(self.add_differences(changed, (&found.record, &record), &mut review));
        if is_stale(&record, &stage) && review.differences.is_empty() && stage.canary.is_none() {
            let [before, after] =
                ["pages of an earlier deployment", "current pages"].map(|it| Some(it.to_owned()));
            review.differences.push(SettingDifference::new("portal", before, after));
        }
        review.differences.sort_by_key(|it| !it.opens_access);
        review.refuse(self.refusal(&omissions, &with_keys));
        self.add_notes(&record, &mut review)?;
        recent::count_requests(staged, &found.record, &mut review.differences).await;
        Ok(Attempted { review, before: found.record, record, owned })
    }

    /// Returns the names of the plans with keys that the service loses.
    async fn write_plans(
        &self,
        record: &mut ServiceRecord,
        is_gradual: bool,
    ) -> Result<String, Error> {
        let Self { staged, wanted, .. } = *self;
        // Until the promotion opens the routes, their callers need the keys of the last plans.
        if is_gradual && !wanted.has_plans() {
            return Ok(String::new());
        }
        let mut with_keys = plans::write(staged, wanted, record).await?;
        let named = self.shared.named_by(wanted)?;
        if let Some((name, _)) = record
            .shared_plans
            .iter()
            .find(|(name, id)| named.get(*name).is_some_and(|it| it != *id))
        {
            let problem = format!(
                "the service has the plan {name} of another environment; use that --env, or add `environments` to the file"
            );
            return Err(Error::conflict(wanted.error(&["plans"], problem).to_string()));
        }
        let left = record.shared_plans.iter().filter(|(name, id)| named.get(*name) != Some(id));
        with_keys.extend(left.filter(|it| plans::has_keys(staged, it.1)).map(|it| it.0.clone()));
        record.shared_plans = named;
        Ok(with_keys.join(", "))
    }

    fn prepare_takeover(&self, found: &mut Found) -> Result<(), Error> {
        let file = &self.wanted.file;
        let Some(takeover) = &found.takeover else { return Ok(()) };
        if let Some(stage) = takeover.other_stages.first() {
            return Err(Error::conflict(format!(
                "The API {} also has the stage {stage}, but a service has one. Delete that stage, and use an \
                 environment for it.",
                found.api.name
            )));
        }
        // A plan that the file does not name stays as it is, like any further plan.
        if takeover.stack.is_none() && !file.names_plan(DEFAULT_PLAN) {
            found.record.plans.clear();
        }
        found.served.issuer_keys.extend(self.wanted.service.issuer_keys.clone());
        Ok(())
    }

    fn compare(&self, found: Option<&Found>, rolls_out: bool) -> ServiceChange {
        let Some(Found { served, takeover: Some(_), .. }) = found else {
            return ServiceChange::new(self.wanted, found.map(|it| &it.served), rolls_out);
        };
        // An API's document is only derived from its routes, so it never equals the file's.
        let (wanted, mut compared) = (&self.wanted.service, served.clone());
        compared.document.clone_from(&wanted.document);
        for (pattern, route) in &mut compared.routes {
            route.documentation =
                wanted.routes.get(pattern).and_then(|it| it.documentation.clone());
        }
        let change = ServiceChange::new(self.wanted, Some(&compared), rolls_out);
        let base_of_rollout =
            change.base_of_rollout.map(|it| served.restricted_by(wanted, false).unwrap_or(it));
        ServiceChange { base_of_rollout, ..change }
    }

    /// Returns the openings that the file does not state.
    async fn write_deployment(
        &self,
        found: &Found,
        record: &mut ServiceRecord,
        review: &mut Review,
    ) -> Result<Vec<String>, Error> {
        let Self { staged, wanted, by, .. } = *self;
        let losses = Vec::from_iter(found.takeover.iter().flat_map(|it| &it.losses));
        // A service that lacks some of the API's settings cannot stand for it in a rollout.
        let rolls_out = wanted.stage.rollout.is_some() && losses.is_empty();
        let ServiceChange { mut differences, mut omissions, base_of_rollout, refusal } =
            self.compare(review.api.as_ref().map(|_| found), rolls_out);
        review.is_gradual = base_of_rollout.is_some();
        let is_renamed = record.stage.as_str() != wanted.file.stage();
        review.refusal = refusal.or((is_renamed && review.is_gradual).then(|| {
            "a new stage has no rollout; change the stage and the routes or backends in separate applies".to_owned()
        }));
        let (secrets, mut deployer) =
            (credentials::read(staged, found)?, Deployer::new(staged, wanted, found, by)?);
        if let Some(takeover) = &found.takeover {
            deployment::clear(staged, &record.api, takeover).await?;
            let source = if takeover.stack.is_some() { "a stack" } else { "AWS's calls" };
            differences.push(SettingDifference::new(
                "managed by",
                Some(source.to_owned()),
                Some("this file".to_owned()),
            ));
            if losses.is_empty() {
                deployer.keep(record, &found.served).await?;
            } else {
                review.notes.push("no rollback can restore the API as it is now".to_owned());
            }
        }
        for loss in losses {
            omissions.push(format!("remove {loss}, for which a file has no words"));
            differences.push(SettingDifference {
                opens_access: true,
                ..SettingDifference::new(loss, Some("set".to_owned()), None)
            });
        }
        let stored = record.backends.len();
        let ended = deployer.deploy(record, &found.served, base_of_rollout.as_ref()).await?;
        if review.is_gradual && record.backends.len() == stored {
            let running = found.stage.canary.iter().map(|it| &it.deployment);
            review.notes.extend(
                running.map(|id| format!("the file's deployment {id} is still being rolled out")),
            );
            (differences, omissions) = Default::default();
        }
        deployer.finish(record).await?;
        differences.extend(ended);
        differences.extend(credentials::write(staged, wanted, record, &secrets).await?);
        review.differences = differences;
        Ok(omissions)
    }

    /// Adds the changes outside the deployment, and returns the protections that are lost by omission.
    fn add_differences(
        &self,
        changed: Vec<SettingDifference>,
        (before, after): (&ServiceRecord, &ServiceRecord),
        review: &mut Review,
    ) -> Vec<String> {
        let file = &self.wanted.file;
        let mut omissions = Vec::new();
        for mut it in changed {
            match it.setting.split('.').collect::<Vec<_>>()[..] {
                // The plan may have keys already.
                ["plans", name] => {
                    it.opens_access = after.shared_plans.contains_key(name)
                        || it.before.is_none() && before.plans.contains_key(name)
                }
                ["plans", name, _] if !self.wanted.plans.contains_key(name) => {}
                ["plans", name, _] => {
                    let has_existed = before.plans.contains_key(name);
                    omissions.extend(plans::weigh(&mut it, file, has_existed, &mut review.notes));
                }
                ["domain", "clients"] if it.before.is_some() => {
                    it.opens_access = true;
                    let is_stated = self.wanted.hosts().any(|it| it.needs_clients.is_some())
                        || file.is_off(&["domain"]);
                    omissions.extend(
                        (!is_stated)
                            .then(|| "stop requiring the certificates of clients".to_owned()),
                    );
                }
                ["domain-only"] if it.after.is_none() => {
                    it.opens_access = true;
                    let is_stated = ["domain", "domain-only"].iter().any(|it| file.is_off(&[it]))
                        || self.wanted.hosts().any(|it| it.needs_clients.is_some());
                    omissions.extend(
                        (!is_stated).then(|| "serve the API outside its domain names".to_owned()),
                    );
                }
                ["portal", "name"] => {
                    (it.setting, it.applies) = ("portal".to_owned(), Timing::AfterDeployment)
                }
                _ => {}
            }
            review.differences.push(it);
        }
        omissions
    }

    fn refusal(&self, omissions: &[String], with_keys: &str) -> Option<String> {
        if !omissions.is_empty() && !self.request.allow_unprotected {
            return Some(format!(
                "{}, or state it in the file, as with `auth: none`, `allow: off` or `clients: off`",
                refusal("apply", omissions)
            ));
        }
        (!with_keys.is_empty() && !self.request.remove_plans_with_keys).then(|| {
            format!(
                "the file no longer has plans whose keys would stop working: {with_keys}; move their keys \
                 to another plan, or add --remove-plans-with-keys"
            )
        })
    }

    fn add_notes(&self, record: &ServiceRecord, review: &mut Review) -> Result<(), Error> {
        if review
            .differences
            .iter()
            .any(|it| it.setting.starts_with("routes.") && it.before.is_none())
        {
            review.notes.extend(self.wanted.repairs.iter().map(|it| format!("openapi: {it}")));
        }
        let keeps_plans =
            !record.shared_plans.is_empty() || !plans::current(self.staged, record)?.is_empty();
        if keeps_plans && !self.wanted.has_plans() {
            review.notes.push("the plans stay until the routes are open; apply again after the rollout to remove them".into());
        }
        let portal =
            record.portal.as_ref().map(|id| self.staged.value(&keys::portal(id))).transpose()?;
        if portal.flatten().is_some_and(|it| !it.is_published && !it.products.is_empty()) {
            review
                .notes
                .push("the portal is disabled; to show it, run `turnpike portal publish`".into());
        }
        for id in self.staged.control.catalog.values(&keys::plans_of_api(&record.api))? {
            let is_shared = self
                .staged
                .control
                .catalog
                .read(|it| it.exists(&keys::file_owner(keys::usage_plan(&id).as_str())));
            if !is_shared
                && !record.plans.values().chain(record.shared_plans.values()).any(|own| *own == id)
            {
                review.notes.extend(self.staged.value(&keys::usage_plan(&id))?.map(|it| {
                    format!("the keys of the usage plan {} may also call the API; an apply leaves it alone", it.name)
                }));
            }
        }
        Ok(())
    }
}

impl Attempted {
    /// Stores the record, and names the file in all that the service owns.
    pub(crate) async fn lock(&self, staged: &Staged<'_>) -> Result<(), Error> {
        let Self { review, record, owned, .. } = self;
        let stage = staged.require(&keys::api_stage(&record.api, &record.stage))?;
        let has_steps = is_stale(record, &stage)
            || record.portal.is_some() && stage.canary.is_some()
            || record.former_stage.is_some()
            || !record.former_portals.is_empty();
        let owner =
            FileOwner { service: review.name.clone(), file: base_name(&review.file).to_owned() };
        completion::store(staged, owner, record, owned, has_steps.then(Strings::new)).await
    }
}

/// Whether a portal's pages show another deployment or other addresses.
fn is_stale(record: &ServiceRecord, stage: &Stage) -> bool {
    record.portal.is_some() && record.edition != record.edition_for(stage.deployment.as_ref())
}

/// The settings of a service that are no part of its deployment, in the file's terms.
pub(crate) fn settings(
    staged: &Staged<'_>,
    record: &ServiceRecord,
    stage: &Stage,
) -> Result<SettingValues, Error> {
    let format = stage.access_log.as_ref().and_then(|it| it.format.as_deref());
    let logs = format.map(|it| {
        if it == LOG_FORMAT || it == log_format_with_units() {
            json!("on")
        } else {
            json!({"format": it})
        }
    });
    let words = stage
        .rollout_plan()
        .into_iter()
        .flat_map(str::split_whitespace)
        .filter_map(|it| it.split_once('='));
    let value = |word: &str| word.parse().map_or(json!(word), Value::Number);
    let rollout = words.map(|(name, it)| {
        (name, if name == "steps" { it.split('/').map(value).collect() } else { value(it) })
    });
    let sticky = stage.service.as_ref().map_or(stage.tags.get(STICKY_TAG), |it| it.sticky.as_ref());
    let rollout: Value = rollout.chain(sticky.map(|it| ("sticky", json!(it)))).collect();
    let all = [
        ("stage", Some(json!(stage.name))),
        ("logs", logs),
        ("rollout", stage.rollout_plan().map(|_| rollout)),
        (
            "domain",
            addresses::written(record.addresses.iter().map(|it| json!(it.to_string())).collect()),
        ),
        (
            "domain-only",
            stage.service.iter().any(|it| !it.only_hosts.is_empty()).then(|| json!("on")),
        ),
        ("owner", record.owner.as_ref().map(|it| json!(it))),
    ];
    let all = all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
    Ok(all
        .chain(plans::settings(staged, record)?)
        .chain(portal::settings(staged, record.portal.as_deref(), &record.plans)?)
        .collect())
}
