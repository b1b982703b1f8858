//! Evaluates a resource, and resolves the dynamic references that had to wait for other resources.

use super::phase::Phase;
use crate::plan::Wanted;
use crate::references::{LOOKUP, MAX_LOOKUPS, Resolver};
use crate::template::{Lookup, Scope, Secrets, format_error};
use turnpike_catalog::Edit;
use turnpike_control::wire::Error;

impl Phase<'_> {
    /// Evaluates a resource whose dependencies are in the scope.
    pub(super) async fn wanted(&self, scope: &Scope<'_>, name: &str) -> Result<Wanted, Error> {
        let evaluate = || self.meter.run(|| Wanted::of(&self.definition, scope, name));
        let wanted = evaluate();
        let lookups = scope.wanted.take();
        if wanted.is_err() || lookups.is_empty() {
            return wanted;
        }
        Box::pin(self.resolve(scope, lookups.into_iter().collect())).await?;
        let wanted = evaluate();
        scope.wanted.take();
        wanted
    }

    /// Adds the values to the stored definition before any resource gets them. A node that takes
    /// over, and a later rollback, then use the same values.
    async fn resolve(&self, scope: &Scope<'_>, lookups: Vec<(Lookup, bool)>) -> Result<(), Error> {
        let _turn = self.resolving.lock().await;
        let (stacks, stack) = (self.context.stacks, &self.context.stack);
        let resolver = Resolver { stacks, stack, client: &self.context.client };
        let mut definition = self.store.definition(stack)?;
        let known = definition.found.len();
        for (lookup, is_secret) in lookups {
            let Lookup::Reference(reference) = &lookup else { continue };
            if definition.found.iter().any(|(found, _)| *found == lookup) {
                continue;
            } else if definition.found.len() >= MAX_LOOKUPS {
                return Err(format_error(format!(
                    "the template has more than {MAX_LOOKUPS} imports and dynamic references."
                )));
            }
            let value = Secrets::Whole(is_secret).withhold(LOOKUP, resolver.value(reference).await);
            definition.found.push((lookup, value?));
        }
        if definition.found.len() > known {
            let key = stack.definitions().key(&definition.id);
            self.context.commit(Edit::new().put(&key, &self.store.seal(&definition))).await?;
        }
        scope.found.borrow_mut().extend(definition.found);
        Ok(())
    }
}
