//! Serves calls on a fork of the catalog, so that they are validated as usual and change nothing.

use std::sync::Arc;

use actix_web::web::Payload;
use futures_util::future::LocalBoxFuture;

use crate::Control;
use crate::wire::{Answer, Call, Error};
use turnpike_audit::Audit;
use turnpike_catalog::Catalog;

/// The services whose changes are only documents and blobs, by the names in their signatures.
const SERVICES: [&str; 4] = ["apigateway", "iam", "lambda", "wafv2"];
/// The starts of the operations that only read, and of those that only change documents. Others,
/// such as invocations, would have real effects.
const READS: [&str; 3] = ["Describe", "Get", "List"];
const WRITES: [&str; 17] = [
    "Add",
    "Associate",
    "Attach",
    "Create",
    "Delete",
    "Detach",
    "Disassociate",
    "Generate",
    "Import",
    "Publish",
    "Put",
    "Reimport",
    "Remove",
    "Set",
    "Tag",
    "Untag",
    "Update",
];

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
            let result = async {
                let call = Call { body: self.body(&head, &mut payload).await?, ..head.clone() };
                let service = self.service_of(&call)?;
                let name = service.route(&call)?.operation.name;
                let starts = |verbs: &[&str]| verbs.iter().any(|verb| name.starts_with(verb));
                // UpdateUsage recalls real leases, and STS would issue real credentials.
                let is_write = SERVICES.contains(&service.signature.name) && starts(&WRITES);
                if !(is_write || starts(&READS))
                    || name == "UpdateUsage"
                    || service.signature.name == "sts"
                {
                    return Err(Error::bad_request(format!("{name} cannot be part of a dry run.")));
                }
                self.catch_up(&call).await?;
                let caller = Arc::new(self.authenticate(&call)?);
                let iam = self.iam.with_catalog(fork.clone(), &self.settings.region);
                Self { iam, ..self.on_fork(fork) }.context(&call, caller)?.run().await
            };
            result.await.unwrap_or_else(|error| self.reject(&head, &error))
        })
    }
}
