//! What a resource type is, and what it works with.

mod bucket_urls;
mod shape;
mod step;

use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use crate::Stacks;
use crate::template::{Secrets, UNKNOWN};
use turnpike_control::wire::Error;

pub(crate) use shape::Shape;
pub(crate) use step::{Context, Step};

/// A resource type. When a node dies in one of these functions, another runs it again from its
/// start: see [`Step::change`].
pub(crate) trait Handler: 'static {
    /// As in templates. With `*` at its end it is for all types that begin so and have no handler.
    const NAME: &str;
    /// In the notation of [`Shape`].
    const PROPERTIES: &str;
    /// What `Fn::GetAtt` can ask for, separated by blanks; `*` if only the resource itself knows.
    /// A `*` after some names allows any others.
    const ATTRIBUTES: &str = "";
    /// Whether other resources change its attributes, so that [`Handler::refresh`] must be called.
    const REFRESHES: bool = false;
    /// Whether its creation overwrites a setting, which its physical ID identifies. If a remaining
    /// resource has the same ID, the engine does not delete the setting.
    const IS_SETTING: bool = false;

    /// Refuses a resource before anything is made. Properties may be [`UNKNOWN`].
    fn check(_: &Stacks, _: &Declared<'_>) -> Result<(), Error> {
        Ok(())
    }

    /// Warnings that follow from the properties alone, each a whole sentence. Change sets show
    /// them too. Secret properties, and those that are not known yet, are [`UNKNOWN`].
    fn warnings(_: &Stacks, _: &Declared<'_>) -> Vec<String> {
        Vec::new()
    }

    /// Makes the resource, and fails if it exists. Calls [`Step::made`] as soon as there is something
    /// to delete, and not before.
    async fn create(step: &Step<'_>) -> Result<(), Error>;

    /// Changes it in place. After a failed update, any part of `old` may never have been applied.
    /// A new ID means that it has been replaced. The default is for types with nothing to change.
    async fn update(_: &Step<'_>, _old: &Value) -> Result<(), Error> {
        Ok(())
    }

    /// Deletes it, also if it is half made. The error that it is not there counts as success.
    async fn delete(step: &Step<'_>) -> Result<(), Error>;

    /// The properties that it has now, for drift: null for those that are not set, and without those
    /// that can't be told. `None` if it is not checked.
    async fn read(_: &Step<'_>) -> Result<Option<Value>, Error> {
        Ok(None)
    }

    /// Reads the attributes that other resources change, before the template uses them.
    async fn refresh(_: &Step<'_>) -> Result<(), Error> {
        Ok(())
    }
}

/// A resource of a template.
pub(crate) struct Declared<'a> {
    /// Its logical ID.
    pub(crate) name: &'a str,
    /// Its type.
    pub(crate) kind: &'a str,
    pub(crate) properties: &'a Value,
}

/// A boxed future of a handler.
pub(crate) type Work<'a, T = ()> = LocalBoxFuture<'a, Result<T, Error>>;

/// A [`Handler`] as a row of the table of types.
pub(crate) struct ResourceType {
    pub(crate) name: &'static str,
    pub(crate) properties: &'static str,
    pub(crate) attributes: &'static str,
    pub(crate) check: fn(&Stacks, &Declared<'_>) -> Result<(), Error>,
    pub(crate) warnings: fn(&Stacks, &Declared<'_>) -> Vec<String>,
    pub(crate) create: for<'a> fn(&'a Step<'a>) -> Work<'a>,
    pub(crate) update: for<'a> fn(&'a Step<'a>, &'a Value) -> Work<'a>,
    pub(crate) delete: for<'a> fn(&'a Step<'a>) -> Work<'a>,
    pub(crate) read: for<'a> fn(&'a Step<'a>) -> Work<'a, Option<Value>>,
    pub(crate) is_setting: bool,
    pub(crate) refreshes: bool,
    pub(crate) refresh: for<'a> fn(&'a Step<'a>) -> Work<'a>,
}

impl ResourceType {
    /// Returns [`Handler::warnings`]. The handler does not see secrets, so it cannot quote them.
    pub(crate) fn warnings_of(
        &self,
        stacks: &Stacks,
        declared: &Declared<'_>,
        secrets: &Secrets,
    ) -> Vec<String> {
        let properties = &secrets.replace(declared.properties, UNKNOWN);
        (self.warnings)(stacks, &Declared { properties, ..*declared })
    }
}

/// The row of a handler.
pub(crate) const fn row<H: Handler>() -> ResourceType {
    ResourceType {
        name: H::NAME,
        properties: H::PROPERTIES,
        attributes: H::ATTRIBUTES,
        check: H::check,
        warnings: H::warnings,
        create: |step| Box::pin(H::create(step)),
        update: |step, old| Box::pin(H::update(step, old)),
        delete: |step| Box::pin(H::delete(step)),
        read: |step| Box::pin(H::read(step)),
        is_setting: H::IS_SETTING,
        refreshes: H::REFRESHES,
        refresh: |step| Box::pin(H::refresh(step)),
    }
}
