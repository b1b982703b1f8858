//! The operations that change stacks.

use std::time::Duration;

use serde_json::{Value, json};

use super::{Reply, Target};
use crate::client::Client;
use crate::lifecycle::Draft;
use crate::policy;
use crate::signals::Mailbox;
use crate::stack::{Operation, Stack, Status};
use crate::template::{parse, structure};
use turnpike_control::wire::Error;

/// How long a call waits for the operation that it has begun. Clients look once at once, and then
/// sleep for up to 30 seconds.
const GRACE: Duration = Duration::from_secs(2);

fn begun(stack: &Stack) -> Value {
    json!({"StackId": stack.arn, "OperationId": stack.operation.id})
}

impl<'a> Target<'a> {
    pub(super) fn draft(&self) -> Result<Draft<'a>, Error> {
        Ok(Draft::of(self.store, self.stored()?.clone()))
    }

    /// The same, of a stack that has one of these statuses.
    fn draft_in(&self, statuses: &[Status]) -> Result<Draft<'a>, Error> {
        match statuses.contains(&self.stack()?.status) {
            true => self.draft(),
            false => Err(Error::validation(format!(
                "{} cannot be called from current stack status",
                self.form.text("Action")
            ))),
        }
    }

    /// Gives the stack the call's role, and returns who acts for it.
    fn actor(&self, draft: &mut Draft<'_>) -> Result<Client<'a>, Error> {
        draft.stack.role = self.role(&draft.stack)?;
        Ok(self.client.with_role(draft.stack.role.as_ref()))
    }

    /// Commits the beginning of an operation, and gives a short one the time to end.
    pub(super) async fn start(&self, draft: Draft<'_>) -> Reply {
        let (arn, result) = (draft.stack.arn.clone(), begun(&draft.stack));
        self.store.commit(draft.into_edit()).await?;
        let ended =
            self.store.until(|| Ok((!self.store.stack(&arn)?.value.has_work()).then_some(())));
        let _ = tokio::time::timeout(GRACE, ended).await;
        Ok(result)
    }

    pub(super) async fn create_stack(&self) -> Reply {
        if let Some(stack) = self.repeated()? {
            return Ok(begun(stack));
        }
        let mut draft = match self.stack().map(|stack| stack.status) {
            Ok(Status::ReviewInProgress) => self.draft()?,
            _ => Draft::new(self.stacks, self.required("StackName")?, &self.client.region)?,
        };
        let client = self.actor(&mut draft)?;
        let prepared = self.prepared(&draft.stack, &client).await?;
        draft.stack.policy = self.policy("StackPolicy").await?;
        draft.stack.is_protected = self.form.is_set("EnableTerminationProtection");
        draft.deploy(&prepared.definition, self.operation()?, &client)?;
        self.start(draft).await
    }

    pub(super) async fn update_stack(&self) -> Reply {
        if let Some(stack) = self.repeated()? {
            return Ok(begun(stack));
        }
        let mut draft = self.draft()?;
        draft.check_updatable()?;
        let client = self.actor(&mut draft)?;
        let prepared = self.prepared(&draft.stack, &client).await?;
        let (during, after) =
            (self.policy("StackPolicyDuringUpdate").await?, self.policy("StackPolicy").await?);
        let after = after.or_else(|| draft.stack.policy.clone());
        // AWS applies transforms only after it has accepted the update.
        let is_same = prepared.is_same
            && structure::transforms(&parse(&prepared.definition.original)?).is_empty();
        let operation = self.operation()?;
        if is_same && after == draft.stack.policy && draft.stack.role == self.stack()?.role {
            return Err(Error::validation("No updates are to be performed."));
        }
        policy::check(during.as_deref().or(draft.stack.policy.as_deref()), &prepared.changes)?;
        if self.form.get("DeploymentMode").is_some() {
            return Err(Error::validation(
                "DeploymentMode is not supported. If `turnpike apply` has sent it, upgrade that command.",
            ));
        }
        draft.stack.policy = after;
        draft.deploy(&prepared.definition, operation, &client)?;
        self.start(draft).await
    }

    pub(super) async fn delete_stack(&self) -> Reply {
        self.required("StackName")?;
        let Some(mut draft) = self.draft().ok().filter(|draft| draft.stack.deleted.is_none())
        else {
            return Ok(Value::Null);
        };
        let skipped = self.list("RetainResources")?.unwrap_or_default();
        if !skipped.is_empty() && draft.stack.status != Status::DeleteFailed {
            return Err(Error::validation(format!(
                "Invalid operation on stack [{}]. When you delete a stack, specify which resources to retain only when the stack is in the DELETE_FAILED state.",
                draft.stack.arn
            )));
        }
        if let Some(root) =
            draft.stack.parents.first().map(|root| self.store.find(root)).transpose()?.flatten()
        {
            draft.stack.is_protected |= root.value.is_protected;
        }
        let (client, is_forced) =
            (self.actor(&mut draft)?, self.form.text("DeletionMode") == "FORCE_DELETE_STACK");
        draft.delete(Operation { skipped, is_forced, ..self.operation()? }, &client)?;
        self.start(draft).await.map(|_| Value::Null)
    }

    pub(super) async fn cancel_update_stack(&self) -> Reply {
        let mut draft = self.draft_in(&[Status::UpdateInProgress])?;
        draft.stack.operation.is_cancelled = true;
        self.start(draft).await.map(|_| Value::Null)
    }

    pub(super) async fn continue_update_rollback(&self) -> Reply {
        let mut draft = self.draft_in(&[Status::UpdateRollbackFailed])?;
        let client = self.actor(&mut draft)?;
        draft.act_as(&client);
        draft.stack.operation.skipped = self.list("ResourcesToSkip")?.unwrap_or_default();
        draft.enter(Status::UpdateRollbackInProgress, Some("User Initiated"));
        self.start(draft).await.map(|_| json!({}))
    }

    pub(super) async fn rollback_stack(&self) -> Reply {
        let mut draft = self.draft_in(&[Status::CreateFailed, Status::UpdateFailed])?;
        let client = self.actor(&mut draft)?;
        draft.act_as(&client);
        draft.stack.operation.retains_except_on_create |= self.form.is_set("RetainExceptOnCreate");
        draft.roll_back("User Initiated")?;
        self.start(draft).await
    }

    pub(super) async fn update_termination_protection(&self) -> Reply {
        let mut draft = self.draft()?;
        draft.stack.is_protected = self.required("EnableTerminationProtection")? == "true";
        self.store.commit(draft.into_edit()).await?;
        Ok(json!({"StackId": self.stack()?.arn}))
    }

    pub(super) async fn set_stack_policy(&self) -> Reply {
        let mut draft = self.draft()?;
        let missing =
            || Error::validation("Either StackPolicyBody or StackPolicyURL must be specified.");
        draft.stack.policy = Some(self.policy("StackPolicy").await?.ok_or_else(missing)?);
        self.store.commit(draft.into_edit()).await.map(|()| Value::Null)
    }

    pub(super) fn get_stack_policy(&self) -> Reply {
        Ok(json!({"StackPolicyBody": self.stack()?.policy}))
    }

    pub(super) async fn signal_resource(&self) -> Reply {
        let (stack, resource) = (self.stack()?, self.resource()?);
        if !resource.status.is_in_progress() {
            return Err(Error::validation(format!(
                "Resource {} is in {} state and cannot be signaled",
                resource.name, resource.status
            )));
        }
        let signal = json!({"UniqueId": self.short("UniqueId")?, "Status": self.short("Status")?});
        let mailbox = Mailbox::of_resource(self.stacks, stack, &resource.name);
        self.store.commit(mailbox.open()?).await?;
        mailbox.deliver(&signal).await.map(|()| Value::Null)
    }
}
