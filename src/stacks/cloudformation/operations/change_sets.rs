//! Change sets. One is complete when its call is answered.

use serde_json::{Value, json};

use super::{Reply, Target, merged};
use crate::change_set::ChangeSet;
use crate::definition::Definition;
use crate::lifecycle::{Draft, check_name};
use crate::plan::{Change, MissingImport};
use crate::prepare::{Preparation, Prepared};
use crate::review::Review;
use crate::stack::{OnFailure, Operation, Stack, Status};
use crate::store::new_id;
use crate::template::items;
use crate::{exports, policy, warnings};
use turnpike_catalog::Edit;
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_observe::clock::rfc3339_millis;

/// Maximum number of change sets of a stack. Those that cannot be executed make room for new ones.
const MAX_CHANGE_SETS: usize = 100;
/// Maximum length of the reason why a transform has failed, in characters.
const MAX_REASON: usize = 4096;
const EMPTY: &str = "The submitted information didn't contain changes. Submit different information to create a change set.";
/// The start of AWS's messages about a transform that has failed.
const TRANSFORM_FAILED: &str = "Transform ";
const INCOMPLETE: &str =
    "[WARN] --include-property-values option can return incomplete ChangeSet data because:";
const NO_VALUES: &str = "the values are not stored. They are too large, the stack was deleted, or \
    the change set is too old.";

fn execution_status(stack: &Stack, set: &ChangeSet) -> &'static str {
    match set.execution(stack) {
        None if set.has_failed => "UNAVAILABLE",
        None if set.is_available(stack) => "AVAILABLE",
        None => "OBSOLETE",
        Some(Status::CreateComplete | Status::UpdateComplete) => "EXECUTE_COMPLETE",
        Some(status) if status.is_in_progress() => "EXECUTE_IN_PROGRESS",
        Some(_) => "EXECUTE_FAILED",
    }
}

fn summary(stack: &Stack, set: &ChangeSet) -> Value {
    json!({
        "ChangeSetId": set.arn,
        "ChangeSetName": set.name,
        "StackId": stack.arn,
        "StackName": stack.name,
        "Description": set.description,
        "CreationTime": rfc3339_millis(set.created),
        "Status": if set.has_failed { "FAILED" } else { "CREATE_COMPLETE" },
        "StatusReason": set.reason.as_deref().or(set.has_failed.then_some(EMPTY)),
        "ExecutionStatus": execution_status(stack, set),
        "IncludeNestedStacks": false,
    })
}

/// The error for a stack that has no room for another change set.
fn too_many() -> Error {
    told(
        "LimitExceededException",
        format!(
            "A stack can have at most {MAX_CHANGE_SETS} change sets. Delete unused ones first."
        ),
    )
}

impl<'a> Target<'a> {
    fn find_change_set(&self) -> Result<Option<ChangeSet>, Error> {
        let named = self.required("ChangeSetName")?;
        match (named.starts_with("arn:"), self.form.get("StackName")) {
            (true, _) if self.found.is_none() => return Ok(None),
            (false, None) => {
                return Err(Error::validation(
                    "StackName must be specified if ChangeSetName is not specified as an ARN.",
                ));
            }
            _ => {}
        }
        let found = self
            .store
            .get(&ChangeSet::all(self.stack()?).key(named.split('/').nth(1).unwrap_or(named)))?;
        Ok(found.map(|found| found.value).filter(|set| set.name == named || set.arn == named))
    }

    pub(super) fn change_set(&self) -> Result<ChangeSet, Error> {
        let message = format!("ChangeSet [{}] does not exist", self.form.text("ChangeSetName"));
        self.find_change_set()?.ok_or(Error::told(404, "ChangeSetNotFound", message))
    }

    pub(super) fn definition_of(&self, set: &ChangeSet) -> Result<Definition, Error> {
        let found = self.store.find_definition(self.stack()?, &set.definition)?;
        found.ok_or_else(|| {
            Error::validation(format!(
                "The template of ChangeSet [{}] is not available. Either its transform failed, or \
                 the stack was rolled back, updated or deleted.",
                set.arn
            ))
        })
    }

