//! Types outside the cluster that are created through their services' own operations.
//!
//! Each type is a [`Kind`], and one handler serves them all. Cloud Control creates a resource
//! instead if the service has no endpoint, or if the resource has a property that its `Kind` lacks.
//! That choice is made at creation and never changes.

mod cognito;
mod events;
mod firehose;
mod identity_pools;
mod kind;
mod kinesis;
mod kms;
mod messaging;
mod route53;
mod secrets;
mod ses;
mod states;

use std::sync::LazyLock;

use serde_json::Value;

use super::bridges;
use super::calls::{Wait, retag};
use super::cloud_control::{self, Any};
use super::properties::{name, parsed, pick, refusal};
use super::schedules::{self, LocalRule};
use crate::Stacks;
use crate::client::is_passing;
use crate::handler::{self, Declared, Handler, ResourceType, Shape, Step};
use crate::plan::changed;
use crate::template::{items, members};
use kind::{Fallback, Kind, NAME, Subject, pairs};
use turnpike_control::wire::{Error, if_found};

pub(crate) use secrets::secret_value;

const KINDS: &[&[Kind]] = &[
    cognito::KINDS,
    events::KINDS,
    firehose::KINDS,
    identity_pools::KINDS,
    kinesis::KINDS,
    kms::KINDS,
    messaging::KINDS,
    route53::KINDS,
    secrets::KINDS,
    ses::KINDS,
    states::KINDS,
];
/// The note of the [`Kind::immutable`] properties at creation.
const IMMUTABLE: &str = "#Immutable";

/// The rows accept any further properties and attributes, which Cloud Control may support.
static TYPES: LazyLock<Vec<ResourceType>> = LazyLock::new(|| {
    let row = |kind: &Kind| {
        let named = pairs(kind.returns).map(|(name, _)| name).filter(|name| *name != "Ref");
        ResourceType {
            name: kind.name,
            properties: format!("{} *", kind.properties.replace('}', " *}")).leak(),
            attributes: named.chain(["*"]).collect::<Vec<_>>().join(" ").leak(),
            ..handler::row::<Direct>()
        }
    };
    KINDS.iter().copied().flatten().map(row).collect()
});

/// The rows of these types.
pub(crate) fn types() -> &'static [ResourceType] {
    &TYPES
}

fn kind_of(name: &str) -> Result<&'static Kind, Error> {
    KINDS.iter().copied().flatten().find(|kind| kind.name == name).ok_or_else(Error::internal)
}

/// Describes the first property that the type's own operations cannot set, if there is one.
fn unsupported(kind: &Kind, properties: &Value) -> Option<String> {
    let why = Shape::parse(kind.properties)?.conform(properties, "#").err()?;
    Some(format!("Turnpike does not support one of its properties ({why})"))
}

/// Returns why Cloud Control has to create a resource, or `None` if its own service does.
fn detour(stacks: &Stacks, declared: &Declared<'_>) -> Result<Option<String>, Error> {
    let kind = kind_of(declared.kind)?;
    let why = match kind.api.service.endpoint(stacks) {
        Ok(_) => unsupported(kind, declared.properties),
        Err(why) => Some(why).filter(|_| kind.fallback != Fallback::Skip),
    };
    let has_detour =
        kind.fallback == Fallback::CloudControl && cloud_control::is_configured(stacks);
    match why {
        Some(why) if !has_detour => Err(refusal(declared, &why)),
        why => Ok(why),
    }
}

struct Direct;

