//! The plans of files without a name, which any service can name.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde_json::json;

use crate::messages::{ApplyRequest, Review, Subject};
use crate::rights::Rights;
use crate::staged::{Staged, base_name};
use crate::{plans, portal};
use turnpike_api_file::{
    Folder, PlanLimits, Portal, SettingDifference, SettingValues, SharedFile, WantedApi,
};
use turnpike_catalog::{Key, keys};
use turnpike_control::wire::Error;
use turnpike_model::access::refusal;
use turnpike_model::http::FileOwner;
use turnpike_model::id::{ApiId, UsagePlanId};
use turnpike_model::service::{ServiceRecord, SharedPlan};

/// The shared plans of an apply's environment, by their names in files.
pub(crate) struct SharedPlans {
    all: BTreeMap<String, SharedPlan>,
    /// The plans whose files no longer have them, each with the index of its review.
    removed: Vec<(SharedPlan, usize)>,
}

/// One attempt to apply the shared files.
pub(crate) struct Sharing<'a> {
    pub(crate) staged: &'a Staged<'a>,
    pub(crate) rights: Rights<'a>,
    pub(crate) request: &'a ApplyRequest,
    pub(crate) folder: &'a Folder,
    /// The apply's services that have an API already.
    pub(crate) existing: HashMap<ApiId, &'a WantedApi>,
}

/// Gives something the owner of an apply, if that has one. Returns why that is refused.
pub(crate) fn change_owner(owner: &mut Option<String>, request: &ApplyRequest) -> Option<String> {
    let former =
        owner.replace(request.owner.clone()?).filter(|it| Some(it) != request.owner.as_ref())?;
    (!request.change_owner).then(|| {
        format!("it belongs to the owner {former}; use another name, or add --change-owner")
    })
}

