//! Makes a file's changes on a fork, and describes them.

use serde_json::{Value, json};

use crate::completion::{self, owned_keys};
use crate::deployment::{self, Deployer};
use crate::found::{Found, plans_of};
use crate::messages::{ApplyRequest, Review};
use crate::staged::{Staged, call_json};
use crate::{credentials, domain, plans, portal};
use turnpike_api_file::{
    DEFAULT_PLAN, LOG_FORMAT, ServiceChange, SettingDifference, SettingValues, Timing, WantedApi,
    digest, log_format_with_units,
};
use turnpike_catalog::keys;
use turnpike_control::wire::Error;
use turnpike_model::access::refusal;
use turnpike_model::http::{Api, FileOwner, Stage};
use turnpike_model::json::{items, text};
use turnpike_model::rest::{STICKY_TAG, Strings};
use turnpike_model::service::ServiceRecord;

/// The period in which requests count as recent, in seconds.
const RECENT: i64 = 24 * 3600;
/// The period of the metrics that are added up, in seconds.
const PERIOD: i64 = 3600;
/// Maximum number of routes whose requests are counted.
const MAX_COUNTED: usize = 500;

/// One attempt to apply a file.
pub(crate) struct Attempt<'a> {
    pub(crate) staged: &'a Staged<'a>,
    pub(crate) wanted: &'a WantedApi,
    pub(crate) request: &'a ApplyRequest,
    /// Who applies the file.
    pub(crate) by: &'a str,
}

impl Attempt<'_> {
    /// `found` is the API with the service's name, if there is one.
    pub(crate) async fn run(&self, found: Option<Found>) -> Result<Review, Error> {
        let Self { staged, wanted, request, .. } = *self;
        let (file, is_new) = (&wanted.file, found.is_none());
        let mut found = match found {
            Some(found) => found,
            None => deployment::create(staged, &file.name(), file.stage()).await?,
        };
        let mut review = Review {
            api: (!is_new).then(|| found.api.id.to_string()),
            is_open: wanted.is_open(),
            ..Review::default()
        };
        if found.takeover.is_some() {
            self.prepare_takeover(&mut found)?;
        }
        let before = if is_new {
            SettingValues::new()
        } else {
            settings(staged, &found.record, &found.stage)?
        };
        let (mut record, owned) = (found.record.clone(), owned_keys(staged, &found.record)?);
        let mut omissions = self.write_deployment(&found, &mut record, &mut review).await?;
        // Until the promotion opens the routes, their callers need the keys of the last plans.
        let with_keys = match review.is_gradual && wanted.plans.is_empty() {
            true => String::new(),
            false => plans::write(staged, wanted, &mut record).await?.join(", "),
        };
        let certificate = domain::write(staged, (file, request), &mut record).await?;
        domain::follow_stage(staged, &record).await?;
        portal::write(staged, file.portal(), &mut record).await?;
        let stage = staged.require(&keys::api_stage(&record.api, &record.stage))?;
        let changed = SettingDifference::between(&before, &settings(staged, &record, &stage)?);
        omissions.extend(self.add_differences(changed, &found.record, &mut review));
        review.differences.extend(certificate);
        let is_stale = record.portal.is_some()
            && record.edition != record.edition_for(stage.deployment.as_ref());
        if is_stale && review.differences.is_empty() && stage.canary.is_none() {
            let [before, after] =
                ["pages of an earlier deployment", "current pages"].map(|it| Some(it.to_owned()));
            review.differences.push(SettingDifference::new("portal", before, after));
        }
        review.differences.sort_by_key(|it| !it.opens_access);
        review.token = digest(&json!([review.api, found.stage.deployment, review.differences]), 16);
        review.refusal = review.refusal.take().or_else(|| self.refusal(&omissions, &with_keys));
        self.add_notes(&record, &mut review)?;
        count_requests(staged, &found.record, &mut review.differences).await;
        // `turnpike migrate` copies no locks, because they would reject its next run.
        let is_locked =
            |key: &String| staged.control.catalog.read(|it| it.exists(&keys::file_owner(key)));
        review.has_writes = !review.differences.is_empty() || !owned.iter().all(is_locked);
        if review.has_writes {
            self.lock(record, owned).await?;
        }
        Ok(review)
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
        let Self { staged, wanted, request, by } = *self;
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
        let (secrets, mut deployer) = (
            credentials::read(staged, found)?,
            Deployer::new(staged, wanted, found, (by, &request.file_name))?,
        );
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
        differences.extend(
            credentials::write(staged, (wanted, &request.secrets.credentials), record, &secrets)
                .await?,
        );
        review.differences = differences;
        Ok(omissions)
    }

    /// Adds the changes outside the deployment, and returns the limits that plans lose by omission.
    fn add_differences(
        &self,
        changed: Vec<SettingDifference>,
        before: &ServiceRecord,
        review: &mut Review,
    ) -> Vec<String> {
        let mut omissions = Vec::new();
        for mut it in changed {
            match it.setting.split('.').collect::<Vec<_>>()[..] {
                // The plan's keys work again.
                ["plans", name] => it.opens_access = it.before.is_none() && before.plans.contains_key(name),
                ["plans", name, _] if !self.wanted.plans.contains_key(name) => {}
                ["plans", name, limit @ ("quota" | "rate")] if it.after.is_none() => {
                    it.opens_access = true;
                    let is_omitted = !self.wanted.file.is_off(&["plans", name, limit]);
                    omissions.extend(is_omitted.then(|| format!("remove the {limit} of the plan {name}")));
                }
                ["plans", name, "counts"] if before.plans.contains_key(name) => review.notes.push(format!(
                    "the plan {name} will count another quantity, and its earlier usage is not converted; to \
                     keep both apart, add a new plan instead"
                )),
                ["portal", "name"] => (it.setting, it.applies) = ("portal".to_owned(), Timing::AfterDeployment),
                _ => {}
            }
            review.differences.push(it);
        }
        omissions
    }

    fn refusal(&self, omissions: &[String], with_keys: &str) -> Option<String> {
        if !omissions.is_empty() && !self.request.allow_unprotected {
            return Some(format!(
                "{}, or state it in the file, as with `auth: none` or `allow: off`",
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
        if self.wanted.plans.is_empty() && !plans::current(self.staged, record)?.is_empty() {
            review.notes.push("the plans stay until the routes are open; apply again after the rollout to remove them".into());
        }
        let portal =
            record.portal.as_ref().map(|id| self.staged.value(&keys::portal(id))).transpose()?;
        if portal.flatten().is_some_and(|it| !it.is_published && !it.products.is_empty()) {
            review
                .notes
                .push("the portal is disabled; to show it, run `turnpike portal publish`".into());
        }
        let further = plans_of(self.staged, &record.api)?.into_values();
        review.notes.extend(
            further.filter(|it| !record.plans.values().any(|own| *own == it.id)).map(|it| {
                format!(
                    "the keys of the usage plan {} may also call the API; an apply leaves it alone",
                    it.name
                )
            }),
        );
        Ok(())
    }

    /// Stores the record, and names the file in all that the service owns.
    async fn lock(
        &self,
        mut record: ServiceRecord,
        owned: std::collections::BTreeSet<String>,
    ) -> Result<(), Error> {
        let (staged, file, key) =
            (self.staged, self.request.file_name.clone(), keys::api(&record.api));
        staged.write(&key, &Api { file: Some(file.clone()), ..staged.require(&key)? }).await?;
        record.base_name.clone_from(&self.wanted.file.base_name);
        let has_steps = record.portal.is_some()
            || record.domain.is_some()
            || record.former_stage.is_some()
            || !record.former_portals.is_empty();
        let owner = FileOwner { service: self.wanted.file.name(), file };
        completion::store(staged, owner, &record, owned, has_steps.then(Strings::new)).await
    }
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
        ("domain", record.domain.as_ref().map(|it| json!(it.name))),
    ];
    let all = all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)));
    Ok(all
        .chain(plans::settings(staged, record)?)
        .chain(portal::settings(staged, record)?)
        .collect())
}

