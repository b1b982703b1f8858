//! Permissions boundaries of users and roles.

use super::Target;
use super::entities::{Bounded, Entity};
use super::errors;
use turnpike_catalog::{Documents, Edit};
use turnpike_control::wire::Error;
use turnpike_control::wire::query::Output;

impl Target<'_> {
    pub(super) async fn put_boundary<E: Bounded>(&self) -> Output {
        self.set_boundary::<E>(Some(self.text("PermissionsBoundary"))).await
    }

    pub(super) async fn delete_boundary<E: Bounded>(&self) -> Output {
        self.set_boundary::<E>(None).await
    }

    async fn set_boundary<E: Bounded>(&self, arn: Option<&str>) -> Output {
        self.change_alone(|documents| {
            let found = E::named(self, documents)?;
            let mut entity = found.value.clone();
            *entity.boundary_mut() = arn.map(str::to_owned);
            let edit = Edit::new().update(&<E as Entity>::key(entity.name()), &found, &entity);
            Ok(edit.and(self.check_boundary(documents, arn)?))
        })
        .await
    }

    /// A boundary must be there, and stay while it is set.
    pub(super) fn check_boundary(
        &self,
        documents: &Documents<'_>,
        arn: Option<&str>,
    ) -> Result<Edit, Error> {
        let Some(arn) = arn else { return Ok(Edit::new()) };
        self.require_policy(documents, arn)?.ok_or_else(|| {
            errors::missing(format!("Scope ARN: {arn} does not exist or is not attachable."))
        })
    }
}
