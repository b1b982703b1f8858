//! The changes of a stack's status, each one commit with all that belongs to it.

use crate::change_set::ChangeSet;
use crate::client::Client;
use crate::definition::Definition;
use crate::stack::{
    Claim, Link, OnFailure, Operation, Output, Resource, STACK_TYPE, Stack, Status,
};
use crate::store::{Store, new_id};
use crate::{Stacks, exports};
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_model::text::is_alphanumeric_or;

/// Maximum number of stacks that exist, and of deleted ones that are remembered.
pub(crate) const MAX_STACKS: usize = 2000;
/// Maximum length of the name of a stack or a change set.
pub(crate) const MAX_NAME: usize = 128;
/// Number of events that a stack keeps when an operation ends.
const KEPT_EVENTS: usize = 5000;
/// How long a deleted stack is remembered, in milliseconds: 90 days.
const KEPT_FOR: i64 = 90 * 86_400_000;
const BY_USER: Option<&str> = Some("User Initiated");

/// Refuses what can't be the name of a stack or a change set; `member` is which.
pub(crate) fn check_name(member: &str, name: &str) -> Result<(), Error> {
    let is_valid =
        name.starts_with(|c: char| c.is_ascii_alphabetic()) && is_alphanumeric_or(name, "-");
    let must = match name.len() {
        ..=MAX_NAME if is_valid => return Ok(()),
        ..=MAX_NAME => "satisfy regular expression pattern: [a-zA-Z][-a-zA-Z0-9]*".to_owned(),
        _ => format!("have length less than or equal to {MAX_NAME}"),
    };
    Err(Error::validation(format!(
        "1 validation error detected: Value '{name:.MAX_NAME$}' at '{member}' failed to satisfy constraint: Member must {must}"
    )))
}

/// A change of a stack in the making. Its commit fails if the stack has changed meanwhile.
pub(crate) struct Draft<'a> {
    store: &'a Store,
    found: Option<Stored<Stack>>,
    pub(crate) stack: Stack,
    edits: Vec<Edit>,
}

impl<'a> Draft<'a> {
    pub(crate) fn of(store: &'a Store, found: Stored<Stack>) -> Self {
        Self { store, stack: found.value.clone(), found: Some(found), edits: Vec::new() }
    }

    /// A stack that doesn't exist yet.
    pub(crate) fn new(stacks: &'a Stacks, name: &str, region: &str) -> Result<Self, Error> {
        let (store, names) = (&stacks.store, keys::stack_names());
        check_name("stackName", name)?;
        let stored = store.stored_name(name, region);
        if store.find(&stored)?.is_some() {
            return Err(told("AlreadyExistsException", format!("Stack [{name}] already exists")));
        } else if store.catalog.read(|documents| documents.has_at_least(&names, MAX_STACKS)) {
            return Err(told(
                "LimitExceededException",
                format!("Limit for stack has been exceeded: {MAX_STACKS}"),
            ));
        }
        let arn = stacks.arn_in(region, "cloudformation", &format!("stack/{name}/{}", new_id()));
        let stack =
            Stack { arn, name: name.to_owned(), created: store.clock.millis(), ..Stack::default() };
        let edits = vec![Edit::new().create(&names.key(&stored), &Link(stack.id().to_owned()))];
        Ok(Self { store, found: None, stack, edits })
    }

    pub(crate) fn add(&mut self, edit: Edit) {
        self.edits.push(edit);
    }

    /// Gives the stack a status, with its event.
    pub(crate) fn enter(&mut self, status: Status, reason: Option<&str>) {
        let stack = &mut self.stack;
        (stack.status, stack.reason, stack.phase) =
            (status, reason.map(str::to_owned), stack.phase + 1);
        if matches!(status, Status::RollbackInProgress | Status::DeleteInProgress) {
            stack.deletion_began = Some(self.store.clock.millis());
        }
        let (name, id, reason) = (stack.name.clone(), stack.arn.clone(), stack.reason.clone());
        let own = Resource {
            name,
            id,
            kind: STACK_TYPE.to_owned(),
            status,
            reason,
            ..Resource::default()
        };
        self.edits.push(self.store.event(stack, &own).discard_all(&stack.journal()));
    }

