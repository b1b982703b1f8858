//! Deletes resources, each before those that it needs: all of a stack's, or what an update has left.

use super::phase::{Phase, walk};
use crate::definition::Definition;
use crate::handler::Step;
use crate::lifecycle::Draft;
use crate::stack::{Instance, Resource, STACK_TYPE, Status};
use crate::store::new_id;
use crate::template::references::{Graph, reversed};
use crate::{plan, resource_type, warnings};
use turnpike_catalog::Edit;
use turnpike_control::wire::{Error, if_found};

const LEFT_BEHIND: &str = "Update successful. One or more resources could not be deleted.";

/// What is to be deleted of a resource, in that order.
fn doomed(resource: &Resource, stays: bool) -> impl Iterator<Item = &Instance> {
    resource
        .obsolete
        .iter()
        .rev()
        .chain(&resource.replaced)
        .chain(resource.current.iter().filter(move |_| !stays))
}

impl<'a> Phase<'a> {
    /// Deletes the stack, or rolls its creation back. Returns it with its next status.
    pub(super) async fn delete_all(&self) -> Result<Draft<'a>, Error> {
        self.delete_all_but(&Graph::new()).await?;
        let (complete, failed) = match self.context.stack.status {
            Status::RollbackInProgress => (Status::RollbackComplete, Status::RollbackFailed),
            _ => (Status::DeleteComplete, Status::DeleteFailed),
        };
        let mut draft = self.draft()?;
        match self.failures() {
            Some(reason) => draft.enter(failed, Some(&reason)),
            None => draft.complete(complete, None, &Definition::default())?,
        }
        Ok(draft)
    }

    /// Deletes what the definition doesn't have. Returns the stack with its next status.
    pub(super) async fn clean_up(&self) -> Result<Draft<'a>, Error> {
        let stack = &self.context.stack;
        let kept = plan::graph(&self.definition.scope(stack))?;
        self.delete_all_but(&kept).await?;
        let (mut draft, resources) = (self.draft()?, self.resources.borrow());
        for name in resources.keys().filter(|name| !kept.contains_key(*name)) {
            draft.add(Edit::new().discard(&stack.resources().key(name)));
        }
        let status = match stack.status {
            Status::UpdateCompleteCleanupInProgress => Status::UpdateComplete,
            _ => Status::UpdateRollbackComplete,
        };
        let has_left = resources.values().any(|resource| resource.abandoned_in == stack.phase);
        let warning = warnings::of_stack(
            self.context,
            &self.definition.template,
            resources.values().filter(|it| kept.contains_key(&it.name)),
        );
        let reason = has_left.then_some(LEFT_BEHIND).or(warning.as_deref());
        draft.complete(status, reason, &self.definition)?;
        Ok(draft)
    }

    async fn delete_all_but(&self, kept: &Graph) -> Result<(), Error> {
        // What stays has no edges, but for nested stacks, which have a cleanup of their own.
        let needs = |resource: &Resource| {
            let all =
                doomed(resource, kept.contains_key(&resource.name) && resource.kind != STACK_TYPE);
            (resource.name.clone(), all.flat_map(|instance| instance.depends_on.clone()).collect())
        };
        let users = reversed(&self.resources.borrow().values().map(needs).collect());
        let is_left = |name: &String| {
            doomed(&self.resources.borrow()[name], kept.contains_key(name)).next().is_some()
        };
        walk(&users, async |name| {
            let mut resource = self.resources.borrow()[name].clone();
            if resource.kind == STACK_TYPE && kept.contains_key(name) {
                self.release(&resource.id).await?;
            }
            let is_needed = !self.failed.borrow().is_empty() && users[name].iter().any(is_left);
            while !is_needed && is_left(&resource.name) && !self.failed.borrow().contains_key(name)
            {
                Box::pin(self.delete_next(&mut resource)).await?;
            }
            // One whose creation has failed before anything was made.
            if resource.status == Status::CreateFailed && !is_left(&resource.name) {
                self.report(&mut resource, Status::DeleteComplete, None).await?;
            }
            Ok(())
        })
        .await
    }

    /// Lets a nested stack clean up, and waits for that.
    async fn release(&self, arn: &str) -> Result<(), Error> {
        if let Some(found) = self.store.find(arn)?.filter(|found| found.value.is_held()) {
            let mut draft = Draft::of(self.store, found);
            draft.stack.operation.waits_for_parent = false;
            self.context.commit(draft.into_edit()).await?;
        }
        self.store
            .until(|| {
                Ok(self.store.find(arn)?.is_none_or(|found| !found.value.has_work()).then_some(()))
            })
            .await
    }

    /// Deletes the first that is [`doomed`] of a resource. If that fails it is left behind, unless the
    /// whole stack is to go.
    pub(super) async fn delete_next(&self, resource: &mut Resource) -> Result<(), Error> {
        let (stack, mut rest) = (&self.context.stack, resource.clone());
        let retains = |policy| {
            resource.current.as_ref().is_some_and(|it| it.is_retained(policy, &stack.operation))
        };
        let next = rest.obsolete.pop().map(|instance| (instance, false));
        let next = next.or_else(|| Some((rest.replaced.take()?, retains("UpdateReplacePolicy"))));
        let next = next.or_else(|| Some((rest.current.take()?, retains("DeletionPolicy"))));
        let Some((instance, is_retained)) = next else { return Ok(()) };
        let id = instance.id.clone();
        let (status, failure) =
            match is_retained || stack.operation.skipped.contains(&resource.name) {
                true => (Status::DeleteSkipped, None),
                false => match self.delete(resource, instance).await? {
                    None => (Status::DeleteComplete, None),
                    failure => (Status::DeleteFailed, failure),
                },
            };
        let insists = matches!(stack.status, Status::DeleteInProgress | Status::RollbackInProgress)
            && !stack.operation.is_forced;
        if failure.is_some() && insists {
            return self.report(resource, status, failure).await;
        }
        *resource = Resource { step: None, ..rest };
        if failure.is_some() {
            resource.abandoned_in = stack.phase;
        } else if doomed(resource, false).next().is_none() {
            return self.report(resource, status, None).await;
        }
        self.save(resource, self.event_of(resource, id, status, failure)).await
    }

    /// Returns why it has failed, if it has.
    async fn delete(
        &self,
        resource: &mut Resource,
        instance: Instance,
    ) -> Result<Option<String>, Error> {
        if doomed(resource, false).count() == 1 {
            self.begin(resource, Status::DeleteInProgress, None).await?;
        } else if resource.step.is_none() {
            (resource.step, resource.updated) = (Some(new_id()), self.store.clock.millis());
            self.save(
                resource,
                self.event_of(resource, instance.id.clone(), Status::DeleteInProgress, None),
            )
            .await?;
        }
        let handler = resource_type(&resource.kind)?;
        let secrets = instance.secrets.clone();
        if handler.is_setting
            && let Some(heir) = self.heir(resource, &instance)?
        {
            let step = Step::new(self.context, resource, heir);
            let result = if_found((handler.update)(&step, &instance.properties).await);
            return self.reason_of(&step, secrets.and(&step.secrets()), result.map(drop));
        }
        let step = Step::new(self.context, resource, instance);
        let result = if_found((handler.delete)(&step).await);
        self.reason_of(&step, secrets, result.map(drop))
    }

    /// The remaining instance that stands for the same setting, as after a change of the logical
    /// ID or the rollback of that change. The setting gets that instance's properties.
    fn heir(&self, resource: &Resource, doomed: &Instance) -> Result<Option<Instance>, Error> {
        let stack = &self.context.stack;
        if !stack.status.is_cleanup() {
            return Ok(None);
        }
        let kept = plan::graph(&self.definition.scope(stack))?;
        let all = self.resources.borrow();
        let kept =
            all.values().filter(|it| it.kind == resource.kind && kept.contains_key(&it.name));
        Ok(kept.filter_map(|it| it.current.as_ref()).find(|it| it.id == doomed.id).cloned())
    }

    /// An event of one instance, which leaves the status of its resource alone.
    pub(super) fn event_of(
        &self,
        resource: &Resource,
        id: String,
        status: Status,
        reason: Option<String>,
    ) -> Edit {
        let (name, kind) = (resource.name.clone(), resource.kind.clone());
        self.store.event(
            &self.context.stack,
            &Resource { name, kind, id, status, reason, ..Resource::default() },
        )
    }
}
