//! The commands for a portal's site: `list`, `add-stage`, `publish`, `preview` and `disable`.

use anyhow::bail;
use clap::Args;
use serde_json::{Value, json};

use super::api::{Portal, portals};
use crate::items::require_stage;
use crate::items::table;
use crate::output::{self, Outcome, Progress};
use crate::remote::{Remote, encoded};
use turnpike_import::apis::find_any;
use turnpike_model::json::text;
use turnpike_model::portal::new_portal;

/// The arguments of `publish`.
#[derive(Args)]
pub(super) struct Publish {
    #[command(flatten)]
    portal: Portal,
    /// API to add first: its ID, or its name if it is unique.
    #[arg(long, requires = "stage")]
    api: Option<String>,
    /// Stage of that API.
    #[arg(long, requires = "api")]
    stage: Option<String>,
    /// Description of the changes in this publication.
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    #[command(flatten)]
    address: Address,
}

/// The address of a stage on a site.
#[derive(Args)]
pub(super) struct Address {
    /// The address that pages show: a mapping such as api.example.com/shop, a URL, `default` for
    /// the API's own endpoint, or `auto` [default: unchanged; at first auto, the stage's mapping].
    #[arg(long, value_name = "ADDRESS", requires = "stage")]
    address: Option<String>,
}

impl Publish {
    pub(super) async fn run(&self, remote: &Remote) -> Outcome {
        let (id, mut lines) = match self.api.as_ref().zip(self.stage.as_ref()) {
            Some((api, stage)) => {
                let (added, summary) = add(remote, &self.portal, api, stage, &self.address).await?;
                (text(&added["portalId"]).to_owned(), summary + "\n")
            }
            None => (self.portal.id(remote).await?, String::new()),
        };
        let body = self.description.as_ref().map_or(json!({}), |it| json!({"description": it}));
        let portal = release(remote, &id, "publish", body).await?;
        check("publish the portal", &portal["publishStatus"], &portal["statusException"])?;
        lines += &format!("published: {}", text(&portal["portalUrl"]));
        Ok((portal, lines))
    }
}

/// Lists all portals.
pub(super) async fn list(remote: &Remote) -> Outcome {
    let portals = portals(remote).await?;
    let columns = [
        ("ID", "/portalId"),
        ("NAME", "/portalContent/displayName"),
        ("STATUS", "/publishStatus"),
        ("URL", "/portalUrl"),
    ];
    let advice =
        "no portals; create one with `turnpike portal publish NAME --api API --stage STAGE`";
    let text = table(&columns, &portals, advice);
    Ok((json!({"portals": portals}), text))
}

/// Adds a stage to a portal, which is created if it does not exist.
pub(super) async fn add(
    remote: &Remote,
    portal: &Portal,
    api: &str,
    stage: &str,
    Address { address }: &Address,
) -> Outcome {
    let progress = Progress::new();
    progress.show("creating the pages");
    let api = find_any(remote, api).await?;
    require_stage(remote, &api, stage).await?;
    let found = portal.find(remote).await?;
    let id = match &found {
        Some(id) => id.clone(),
        None => {
            let created = remote.call("POST", "/v2/portals", Some(new_portal(&portal.portal)));
            text(&created.await?["portalId"]).to_owned()
        }
    };
    let query = address.as_ref().map(|it| format!("?address={}", encoded(it))).unwrap_or_default();
    let target = format!("/_turnpike/portals/{id}/stages/{api}/{}{query}", encoded(stage));
    let added = remote.call("PUT", &target, None).await;
    if added.is_err() && found.is_none() {
        // A mistyped stage must not leave an empty portal. The first error is the one to report.
        let _ = remote.call("DELETE", &format!("/v2/portals/{id}"), None).await;
    }
    let added = added?;
    let created = found.is_none().then(|| format!("created the portal {id}"));
    let pages = format!(
        "product {} has {} endpoint pages ({} added, {} removed)",
        text(&added["portalProductId"]),
        added["pages"],
        added["added"],
        added["removed"]
    );
    Ok((added, output::lines(created.into_iter().chain([pages]))))
}

/// Creates a preview, and returns its link.
pub(super) async fn preview(remote: &Remote, portal: &Portal) -> Outcome {
    let id = portal.id(remote).await?;
    let preview = release(remote, &id, "preview", json!({})).await?["preview"].take();
    check("create the preview", &preview["previewStatus"], &preview["statusException"])?;
    let url = text(&preview["previewUrl"]).to_owned();
    Ok((preview, url))
}

/// Stops serving the site.
pub(super) async fn disable(remote: &Remote, portal: &Portal) -> Outcome {
    let id = portal.id(remote).await?;
    remote.call("DELETE", &format!("/v2/portals/{id}/publish"), None).await?;
    Ok((json!({"portalId": id, "publishStatus": "DISABLED"}), format!("disabled the portal {id}")))
}

/// Publishes or previews a portal, and returns the portal. A node finishes both before it responds.
async fn release(remote: &Remote, id: &str, action: &str, body: Value) -> anyhow::Result<Value> {
    let progress = Progress::new();
    progress.show("taking a snapshot of the portal");
    remote.call("POST", &format!("/v2/portals/{id}/{action}"), Some(body)).await?;
    remote.get(&format!("/v2/portals/{id}")).await
}

/// Reports a `statusException`: as an error after a failure, and otherwise as a warning.
fn check(action: &str, status: &Value, exception: &Value) -> anyhow::Result<()> {
    let message = text(&exception["message"]);
    if text(status).ends_with("_FAILED") {
        bail!("can't {action}: {message}");
    }
    if !message.is_empty() {
        output::mention(format!("warning: {message}"));
    }
    Ok(())
}
