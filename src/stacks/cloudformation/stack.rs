//! What is stored of a stack.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::template::{Secrets, Target, text};
use turnpike_catalog::Document;
use turnpike_model::rest::Strings;

/// The resource type of stacks.
pub(crate) const STACK_TYPE: &str = "AWS::CloudFormation::Stack";

/// The status of a stack or a resource. That of a stack says what the engine has to do next.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum Status {
    #[default]
    ReviewInProgress,
    CreateInProgress,
    CreateComplete,
    CreateFailed,
    RollbackInProgress,
    RollbackComplete,
    RollbackFailed,
    UpdateInProgress,
    UpdateCompleteCleanupInProgress,
    UpdateComplete,
    UpdateFailed,
    UpdateRollbackInProgress,
    UpdateRollbackCompleteCleanupInProgress,
    UpdateRollbackComplete,
    UpdateRollbackFailed,
    DeleteInProgress,
    DeleteComplete,
    DeleteFailed,
    DeleteSkipped,
}

impl Status {
    /// Whether work is under way. A review waits for a person.
    pub(crate) fn is_in_progress(self) -> bool {
        self != Self::ReviewInProgress && self.to_string().ends_with("_IN_PROGRESS")
    }

    pub(crate) fn is_failed(self) -> bool {
        self.to_string().ends_with("_FAILED")
    }

    pub(crate) fn is_cleanup(self) -> bool {
        matches!(
            self,
            Self::UpdateCompleteCleanupInProgress | Self::UpdateRollbackCompleteCleanupInProgress
        )
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A stack, without what may be secret. Times are milliseconds since 1970.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Stack {
    pub(crate) arn: String,
    pub(crate) name: String,
    pub(crate) status: Status,
    pub(crate) reason: Option<String>,
    /// Counts the changes of its status.
    pub(crate) phase: u64,
    pub(crate) created: i64,
    pub(crate) updated: Option<i64>,
    pub(crate) deleted: Option<i64>,
    /// When its deletion, or the rollback of its creation, began.
    pub(crate) deletion_began: Option<i64>,
    /// The ID of the definition that it has or is getting.
    pub(crate) definition: Option<String>,
    /// The ID of the definition that it is leaving.
    pub(crate) previous: Option<String>,
    /// What `DescribeStacks` shows of the definition, which is too long to be read for every waiter.
    pub(crate) shown: Value,
    pub(crate) tags: Strings,
    /// The latest operation.
    pub(crate) operation: Operation,
    /// The role that its calls are made with.
    pub(crate) role: Option<String>,
    pub(crate) policy: Option<String>,
    pub(crate) is_protected: bool,
    /// The ARNs of the stacks that it is nested in, the outermost first.
    pub(crate) parents: Vec<String>,
    pub(crate) exports: BTreeSet<String>,
    pub(crate) imports: BTreeSet<String>,
    /// When drift was last looked for, and how many resources had it.
    pub(crate) drift: Option<(i64, usize)>,
}

impl Stack {
    /// Its UUID.
    pub(crate) fn id(&self) -> &str {
        last_part(&self.arn)
    }

    /// The region in its ARN.
    pub(crate) fn region(&self) -> &str {
        self.arn.split(':').nth(3).unwrap_or_default()
    }

    /// Whether it waits for its parent to say if its update stands.
    pub(crate) fn is_held(&self) -> bool {
        self.operation.waits_for_parent && self.status.is_cleanup()
    }

    /// Whether the engine has something to do for it.
    pub(crate) fn has_work(&self) -> bool {
        self.status.is_in_progress() && !self.is_held()
    }

    /// Why its creation or update is not to go on at this time, if so.
    pub(crate) fn interruption(&self, now: i64) -> Option<&'static str> {
        match self.status {
            Status::CreateInProgress | Status::UpdateInProgress if self.operation.is_cancelled => {
                Some("User Initiated")
            }
            Status::CreateInProgress if self.operation.deadline.is_some_and(|end| end < now) => {
                Some("Stack creation time exceeded the specified timeout")
            }
            _ => None,
        }
    }
}

/// What is behind the last slash.
pub(crate) fn last_part(arn: &str) -> &str {
    arn.rsplit('/').next().unwrap_or(arn)
}

/// What follows a failure.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum OnFailure {
    #[default]
    Rollback,
    DoNothing,
    Delete,
}

