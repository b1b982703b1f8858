//! Finds portals by name or ID.

use anyhow::Context;
use clap::Args;
use serde_json::Value;

use crate::items::choose;
use crate::remote::Remote;
use turnpike_import::all;

/// The portal that a command is about.
#[derive(Args)]
pub(super) struct Portal {
    /// Portal ID, or portal name if it is unique.
    #[arg(value_name = "PORTAL")]
    pub(super) portal: String,
}

impl Portal {
    /// The portal's ID, or `None` if no portal has this name or ID.
    pub(super) async fn find(&self, remote: &Remote) -> anyhow::Result<Option<String>> {
        let portals = portals(remote).await?;
        choose("portal", &portals, ["/portalId", "/portalContent/displayName"], &self.portal)
    }

    /// The ID of a portal that must exist.
    pub(super) async fn id(&self, remote: &Remote) -> anyhow::Result<String> {
        self.find(remote).await?.with_context(|| {
            format!("no portal has the ID or name {}; see `turnpike portal list`", self.portal)
        })
    }

    /// The portal's path in the admin API.
    pub(super) async fn path(&self, remote: &Remote) -> anyhow::Result<String> {
        Ok(format!("/_turnpike/portals/{}", self.id(remote).await?))
    }
}

/// All portals.
pub(super) async fn portals(remote: &Remote) -> anyhow::Result<Vec<Value>> {
    all(remote, "/v2/portals?", "items").await
}
