//! The description of a resource type that its own service creates, and the calls that follow.

use std::ops::Deref;

use serde_json::{Value, json};

use crate::client::Request;
use crate::handler::{Step, Work};
use crate::resources::services::calls::{Operation, Service, Wait};
use crate::resources::services::properties::{exists_already, merged, pick, require_new};
use crate::stack::Status;
use crate::template::{items, text};
use turnpike_control::wire::{Error, if_found};
use turnpike_model::rest::Strings;

/// Maximum number of pages of a list that are read.
const MAX_PAGES: usize = 1000;
/// The note of the declared or generated name. No attribute has such a name.
pub(super) const NAME: &str = "#Name";
/// The note that identifies what a creation has affected, for types whose creation succeeds even
/// if that exists already.
pub(super) const IDENTITY: &str = "#Identity";
/// The note of a resource that the emulator could not create, and that the stack does without.
pub(super) const ABSENT: &str = "#Absent";

type Action = for<'a> fn(&'a Subject<'a>) -> Work<'a>;
/// Goes from the old properties to the step's.
type Change = for<'a> fn(&'a Subject<'a>, &'a Value) -> Work<'a>;

/// A service with its protocol.
pub(super) struct Api {
    pub(super) service: Service,
    /// Encodes an action with its input.
    pub(super) encode: fn(&str, Value) -> Request,
    /// The error codes of locks and states that pass, separated by blanks.
    pub(super) passing: &'static str,
}