impl Sharing<'_> {
    /// Writes the files' plans and offers, and adds a review for each file.
    pub(crate) async fn write(&self, reviews: &mut Vec<Review>) -> Result<SharedPlans, Error> {
        let Self { staged, request, folder, .. } = *self;
        let all = staged.control.catalog.values(&keys::shared_plans())?;
        let all = all.into_iter().filter(|it| it.environment == request.environment);
        let mut shared =
            SharedPlans { all: all.map(|it| (it.name.clone(), it)).collect(), removed: Vec::new() };
        for file in &folder.shared {
            reviews.push(self.write_file(file, &mut shared.all).await?);
        }
        for (_, plan) in
            shared.all.clone().into_iter().filter(|it| folder.shared_plan(&it.0).is_none())
        {
            let is_own = request.owner.is_some() && plan.owner == request.owner;
            let is_its_file =
                |it: &SharedFile| is_own || it.plans.keys().any(|it| plan.siblings.contains(it));
            let of_file = folder
                .shared
                .iter()
                .position(|it| base_name(&it.file_name) == plan.file && is_its_file(it));
            let index = match of_file {
                Some(index) => index,
                None if request.prune && is_own => {
                    reviews.push(review_of(&plan.file));
                    reviews.len() - 1
                }
                None => continue,
            };
            self.rights.apply(&format!("/plans/{}", self.full_name(&plan.name)))?;
            let before = self.settings([&plan])?;
            reviews[index]
                .differences
                .extend(SettingDifference::between(&before, &SettingValues::new()));
            reviews[index].only_adds = false;
            shared.removed.push((plan, index));
        }
        Ok(shared)
    }

    fn full_name(&self, name: &str) -> String {
        SharedPlan::full_name(name, self.request.environment.as_deref())
    }

    async fn write_file(
        &self,
        SharedFile { file_name, file, plans }: &SharedFile,
        all: &mut BTreeMap<String, SharedPlan>,
    ) -> Result<Review, Error> {
        let (staged, mut review) = (self.staged, review_of(file_name));
        let mut before = self.settings(plans.keys().filter_map(|it| all.get(it)))?;
        let portal = match file.portal() {
            Some(wanted) => Some(portal::find_or_create(staged, wanted.name()).await?),
            None => None,
        };
        for (name, limits) in plans {
            let mut own = match all.remove(name) {
                Some(own) => own,
                None => self.claim(name, &mut before).await?,
            };
            let refusal = change_owner(&mut own.owner, self.request);
            review.refuse(refusal.map(|why| format!("the plan {name}: {why}")));
            (own.file, own.siblings) =
                (base_name(file_name).to_owned(), plans.keys().cloned().collect());
            let offered = file.portal().filter(|it| it.offers().any(|it| it.0 == name));
            self.write_plan(&mut own, limits, portal.as_ref().zip(offered)).await?;
            all.insert(name.clone(), own);
        }
        review.differences = SettingDifference::between(
            &before,
            &self.settings(plans.keys().filter_map(|it| all.get(it)))?,
        );
        let weigh = |it: &mut SettingDifference| {
            let has_existed = before.contains_key(it.setting.rsplit_once('.')?.0);
            plans::weigh(it, file, has_existed, &mut review.notes)
        };
        let omissions = Vec::from_iter(
            review
                .differences
                .iter_mut()
                .filter(|it| it.setting.starts_with("plans."))
                .filter_map(weigh),
        );
        if !omissions.is_empty() && !self.request.allow_unprotected {
            review.refuse(format!(
                "{}, or state it in the file, as with `quota: off`",
                refusal("apply", &omissions)
            ));
        }
        review.only_adds = before.is_empty();
        Ok(review)
    }

    /// `offered` has the ID and the settings of the portal that offers the plan.
    async fn write_plan(
        &self,
        own: &mut SharedPlan,
        limits: &PlanLimits,
        offered: Option<(&String, &Portal)>,
    ) -> Result<(), Error> {
        let (staged, full_name) = (self.staged, self.full_name(&own.name));
        let plan = staged.require(&keys::usage_plan(&own.id))?;
        plans::set_limits(staged, &plan, &full_name, limits).await?;
        let ids = BTreeMap::from([(own.name.clone(), own.id.clone())]);
        let former = std::mem::replace(&mut own.portal, offered.map(|it| it.0.clone()));
        if let Some(former) = former.filter(|it| Some(it) != own.portal.as_ref()) {
            portal::set_offers(staged, &former, None, &ids).await?;
        }
        if let Some((id, wanted)) = offered {
            portal::set_offers(staged, id, Some(wanted), &ids).await?;
        }
        let owner = FileOwner { service: String::new(), file: own.file.clone() };
        staged.write(&lock(&own.id), &owner).await?;
        staged.write(&keys::shared_plan(&full_name), own).await
    }

    /// Creates a usage plan, or takes the one with its name and adds its settings to those `before`.
    async fn claim(&self, name: &str, before: &mut SettingValues) -> Result<SharedPlan, Error> {
        let (staged, full_name) = (self.staged, self.full_name(name));
        let mut found = Vec::new();
        for plan in staged
            .control
            .catalog
            .pick_all(&keys::usage_plans())
            .iter()
            .filter(|it| it.mentions(&format!("\"name\":\"{full_name}\"")))
        {
            found.extend(Some(plan.read()?).filter(|it| it.name == full_name));
        }
        let names_it = |api| {
            self.existing
                .get(api)
                .is_some_and(|it: &&WantedApi| it.file.shared_plans.iter().any(|it| it == name))
        };
        let id = match &found[..] {
            [] => plans::create(staged, &full_name).await?.id,
            [only]
                if staged.get(&lock(&only.id))?.is_none()
                    && only.api_stages.iter().all(|it| names_it(&it.api)) =>
            {
                self.rights.change(&format!("/usageplans/{}", only.id), &only.tags)?;
                before.extend(plans::settings_of(name, only));
                only.id.clone()
            }
            _ => {
                return Err(Error::conflict(format!(
                    "Another usage plan is named {full_name}. Rename it, or give the shared plan {name} another name."
                )));
            }
        };
        let (name, environment) = (name.to_owned(), self.request.environment.clone());
        let (file, siblings, owner, portal) = Default::default();
        Ok(SharedPlan { id, name, environment, file, siblings, owner, portal })
    }

    /// Some plans in a file's terms.
    fn settings<'p>(
        &self,
        plans: impl IntoIterator<Item = &'p SharedPlan>,
    ) -> Result<SettingValues, Error> {
        let mut all = SettingValues::new();
        for SharedPlan { id, name, owner, portal, .. } in plans {
            all.extend(plans::settings_of(name, &self.staged.require(&keys::usage_plan(id))?));
            all.extend(portal::settings(
                self.staged,
                portal.as_deref(),
                &BTreeMap::from([(name.clone(), id.clone())]),
            )?);
            all.extend(owner.as_ref().map(|it| ("owner".to_owned(), json!(it))));
        }
        Ok(all)
    }
}

