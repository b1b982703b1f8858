//! Dynamic references: values in the Parameter Store and in Secrets Manager.
//!
//! Most are resolved when a definition is prepared. Those that depend on the stack's own resources
//! are resolved when the resource that has them is applied.

use crate::client::Client;
use crate::plan::{Action, Change};
use crate::stack::Stack;
use crate::template::{Lookup, format_error};
use crate::{Stacks, secret_value};
use turnpike_control::wire::{Error, if_found};

/// Maximum number of imports and dynamic references of a template.
pub(crate) const MAX_LOOKUPS: usize = 500;
/// The action that errors name if the reference itself is secret.
pub(crate) const LOOKUP: &str = "An import or dynamic reference";
const SECRET: &str = "secretsmanager:";

/// Resolves the references of one stack, with the permissions of `client`.
pub(crate) struct Resolver<'a> {
    pub(crate) stacks: &'a Stacks,
    pub(crate) stack: &'a Stack,
    pub(crate) client: &'a Client<'a>,
}

impl Resolver<'_> {
    /// The value of a reference without `{{resolve:` and `}}`.
    pub(crate) async fn value(&self, reference: &str) -> Result<String, Error> {
        match reference.split_once(':') {
            Some((service @ ("ssm" | "ssm-secure"), name)) => {
                self.client.parameter(name, service != "ssm").await
            }
            Some(("secretsmanager", secret)) => {
                secret_value(self.stacks, (self.stack, self.client), secret).await
            }
            _ => Err(format_error(format!(
                "{{{{resolve:{reference}}}}} cannot be resolved: Turnpike supports only ssm, \
                 ssm-secure and secretsmanager."
            ))),
        }
    }

    /// The same, but `None` for a missing secret, which a nested stack may still create.
    pub(crate) async fn early_value(&self, reference: &str) -> Result<Option<String>, Error> {
        let value = self.value(reference).await;
        if reference.starts_with(SECRET) { if_found(value) } else { value.map(Some) }
    }
}

/// Returns `true` if these changes may give the lookup another value than it has now.
pub(crate) fn is_premature(lookup: &Lookup, changes: &[Change]) -> bool {
    let sets_secret = |change: &Change| {
        change.resource_type == "AWS::SecretsManager::Secret" && change.action != Action::Remove
    };
    matches!(lookup, Lookup::Reference(reference) if reference.starts_with(SECRET))
        && changes.iter().any(sets_secret)
}
