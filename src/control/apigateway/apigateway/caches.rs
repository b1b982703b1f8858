//! Caches: FlushStageAuthorizersCache, FlushStageCache, for stages of REST APIs and HTTP APIs.
//!
//! A flush is a fact of the catalog: a counter in a document beside the stage. Whatever a node has
//! cached for the stage under another count is void, so the flush holds on every node, also on one
//! that is away just now; and as the stage's own document stays as it is, no node compiles the
//! stage anew.

use super::{Target, kinds};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Answer, Error};
use turnpike_model::http::Protocol;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::Flushes;

impl Target<'_> {
    /// Forgets what Lambda authorizers have said; cached responses stay.
    pub(crate) async fn flush_stage_authorizers_cache(
        &self,
        api: &ApiId,
        stage: &StageName,
    ) -> Result<Answer, Error> {
        self.flush(api, stage, |flushes| flushes.authorizers += 1).await
    }

    /// Forgets the cached responses; what authorizers have said stays.
    pub(super) async fn flush_stage_cache(
        &self,
        api: &ApiId,
        stage: &StageName,
    ) -> Result<Answer, Error> {
        self.flush(api, stage, |flushes| flushes.answers += 1).await
    }

    async fn flush(
        &self,
        api: &ApiId,
        stage: &StageName,
        count: fn(&mut Flushes),
    ) -> Result<Answer, Error> {
        let (found, key, edit) = self.read(|documents| {
            let key = if kinds::protocol(documents, api)? == Some(Protocol::Http) {
                keys::api_flushes(api, stage)
            } else {
                self.find_stage(documents, api, stage)?;
                keys::flushes(api, stage)
            };
            let edit = kinds::require_stage(documents, api, stage, Edit::new())
                .ok_or_else(|| Error::not_found("Invalid stage identifier specified"))?;
            Ok((documents.get(&key)?, key, edit))
        })?;
        let mut flushes = found.as_ref().map(|found| found.value).unwrap_or_default();
        count(&mut flushes);
        let edit = edit.upsert(&key, found.as_ref(), &flushes);
        self.publish(edit).await?;
        Ok(Answer::empty(202))
    }
}
