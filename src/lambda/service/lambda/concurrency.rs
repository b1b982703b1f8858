//! How many calls of a function may run at once: PutFunctionConcurrency, GetFunctionConcurrency,
//! DeleteFunctionConcurrency. Each node counts its own.

use super::Target;
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::function::LATEST;

impl Target<'_> {
    /// Zero stops the function: every invocation is throttled.
    pub(super) async fn put_function_concurrency(&self, text: &str) -> Result<Answer, Error> {
        let reserved = self.body.integer("ReservedConcurrentExecutions")?.unwrap_or_default();
        let reserved = u32::try_from(reserved).unwrap_or(u32::MAX);
        self.reserve(text, Some(reserved)).await?;
        Ok(Answer::json(200, Members::new().set("ReservedConcurrentExecutions", reserved)))
    }

    /// Lets the function share what no other has reserved.
    pub(super) async fn delete_function_concurrency(&self, text: &str) -> Result<Answer, Error> {
        self.reserve(text, None).await?;
        Ok(Answer::empty(204))
    }

    /// The answer is empty if nothing is reserved.
    pub(super) fn get_function_concurrency(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read_unqualified(text)?;
        let found = self.stored(&name)?;
        Ok(Answer::json(
            200,
            Members::new().some("ReservedConcurrentExecutions", found.value.reserved),
        ))
    }

    async fn reserve(&self, text: &str, reserved: Option<u32>) -> Result<(), Error> {
        let name = self.read_unqualified(text)?;
        let found =
            self.control.catalog.read(|documents| self.find_as(documents, &name, Some(LATEST)))?;
        let mut function = found.value.clone();
        function.reserved = reserved;
        self.commit(Edit::new().update(&keys::function(&name), &found, &function)).await
    }
}
