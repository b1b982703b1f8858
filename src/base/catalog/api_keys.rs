//! The edits of API keys and their memberships in usage plans. Management operations, token holders
//! and the customers of portals all use them.

use super::{Catalog, Documents, Edit, EncodedDocument, Error, Stored, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::{ApiKey, ApiStage, FormerValue, UsagePlan, UsagePlanKey};

/// The reason why an API key cannot join a usage plan.
#[derive(Debug)]
pub enum JoinError {
    /// The key is in the plan already.
    AlreadyMember,
    /// The key is in this other plan, which also includes this stage.
    SharedStage(UsagePlanId, ApiStage),
    /// The key is in [`ApiKey::MAX_PLANS`] plans.
    TooManyPlans,
    /// The key uses the plans of this account key.
    Linked(ApiKeyId),
    /// A document could not be read.
    Catalog(Error),
}

impl From<Error> for JoinError {
    fn from(error: Error) -> Self {
        Self::Catalog(error)
    }
}

impl Catalog {
    /// Returns the edit that creates a key with this value, unless another key has the value. It
    /// cannot be called within [`Catalog::read`].
    pub fn create_api_key(&self, key: &ApiKey, value: &str) -> Edit {
        let sealed = ApiKey { value: self.seal_value(value), ..key.clone() };
        let index = keys::api_key_by_value(&self.fingerprint(value.as_bytes()));
        Edit::new().create(&keys::api_key(&key.id), &sealed).create(&index, &key.id)
    }

    /// Returns the edit that deletes a key with its memberships and its link, and frees its value. It
    /// cannot be called within [`Catalog::read`].
    pub fn delete_api_key(&self, found: &Stored<ApiKey>) -> Result<Edit, Error> {
        let ApiKey { id, plans, value, .. } = &found.value;
        let mut edit = Edit::new().delete(&keys::api_key(id), found);
        edit = edit.end_grace(&mut found.value.clone(), |_| true);
        edit = plans.iter().fold(edit, |edit, plan| edit.discard(&keys::usage_plan_key(plan, id)));
        if self.read(|documents| documents.exists(&keys::api_key_use(id))) {
            edit = edit.discard(&keys::api_key_use(id));
        }
        if let Some(link) = self.read(|documents| documents.get(&keys::api_key_link(id)))? {
            edit = edit.discard(&keys::api_key_link(id));
            if let Some(expires) = link.value.expires {
                edit = edit.discard(&keys::key_expiry(expires, id));
            }
        }
        // If another cluster sealed the value, its index entry cannot be found, and blocks no value.
        Ok(match self.unseal_value(value) {
            Some(value) => {
                edit.discard(&keys::api_key_by_value(&self.fingerprint(value.as_bytes())))
            }
            None => edit,
        })
    }
}

impl Documents<'_> {
    /// Returns the plans that a key is in.
    pub fn plans_of(&self, key: &ApiKey) -> Result<Vec<Stored<UsagePlan>>, Error> {
        self.encoded_plans_of(key)
            .map(|(_, plan)| Ok(Stored { revision: plan.revision(), value: plan.read()? }))
            .collect()
    }

    /// Like [`Self::plans_of`], without decoding the plans.
    pub fn encoded_plans_of<'a>(
        &self,
        key: &'a ApiKey,
    ) -> impl Iterator<Item = (&'a UsagePlanId, EncodedDocument<UsagePlan>)> {
        let joined = key.plans.iter().filter(|id| self.exists(&keys::usage_plan_key(id, &key.id)));
        joined.filter_map(|id| Some((id, self.pick(&keys::usage_plan(id))?)))
    }

    /// Returns the edit by which a key joins a plan, and updates `key.plans`. `others` are plans that
    /// the key joins in the same commit.
    ///
    /// The caller must rely on the plan's revision, write the key on condition of its revision, and
    /// add [`Edit::joined_last`]. A key is then in at most one plan of each stage.
    pub fn join_plan(
        &self,
        plan: &UsagePlan,
        key: &mut ApiKey,
        others: &[UsagePlan],
    ) -> Result<Edit, JoinError> {
        if let Some(link) = self.get(&keys::api_key_link(&key.id))? {
            return Err(JoinError::Linked(link.value.account));
        }
        let membership = keys::usage_plan_key(&plan.id, &key.id);
        if self.exists(&membership) || others.iter().any(|other| other.id == plan.id) {
            return Err(JoinError::AlreadyMember);
        }
        let stored = self.plans_of(key)?;
        let all: Vec<_> = others.iter().chain(stored.iter().map(|found| &found.value)).collect();
        if let Some((other, stage)) = all.iter().find_map(|it| Some((it, plan.shared_stage(it)?))) {
            return Err(JoinError::SharedStage(other.id.clone(), stage.clone()));
        }
        if all.len() >= ApiKey::MAX_PLANS {
            return Err(JoinError::TooManyPlans);
        }
        key.plans = all.into_iter().chain([plan]).map(|plan| plan.id.clone()).collect();
        let edit = Edit::new().create(&membership, &UsagePlanKey { key: key.id.clone() });
        Ok(stored.iter().fold(edit, |edit, it| edit.rely_on(&keys::usage_plan(&it.value.id), it)))
    }
}

impl Edit {
    /// Records the key that joined a plan last. Edits that add stages to plans depend on it.
    pub fn joined_last(self, plan: &UsagePlanId, key: &ApiKeyId) -> Self {
        self.put(&keys::usage_plan_joined(plan), &Some(key.clone()))
    }

    /// Removes some former values from a key and from their index. The caller writes the key.
    pub fn end_grace(self, key: &mut ApiKey, has_ended: impl Fn(&FormerValue) -> bool) -> Self {
        let ended = key.former_values.extract_if(.., |former| has_ended(former));
        ended.fold(self, |edit, it| edit.discard(&keys::api_key_by_former_value(&it.fingerprint)))
    }

    /// Removes a key from a plan, and updates `key.plans`. The caller writes the key.
    pub fn leave_plan(self, plan: &UsagePlanId, key: &mut ApiKey) -> Self {
        key.plans.retain(|other| other != plan);
        self.discard(&keys::usage_plan_key(plan, &key.id))
    }
}
