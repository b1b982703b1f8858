//! Serves calls on a fork of the catalog, so that they are validated as usual and change nothing.

use std::sync::Arc;

use actix_web::web::Payload;
use futures_util::future::LocalBoxFuture;

use crate::wire::{Answer, Call, Error};
use crate::{Control, Effect, Operation, Service};
use turnpike_audit::Audit;
use turnpike_catalog::Catalog;

/// The services whose changes are only documents and blobs, by the names in their signatures.
const SERVICES: [&str; 4] = ["apigateway", "iam", "lambda", "wafv2"];

/// Whether an operation on a fork has no effect outside the fork.
fn stays_in_fork(service: &Service, operation: &Operation) -> bool {
    match operation.effect {
        Effect::Read => true,
        Effect::Write => SERVICES.contains(&service.signature.name) && !operation.acts_on_nodes,
        Effect::Data => false,
    }
}

impl Control {
    /// The control plane for a fork. It authenticates with the real identities, and audits nothing.
    #[must_use]
    pub fn on_fork(&self, fork: &Catalog) -> Self {
        Self { catalog: fork.clone(), audit: Audit::new(fork.clone(), 0), ..self.clone() }
    }

    /// Serves a call to a service on a fork. The caller has its real permissions.
    pub fn rehearse<'a>(
        &'a self,
        fork: &'a Catalog,
        head: Call,
        mut payload: Payload,
    ) -> LocalBoxFuture<'a, Answer> {
        Box::pin(async move {
            let arrival = self.for_arrival();
            let result = async {
                let call = Call { body: self.body(&head, &mut payload).await?, ..head.clone() };
                let service = self.service_of(&call)?;
                let operation = service.route(&call)?.operation;
                if !stays_in_fork(service, operation) {
                    let name = operation.name;
                    return Err(Error::bad_request(format!("{name} cannot be part of a dry run.")));
                }
                self.catch_up(&call).await?;
                let caller = Arc::new(arrival.authenticate(&call)?);
                let iam = self.iam.with_catalog(fork.clone(), &self.settings.region);
                Self { iam, ..self.on_fork(fork) }.context(&call, caller)?.run().await
            };
            result.await.unwrap_or_else(|error| self.reject(&head, &error))
        })
    }
}