impl Handler for Direct {
    const NAME: &str = "";
    const PROPERTIES: &str = "";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        if schedules::is_local_rule(stacks, declared) {
            return LocalRule::check(stacks, declared);
        }
        detour(stacks, declared).map(drop)
    }

    fn warnings(stacks: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        let is_skipped = |kind: &Kind| {
            kind.fallback == Fallback::Skip && kind.api.service.endpoint(stacks).is_err()
        };
        let warning = kind_of(declared.kind).is_ok_and(is_skipped).then_some(route53::NO_ENDPOINT);
        warning.into_iter().map(str::to_owned).collect()
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        if schedules::is_local_rule(step.context.stacks, &step.declared()) {
            return Box::pin(LocalRule::create(step)).await;
        }
        if let Some(why) = detour(step.context.stacks, &step.declared())? {
            let it = Subject { step, kind: kind_of(&step.kind)? };
            it.warn_of_functions("The resource's service", &step.properties.to_string());
            return Box::pin(Any::create(step)).await.map_err(|error| {
                if is_passing(&error) {
                    return error;
                }
                let (status, code, message) = error.parts();
                let message = format!("{message} Cloud Control was used because {why}.");
                Error::Told { status, code, message }
            });
        }
        let it = Subject { step, kind: kind_of(&step.kind)? };
        pass_roles(step, &step.properties)?;
        step.set(NAME, name(step, it.kind.naming.0, it.kind.naming.1));
        step.set(IMMUTABLE, pick(&step.properties, it.kind.immutable));
        (it.kind.create)(&it).await?;
        finish(&it, &Value::Null).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        if cloud_control::manages(step) {
            return Box::pin(Any::update(step, old)).await;
        } else if schedules::manages(step) {
            return Box::pin(LocalRule::update(step, old)).await;
        }
        let it = Subject { step, kind: kind_of(&step.kind)? };
        let (before, now) = (step.attribute(IMMUTABLE), pick(&step.properties, it.kind.immutable));
        let immutable = changed(&before, &now).first().map(|name| format!("{name} cannot change"));
        let is_skipped = it.kind.api.service.endpoint(step.context.stacks).is_err();
        let lacking = unsupported(it.kind, &step.properties).filter(|_| !is_skipped);
        if let Some(why) = immutable.or(lacking) {
            return Err(Error::validation(format!(
                "Resource {} cannot be updated: {why}. Undo the change, or declare a new resource \
                 with another logical ID.",
                step.name
            )));
        }
        pass_roles(step, &step.properties)?;
        if !it.kind.status.is_empty() {
            // `settle` would wait for a missing resource to appear.
            it.describe().await?;
            Box::pin(it.settle()).await?;
        }
        let id = step.id();
        (it.kind.update)(&it, old).await?;
        if step.id() == id {
            return finish(&it, old).await;
        }
        // A new ID means that the update has replaced the resource. The stack does not record the
        // replacement if this step fails, so the step must delete it.
        let result = Box::pin(finish(&it, &Value::Null)).await;
        if result.as_ref().is_err_and(|error| !is_passing(error))
            && let Err(error) = Box::pin(Self::delete(step)).await
            && is_passing(&error)
        {
            return Err(error);
        }
        result
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        if cloud_control::manages(step) {
            return Box::pin(Any::delete(step)).await;
        } else if schedules::manages(step) {
            return Box::pin(LocalRule::delete(step)).await;
        }
        bridges::close(step).await?;
        let (it, mut wait) = (Subject { step, kind: kind_of(&step.kind)? }, Wait::new());
        if it.is_shared()? {
            return Ok(());
        }
        (it.kind.delete)(&it).await?;
        // The name is in use until the resource is gone.
        while it.kind.lingers
            && let Some(found) = if_found(it.describe().await)?
        {
            if found[it.kind.status] == "DELETING_FAILED" {
                return Err(Error::conflict("The resource's status is DELETING_FAILED."));
            }
            wait.pause(step).await?;
        }
        Ok(())
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        if cloud_control::manages(step) {
            return Box::pin(Any::read(step)).await;
        }
        let it = Subject { step, kind: kind_of(&step.kind)? };
        if it.kind.actions[1].is_empty() || schedules::manages(step) {
            return Ok(None);
        }
        let found = it.describe().await?;
        let actual = |(name, member): (&'static str, &str)| match &found[member] {
            Value::String(text) if step.properties[name].is_object() => {
                (name, parsed(text, &step.properties[name]))
            }
            other => (name, other.clone()),
        };
        Ok(Some(pairs(it.kind.drift).map(actual).collect()))
    }
}

/// Waits for a creation or an update, takes the attributes, and sets tags and further settings.
async fn finish(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let found = Box::pin(it.settle()).await?;
    for (name, member) in pairs(it.kind.returns) {
        match (name, &found[member]) {
            (_, Value::Null) => {}
            ("Ref", Value::String(id)) => it.made(id.as_str()),
            (_, value) => it.set(name, value.clone()),
        }
    }
    if let Some(tagging) = it.kind.tagging {
        retag(it, old, |tags| (tagging.set)(it, tags), |keys| (tagging.unset)(it, keys)).await?;
    }
    (it.kind.configure)(it, old).await
}

/// Requires `iam:PassRole` for each role that the properties give to the service.
fn pass_roles(step: &Step<'_>, value: &Value) -> Result<(), Error> {
    members(value).try_for_each(|(name, member)| match member {
        // Documents only mention roles.
        _ if ["Definition", "Policy", "Pattern"].iter().any(|it| name.contains(it)) => Ok(()),
        Value::String(arn)
            if ["RoleArn", "RoleARN", "CallerArn"].iter().any(|it| name.ends_with(it)) =>
        {
            step.context.client.pass_role(arn, &step.kind)
        }
        other => items(other).iter().try_for_each(|item| pass_roles(step, item)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_names_only_its_own_properties() {
        for kind in KINDS.iter().copied().flatten() {
            let shape = Shape::parse(kind.properties).expect(kind.name);
            for (name, _) in [kind.initial, kind.immutable, kind.drift].into_iter().flat_map(pairs)
            {
                assert!(shape.of(name).is_some(), "{} has no {name}", kind.name);
            }
            assert_eq!(shape.of("Tags").is_some(), kind.tagging.is_some(), "{}", kind.name);
        }
    }
}
