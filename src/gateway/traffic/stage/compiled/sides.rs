//! The two deployments of a stage of V2, decoded only when they have to be compiled.

use std::cell::OnceCell;

use crate::stage::canary::Side;
use turnpike_catalog::{EncodedDocument, Error};
use turnpike_model::service::{DeployedApi, ServiceDeployment};

/// The deployments of a stage.
pub(in crate::stage) struct Sides<'a> {
    encoded: [Option<&'a EncodedDocument<DeployedApi>>; 2],
    decoded: [OnceCell<DeployedApi>; 2],
}

impl<'a> Sides<'a> {
    /// The sides of a service are decoded at once. Each gets the protection of the other.
    pub(in crate::stage) fn new(
        base: &'a EncodedDocument<DeployedApi>,
        canary: Option<&'a EncodedDocument<DeployedApi>>,
        is_service: bool,
    ) -> Result<Self, Error> {
        let mut sides = Self { encoded: [Some(base), canary], decoded: Default::default() };
        let Some(canary) = canary.filter(|_| is_service) else { return Ok(sides) };
        let both = [base.read()?, canary.read()?];
        let restricted = [0, 1].map(|at| {
            let (own, other) = both[at].service.as_ref().zip(both[1 - at].service.as_ref())?;
            // No rollout starts with sides that cannot be reconciled.
            let service = own.restricted_by(other, at == 1).ok()?;
            Some(ServiceDeployment { service, api: both[at].snapshot.api.clone() }.into())
        });
        for ((cell, restricted), own) in sides.decoded.iter_mut().zip(restricted).zip(both) {
            *cell = restricted.unwrap_or(own).into();
        }
        Ok(sides)
    }

    /// The deployment that serves a side. A stage without a canary has the base on both.
    pub(in crate::stage) fn get(&self, side: Side) -> Result<&DeployedApi, Error> {
        let at = usize::from(side == Side::Canary && self.encoded[1].is_some());
        if let (None, Some(encoded)) = (self.decoded[at].get(), self.encoded[at]) {
            let _ = self.decoded[at].set(encoded.read()?);
        }
        Ok(self.decoded[at].get().expect("the side has a document"))
    }
}
