//! What is stored of a change set.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::plan::{Change, MissingImport};
use crate::stack::{OnFailure, Operation, Stack, Status};
use crate::store::Store;
use turnpike_catalog::{Document, Edit, Key, Prefix, Sealed, keys};
use turnpike_control::wire::Error;

/// Maximum number of a stack's earlier executed change sets that can still be described.
const MAX_EXECUTED: usize = 10;

/// A definition that waits to be executed. Any other operation of its stack makes it obsolete.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct ChangeSet {
    pub(crate) arn: String,
    pub(crate) name: String,
    pub(crate) description: Option<String>,
    pub(crate) token: Option<String>,
    /// In milliseconds since 1970.
    pub(crate) created: i64,
    /// The phase of the stack that its changes start from.
    pub(crate) phase: u64,
    /// The ID of its definition; empty once a later operation has begun.
    pub(crate) definition: String,
    /// What is shown of that.
    pub(crate) shown: Value,
    /// The description without values. It includes resources that may turn out not to change.
    pub(crate) changes: Vec<Change>,
    /// The changes that the stack policy must allow. If `None`, they are the `changes`.
    #[serde(default)]
    pub(crate) planned: Option<Vec<Change>>,
    /// An import that has to be looked up again when the change set is executed.
    #[serde(default)]
    pub(crate) missing: Option<MissingImport>,
    /// The status in which its execution left the stack, once a later operation has begun.
    #[serde(default)]
    pub(crate) outcome: Option<Status>,
    /// The status reason: the warnings about the changes, or the failure of a transform.
    #[serde(rename = "warning", default, skip_serializing_if = "Option::is_none")]
    pub(crate) reason: Option<String>,
    /// Whether it has failed, because it would change nothing or because a transform has failed.
    #[serde(rename = "is_empty")]
    pub(crate) has_failed: bool,
    pub(crate) role: Option<String>,
    pub(crate) on_failure: Option<OnFailure>,
}

impl Document for ChangeSet {}

impl ChangeSet {
    /// Those of a stack, by name.
    pub(crate) fn all(stack: &Stack) -> Prefix<Self> {
        keys::stack_parts(stack.id(), "changesets")
    }

    /// The key of its description with values, which is sealed like all properties.
    pub(crate) fn values(&self, stack: &Stack) -> Key<Sealed> {
        keys::stack_secrets(stack.id(), "changesets").key(&self.name)
    }

    /// The status that its execution has given the stack, if it was executed.
    pub(crate) fn execution(&self, stack: &Stack) -> Option<Status> {
        let is_latest = stack.operation.change_set.as_ref() == Some(&self.arn);
        self.outcome.or(is_latest.then_some(stack.status))
    }

    /// Whether it can be executed now.
    pub(crate) fn is_available(&self, stack: &Stack) -> bool {
        !self.has_failed && self.execution(stack).is_none() && self.phase == stack.phase
    }

    /// Removes it. The definition of an executed change set belongs to the stack, and stays.
    pub(crate) fn removal(&self, stack: &Stack) -> Edit {
        let edit =
            Edit::new().discard(&Self::all(stack).key(&self.name)).discard(&self.values(stack));
        match self.execution(stack).is_some() || self.definition.is_empty() {
            true => edit,
            false => edit.discard(&stack.definitions().key(&self.definition)),
        }
    }

    /// Updates the change sets of a stack whose next operation begins with `status`. The latest
    /// executed ones stay. The others become obsolete, or are removed by an execution or a deletion.
    pub(crate) fn supersede(
        store: &Store,
        stack: &Stack,
        status: Status,
        next: &Operation,
    ) -> Result<Edit, Error> {
        let mut sets = store.list(&Self::all(stack))?;
        sets.retain(|set| next.change_set.as_ref() != Some(&set.arn));
        sets.sort_by_key(|set| std::cmp::Reverse(set.phase));
        let keeps_waiting = next.change_set.is_none() && status != Status::DeleteInProgress;
        let (mut edit, mut executed) = (Edit::new(), 0);
        for set in sets {
            let outcome = set.execution(stack);
            executed += usize::from(outcome.is_some());
            let stays = if outcome.is_some() { executed <= MAX_EXECUTED } else { keeps_waiting };
            if !stays {
                edit = edit.and(set.removal(stack));
            } else if !set.definition.is_empty() {
                // The end of the operation removes the definitions that the stack does not use.
                let key = Self::all(stack).key(&set.name);
                edit = edit.put(&key, &Self { definition: String::new(), outcome, ..set });
            }
        }
        Ok(edit)
    }
}
