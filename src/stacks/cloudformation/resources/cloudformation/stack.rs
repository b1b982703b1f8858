//! `AWS::CloudFormation::Stack`: a nested stack. Its update stops before the cleanup until that of
//! its parent has succeeded, so that both can be rolled back.

use serde_json::Value;

use crate::handler::{Context, Handler, Step};
use crate::lifecycle::{Draft, MAX_NAME};
use crate::policy;
use crate::prepare::{Preparation, Proposal};
use crate::resources::tags;
use crate::stack::{OnFailure, Operation, STACK_TYPE, Stack, Status};
use crate::template::{items, members, scalar};
use turnpike_control::wire::Error;
use turnpike_model::work;

/// Maximum number of stacks around a stack.
const MAX_NESTING: usize = 8;

pub(super) struct NestedStack;

impl Handler for NestedStack {
    const NAME: &str = STACK_TYPE;
    const PROPERTIES: &str =
        "TemplateURL! NotificationARNs:[text] Parameters:<text> Tags:tags TimeoutInMinutes:int";
    const ATTRIBUTES: &str = "*";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let (Context { stacks, stack: parent, .. }, name) =
            (step.context, step.generated_name(MAX_NAME));
        if parent.parents.len() >= MAX_NESTING {
            return Err(Error::validation(format!(
                "Stacks may be nested at most {MAX_NESTING} levels deep."
            )));
        }
        if stacks.store.find(&name)?.is_none() {
            let mut draft = Draft::new(stacks, &name, step.region())?;
            draft.stack.parents = parent.parents.iter().chain([&parent.arn]).cloned().collect();
            let deadline = step.properties["TimeoutInMinutes"]
                .as_i64()
                .map(|minutes| step.began.saturating_add(minutes.saturating_mul(60_000)));
            // The parent's rollback deletes it.
            deploy(
                step,
                draft,
                "CreateStack",
                Operation { on_failure: OnFailure::DoNothing, deadline, ..operation(step) },
            )
            .await?;
        }
        step.made(stacks.store.stack(&name)?.value.arn);
        finish(step, "created", &[Status::CreateComplete]).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        use Status::{
            UpdateCompleteCleanupInProgress as Updated,
            UpdateRollbackCompleteCleanupInProgress as Restored,
        };
        let (store, parent) = (&step.context.stacks.store, &step.context.stack);
        let mut draft = Draft::of(store, store.stack(&step.id())?);
        let is_rollback = parent.status == Status::UpdateRollbackInProgress;
        match draft.stack.status {
            _ if draft.stack.operation.token == operation(step).token => {}
            status @ (Updated | Status::UpdateFailed | Status::UpdateRollbackFailed)
                if is_rollback && !draft.stack.has_work() =>
            {
                draft.stack.operation.token = operation(step).token;
                draft.stack.operation.skipped = skipped(parent, &draft.stack);
                draft.act_as(&step.context.client);
                match status {
                    Status::UpdateRollbackFailed => {
                        draft.enter(Status::UpdateRollbackInProgress, None)
                    }
                    _ => draft.roll_back("Initiated by parent stack")?,
                }
                step.context.commit(draft.into_edit()).await?;
            }
            status if is_rollback && (status == Restored || *old == step.properties) => {
                return show_outputs(step, &draft.stack);
            }
            _ => {
                draft.check_updatable()?;
                let (on_failure, before) = (parent.operation.on_failure, draft.stack.clone());
                let operation = Operation {
                    on_failure,
                    waits_for_parent: on_failure != OnFailure::DoNothing,
                    ..operation(step)
                };
                if !deploy(step, draft, "UpdateStack", operation).await? {
                    return show_outputs(step, &before);
                }
            }
        }
        let good = [Updated, Status::UpdateComplete, Restored, Status::UpdateRollbackComplete];
        finish(step, "updated", if is_rollback { &good } else { &good[..2] }).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        let Context { stacks, stack: parent, client, .. } = step.context;
        let Some(found) = stacks.store.find(&step.id())? else { return Ok(()) };
        if found.value.operation.token != operation(step).token {
            client.authorize("cloudformation:DeleteStack", &step.id())?;
            let mut draft = Draft::of(&stacks.store, found);
            draft.delete(
                Operation { is_forced: parent.operation.is_forced, ..operation(step) },
                client,
            )?;
            step.context.commit(draft.into_edit()).await?;
        }
        finish(step, "deleted", &[Status::DeleteComplete]).await
    }
}

