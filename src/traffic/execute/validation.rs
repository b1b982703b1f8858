//! Validates bodies with models without keeping other requests waiting.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::message::Refusal;
use turnpike_mapping::document::{Document, Unread};
use turnpike_mapping::schema::Schema;

/// Length of a body from which on its validation may take long, in bytes.
const LONG: usize = 64 * 1024;
/// Maximum number of long bodies that a worker validates at once; others wait. Each takes a thread,
/// and the worker needs some of its threads for other things, such as looking up hosts.
const MAX_AT_ONCE: usize = 2;

/// Maximum time that a long body waits for those before it.
const MAX_WAIT: Duration = Duration::from_secs(10);

/// Validates the bodies that a worker receives: long ones in other threads.
pub(super) struct Validator {
    free: Arc<Semaphore>,
}

/// A body with what is wrong with it.
pub(super) struct Validated {
    pub(super) document: Result<Document, Unread>,
    /// Empty if the body fits its model.
    pub(super) problems: Vec<String>,
}

impl Validated {
    fn new(model: &Schema, body: &[u8]) -> Self {
        let document = Document::read(body);
        let problems = model.problems_of(document.as_ref().map_err(|error| *error));
        Self { document, problems }
    }
}

impl Validator {
    /// A validator with nothing to do.
    pub(super) fn new() -> Self {
        Self { free: Arc::new(Semaphore::new(MAX_AT_ONCE)) }
    }

    /// Parses a body and validates it with its model.
    pub(super) async fn validate(
        &self,
        model: &Arc<Schema>,
        body: &Bytes,
    ) -> Result<Validated, Refusal> {
        if body.len() < LONG {
            return Ok(Validated::new(model, body));
        }
        let free = timeout(MAX_WAIT, Arc::clone(&self.free).acquire_owned()).await;
        let free = free.map_err(|_| {
            Refusal::busy("timed out while waiting for other large bodies to be validated")
        })?;
        let permit = free.map_err(Refusal::configuration)?;
        let (model, body) = (Arc::clone(model), body.clone());
        let validating = spawn_blocking(move || {
            let validated = Validated::new(&model, &body);
            // Only now, even if the caller has gone away: the thread was busy until here.
            drop(permit);
            validated
        });
        validating.await.map_err(Refusal::configuration)
    }

    /// Says what is wrong with a body that was parsed already.
    pub(super) async fn problems(
        &self,
        model: &Arc<Schema>,
        body: &Bytes,
        document: Result<&Document, Unread>,
    ) -> Result<Vec<String>, Refusal> {
        if body.len() < LONG || document.is_err() {
            return Ok(model.problems_of(document));
        }
        // Documents can't go to other threads, and parsing again is little of the work.
        Ok(self.validate(model, body).await?.problems)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    fn model() -> Arc<Schema> {
        let text = |_: &str| Some(r#"{"items": {"type": "integer"}}"#.to_owned());
        Arc::new(Schema::compile("A", &text).expect("a model"))
    }

    /// An array of this length, in bytes.
    fn body(length: usize) -> Bytes {
        Bytes::from(format!("[{}\"x\"]", " ".repeat(length - 5)))
    }

    #[tokio::test]
    async fn the_thread_is_free_while_a_long_body_is_validated() {
        let (validator, model) = (Validator::new(), model());
        let validate = |length| {
            let (validator, model) = (&validator, &model);
            async move {
                let body = body(length);
                let validated = validator.validate(model, &body).await.expect("a result");
                let document = validated.document.as_ref().map_err(|error| *error);
                let again = validator.problems(model, &body, document).await.expect("a result");
                assert_eq!(validated.problems, again);
                validated.problems.len()
            }
        };
        assert_eq!(validate(LONG - 1).now_or_never(), Some(1), "a short body never waits");
        assert_eq!(validate(LONG).now_or_never(), None);
        assert_eq!(validate(LONG).await, 1);
    }

    #[tokio::test]
    async fn few_long_bodies_are_validated_at_once() {
        let (validator, model, body) = (Validator::new(), model(), body(LONG));
        let busy = Arc::clone(&validator.free).acquire_many_owned(MAX_AT_ONCE as u32).await;
        let mut waiting = Box::pin(validator.validate(&model, &body));
        assert!((&mut waiting).now_or_never().is_none());
        assert_eq!(validator.free.available_permits(), 0);
        drop(busy);
        assert_eq!(waiting.await.expect("a result").problems.len(), 1);
        assert_eq!(validator.free.available_permits(), MAX_AT_ONCE);
    }
}
