//! The keys of usage plans: CreateUsagePlanKey, GetUsagePlanKeys, GetUsagePlanKey,
//! DeleteUsagePlanKey.

use super::lists::KeyFilter;
use super::{Target, api_keys, plan_stages, usage_plans};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::{ApiKey, UsagePlanKey};

const API_KEY: &str = "API_KEY";

/// Maximum size of a plan whose keys a search looks up one by one. Searching all keys is then cheaper.
const MAX_LOOKUPS: u64 = 1000;

impl Target<'_> {
    /// Refuses a key that is in another plan for one of this plan's stages: a request counts in one
    /// plan only. A token holder's key moves out of a plan that enrolls holders.
    pub(super) async fn create_usage_plan_key(&self, plan: &str) -> Result<Answer, Error> {
        let id = UsagePlanId::new(plan);
        let kind = self.body.required("keyType", "Usage Plan Key type must be specified")?;
        let key = ApiKeyId::new(self.body.required("keyId", api_keys::MISSING)?);
        if kind != API_KEY {
            return Err(Error::bad_request(format!(
                "Invalid Usage Plan Key type specified. Must be {API_KEY}"
            )));
        }
        let is_holder = self.is_token_holder(&key)?;
        let (before, found, edit) = self.read(|documents| {
            let plan = usage_plans::find(documents, &id)?;
            let found = api_keys::find(documents, &key)?;
            let mut changed = found.value.clone();
            let mut edit = Edit::new().rely_on(&keys::usage_plan(&id), &plan);
            if is_holder {
                edit = plan_stages::leave_enrolling(documents, &plan.value, &mut changed, edit)?;
            }
            let edit = edit.and(plan_stages::join(documents, &plan.value, &mut changed, &[])?);
            let edit = edit.update(&keys::api_key(&key), &found, &changed).joined_last(&id, &key);
            Ok((found.value, changed, edit))
        })?;
        self.publish(edit.and(self.customer_change(&before, Some(&found))?)).await?;
        Ok(Answer::json(201, self.members(&found)))
    }

    /// The keys of a plan; of a plan that does not exist, as at AWS, none.
    pub(super) async fn get_usage_plan_keys(&self, plan: &str) -> Result<Answer, Error> {
        let named = self.call.parameter("name").unwrap_or_default();
        let pick = |joined: UsagePlanKey| {
            let key = self.control.catalog.get(&keys::api_key(&joined.key))?;
            let key = key.map(|found| found.value);
            Ok(key.filter(|key| key.name.as_deref().unwrap_or_default().starts_with(&named)))
        };
        let plan = UsagePlanId::new(plan);
        let prefix = keys::usage_plan_keys(&plan);
        let size = self.control.catalog.read(|documents| documents.count(&prefix));
        let (found, position) = if !named.is_empty() && size > MAX_LOOKUPS {
            let filter = KeyFilter { name: &named, customer: None, plan: Some(&plan) };
            self.search_api_keys(&filter).await?
        } else {
            self.page(&prefix, |joined| joined.key.as_str(), pick).await?
        };
        Ok(Answer::list(found.iter().map(|key| self.members(key).into()).collect(), position))
    }

    /// 404 for a key that exists but isn't in the plan.
    pub(super) fn get_usage_plan_key(&self, plan: &str, key: &str) -> Result<Answer, Error> {
        let (plan, key) = (UsagePlanId::new(plan), ApiKeyId::new(key));
        let found = self.read(|documents| {
            usage_plans::find(documents, &plan)?;
            if !documents.exists(&keys::usage_plan_key(&plan, &key)) {
                return Err(Error::not_found(api_keys::MISSING));
            }
            api_keys::find(documents, &key)
        })?;
        Ok(Answer::json(200, self.members(&found.value)))
    }

    /// Takes the key out of the plan; the key itself stays. The plan lets it in nowhere when the
    /// call is answered.
    pub(super) async fn delete_usage_plan_key(
        &self,
        plan: &str,
        key: &str,
    ) -> Result<Answer, Error> {
        let (plan, key) = (UsagePlanId::new(plan), ApiKeyId::new(key));
        let joined = keys::usage_plan_key(&plan, &key);
        let (found, document) = self.read(|documents| {
            usage_plans::find(documents, &plan)?;
            let found =
                documents.get(&joined)?.ok_or_else(|| Error::not_found(api_keys::MISSING))?;
            Ok((found, api_keys::find(documents, &key)?))
        })?;
        let mut changed = document.value.clone();
        changed.plans.retain(|other| *other != plan);
        let edit =
            Edit::new().delete(&joined, &found).update(&keys::api_key(&key), &document, &changed);
        self.publish(edit.and(self.customer_change(&document.value, Some(&changed))?)).await?;
        Ok(Answer::empty(202))
    }

    /// A key in a plan, as it is shown; without its value where another cluster has sealed that.
    fn members(&self, key: &ApiKey) -> Members {
        Members::new()
            .set("id", key.id.as_str())
            .set("type", API_KEY)
            .some("value", self.value(key))
            .some("name", key.name.clone())
    }
}
