//! The operations that show stacks, their events, resources and exports.

use serde_json::{Value, json};

use super::{Reply, Target, merged};
use crate::exports::Export;
use crate::lifecycle::MAX_STACKS;
use crate::stack::{Link, OnFailure, Output, Resource, Stack};
use crate::template::text;
use turnpike_catalog::{Document, Prefix, keys};
use turnpike_control::wire::{Error, Page};
use turnpike_observe::clock::rfc3339_millis;

/// Maximum number of items of a page.
const PAGE: usize = 100;
/// The same for events, of which some clients read only the first page.
const EVENTS_PAGE: usize = 1600;

pub(super) fn drift_status(stack: &Stack) -> &'static str {
    match stack.drift {
        None => "NOT_CHECKED",
        Some((_, 0)) => "IN_SYNC",
        Some(_) => "DRIFTED",
    }
}

fn summary(stack: &Stack) -> Value {
    json!({
        "StackId": stack.arn,
        "StackName": stack.name,
        "StackStatus": stack.status,
        "StackStatusReason": stack.reason,
        "CreationTime": rfc3339_millis(stack.created),
        "LastUpdatedTime": stack.updated.map(rfc3339_millis),
        "DeletionTime": stack.deletion_began.or(stack.deleted).map(rfc3339_millis),
        "ParentId": stack.parents.last(),
        "RootId": stack.parents.first(),
        "DriftInformation": {"StackDriftStatus": drift_status(stack), "LastCheckTimestamp": stack.drift.map(|(time, _)| rfc3339_millis(time))},
    })
}

fn of_stack(stack: &Stack, shown: &Value) -> Value {
    merged(&json!({"StackId": stack.arn, "StackName": stack.name}), shown)
}

/// `time` is what the operation calls the time of the last change.
fn shown_resource(resource: &Resource, drifts: &Value, time: &str) -> Value {
    let drift = &drifts[&resource.name];
    json!({
        "LogicalResourceId": resource.name,
        "PhysicalResourceId": Some(&resource.id).filter(|id| !id.is_empty()),
        "ResourceType": resource.kind,
        "ResourceStatus": resource.status,
        "ResourceStatusReason": resource.reason,
        time: rfc3339_millis(resource.updated),
        "DriftInformation": {
            "StackResourceDriftStatus": drift["StackResourceDriftStatus"].as_str().unwrap_or("NOT_CHECKED"),
            "LastCheckTimestamp": drift["Timestamp"],
        },
    })
}

