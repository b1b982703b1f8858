//! What holds between usage plans, the stages that they open, and the keys that are in them: a key
//! is in at most one plan of each stage, whichever nodes the callers speak to.
//!
//! Adding a stage to a plan relies on the other plans of the stage, and on no key having joined any
//! of them; joining a plan relies on that plan, on the key's other plans, and on the key having
//! joined no further one.

use std::collections::BTreeSet;

use super::Target;
use super::kinds::{require_feature, require_stage};
use turnpike_catalog::{Documents, Edit, JoinError, Prefix, keys};
use turnpike_control::wire::Error;
use turnpike_model::http::RestFeature;
use turnpike_model::id::{ApiId, ApiKeyId, StageName, UsagePlanId};
use turnpike_model::rest::{
    ApiKey, ApiStage, TOKEN_HOLDERS_TAG, USAGE_IDENTIFIER_TAG, UsagePlan, UsagePlanKey,
    holder_limit,
};

/// Keys of a plan that are read at a time.
const PIECE: usize = 1000;

/// Other plans that open a stage which is added to a plan.
pub(super) struct Rivals(Vec<(UsagePlanId, ApiStage)>);

/// Adds to an edit of a plan what follows from its stages: that each new one exists, and who opens
/// which.
pub(super) fn associate(
    documents: &Documents<'_>,
    before: &[ApiStage],
    plan: &UsagePlan,
    mut edit: Edit,
) -> Result<(Edit, Rivals), Error> {
    let mut rivals = Vec::new();
    let is_in =
        |stage: &ApiStage, stages: &[ApiStage]| stages.iter().any(|other| other.is_same(stage));
    for stage in plan.api_stages.iter().filter(|stage| !is_in(stage, before)) {
        edit = require_stage(documents, &stage.api, &stage.stage, edit)
            .ok_or_else(|| unknown(stage, &plan.id))?;
        if let Some(api) = documents.get(&keys::api(&stage.api))? {
            require_feature(&api.value, RestFeature::ApiKeys, "A usage plan")?;
        }
        let prefix = keys::plans_of_stage(&stage.api, &stage.stage);
        edit = edit.unchanged(documents, &prefix);
        for other in documents.list(&prefix)? {
            edit = rely_on_joined(documents, &other.value, edit)?;
            rivals.push((other.value, stage.clone()));
        }
        edit = edit.put(&keys::plan_of_stage(&stage.api, &stage.stage, &plan.id), &plan.id);
    }
    for stage in before.iter().filter(|stage| !is_in(stage, &plan.api_stages)) {
        edit = edit.discard(&keys::plan_of_stage(&stage.api, &stage.stage, &plan.id));
    }
    if !rivals.is_empty() {
        edit = rely_on_joined(documents, &plan.id, edit)?;
    }
    Ok((edit, Rivals(rivals)))
}

fn rely_on_joined(
    documents: &Documents<'_>,
    plan: &UsagePlanId,
    edit: Edit,
) -> Result<Edit, turnpike_catalog::Error> {
    let key = keys::usage_plan_joined(plan);
    // A plan has the document from the start on; one that is gone meanwhile is nobody's rival.
    Ok(match documents.get(&key)? {
        Some(found) => edit.rely_on(&key, &found),
        None => edit,
    })
}

/// AWS's words for a stage that a plan can't open, or doesn't.
pub(super) fn unknown(stage: &ApiStage, plan: &UsagePlanId) -> Error {
    Error::not_found(format!(
        "Invalid API Stage {{api: {}, stage: {}}} specified for usageplan {plan}",
        stage.api, stage.stage
    ))
}

impl Target<'_> {
    /// Logs a warning if a plan is set to enroll token holders, but none of its stages identifies
    /// any. This is not an error, because the stages may get their tag later.
    pub(super) fn warn_of_unused_enrollment(&self, id: &UsagePlanId) {
        let is_unused = self.control.catalog.read(|documents| {
            let plan = documents.get(&keys::usage_plan(id)).ok()??.value;
            plan.tags.get(TOKEN_HOLDERS_TAG)?;
            let tags = |ApiStage { api, stage, .. }: &ApiStage| {
                let rest = documents.get(&keys::stage(api, stage)).ok()?.map(|it| it.value.tags);
                rest.or_else(|| Some(documents.get(&keys::api_stage(api, stage)).ok()??.value.tags))
            };
            let mut all = plan.api_stages.iter().filter_map(tags);
            Some(!all.any(|tags| tags.contains_key(USAGE_IDENTIFIER_TAG)))
        });
        if is_unused == Some(true) {
            tracing::warn!(
                plan = %id,
                "the tag {TOKEN_HOLDERS_TAG} has no effect; set the tag {USAGE_IDENTIFIER_TAG} on \
                 a stage of the usage plan"
            );
        }
    }

    /// No key of a plan is in one of its rivals.
    pub(super) async fn keep_apart(
        &self,
        plan: &UsagePlanId,
        rivals: &Rivals,
    ) -> Result<(), Error> {
        if rivals.0.is_empty() {
            return Ok(());
        }
        let prefix = keys::usage_plan_keys(plan);
        let mut after: Option<String> = None;
        loop {
            let (clash, last) = self.read(|documents| {
                let piece = documents.piece(&prefix, after.as_deref(), PIECE);
                let joined =
                    piece.iter().map(|packed| packed.read().map(|joined: UsagePlanKey| joined.key));
                let joined = joined.collect::<Result<Vec<_>, _>>()?;
                let mut pairs =
                    joined.iter().flat_map(|key| rivals.0.iter().map(move |rival| (key, rival)));
                let clash = pairs
                    .find(|(key, (rival, _))| documents.exists(&keys::usage_plan_key(rival, key)));
                let clash = clash.map(|(key, (rival, stage))| shared(key, rival, stage));
                let last = joined
                    .last()
                    .filter(|_| joined.len() == PIECE)
                    .map(|key| key.as_str().to_owned());
                Ok((clash, last))
            })?;
            if let Some(clash) = clash {
                return Err(clash);
            }
            let Some(last) = last else { return Ok(()) };
            after = Some(last);
            tokio::task::yield_now().await;
        }
    }
}