    pub(crate) fn review(&mut self) {
        self.enter(Status::ReviewInProgress, BY_USER);
    }

    /// Refuses a stack that can't be updated now.
    pub(crate) fn check_updatable(&self) -> Result<(), Error> {
        use Status::{
            CreateComplete, CreateFailed, UpdateComplete, UpdateFailed, UpdateRollbackComplete,
        };
        match self.stack.status {
            CreateComplete
            | CreateFailed
            | UpdateComplete
            | UpdateFailed
            | UpdateRollbackComplete => Ok(()),
            status => Err(Error::validation(format!(
                "Stack:{} is in {status} state and can not be updated.",
                self.stack.arn
            ))),
        }
    }

    /// Says whose permissions the engine has from now on.
    pub(crate) fn act_as(&mut self, client: &Client<'_>) {
        self.add(Edit::new().put(&self.stack.secret("actor"), &self.store.seal(&client.actor)));
    }

    /// Begins an operation, which outdates all change sets but its own.
    fn begin(
        &mut self,
        status: Status,
        operation: Operation,
        client: &Client<'_>,
    ) -> Result<(), Error> {
        self.edits.push(ChangeSet::supersede(self.store, &self.stack, status, &operation)?);
        self.stack.operation = Operation { id: new_id(), ..operation };
        self.act_as(client);
        self.enter(status, BY_USER);
        Ok(())
    }

    fn adopt(&mut self, definition: &Definition) {
        self.stack.definition = Some(definition.id.clone());
        (self.stack.shown, self.stack.tags) = (definition.shown(), definition.tags.clone());
    }

    /// Begins a creation or an update.
    pub(crate) fn deploy(
        &mut self,
        definition: &Definition,
        mut operation: Operation,
        client: &Client<'_>,
    ) -> Result<(), Error> {
        let is_new = self.stack.status == Status::ReviewInProgress;
        // A rollback returns to the last definition that has worked, if there is one.
        if !self.stack.status.is_failed() {
            self.stack.previous = self.stack.definition.take();
        } else if self.stack.previous.is_none() {
            operation.on_failure = OnFailure::DoNothing;
        }
        let is_update = !is_new || operation.change_set.is_some();
        self.stack.updated = is_update.then(|| self.store.clock.millis());
        self.adopt(definition);
        let imports = exports::import(self.store, &mut self.stack, definition)?;
        self.add(
            imports
                .put(&self.stack.definitions().key(&definition.id), &self.store.seal(definition)),
        );
        self.begin(
            if is_new { Status::CreateInProgress } else { Status::UpdateInProgress },
            operation,
            client,
        )
    }

    /// Begins the way back to the previous definition, or to nothing.
    pub(crate) fn roll_back(&mut self, reason: &str) -> Result<(), Error> {
        if self.stack.previous.is_none() {
            self.enter(Status::RollbackInProgress, Some(reason));
            return Ok(());
        }
        std::mem::swap(&mut self.stack.definition, &mut self.stack.previous);
        self.adopt(&self.store.definition(&self.stack)?);
        self.enter(Status::UpdateRollbackInProgress, Some(reason));
        Ok(())
    }

