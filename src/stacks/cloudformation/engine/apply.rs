//! Makes the resources what the definition says: a creation, an update, or the rollback of one.
//! Nothing that has served is deleted here.

use serde_json::Value;

use super::deployments_last;
use super::phase::{Phase, walk};
use crate::handler::{Shape, Step};
use crate::lifecycle::Draft;
use crate::plan::{self, Wanted, changed};
use crate::stack::{Instance, OnFailure, Resource, Status};
use crate::template::references::Graph;
use crate::template::{Scope, has_unknown, members, template_error, text};
use crate::{definition, resource_type, warnings};
use turnpike_catalog::Edit;
use turnpike_control::system_tags;
use turnpike_control::wire::Error;
use turnpike_model::rest::Strings;

const INITIATED: &str = "Resource creation Initiated";
const REPLACING: &str =
    "Requested update requires the creation of a new physical resource; hence creating one.";

impl<'a> Phase<'a> {
    /// Returns the stack with its next status.
    pub(super) async fn apply(&self) -> Result<Draft<'a>, Error> {
        let scope = self.definition.scope(&self.context.stack);
        let graph = plan::graph(&scope)?;
        let order = deployments_last::order(&graph, &scope.template["Resources"]);
        walk(&order, async |name| {
            let kind = text(&scope.template["Resources"][name]["Type"]).to_owned();
            let known = self.resources.borrow().get(name).cloned();
            let mut resource = known.unwrap_or_else(|| Resource {
                name: name.to_owned(),
                kind,
                ..Resource::default()
            });
            // A step that has begun is finished in any case: otherwise nobody knows what it has made.
            if resource.step.is_some() || self.goes_on_with(name)? {
                self.refresh(&scope, graph[name].iter()).await?;
                Box::pin(self.converge(&scope, &graph, &mut resource)).await?;
            }
            resource.current.iter().for_each(|current| scope.add(name, current.target()));
            Ok(())
        })
        .await?;
        self.refresh(&scope, graph.keys()).await?;
        self.conclude(&scope)
    }

    /// Updates those attributes of finished resources that other resources change. An attribute
    /// that cannot be read keeps its value.
    async fn refresh(
        &self,
        scope: &Scope<'_>,
        names: impl Iterator<Item = &String>,
    ) -> Result<(), Error> {
        for name in names {
            let refreshes = |it: &&Resource| resource_type(&it.kind).is_ok_and(|it| it.refreshes);
            let found = self.resources.borrow().get(name).filter(refreshes).cloned();
            let Some(mut resource) = found else { continue };
            let Some(current) = resource.current.take() else { continue };
            let step = Step::new(self.context, &resource, current.clone());
            self.reason((resource_type(&resource.kind)?.refresh)(&step).await)?;
            let next = step.instance();
            if next != current {
                scope.add(name, next.target());
                self.save(&Resource { current: Some(next), ..resource }, Edit::new()).await?;
            }
        }
        Ok(())
    }

    fn is_rollback(&self) -> bool {
        self.context.stack.status == Status::UpdateRollbackInProgress
    }

    /// A rollback restores all that it can; everything else stops at the first failure.
    fn goes_on_with(&self, name: &str) -> Result<bool, Error> {
        let (failed, skipped) = (self.failed.borrow(), &self.context.stack.operation.skipped);
        Ok(match self.is_rollback() {
            true => !failed.contains_key(name) && !skipped.iter().any(|skipped| skipped == name),
            false => failed.is_empty() && self.context.interruption()?.is_none(),
        })
    }

    fn conclude(&self, scope: &Scope<'_>) -> Result<Draft<'a>, Error> {
        let mut draft = self.draft()?;
        let interruption = draft.stack.interruption(self.store.clock.millis());
        let failure = match interruption.map(str::to_owned).or_else(|| self.failures()) {
            Some(reason) => Some(reason),
            None => self.reason(self.meter.run(|| definition::outputs(scope)).and_then(
                |mut outputs| {
                    self.context.stacks.localize(&draft.stack, &mut outputs);
                    draft.publish(&outputs)
                },
            ))?,
        };
        let is_new = draft.stack.status == Status::CreateInProgress;
        match (failure.as_deref(), draft.stack.operation.on_failure) {
            (None, _) if is_new => {
                let reason = warnings::of_stack(
                    self.context,
                    &self.definition.template,
                    self.resources.borrow().values(),
                );
                draft.complete(Status::CreateComplete, reason.as_deref(), &self.definition)?
            }
            (None, _) if self.is_rollback() => {
                draft.enter(Status::UpdateRollbackCompleteCleanupInProgress, None)
            }
            (None, _) => draft.enter(Status::UpdateCompleteCleanupInProgress, None),
            (reason, _) if self.is_rollback() => draft.enter(Status::UpdateRollbackFailed, reason),
            (reason, OnFailure::DoNothing) if is_new => draft.enter(Status::CreateFailed, reason),
            (reason, OnFailure::DoNothing) => draft.enter(Status::UpdateFailed, reason),
            (reason, OnFailure::Delete) if is_new => draft.enter(Status::DeleteInProgress, reason),
            (Some(reason), _) => draft.roll_back(reason)?,
        }
        draft.stack.operation.failure = draft.stack.operation.failure.take().or(failure);
        Ok(draft)
    }

    async fn converge(
        &self,
        scope: &Scope<'_>,
        graph: &Graph,
        resource: &mut Resource,
    ) -> Result<(), Error> {
        if let Some(before) = resource.replaced.take_if(|_| self.is_rollback()) {
            resource.id.clone_from(&before.id);
            resource.obsolete.extend(resource.current.replace(before));
            self.end(resource, false, None).await?;
        }
        let mut wanted = match self.wanted(scope, &resource.name).await.and_then(known) {
            Ok(wanted) => wanted,
            Err(error) => {
                let reason = self.reason(Err(error))?;
                return self.end(resource, resource.current.is_none(), reason).await;
            }
        };
        if let Some(current) = resource.current.as_ref().filter(|_| self.is_rollback()) {
            let replaced = current.attempted.as_ref().unwrap_or(&current.properties);
            self.definition.format.convert_rollback(&mut wanted.instance.properties, replaced);
        }
        wanted.instance.depends_on.clone_from(&graph[&resource.name]);
        let replaces = |current: &Instance| {
            changed(&current.properties, &wanted.instance.properties)
                .iter()
                .any(|name| wanted.shape.replaces(name))
        };
        let Some(current) = resource.current.clone().filter(|current| !replaces(current)) else {
            return self.create(resource, wanted).await;
        };
        let is_done = resource.phase == self.context.stack.phase
            && resource.step.is_none()
            && current.properties == wanted.instance.properties;
        let differs = wanted.differs_from(&current) && (!is_done || current.attempted.is_some());
        let Instance { properties, secrets, policies, depends_on, .. } = wanted.instance;
        let next = Instance {
            properties,
            secrets,
            policies,
            depends_on,
            attempted: None,
            ..current.clone()
        };
        if differs {
            self.update(resource, current, next).await
        } else if next.policies != current.policies || resource.status.is_failed() {
            resource.current = Some(next);
            self.end(resource, false, None).await
        } else if next != current {
            resource.current = Some(next);
            self.save(resource, Edit::new()).await
        } else {
            Ok(())
        }
    }

    async fn create(&self, resource: &mut Resource, wanted: Wanted) -> Result<(), Error> {
        let is_new = resource.current.is_none();
        // What a failed attempt has left may have the same name.
        while is_new && !resource.obsolete.is_empty() {
            self.delete_next(resource).await?;
        }
        match is_new {
            true => self.begin(resource, Status::CreateInProgress, None).await?,
            false => self.begin(resource, Status::UpdateInProgress, Some(REPLACING)).await?,
        }
        let made_by = self.context.stack.operation.id.clone();
        let tags = self.system_tags(&resource.name, &wanted.shape);
        let step = self.step(resource, Instance { made_by, ..wanted.instance })?;
        let result = system_tags::scope(tags, (resource_type(&resource.kind)?.create)(&step)).await;
        let failure = self.reason_of(&step, step.secrets(), result)?;
        // AWS reports the physical ID before the result.
        let initiated = match step.id() {
            id if id.is_empty() => Edit::new(),
            id => self.event_of(resource, id, resource.status, Some(INITIATED.to_owned())),
        };
        match step.instance() {
            made if failure.is_none() => self.replace(resource, made),
            half if half.id.is_empty() => {}
            half => {
                resource.id = resource.current.as_ref().unwrap_or(&half).id.clone();
                resource.obsolete.push(half);
            }
        }
        let (status, reason) = self.outcome(resource, is_new, failure);
        self.report_after(initiated, resource, status, reason).await
    }

    /// The tags that identify a new resource's stack, if its type can be tagged.
    fn system_tags(&self, name: &str, shape: &Shape) -> Strings {
        if shape.of("Tags").is_none() {
            return Strings::new();
        }
        let stack = &self.context.stack;
        [("logical-id", name), ("stack-id", &stack.arn), ("stack-name", &stack.name)]
            .map(|(key, value)| (format!("{}{key}", system_tags::PREFIX), value.to_owned()))
            .into()
    }

    async fn update(
        &self,
        resource: &mut Resource,
        current: Instance,
        next: Instance,
    ) -> Result<(), Error> {
        self.begin(resource, Status::UpdateInProgress, None).await?;
        let (old, step) = (to_leave(&current, &next.properties), self.step(resource, next)?);
        let secrets = current.secrets.clone().and(&step.secrets());
        let result = (resource_type(&resource.kind)?.update)(&step, &old).await;
        let failure = self.reason_of(&step, secrets.clone(), result)?;
        match step.instance() {
            next if failure.is_some() => {
                let is_way_back = next.properties == current.properties;
                let attempted = Some(if is_way_back { old } else { next.properties });
                resource.current = Some(Instance { attempted, secrets, ..current });
            }
            next if next.id == current.id => resource.current = Some(next),
            next => self.replace(resource, next),
        }
        self.end(resource, false, failure).await
    }

    /// The step of a creation or an update, with the warnings that follow from the properties.
    fn step(&self, resource: &Resource, instance: Instance) -> Result<Step<'a>, Error> {
        let step = Step::new(self.context, resource, Instance { warnings: Vec::new(), ..instance });
        let (handler, stacks) = (resource_type(&resource.kind)?, self.context.stacks);
        for warning in handler.warnings_of(stacks, &step.declared(), &step.secrets()) {
            step.warn(warning);
        }
        Ok(step)
    }

    /// What the resource was stays until the cleanup, which asks the new `UpdateReplacePolicy`.
    fn replace(&self, resource: &mut Resource, new: Instance) {
        resource.id.clone_from(&new.id);
        let before = resource.current.replace(new);
        match resource.replaced.is_some() || self.is_rollback() {
            true => resource.obsolete.extend(before),
            false => resource.replaced = before,
        }
    }

    async fn end(
        &self,
        resource: &mut Resource,
        is_new: bool,
        failure: Option<String>,
    ) -> Result<(), Error> {
        let (status, reason) = self.outcome(resource, is_new, failure);
        self.report(resource, status, reason).await
    }

    /// The status and the reason of a resource whose step has ended.
    fn outcome(
        &self,
        resource: &Resource,
        is_new: bool,
        failure: Option<String>,
    ) -> (Status, Option<String>) {
        let status = match (is_new, &failure) {
            (true, None) => Status::CreateComplete,
            (true, Some(_)) => Status::CreateFailed,
            (false, None) => Status::UpdateComplete,
            (false, Some(_)) => Status::UpdateFailed,
        };
        let warning = warnings::of_resource(resource).filter(|_| failure.is_none());
        if warning.is_some() {
            let (stack, name) = (&self.context.stack.name, &resource.name);
            tracing::warn!(stack, resource = name, warning, "a stack resource has a warning");
        }
        (status, failure.or(warning))
    }
}

fn known(wanted: Wanted) -> Result<Wanted, Error> {
    match has_unknown(&wanted.instance.properties) {
        true => Err(template_error("imports must not depend on any resources")),
        false => Ok(wanted),
    }
}

/// The properties that an update starts from. After a failed one each may have either of two values:
/// that which differs from the new one counts.
fn to_leave(current: &Instance, new: &Value) -> Value {
    let attempted = current.attempted.as_ref().unwrap_or(&current.properties);
    let value = |name: &String| {
        if attempted[name] == new[name] { &current.properties[name] } else { &attempted[name] }
    };
    let names = members(&current.properties).chain(members(attempted)).map(|(name, _)| name);
    names.map(|name| (name, value(name).clone())).filter(|(_, value)| !value.is_null()).collect()
}