/// The calls that set and remove tags.
pub(super) struct Tagging {
    pub(super) set: fn(&Subject<'_>, &Strings) -> Operation,
    pub(super) unset: fn(&Subject<'_>, &[String]) -> Operation,
}

/// What happens to a resource if the node has no endpoint for its service.
#[derive(PartialEq)]
pub(super) enum Fallback {
    /// Cloud Control creates it, if that has an endpoint.
    CloudControl,
    /// It is rejected, because Cloud Control cannot create the type.
    Reject,
    /// The type's own functions skip it.
    Skip,
}

/// A resource type. Lists of names are separated by blanks.
pub(super) struct Kind {
    pub(super) name: &'static str,
    pub(super) api: &'static Api,
    /// The supported properties, in the notation of [`crate::handler::Shape`].
    pub(super) properties: &'static str,
    /// The property that has the name, and the maximum length of a generated name.
    pub(super) naming: (&'static str, usize),
    /// The end of the ARN on which the caller needs permissions, or `*`.
    pub(super) resource: fn(&Subject<'_>) -> String,
    /// The members of an input that identify the resource.
    pub(super) key: fn(&Subject<'_>) -> Value,
    /// The actions that create, describe, update and delete. Missing ones are empty.
    pub(super) actions: [&'static str; 4],
    /// The properties that only the creation takes.
    pub(super) initial: &'static str,
    /// Those of them whose change fails, as at AWS, instead of replacing the resource.
    pub(super) immutable: &'static str,
    /// The members that both the creation and the update take, for these properties.
    pub(super) settings: fn(&Value) -> Value,
    /// The settings that an update keeps unless it sets them to an empty string.
    pub(super) sticky: &'static str,
    /// The JSON pointer of the description in the response to the describing action.
    pub(super) description: &'static str,
    /// The attributes, each as `Attribute=Member` or `Member` of the description. `Ref` is the
    /// physical ID, which is otherwise the name.
    pub(super) returns: &'static str,
    /// The member of the description that has states such as `CREATING`.
    pub(super) status: &'static str,
    /// Whether the resource exists for a while after the call that deletes it.
    pub(super) lingers: bool,
    /// The properties that drift detection compares, written like `returns`.
    pub(super) drift: &'static str,
    pub(super) tagging: Option<&'static Tagging>,
    pub(super) fallback: Fallback,
    pub(super) create: Action,
    pub(super) update: Change,
    /// Sets what has calls of its own, after a creation (the old properties are null) or an update.
    pub(super) configure: Change,
    pub(super) delete: Action,
}

impl Kind {
    /// A type whose four actions take its key and its settings.
    pub(super) const fn of(api: &'static Api) -> Self {
        Self {
            name: "",
            api,
            properties: "",
            naming: ("Name", 64),
            resource: |_| "*".to_owned(),
            key: |_| json!({}),
            actions: [""; 4],
            initial: "",
            immutable: "",
            settings: |_| json!({}),
            sticky: "",
            description: "",
            returns: "",
            status: "",
            lingers: false,
            drift: "",
            tagging: None,
            fallback: Fallback::CloudControl,
            create: |it| Box::pin(it.create_named(merged((it.kind.key)(it), &it.input()))),
            update: |it, old| Box::pin(it.update_settings(old)),
            configure: |_, _| Box::pin(async { Ok(()) }),
            delete: |it| Box::pin(it.perform(it.kind.actions[3], json!({}))),
        }
    }
}

/// The two sides of each `Left=Right` in a list. A single name stands for both.
pub(super) fn pairs(list: &str) -> impl Iterator<Item = (&str, &str)> {
    list.split_whitespace().map(|pair| pair.split_once('=').unwrap_or((pair, pair)))
}

/// A paginated list, for resources that cannot be described by their names.
pub(super) struct Listing {
    pub(super) action: &'static str,
    /// The members that have the next page's token, in the input and in the response.
    pub(super) token: (&'static str, &'static str),
    /// The member of the response that has the items.
    pub(super) items: &'static str,
    /// The members of an item that have its name and its ID.
    pub(super) item: (&'static str, &'static str),
    /// Whether the service allows only one resource with a name.
    pub(super) is_unique: bool,
}

/// The resource that a step works on.
pub(super) struct Subject<'a> {
    pub(super) step: &'a Step<'a>,
    pub(super) kind: &'static Kind,
}

impl<'a> Deref for Subject<'a> {
    type Target = Step<'a>;

    fn deref(&self) -> &Step<'a> {
        self.step
    }
}

impl Subject<'_> {
    /// The declared or generated name.
    pub(super) fn own_name(&self) -> String {
        text(&self.attribute(NAME)).to_owned()
    }

    /// A call that needs permission on the ARN with this end, in the stack's account.
    pub(super) fn call_on(&self, resource: &str, action: &str, input: Value) -> Operation {
        let api = self.kind.api;
        let arn = match resource {
            "*" => resource.to_owned(),
            _ => self.arn(api.service.actions, resource),
        };
        Operation::outside(&api.service, (api.encode)(action, input), action, arn)
            .waiting_out(api.passing)
    }

    /// A call that needs permission on the resource.
    pub(super) fn call(&self, action: &str, input: Value) -> Operation {
        self.call_on(&(self.kind.resource)(self), action, input)
    }

    /// The same, with the resource's key added to the input.
    pub(super) fn about(&self, action: &str, input: Value) -> Operation {
        self.call(action, merged((self.kind.key)(self), &input))
    }

    /// Makes a change to the resource.
    pub(super) async fn perform(&self, action: &str, input: Value) -> Result<(), Error> {
        self.about(action, input).change(self).await.map(drop)
    }

    /// The input of the creation, without the key.
    pub(super) fn input(&self) -> Value {
        merged(pick(&self.properties, self.kind.initial), &(self.kind.settings)(&self.properties))
    }

    /// The resource's description.
    pub(super) async fn describe(&self) -> Result<Value, Error> {
        let response = self.about(self.kind.actions[1], json!({})).read(self).await?;
        // Cognito describes a missing domain as an empty object, and SES an identity as nothing.
        let found = response.pointer(self.kind.description);
        let found = found.filter(|it| !it.is_null() && **it != json!({}));
        found.cloned().ok_or_else(|| Error::not_found(format!("{} does not exist.", self.id())))
    }

    /// Waits until a new resource is visible and no change is in progress. Returns its description.
    pub(super) async fn settle(&self) -> Result<Value, Error> {
        let Kind { actions: [_, describe, ..], description, status, .. } = *self.kind;
        if describe.is_empty() || self.attribute(ABSENT) == true {
            return Ok(Value::Null);
        }
        let mut wait = Wait::new();
        loop {
            let response = self.about(describe, json!({})).once_found(self).await?;
            let found = response.pointer(description).cloned().unwrap_or_default();
            let state = text(&found[status]).to_uppercase();
            if state.ends_with("FAILED") {
                let details = text(&found["FailureDescription"]["Details"]);
                return Err(Error::conflict(format!(
                    "The resource's status is {state}. {details}"
                )));
            } else if !state.ends_with("ING") {
                return Ok(found);
            }
            wait.pause(self).await?;
        }
    }

    /// Fails if a resource with this name existed when the step was first run.
    pub(super) async fn require_unused_name(&self) -> Result<(), Error> {
        let exists = async || Ok(if_found(self.describe().await)?.is_some());
        require_new(self, &self.own_name(), exists).await
    }

    /// Creates a resource that can be described by its name, unless that name is in use.
    pub(super) async fn create_named(&self, input: Value) -> Result<(), Error> {
        self.require_unused_name().await?;
        let find = async || if_found(self.describe().await);
        self.call(self.kind.actions[0], input).change_unless(self, find).await?;
        self.made(self.own_name());
        Ok(())
    }

    /// Deletes a resource of a service that reports a missing one only when it is described.
    pub(super) async fn delete_described(&self, input: Value) -> Result<(), Error> {
        self.describe().await?;
        let find = async || Ok(if_found(self.describe().await)?.is_none().then_some(Value::Null));
        self.about(self.kind.actions[3], input).change_unless(self, find).await.map(drop)
    }

    /// The IDs of the listed resources with this name, or of all of them.
    pub(super) async fn list(
        &self,
        listing: &Listing,
        filter: &Value,
        name: Option<&str>,
    ) -> Result<Vec<Value>, Error> {
        let (Listing { action, token, item, .. }, mut next) = (listing, Value::Null);
        let resource = match text(&filter["UserPoolId"]) {
            "" => "*".to_owned(),
            _ => (self.kind.resource)(self),
        };
        let mut ids = Vec::new();
        for _ in 0..MAX_PAGES {
            let input = merged(json!({token.0: next}), filter);
            let page = self.call_on(&resource, action, input).read(self).await?;
            let all = items(&page[listing.items]).iter();
            let named = all.filter(|it| name.is_none_or(|name| it[item.0] == name));
            ids.extend(named.map(|it| it[item.1].clone()));
            next = page[token.1].clone();
            if text(&next).is_empty() {
                return Ok(ids);
            }
        }
        Err(Error::limit_exceeded(format!("{action} returned more than {MAX_PAGES} pages.")))
    }

    /// Creates a resource whose ID is at the JSON pointer `id` in the response. After a lost
    /// response, the resource is the one with its name that the list did not have before.
    pub(super) async fn create_listed(
        &self,
        (listing, filter): (&Listing, Value),
        input: Value,
        id: &str,
    ) -> Result<(), Error> {
        let name = self.own_name();
        let list = async || self.list(listing, &filter, Some(&name)).await;
        let before = self.remember("listed", async || list().await.map(Value::from)).await?;
        if listing.is_unique && !items(&before).is_empty() {
            return Err(exists_already(self, &name));
        }
        let find = async || Ok(list().await?.into_iter().find(|it| !items(&before).contains(it)));
        let created = self.call(self.kind.actions[0], input).change_unless(self, find).await?;
        self.made(created.pointer(id).unwrap_or(&created).as_str().unwrap_or(&name));
        Ok(())
    }

    /// Makes the updating call, if the settings have changed.
    pub(super) async fn update_settings(&self, old: &Value) -> Result<(), Error> {
        let (old, mut new) = ((self.kind.settings)(old), (self.kind.settings)(&self.properties));
        if old == new {
            return Ok(());
        }
        for name in self.kind.sticky.split_whitespace() {
            if new[name].is_null() && !old[name].is_null() {
                new[name] = "".into();
            }
        }
        self.perform(self.kind.actions[2], new).await
    }

    /// Returns `true` if the stack keeps another instance with the same [`IDENTITY`].
    pub(super) fn is_shared(&self) -> Result<bool, Error> {
        let own = self.step.instance();
        let Some(identity) = own.attributes.get(IDENTITY) else { return Ok(false) };
        let all = self.context.stacks.store.resources(&self.context.stack)?;
        Ok(all.values().any(|other| {
            let is_kept = other.kind == self.kind.name && other.status != Status::DeleteInProgress;
            other.current.as_ref().filter(|_| is_kept).is_some_and(|current| {
                let is_own = other.name == self.step.name && current.made_by == own.made_by;
                !is_own && current.attributes.get(IDENTITY) == Some(identity)
            })
        }))
    }

    /// Returns `true` if the service's endpoint is not one of AWS's.
    pub(super) fn is_emulated(&self) -> bool {
        let endpoint = self.kind.api.service.endpoint_in(self.context.stacks, self.region());
        endpoint.is_ok_and(|endpoint| endpoint.is_emulator())
    }

    /// Warns if `value` names a function in the cluster's account, which `service` cannot reach.
    pub(super) fn warn_of_functions(&self, service: &str, value: &str) {
        if value.contains(&self.arn("lambda", "function:")) {
            self.warn(format!(
                "{service} runs outside the cluster and cannot invoke the cluster's functions."
            ));
        }
    }
}

/// The part of an ARN after the account. Anything else is returned unchanged.
pub(super) fn resource_of(arn: &str) -> &str {
    arn.strip_prefix("arn:").and_then(|rest| rest.splitn(5, ':').nth(4)).unwrap_or(arn)
}

/// A JSON document as a string, or null if it is not set.
pub(super) fn document(value: &Value) -> Value {
    match value {
        Value::Null | Value::String(_) => value.clone(),
        other => other.to_string().into(),
    }
}
