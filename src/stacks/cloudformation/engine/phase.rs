//! What all phases share: resources in the order of their dependencies, and their records.

use std::cell::RefCell;
use std::collections::BTreeMap;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use crate::client::is_passing;
use crate::definition::Definition;
use crate::handler::{Context, Step};
use crate::lifecycle::Draft;
use crate::stack::{Resource, STACK_TYPE, Status};
use crate::store::{Store, new_id};
use crate::template::references::{Graph, Order};
use crate::template::{Secrets, listed};
use turnpike_catalog::Edit;
use turnpike_control::wire::Error;
use turnpike_model::work::Meter;

/// Maximum number of a stack's resources that are worked on at once.
const MAX_STEPS: usize = 32;
/// Maximum number of runs; then an error that seemed to pass is the resource's failure.
pub(super) const MAX_ATTEMPTS: u32 = 20;
/// Maximum length of the reason of a failure, in characters.
const MAX_REASON: usize = 2048;

/// The work that one status of a stack asks for.
pub(super) struct Phase<'a> {
    pub(super) context: &'a Context<'a>,
    pub(super) store: &'a Store,
    pub(super) definition: Definition,
    /// The work budget for evaluating the definition.
    pub(super) meter: Meter,
    /// Held while dynamic references are added to the stored definition.
    pub(super) resolving: tokio::sync::Mutex<()>,
    /// As they are in the catalog.
    pub(super) resources: RefCell<BTreeMap<String, Resource>>,
    /// Those that have failed in this phase, on whichever node.
    pub(super) failed: RefCell<BTreeMap<String, (Status, String)>>,
}

impl<'a> Phase<'a> {
    pub(super) fn new(context: &'a Context<'a>) -> Result<Self, Error> {
        let (store, stack) = (&context.stacks.store, &context.stack);
        let (definition, resources) = (store.definition(stack)?, store.resources(stack)?.into());
        let phase = Self {
            context,
            store,
            definition,
            meter: Meter::default(),
            resolving: tokio::sync::Mutex::default(),
            resources,
            failed: RefCell::default(),
        };
        phase.resources.borrow().values().for_each(|resource| phase.note_failure(resource));
        Ok(phase)
    }

    fn note_failure(&self, resource: &Resource) {
        if resource.phase == self.context.stack.phase && resource.status.is_failed() {
            self.failed.borrow_mut().insert(
                resource.name.clone(),
                (resource.status, resource.reason.clone().unwrap_or_default()),
            );
        }
    }

    /// The stack as it is now, to be given its next status.
    pub(super) fn draft(&self) -> Result<Draft<'a>, Error> {
        let mut draft = Draft::of(self.store, self.store.stack(&self.context.stack.arn)?);
        if let Some((name, (_, reason))) = self.failed.borrow().first_key_value() {
            draft.stack.operation.failure.get_or_insert_with(|| format!("{name}: {reason}"));
        }
        Ok(draft)
    }

    /// The stack's reason, if resources have failed.
    pub(super) fn failures(&self) -> Option<String> {
        let failed = self.failed.borrow();
        let sentence = |(status, verb): (Status, &str)| {
            let names: Vec<_> = failed
                .iter()
                .filter(|(_, (own, _))| *own == status)
                .map(|(name, _)| name)
                .collect();
            (!names.is_empty())
                .then(|| format!("The following resource(s) failed to {verb}: {}. ", listed(names)))
        };
        let verbs = [
            (Status::CreateFailed, "create"),
            (Status::UpdateFailed, "update"),
            (Status::DeleteFailed, "delete"),
        ];
        (!failed.is_empty()).then(|| verbs.into_iter().filter_map(sentence).collect())
    }

    /// Why a step has failed, if it has. Fails itself if the run has to end instead.
    pub(super) fn reason(&self, result: Result<(), Error>) -> Result<Option<String>, Error> {
        match result {
            Ok(()) => Ok(None),
            Err(error)
                if is_passing(&error) && self.context.claim.value.attempts < MAX_ATTEMPTS =>
            {
                Err(error)
            }
            Err(error) => Ok(Some(format!("{:.MAX_REASON$}", error.to_string()))),
        }
    }

    /// The same for the result of a handler, whose messages may quote the `secrets` that it was given.
    pub(super) fn reason_of(
        &self,
        step: &Step<'_>,
        mut secrets: Secrets,
        result: Result<(), Error>,
    ) -> Result<Option<String>, Error> {
        // A nested stack knows which of its parameters are secret, and masks them itself.
        if let (STACK_TYPE, Secrets::Members(members)) = (step.kind.as_str(), &mut secrets) {
            members.remove("Parameters");
        }
        self.reason(secrets.withhold("The operation", result))
    }

    /// Records that a step begins, unless an earlier run has.
    pub(super) async fn begin(
        &self,
        resource: &mut Resource,
        status: Status,
        reason: Option<&str>,
    ) -> Result<(), Error> {
        if resource.step.is_some() {
            return Ok(());
        }
        resource.step = Some(new_id());
        self.report(resource, status, reason.map(str::to_owned)).await?;
        // The commit can be done before it is awaited. The other resources that are ready begin in
        // that case too, so that timing does not decide which failures a stack reports.
        tokio::task::yield_now().await;
        Ok(())
    }

    /// Stores a resource with a new status, and its event.
    pub(super) async fn report(
        &self,
        resource: &mut Resource,
        status: Status,
        reason: Option<String>,
    ) -> Result<(), Error> {
        self.report_after(Edit::new(), resource, status, reason).await
    }

    /// Like [`Phase::report`], with an earlier event in the same commit.
    pub(super) async fn report_after(
        &self,
        earlier: Edit,
        resource: &mut Resource,
        status: Status,
        reason: Option<String>,
    ) -> Result<(), Error> {
        (resource.status, resource.reason) = (status, reason);
        (resource.updated, resource.phase) = (self.store.clock.millis(), self.context.stack.phase);
        resource.step.take_if(|_| !status.is_in_progress());
        self.note_failure(resource);
        self.save(resource, earlier.and(self.store.event(&self.context.stack, resource))).await
    }

    pub(super) async fn save(&self, resource: &Resource, with: Edit) -> Result<(), Error> {
        let key = self.context.stack.resources().key(&resource.name);
        let sealed = self.store.seal(resource);
        self.context.commit(with.put(&key, &sealed)).await?;
        self.resources.borrow_mut().insert(resource.name.clone(), resource.clone());
        Ok(())
    }
}

/// Visits each name after those that it needs, several at a time. The leftovers of two definitions
/// may need each other: then any of them goes first.
pub(super) async fn walk(
    graph: &Graph,
    visit: impl AsyncFn(&str) -> Result<(), Error>,
) -> Result<(), Error> {
    let (mut order, mut visits, visit) = (Order::new(graph), FuturesUnordered::new(), &visit);
    loop {
        while visits.len() < MAX_STEPS
            && let Some(name) =
                order.take().or_else(|| visits.is_empty().then(|| order.take_waiting())?)
        {
            visits.push(async move { visit(name).await.map(|()| name) });
        }
        let Some(name) = visits.next().await else { return Ok(()) };
        order.finish(name?);
    }
}