/// Adds the recent requests of the routes whose callers may be rejected.
async fn count_requests(
    staged: &Staged<'_>,
    record: &ServiceRecord,
    differences: &mut [SettingDifference],
) {
    let mut routes: Vec<_> = differences.iter().flat_map(|it| it.rejects.clone()).collect();
    routes.sort();
    routes.dedup();
    if routes.is_empty() || routes.len() > MAX_COUNTED {
        return;
    }
    let query = |(index, route): (usize, &String)| {
        let dimensions =
            [("ApiId", record.api.as_str()), ("Stage", record.stage.as_str()), ("Route", route)];
        let dimensions = dimensions.map(|(name, value)| json!({"Name": name, "Value": value}));
        let metric =
            json!({"Namespace": "AWS/ApiGateway", "MetricName": "Count", "Dimensions": dimensions});
        json!({"Id": format!("r{index}"), "MetricStat": {"Metric": metric, "Period": PERIOD, "Stat": "Sum"}})
    };
    let end = (staged.real.clock.seconds() / PERIOD + 1) * PERIOD;
    let queries: Value = routes.iter().enumerate().map(query).collect();
    let input =
        json!({"MetricDataQueries": queries, "StartTime": end - PERIOD - RECENT, "EndTime": end});
    let Ok(found) =
        call_json(&staged.control, "GraniteServiceVersion20100801.GetMetricData", input).await
    else {
        return;
    };
    let count = |route: &String| {
        let id = format!("r{}", routes.binary_search(route).ok()?);
        let result = items(&found["MetricDataResults"]).iter().find(|it| text(&it["Id"]) == id)?;
        let sum: f64 = items(&result["Values"]).iter().filter_map(Value::as_f64).sum();
        // While a node is down, a count of zero would be a guess.
        (result["StatusCode"] == "Complete").then_some(sum as u64)
    };
    for difference in differences.iter_mut().filter(|it| !it.rejects.is_empty()) {
        difference.recent_requests = difference.rejects.iter().map(count).sum();
    }
}