impl Target<'_> {
    fn page(&self, limit: usize) -> Result<Page, Error> {
        Page::behind(self.form.get("NextToken"), limit)
            .ok_or_else(|| Error::validation("Invalid NextToken"))
    }

    /// The asked page of the documents under a prefix, with the token of the next.
    fn page_of<T: Document>(
        &self,
        prefix: &Prefix<T>,
        limit: usize,
    ) -> Result<(Vec<T>, Option<String>), Error> {
        let page = self.page(limit)?;
        let found =
            self.store.catalog.read(|documents| documents.piece(prefix, page.after(), limit + 1));
        let (found, next) = page.take(found, |document| document.name());
        Ok((found.iter().map(|document| document.read()).collect::<Result<_, _>>()?, next))
    }

    /// The same of some stacks, newest first.
    fn page_of_stacks(
        &self,
        is_wanted: impl Fn(&Stack) -> bool,
    ) -> Result<(Vec<Stack>, Option<String>), Error> {
        let all = self.store.list(&keys::stacks())?.into_iter().filter(is_wanted);
        let mut all: Vec<_> =
            all.map(|stack| (format!("{:016x}{}", !stack.created, stack.id()), stack)).collect();
        all.sort_by(|left, right| left.0.cmp(&right.0));
        let (found, next) = self.page(PAGE)?.take(all, |(place, _)| place);
        Ok((found.into_iter().map(|(_, stack)| stack).collect(), next))
    }

    pub(super) fn describe_stacks(&self) -> Reply {
        let (stacks, next) = match self.form.get("StackName") {
            Some(_) => (vec![self.stack()?.clone()], None),
            None => self.page_of_stacks(|stack| stack.deleted.is_none())?,
        };
        let described = stacks.iter().map(|stack| {
            let outputs = self.store.outputs(stack).unwrap_or_default().into_iter();
            // AWS has no such member, and shows secret outputs like others.
            let outputs: Vec<_> = outputs.map(|it| Output { is_secret: false, ..it }).collect();
            let more = json!({
                "ChangeSetId": stack.operation.change_set.as_ref().filter(|_| stack.deletion_began.is_none()),
                "DisableRollback": stack.operation.on_failure == OnFailure::DoNothing,
                "EnableTerminationProtection": stack.deleted.is_none().then_some(stack.is_protected),
                "Outputs": Some(outputs).filter(|all| !all.is_empty()),
                "RoleARN": stack.role,
                "RollbackConfiguration": {},
                "NotificationARNs": [],
                "Tags": [],
            });
            merged(&merged(&summary(stack), &more), &stack.shown)
        });
        Ok(json!({"Stacks": described.collect::<Value>(), "NextToken": next}))
    }

    pub(super) fn list_stacks(&self) -> Reply {
        let statuses = self.form.list("StackStatusFilter");
        let (stacks, next) = self.page_of_stacks(|stack| {
            statuses.is_empty() || statuses.contains(&stack.status.to_string())
        })?;
        let shown = |stack: &Stack| {
            merged(&summary(stack), &json!({"TemplateDescription": stack.shown["Description"]}))
        };
        Ok(
            json!({"StackSummaries": stacks.iter().map(shown).collect::<Value>(), "NextToken": next}),
        )
    }

    pub(super) fn describe_stack_events(&self) -> Reply {
        let stack = self.stack()?;
        let (events, next) = self.page_of(&stack.events(), EVENTS_PAGE)?;
        Ok(
            json!({"StackEvents": events.iter().map(|event| of_stack(stack, &event.0)).collect::<Value>(), "NextToken": next}),
        )
    }

    pub(super) fn describe_events(&self) -> Reply {
        // Those of a change set are its validation errors, and one with such is never made.
        if self.form.get("ChangeSetName").is_some() {
            return self.change_set().map(|_| json!({"OperationEvents": []}));
        }
        let stack = self.stack()?;
        let (events, next) = self.page_of(&stack.events(), EVENTS_PAGE)?;
        let shown = events.iter().map(|event| &event.0).filter_map(|event| {
            let has_failed = text(&event["ResourceStatus"]).ends_with("_FAILED");
            let is_wanted =
                self.form.get("OperationId").is_none_or(|id| event["OperationId"] == id)
                    && (has_failed || !self.form.is_set("Filters.FailedEvents"));
            let kind = if has_failed { "PROVISIONING_ERROR" } else { "PROGRESS_EVENT" };
            is_wanted.then(|| merged(event, &json!({"StackId": stack.arn, "EventType": kind})))
        });
        Ok(json!({"OperationEvents": shown.collect::<Value>(), "NextToken": next}))
    }

    /// The resource that the call names.
    pub(super) fn resource(&self) -> Result<Resource, Error> {
        let (stack, name) = (self.stack()?, self.required("LogicalResourceId")?);
        let missing = || {
            Error::validation(format!(
                "Resource {name} does not exist for stack {}",
                self.form.text("StackName")
            ))
        };
        let found = self.store.get(&stack.resources().key(name))?.ok_or_else(missing)?;
        self.store.open_resources(stack, &[found.value])?.pop().ok_or_else(missing)
    }

    pub(super) fn describe_stack_resource(&self) -> Reply {
        let resource = self.resource()?;
        let mut shown = of_stack(
            self.stack()?,
            &shown_resource(&resource, &self.drifts()?, "LastUpdatedTimestamp"),
        );
        let metadata =
            resource.current.map(|current| merged(&current.policies["Metadata"], &Value::Null));
        shown["Metadata"] = metadata.map(|metadata| metadata.to_string()).into();
        Ok(json!({"StackResourceDetail": shown}))
    }

    pub(super) fn describe_stack_resources(&self) -> Reply {
        if let (None, Some(id)) = (&self.found, self.form.get("PhysicalResourceId")) {
            return Err(Error::validation(format!("Stack for {id} does not exist")));
        }
        let (stack, drifts, name) =
            (self.stack()?, self.drifts()?, self.form.get("LogicalResourceId"));
        let wanted = self
            .store
            .resources(stack)?
            .into_values()
            .filter(|it| name.is_none_or(|name| it.name == name));
        let shown = wanted
            .map(|resource| of_stack(stack, &shown_resource(&resource, &drifts, "Timestamp")));
        Ok(json!({"StackResources": shown.collect::<Value>()}))
    }

    pub(super) fn list_stack_resources(&self) -> Reply {
        let ((found, next), drifts) =
            (self.page_of(&self.stack()?.resources(), PAGE)?, self.drifts()?);
        let resources = self.store.open_resources(self.stack()?, &found)?;
        let shown = resources.iter().map(|it| shown_resource(it, &drifts, "LastUpdatedTimestamp"));
        Ok(json!({"StackResourceSummaries": shown.collect::<Value>(), "NextToken": next}))
    }

    pub(super) fn list_exports(&self) -> Reply {
        let (exports, next) = self.page_of(&keys::stack_exports::<Export>(), PAGE)?;
        Ok(json!({"Exports": exports, "NextToken": next}))
    }

    pub(super) fn list_imports(&self) -> Reply {
        let name = self.required("ExportName")?;
        match self.page_of(&keys::stack_imports::<Link>(name), PAGE)? {
            (none, _) if none.is_empty() => {
                Err(Error::validation(format!("Export '{name}' is not imported by any stack.")))
            }
            (stacks, next) => Ok(json!({"Imports": stacks, "NextToken": next})),
        }
    }

    pub(super) fn describe_account_limits(&self) -> Reply {
        Ok(json!({"AccountLimits": [{"Name": "StackLimit", "Value": MAX_STACKS}]}))
    }
}
