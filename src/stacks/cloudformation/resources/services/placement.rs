//! Decides whether a resource is in the cluster, or outside it and managed by Cloud Control.
//!
//! The decision is made at creation and never changes. A resource is created outside only if the
//! node has a working Cloud Control endpoint and the resource
//! [can exist there](Local::fits_outside).

use std::marker::PhantomData;

use serde_json::Value;

use super::cloud_control::{self, Any};
use super::properties::refuse;
use crate::Stacks;
use crate::handler::{Declared, Handler, Shape, Step};
use turnpike_control::wire::Error;

/// The handler of a type's resources in the cluster. Its `PROPERTIES` are only validated: handlers
/// get the values without conversions, and must accept `"80"` for `80`.
pub(crate) trait Local: Handler {
    /// The properties in either place: those that replace a resource, and any others. They have no
    /// types, because a conversion would look like a change of an existing resource outside.
    const ANY_PROPERTIES: &str;
    /// The properties that the cluster rejects, in the notation of [`refuse`].
    const UNSUPPORTED: &str = "";

    /// Returns `true` if the resource names a network, or belongs to something outside the cluster.
    fn fits_outside(step: &Step<'_>) -> Result<bool, Error>;
}

/// The handler of a type's resources in either place.
pub(crate) struct Placed<H>(PhantomData<H>);

impl<H: Local> Handler for Placed<H> {
    const NAME: &str = H::NAME;
    const PROPERTIES: &str = H::ANY_PROPERTIES;
    const ATTRIBUTES: &str = H::ATTRIBUTES;
    const IS_SETTING: bool = H::IS_SETTING;

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        if cloud_control::is_configured(stacks) { Ok(()) } else { validate::<H>(stacks, declared) }
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let stacks = step.context.stacks;
        if cloud_control::is_configured(stacks)
            && H::fits_outside(step)?
            && cloud_control::obstacle(stacks, step.region(), &step.kind).await.is_none()
        {
            return Any::create(step).await;
        }
        validate::<H>(step.context.stacks, &step.declared())?;
        H::create(step).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        if cloud_control::manages(step) {
            return Any::update(step, old).await;
        }
        validate::<H>(step.context.stacks, &step.declared())?;
        H::update(step, old).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        if cloud_control::manages(step) { Any::delete(step).await } else { H::delete(step).await }
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        if cloud_control::manages(step) { Any::read(step).await } else { H::read(step).await }
    }

    const REFRESHES: bool = H::REFRESHES;

    async fn refresh(step: &Step<'_>) -> Result<(), Error> {
        if cloud_control::manages(step) { Ok(()) } else { H::refresh(step).await }
    }
}

fn validate<H: Local>(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
    let shape = Shape::parse(H::PROPERTIES).ok_or_else(Error::internal)?;
    shape.conform_resource(declared.properties, declared.name)?;
    refuse(declared, H::UNSUPPORTED)?;
    H::check(stacks, declared)
}