    /// Begins a deletion. A creation that is under way first finishes the steps that it has begun.
    pub(crate) fn delete(
        &mut self,
        operation: Operation,
        client: &Client<'_>,
    ) -> Result<(), Error> {
        let refused = |why: String| {
            Err(Error::validation(format!(
                "Stack [{}] cannot be deleted while {why}",
                self.stack.name
            )))
        };
        match self.stack.status {
            Status::DeleteInProgress | Status::DeleteComplete => Ok(()),
            _ if self.stack.is_protected => refused("TerminationProtection is enabled".to_owned()),
            Status::CreateInProgress => {
                (self.stack.operation.is_cancelled, self.stack.operation.on_failure) =
                    (true, OnFailure::Delete);
                self.act_as(client);
                Ok(())
            }
            status if self.stack.has_work() => refused(format!("in status {status}")),
            _ => {
                match self.store.definition(&self.stack) {
                    // It is from another cluster's backup, and nobody knows what its resources are.
                    Err(Error::Told { .. }) if operation.is_forced => {
                        self.stack.definition = None;
                        self.add(Edit::new().discard_all(&self.stack.resources()));
                    }
                    other => drop(other?),
                }
                self.edits.push(exports::export(self.store, &mut self.stack, &[])?);
                self.begin(Status::DeleteInProgress, operation, client)
            }
        }
    }

    /// Gives the stack its outputs and exports.
    pub(crate) fn publish(&mut self, outputs: &[Output]) -> Result<(), Error> {
        let edit = exports::export(self.store, &mut self.stack, outputs)?;
        self.add(edit.put(&self.stack.secret("outputs"), &self.store.seal(&outputs)));
        Ok(())
    }

    /// Ends an operation after which the stack needs nothing but this definition.
    pub(crate) fn complete(
        &mut self,
        status: Status,
        reason: Option<&str>,
        needed: &Definition,
    ) -> Result<(), Error> {
        self.stack.previous = None;
        self.edits.push(exports::release(&mut self.stack, needed));
        if status == Status::DeleteComplete {
            self.bury()?;
        }
        self.enter(status, reason);
        Ok(())
    }

    /// Keeps the description, outputs, events and executed change sets of a deleted stack, and
    /// forgets the oldest deleted stacks.
    fn bury(&mut self) -> Result<(), Error> {
        let now = self.store.clock.millis();
        (self.stack.deleted, self.stack.definition) = (Some(now), None);
        let name = self.store.stored_name(&self.stack.name, self.stack.region());
        let edit = Edit::new().discard(&keys::stack_names::<Link>().key(&name));
        self.add(edit.discard_all(&keys::stack_parts::<()>(self.stack.id(), "sealed")));
        let outputs = self.stack.secret("outputs");
        if let Some(found) = self.store.get(&outputs)? {
            self.add(Edit::new().put(&outputs, &found.value));
        }
        let mut all: Vec<Stack> = self.store.list(&keys::stacks())?;
        all.sort_by_key(|stack| std::cmp::Reverse(stack.deleted));
        for (rank, stack) in all.iter().enumerate() {
            if stack.deleted.is_some_and(|time| rank >= MAX_STACKS || time + KEPT_FOR < now) {
                self.add(Edit::new().discard(&stack.key()).discard_below(&stack.key()));
            }
        }
        Ok(())
    }

    /// What an operation that has ended leaves behind.
    fn leftovers(&self) -> Edit {
        let (events, definitions) = (self.stack.events(), self.stack.definitions());
        let old = self
            .store
            .names(&events)
            .into_iter()
            .skip(KEPT_EVENTS)
            .map(|name| Edit::new().discard(&events.key(&name)));
        let is_used = |id: &String| {
            self.stack.definition.iter().chain(&self.stack.previous).any(|used| used == id)
        };
        let unused = self.store.names(&definitions).into_iter().filter(|id| !is_used(id));
        old.chain(unused.map(|id| Edit::new().discard(&definitions.key(&id)))).collect()
    }

    pub(crate) fn into_edit(self) -> Edit {
        let (key, work) = (self.stack.key(), keys::stack_work().key(self.stack.id()));
        let edit = match (
            self.found.as_ref().is_some_and(|found| found.value.has_work()),
            self.stack.has_work(),
        ) {
            (false, true) => Edit::new().put(&work, &Claim::default()),
            (true, false) => self.leftovers().discard(&work),
            _ => Edit::new(),
        };
        let own = Edit::new().upsert(&key, self.found.as_ref(), &self.stack);
        [own, edit].into_iter().chain(self.edits).collect()
    }
}
