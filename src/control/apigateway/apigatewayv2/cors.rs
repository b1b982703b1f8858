//! DeleteCorsConfiguration.

use super::changes::not_for;
use super::{Target, find_api};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Answer, Error};
use turnpike_model::http::{Api, Protocol};
use turnpike_model::id::ApiId;

impl Target<'_> {
    /// The only way to remove the configuration; an HTTP API without one is no error.
    pub(super) async fn delete_cors_configuration(&self, api: &ApiId) -> Result<Answer, Error> {
        let found = self.read(|documents| find_api(documents, api))?;
        if found.value.protocol == Protocol::WebSocket {
            return Err(not_for("corsConfiguration", Protocol::WebSocket));
        }
        if found.value.cors.is_some() {
            let changed = Api { cors: None, ..found.value.clone() };
            self.change(api, Edit::new().update(&keys::api(api), &found, &changed)).await?;
        }
        Ok(Answer::empty(204))
    }
}