/// By its token a step that is run again knows that it has begun the operation.
fn operation(step: &Step<'_>) -> Operation {
    Operation { token: Some(step.token("operation")), ..Operation::default() }
}

/// What `ContinueUpdateRollback` skips in a nested stack: it is named `{stack}.{logical ID}`.
fn skipped(parent: &Stack, nested: &Stack) -> Vec<String> {
    let within = parent.operation.skipped.iter().filter(|name| name.contains('.'));
    within.map(|name| name.trim_start_matches(&format!("{}.", nested.name)).to_owned()).collect()
}

/// Begins a creation or an update, unless there is nothing to change.
async fn deploy(
    step: &Step<'_>,
    mut draft: Draft<'_>,
    action: &str,
    operation: Operation,
) -> Result<bool, Error> {
    let Context { stacks, stack: parent, client, .. } = step.context;
    client.authorize(&format!("cloudformation:{action}"), &draft.stack.arn)?;
    let texts = |list: &Value| items(list).iter().filter_map(scalar).collect();
    let proposal = Proposal {
        template: Some(client.document(step.text("TemplateURL")).await?),
        format: stacks.store.definition(parent)?.format,
        parameters: members(&step.properties["Parameters"])
            .map(|(name, value)| (name.clone(), scalar(value)))
            .collect(),
        secrets: step.secrets().of("Parameters").clone(),
        tags: Some(tags::of(&step.properties)),
        notifications: Some(texts(&step.properties["NotificationARNs"])),
        capabilities: texts(&parent.shown["Capabilities"]),
        is_reviewed: false,
        began: stacks.store.clock.millis(),
    };
    let preparation = Preparation { stacks, stack: &draft.stack, client };
    let prepared = work::metered(async {
        let prepared = preparation.prepare(proposal).await.map_err(Error::or_exhausted)?;
        policy::check(draft.stack.policy.as_deref(), &prepared.changes).map(|()| prepared)
    });
    let prepared = prepared.await?;
    if prepared.is_same {
        return Ok(false);
    }
    draft.stack.role.clone_from(&parent.role);
    draft.deploy(&prepared.definition, operation, client)?;
    step.context.commit(draft.into_edit()).await.map(|()| true)
}

/// Waits until the stack has done its work, and cancels that if its parent's is cancelled.
async fn finish(step: &Step<'_>, verb: &str, good: &[Status]) -> Result<(), Error> {
    let store = &step.context.stacks.store;
    let stack = loop {
        let found = store.until(|| {
            let found = store.stack(&step.id())?;
            let is_to_cancel =
                step.context.interruption()?.is_some() && !found.value.operation.is_cancelled;
            Ok((is_to_cancel || !found.value.has_work()).then_some(found))
        });
        let mut draft = Draft::of(store, found.await?);
        if !draft.stack.has_work() {
            break draft.stack;
        }
        draft.stack.operation.is_cancelled = true;
        step.context.commit(draft.into_edit()).await?;
    };
    if good.contains(&stack.status) {
        return show_outputs(step, &stack);
    }
    let why = stack.operation.failure.or(stack.reason).unwrap_or_default();
    Err(Error::validation(format!(
        "Embedded stack {} was not successfully {verb}: {why}",
        stack.arn
    )))
}

fn show_outputs(step: &Step<'_>, stack: &Stack) -> Result<(), Error> {
    step.clear();
    let resources = step.context.stacks.store.resources(stack)?;
    for resource in resources.values() {
        for warning in resource.current.iter().flat_map(|current| &current.warnings) {
            step.warn(format!("[{}] {warning}", resource.name));
        }
    }
    for output in step.context.stacks.store.outputs(stack)? {
        let name = format!("Outputs.{}", output.output_key);
        step.set(&name, output.output_value);
        if output.is_secret {
            step.hide(&name);
        }
    }
    Ok(())
}