/// How a creation, update or deletion was asked for.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Operation {
    pub(crate) id: String,
    /// The client's, by which a repeated call is known.
    pub(crate) token: Option<String>,
    /// The name of that call's operation.
    pub(crate) action: String,
    pub(crate) change_set: Option<String>,
    pub(crate) on_failure: OnFailure,
    pub(crate) deadline: Option<i64>,
    pub(crate) retains_except_on_create: bool,
    /// The resources that a deletion or a rollback leaves as they are.
    pub(crate) skipped: Vec<String>,
    /// Whether a deletion leaves behind what it can't delete.
    pub(crate) is_forced: bool,
    pub(crate) is_cancelled: bool,
    pub(crate) waits_for_parent: bool,
    /// The first failure of a resource, for the stack's parent.
    pub(crate) failure: Option<String>,
}

/// Something that a stack has made.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Instance {
    /// Its physical ID; empty while nothing has been made.
    pub(crate) id: String,
    pub(crate) properties: Value,
    /// The properties of an update that has failed: it may have any of them.
    pub(crate) attempted: Option<Value>,
    /// The secret parts of `properties` and `attempted`.
    pub(crate) secrets: Secrets,
    pub(crate) attributes: Map<String, Value>,
    /// The attributes that the handler has declared secret.
    pub(crate) secret_attributes: BTreeSet<String>,
    /// `DeletionPolicy`, `UpdateReplacePolicy`, `CreationPolicy`, `Metadata` and `ExactProperties`.
    pub(crate) policies: Value,
    pub(crate) depends_on: BTreeSet<String>,
    /// The ID of the operation that has made it.
    pub(crate) made_by: String,
    /// The warnings of its latest creation or update.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) warnings: Vec<String>,
}

impl Instance {
    pub(crate) fn target(&self) -> Target {
        // An attribute with the name of a property repeats its value.
        let repeated = self
            .attributes
            .keys()
            .filter(|name| self.properties.get(name).is_some() && self.secrets.of(name).any());
        let secrets = repeated.chain(&self.secret_attributes).cloned().collect();
        Target { id: self.id.clone(), attributes: self.attributes.clone(), secrets }
    }

    /// Whether a policy keeps it from being deleted. There are no snapshots, so what asks for one
    /// stays.
    pub(crate) fn is_retained(&self, policy: &str, operation: &Operation) -> bool {
        let is_new = self.made_by == operation.id && policy == "DeletionPolicy";
        match text(&self.policies[policy]) {
            "Retain" | "Snapshot" => !(is_new && operation.retains_except_on_create),
            "RetainExceptOnCreate" => !is_new,
            _ => false,
        }
    }
}

/// A logical resource.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Resource {
    pub(crate) name: String,
    pub(crate) kind: String,
    /// The physical ID that is shown, which outlives a deletion.
    pub(crate) id: String,
    pub(crate) status: Status,
    pub(crate) reason: Option<String>,
    pub(crate) updated: i64,
    /// The stack's phase in which it got its status.
    pub(crate) phase: u64,
    /// The last phase that has left something of it behind, which could not be deleted.
    pub(crate) abandoned_in: u64,
    /// The secret ID of the step that is under way.
    pub(crate) step: Option<String>,
    pub(crate) current: Option<Instance>,
    /// What it was before this update has replaced it: a rollback returns to that.
    pub(crate) replaced: Option<Instance>,
    /// What was half made, or made by an update that was rolled back.
    pub(crate) obsolete: Vec<Instance>,
}

/// An output with its value.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Output {
    pub(crate) output_key: String,
    pub(crate) output_value: String,
    pub(crate) description: Option<String>,
    pub(crate) export_name: Option<String>,
    /// Whether the value was computed from a secret, for the stack's parent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_secret: bool,
}

/// An event, as `DescribeStackEvents` shows it.
#[derive(Serialize, Deserialize)]
pub(crate) struct Event(pub(crate) Value);

/// The UUID or the name of a stack, in an index.
#[derive(Serialize, Deserialize)]
pub(crate) struct Link(pub(crate) String);

/// Who carries out the operation of a stack. Each of its commits depends on this document's revision.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Claim {
    pub(crate) node: u64,
    /// How often the operation has been taken up.
    pub(crate) attempts: u32,
}

impl Document for Stack {}
impl Document for Event {}
impl Document for Link {}
impl Document for Claim {}