    /// The stack that a new change set is for.
    fn reviewed(&self, set: &str) -> Result<Draft<'a>, Error> {
        let name = self.required("StackName")?;
        match (
            self.form.get("ChangeSetType").unwrap_or("UPDATE"),
            self.stack().ok().map(|stack| stack.status),
        ) {
            ("CREATE", None) => {
                let mut draft = Draft::new(self.stacks, name, &self.client.region)?;
                draft.review();
                Ok(draft)
            }
            ("CREATE", Some(Status::ReviewInProgress)) => self.draft(),
            ("CREATE", _) => Err(Error::validation(format!(
                "Stack [{name}] already exists and cannot be created again with the changeSet [{set}]."
            ))),
            ("UPDATE", _) => self.draft().and_then(|draft| draft.check_updatable().map(|()| draft)),
            _ => Err(Error::validation(
                "ChangeSetType must be CREATE or UPDATE. Turnpike does not support importing \
                 resources into stacks.",
            )),
        }
    }

    pub(super) async fn create_change_set(&self) -> Reply {
        let (name, token) = (self.required("ChangeSetName")?, self.short("ClientToken")?);
        check_name("changeSetName", name)?;
        let mut draft = self.reviewed(name)?;
        let stack = draft.stack.clone();
        let mut others = self.store.list(&ChangeSet::all(&stack))?;
        let is_waiting =
            |set: &&ChangeSet| set.execution(&stack).is_none() && set.phase == stack.phase;
        if let Some(same) = others.iter().filter(is_waiting).find(|set| set.name == name) {
            return match token.is_some() && same.token == token {
                true => Ok(json!({"Id": same.arn, "StackId": stack.arn})),
                false => Err(told(
                    "AlreadyExistsException",
                    format!("ChangeSet [{name}] already exists"),
                )),
            };
        }
        // It replaces an executed or obsolete change set of the same name.
        others.retain(|set| set.name != name);
        if others.len() >= MAX_CHANGE_SETS {
            let spent = others.iter().filter(|set| !set.is_available(&stack));
            let oldest = spent.min_by_key(|set| (!set.has_failed, set.created));
            draft.add(oldest.ok_or_else(too_many)?.removal(&stack));
        }
        let role = self.role(&stack)?;
        let mut set = ChangeSet {
            arn: self.stacks.arn("cloudformation", &format!("changeSet/{name}/{}", new_id())),
            name: name.to_owned(),
            description: self.short("Description")?,
            created: self.store.clock.millis(),
            phase: stack.phase,
            on_failure: self.on_failure("OnStackFailure")?,
            token,
            role,
            ..ChangeSet::default()
        };
        match self.prepared(&stack, &self.client.with_role(set.role.as_ref())).await {
            Ok(prepared) => draft.add(self.fill(&mut set, &stack, prepared)?),
            Err(error) if error.to_string().starts_with(TRANSFORM_FAILED) => {
                let given = Definition {
                    tags: self.tags()?.unwrap_or_default(),
                    capabilities: self.list("Capabilities")?.unwrap_or_default(),
                    notifications: self.list("NotificationARNs")?.unwrap_or_default(),
                    ..Definition::default()
                };
                let reason = format!("{:.MAX_REASON$}", error.to_string());
                (set.shown, set.has_failed, set.reason) = (given.shown(), true, Some(reason));
            }
            Err(error) => return Err(error),
        }
        self.store.commit(draft.into_edit().put(&ChangeSet::all(&stack).key(name), &set)).await?;
        Ok(json!({"Id": set.arn, "StackId": stack.arn}))
    }

    /// Gives a new change set its changes. Returns the edit that stores its definition and values.
    fn fill(&self, set: &mut ChangeSet, stack: &Stack, prepared: Prepared) -> Result<Edit, Error> {
        let (resources, before) = (self.store.resources(stack)?, self.store.definition(stack)?);
        let (changes, values) = Review::new(stack, &resources, &before, &prepared).describe()?;
        let definition = prepared.definition;
        set.has_failed = prepared.is_same && set.role == stack.role;
        set.reason = warnings::reason(&prepared.warnings).filter(|_| !set.has_failed);
        (set.changes, set.planned, set.missing) =
            (changes, Some(prepared.changes), prepared.missing);
        (set.definition, set.shown) = (definition.id.clone(), definition.shown());
        let edit = Edit::new()
            .put(&stack.definitions().key(&definition.id), &self.store.seal(&definition));
        Ok(match values {
            Some(values) => edit.put(&set.values(stack), &self.store.seal(&values)),
            None => edit.discard(&set.values(stack)),
        })
    }

    /// The changes with their values, if those are stored, and the reason why any are missing.
    fn with_values(&self, set: &ChangeSet) -> Result<(Option<Vec<Change>>, Option<String>), Error> {
        let changes = self.store.open(&set.values(self.stack()?))?;
        let why = match (&changes, &set.missing) {
            _ if set.changes.is_empty() => None,
            (None, _) => Some(NO_VALUES.to_owned()),
            (_, Some(MissingImport { user, export })) => Some(format!(
                "ChangeSet creation failed for resource [{user}] because: No export named {export}"
            )),
            _ => None,
        };
        Ok((changes, why.map(|why| format!("{INCOMPLETE} {why}"))))
    }

    pub(super) fn describe_change_set(&self) -> Reply {
        let set = self.change_set()?;
        let (changes, gap) = match self.form.is_set("IncludePropertyValues") {
            true => self.with_values(&set)?,
            false => (None, None),
        };
        let changes = changes.as_ref().unwrap_or(&set.changes).iter();
        let more = json!({
            "Changes": changes.map(|it| json!({"Type": "Resource", "ResourceChange": it})).collect::<Value>(),
            "Capabilities": items(&set.shown["Capabilities"]),
            "Tags": Some(items(&set.shown["Tags"])).filter(|tags| !tags.is_empty()),
            "RollbackConfiguration": {},
            "OnStackFailure": set.on_failure,
        });
        let mut shown = merged(&merged(&set.shown, &summary(self.stack()?, &set)), &more);
        if let Some(gap) = gap {
            let reasons: Vec<_> = set.reason.into_iter().chain([gap]).collect();
            shown["StatusReason"] = reasons.join(" ").into();
        }
        Ok(shown)
    }

    pub(super) fn list_change_sets(&self) -> Reply {
        let stack = self.stack()?;
        let all = self.store.list(&ChangeSet::all(stack))?;
        let waiting = all.iter().filter(|set| set.execution(stack).is_none());
        Ok(json!({"Summaries": waiting.map(|set| summary(stack, set)).collect::<Value>()}))
    }

    pub(super) async fn delete_change_set(&self) -> Reply {
        if let Some(set) = self.find_change_set()? {
            self.store.commit(self.draft()?.into_edit().and(set.removal(self.stack()?))).await?;
        }
        Ok(json!({}))
    }

    pub(super) async fn execute_change_set(&self) -> Reply {
        let (set, mut draft) = (self.change_set()?, self.draft()?);
        let refused = |status: &str| {
            Err(told(
                "InvalidChangeSetStatus",
                format!("ChangeSet [{}] cannot be executed in its current {status}", set.arn),
            ))
        };
        match execution_status(&draft.stack, &set) {
            "AVAILABLE" => {}
            _ if set.has_failed => return refused("status of [FAILED]"),
            _ if self.repeated()?.is_some() => return Ok(json!({})),
            status => return refused(&format!("execution status of [{status}]")),
        }
        let client = self.client.with_role(set.role.as_ref());
        let mut definition = self.definition_of(&set)?;
        let (mut changes, mut missing) = (set.planned.unwrap_or(set.changes), None);
        if set.missing.is_some() {
            let preparation =
                Preparation { stacks: self.stacks, stack: &draft.stack, client: &client };
            let plan = Box::pin(preparation.plan(&mut definition, true)).await?;
            (changes, missing) = (plan.changes, plan.missing);
        }
        policy::check(draft.stack.policy.as_deref(), &changes)?;
        let asked = self.operation()?;
        let on_failure = set.on_failure.unwrap_or(asked.on_failure);
        let operation = Operation { change_set: Some(set.arn), on_failure, ..asked };
        let rolls_back = on_failure == OnFailure::Rollback && !draft.stack.status.is_failed();
        draft.stack.role = set.role;
        draft.deploy(&definition, operation, &client)?;
        match missing.map(|it| exports::not_found(&it.export)) {
            Some(reason) if rolls_back => draft.roll_back(&reason)?,
            Some(reason) => return Err(Error::validation(reason)),
            None => {}
        }
        self.start(draft).await.map(|_| json!({}))
    }
}
