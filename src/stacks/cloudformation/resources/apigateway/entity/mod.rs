//! What the types of both versions of API Gateway share. A type is a [`Kind`], which says as data
//! how properties become calls, and an [`Entity`], which has the steps that differ from the usual.

mod calls;
mod kind;
mod later_changes;
mod merge;
mod names;
mod patch;

use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use turnpike_control::auto_deploy;
use turnpike_control::wire::{Error, ErrorKind, if_found};
use turnpike_model::id::ApiId;

pub(crate) use calls::{call_once, document, find, is_undone, path_of};
pub(crate) use kind::{Key, Kind, Update};
pub(crate) use later_changes::{leave_later_changes, update_stage};
pub(crate) use merge::Merge;
pub(crate) use names::{only, take};
pub(crate) use patch::Patch;

/// Errors that end once another resource is created or deleted. Templates name stages and models
/// without `DependsOn`, which works at AWS because its steps take seconds.
const TOO_EARLY: [ErrorKind; 3] =
    [ErrorKind::NotFound, ErrorKind::MissingReference, ErrorKind::InUse];
/// The pauses after such errors, in milliseconds.
const PAUSES: [u64; 8] = [25, 50, 100, 200, 400, 800, 1400, 2000];

/// A [`Handler`] whose steps are those of its [`Kind`], unless it has its own.
pub(crate) trait Entity: 'static {
    const KIND: &Kind;
    /// See [`Handler::IS_SETTING`].
    const OVERWRITES: bool = false;

    fn make(step: &Step<'_>) -> impl Future<Output = Result<(), Error>> {
        Self::KIND.create(step)
    }

    fn change(step: &Step<'_>, old: &Value) -> impl Future<Output = Result<(), Error>> {
        Self::KIND.update(step, old)
    }

    fn remove(step: &Step<'_>) -> impl Future<Output = Result<(), Error>> {
        Self::KIND.delete(step)
    }

    /// What API Gateway shows of it.
    fn get(step: &Step<'_>) -> impl Future<Output = Result<Value, Error>> {
        Self::KIND.get(step)
    }
}

/// The row of a type that is only a [`Kind`], without steps of its own.
macro_rules! usual {
    ($kind:expr) => {{
        struct Usual;
        impl Entity for Usual {
            const KIND: &Kind = &$kind;
        }
        row::<Usual>()
    }};
}
pub(crate) use usual;

impl<E: Entity> Handler for E {
    const NAME: &str = E::KIND.name;
    const PROPERTIES: &str = E::KIND.properties;
    const ATTRIBUTES: &str = E::KIND.attributes;
    const IS_SETTING: bool = E::OVERWRITES;

    fn check(_: &Stacks, Declared { name, properties, .. }: &Declared<'_>) -> Result<(), Error> {
        match properties["Body"].is_null() || properties["BodyS3Location"].is_null() {
            true => Ok(()),
            false => {
                Err(Error::validation(format!("{name} cannot have both Body and BodyS3Location.")))
            }
        }
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        in_turn(E::KIND, step, &|| Box::pin(E::make(step))).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        in_turn(E::KIND, step, &|| Box::pin(E::change(step, old))).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        let remove = async || if_found(E::remove(step).await).map(drop);
        in_turn(E::KIND, step, &|| Box::pin(remove())).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        Ok(Some(E::KIND.actual(&step.properties, E::get(step).await?)))
    }
}

/// Runs a step when it is its turn, and again while it comes [`TOO_EARLY`].
async fn in_turn<'a>(
    kind: &Kind,
    step: &Step<'_>,
    run: &dyn Fn() -> LocalBoxFuture<'a, Result<(), Error>>,
) -> Result<(), Error> {
    let mut pauses = PAUSES.into_iter();
    loop {
        let result = match step.text(kind.turns) {
            "" => run().await,
            name => alone(step.context.stacks, name, run()).await,
        };
        let Err(error) = result else { return Ok(()) };
        let pause = pauses.next().filter(|_| TOO_EARLY.contains(&error.kind())).ok_or(error)?;
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
}

/// Runs a step in a turn of its own. If it has changed an API that deploys by itself it queues again,
/// so that one deployment has the changes of all who were waiting.
async fn alone(
    stacks: &Stacks,
    name: &str,
    run: LocalBoxFuture<'_, Result<(), Error>>,
) -> Result<(), Error> {
    let index = || stacks.store.catalog.read(|documents| documents.index());
    let turn = stacks.turns.take(name).await;
    let (result, is_owed) = auto_deploy::defer(run).await;
    let changed = index();
    drop(turn);
    if is_owed {
        let mut deployed = stacks.turns.take(name).await;
        if *deployed < changed {
            let now = index();
            (stacks.deploy)(&stacks.control, ApiId::new(name)).await?;
            *deployed = now;
        }
    }
    result
}