fn shared(key: &ApiKeyId, plan: &UsagePlanId, stage: &ApiStage) -> Error {
    Error::conflict(format!(
        "API Key {key} is already in Usage Plan {plan}, which is also associated with API Stage \
         {}:{}. An API Key can be in only one Usage Plan per API Stage",
        stage.api, stage.stage
    ))
}

/// Calls [`Documents::join_plan`], and reports its errors as AWS does.
pub(super) fn join(
    documents: &Documents<'_>,
    plan: &UsagePlan,
    key: &mut ApiKey,
    others: &[UsagePlan],
) -> Result<Edit, Error> {
    documents.join_plan(plan, key, others).map_err(|error| match error {
        JoinError::AlreadyMember => {
            Error::conflict(format!("API Key {} is already in Usage Plan {}", key.id, plan.id))
        }
        JoinError::SharedStage(other, stage) => shared(&key.id, &other, &stage),
        JoinError::TooManyPlans => Error::limit_exceeded(format!(
            "An API Key may be in at most {} Usage Plans",
            ApiKey::MAX_PLANS
        )),
        JoinError::Linked(account) => Error::conflict(format!(
            "API Key {} belongs to a portal customer and uses the Usage Plans of API Key {account}. \
             Add that key instead",
            key.id
        )),
        JoinError::Catalog(error) => error.into(),
    })
}

/// Adds to an edit that a token holder's key leaves the plans that enroll holders and share a stage
/// with `plan`. As two calls, the move would fail whenever a request enrolls the holder in between.
pub(super) fn leave_enrolling(
    documents: &Documents<'_>,
    plan: &UsagePlan,
    key: &mut ApiKey,
    mut edit: Edit,
) -> Result<Edit, Error> {
    for id in key.plans.clone().iter().filter(|id| **id != plan.id) {
        let Some(other) = documents.get(&keys::usage_plan(id))? else { continue };
        let enrolls = matches!(holder_limit(&other.value.tags), Ok(Some(_)));
        if enrolls && plan.shared_stage(&other.value).is_some() {
            check_covered(&key.id, &other.value, plan)?;
            edit = edit.leave_plan(id, key);
        }
    }
    Ok(edit)
}

/// Rejects a move that would lock a holder out of a stage: it could not enroll in `from` again.
fn check_covered(key: &ApiKeyId, from: &UsagePlan, to: &UsagePlan) -> Result<(), Error> {
    let is_lost = |stage: &&ApiStage| !to.api_stages.iter().any(|kept| kept.is_same(stage));
    let Some(ApiStage { api, stage, .. }) = from.api_stages.iter().find(is_lost) else {
        return Ok(());
    };
    Err(Error::conflict(format!(
        "API Key {key} would lose access to API Stage {api}:{stage}, which Usage Plan {} includes \
         and Usage Plan {} does not. Add the stage to the new plan, or remove the key from the old \
         plan first",
        from.id, to.id
    )))
}

/// Takes all stages of an API out of their usage plans.
pub(crate) fn release_api(
    documents: &Documents<'_>,
    api: &ApiId,
    edit: Edit,
) -> Result<Edit, Error> {
    release(documents, &keys::plans_of_api(api), |stage| stage.api == *api, edit)
}

/// Takes one stage out of its usage plans.
pub(crate) fn release_stage(
    documents: &Documents<'_>,
    api: &ApiId,
    name: &StageName,
    edit: Edit,
) -> Result<Edit, Error> {
    let is_gone = |stage: &ApiStage| stage.api == *api && stage.stage == *name;
    release(documents, &keys::plans_of_stage(api, name), is_gone, edit)
}

/// Adds to the deletion of a stage, or of an API with all of its stages, that no plan opens it any
/// longer. As at AWS: it is the plan that can't be deleted while it opens stages.
fn release(
    documents: &Documents<'_>,
    openers: &Prefix<UsagePlanId>,
    is_gone: impl Fn(&ApiStage) -> bool,
    edit: Edit,
) -> Result<Edit, Error> {
    let mut edit = edit.unchanged(documents, openers);
    let plans: BTreeSet<_> =
        documents.list(openers)?.into_iter().map(|found| found.value).collect();
    for id in plans {
        let Some(found) = documents.get(&keys::usage_plan(&id))? else { continue };
        let mut plan = found.value.clone();
        plan.api_stages.retain(|stage| !is_gone(stage));
        edit = edit.update(&keys::usage_plan(&id), &found, &plan);
        for stage in found.value.api_stages.iter().filter(|stage| is_gone(stage)) {
            edit = edit.discard(&keys::plan_of_stage(&stage.api, &stage.stage, &id));
        }
    }
    Ok(edit)
}
