//! Validates bodies with models without keeping other requests waiting.

use std::sync::Arc;

use bytes::Bytes;

use super::offload;
use super::state::Context;
use crate::message::Refusal;
use turnpike_mapping::brief;
use turnpike_mapping::document::Document;
use turnpike_mapping::schema::Schema;

/// Returns what is wrong with a body, and the parsed body if that was quick to find. Otherwise it is
/// validated on another thread, and its parsed form may be too large to keep.
pub(super) async fn validate(
    model: &Arc<Schema>,
    body: &Bytes,
    context: &Context,
) -> Result<(Vec<String>, Option<Document>), Refusal> {
    if !offload::is_long(body)
        && let Some(checked) = brief::attempt(|| check(model, body))
    {
        return Ok(checked);
    }
    let (model, length, body) = (Arc::clone(model), body.len(), body.clone());
    let problems = Box::pin(offload::parse(context, length, move || check(&model, &body).0));
    Ok((problems.await?, None))
}

fn check(model: &Schema, body: &[u8]) -> (Vec<String>, Option<Document>) {
    let document = Document::read(body);
    (model.problems_of(document.as_ref().map_err(|error| *error)), document.ok())
}