fn review_of(file: &str) -> Review {
    Review {
        subject: Subject::SharedPlans,
        name: file.to_owned(),
        file: file.to_owned(),
        ..Review::default()
    }
}

fn lock(id: &UsagePlanId) -> Key<FileOwner> {
    keys::file_owner(keys::usage_plan(id).as_str())
}

impl SharedPlans {
    /// The IDs of the plans that a service's file names.
    pub(crate) fn named_by(
        &self,
        wanted: &WantedApi,
    ) -> Result<BTreeMap<String, UsagePlanId>, Error> {
        let find = |name: &String| {
            let problem = || {
                format!(
                    "there is no shared plan {name} in this environment; apply the file that has it too"
                )
            };
            let found = self.all.get(name).ok_or_else(|| {
                Error::bad_request(wanted.error(&["plans"], problem()).to_string())
            })?;
            Ok((name.clone(), found.id.clone()))
        };
        wanted.file.shared_plans.iter().map(find).collect()
    }

    /// The portal that offers one of a service's shared plans.
    pub(crate) fn portal_of(&self, record: &ServiceRecord) -> Option<&str> {
        record.shared_plans.keys().find_map(|it| self.all.get(it)?.portal.as_deref())
    }

    /// Changes each plan once for all services, given with their records before and after. Then removes the
    /// plans without a file; their keys and usage stay.
    pub(crate) async fn finish(
        self,
        staged: &Staged<'_>,
        records: &[(&ServiceRecord, &ServiceRecord)],
        reviews: &mut [Review],
    ) -> Result<(), Error> {
        let all = records
            .iter()
            .flat_map(|it| it.0.shared_plans.values().chain(it.1.shared_plans.values()));
        for id in all.collect::<HashSet<_>>() {
            let Some(found) = staged.get(&keys::usage_plan(id))? else { continue };
            staged.write(&keys::usage_plan(id), &found.value).await?;
            let has = |record: &ServiceRecord| record.shared_plans.values().any(|it| it == id);
            let members = records.iter().filter(|it| has(it.1)).map(|it| it.1);
            let leaving = records.iter().filter(|it| has(it.0) && !has(it.1)).map(|it| &it.0.api);
            plans::set_stages(staged, &found.value, members, &leaving.collect()).await?;
        }
        for (SharedPlan { id, name, environment, portal, .. }, index) in self.removed {
            let (plan, review) = (staged.require(&keys::usage_plan(&id))?, &mut reviews[index]);
            if let Some(stage) = plan.api_stages.first() {
                let service = staged.require(&keys::api(&stage.api))?.name;
                review.refuse(format!("the service {service} still names the plan {name}; keep the plan, or remove it there too"));
                continue;
            }
            if let Some(portal) = portal {
                portal::set_offers(
                    staged,
                    &portal,
                    None,
                    &BTreeMap::from([(name.clone(), id.clone())]),
                )
                .await?;
            }
            staged.remove(&lock(&id)).await?;
            staged
                .remove(&keys::shared_plan(&SharedPlan::full_name(&name, environment.as_deref())))
                .await?;
            if !plans::delete_if_unused(staged, &id).await? {
                review
                    .notes
                    .push(format!("the usage plan {} stays for its keys and usage", plan.name));
            }
        }
        Ok(())
    }
}
