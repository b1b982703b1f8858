//! The OpenAPI file and the SDKs of a product's stages. They contain only published operations.

use http::StatusCode;
use maud::{Markup, html};
use serde_json::Value;
use tokio::sync::Semaphore;

use crate::host::Download;
use crate::response::Response;
use crate::site::{base_url, is_websocket};
use crate::visit::Visit;
use crate::{layout, paths};
use turnpike_model::portal_site::{PublishedProduct, PublishedStage};

/// The name of the OpenAPI file in paths. SDKs are named after their languages.
const OPENAPI: &str = "openapi.json";
/// Maximum number of downloads that a node generates at a time. Further requests get 503.
const MAX_GENERATING: usize = 2;

static GENERATING: Semaphore = Semaphore::const_new(MAX_GENERATING);

/// The section of a product's overview that links to the downloads.
pub(super) fn list(visit: &Visit<'_>, product: &PublishedProduct) -> Markup {
    html! {
        @if !product.stages.is_empty() { h2 { "Downloads" } }
        @for stage in &product.stages {
            .card.downloads {
                h3 { (stage.document["info"]["title"].as_str().unwrap_or(stage.api.as_str())) }
                p { code { (server(product, stage)) } }
                p .buttons {
                    a .button.secondary href=(paths::download(product, stage, OPENAPI)) { "OpenAPI" }
                    @for (id, name) in languages(visit, stage) {
                        a .button.secondary href=(paths::download(product, stage, id)) { (name) " SDK" }
                    }
                }
            }
        }
    }
}

/// Serves a download. The site caches it, and concurrent requests share one generation.
pub(crate) async fn serve(
    visit: &Visit<'_>,
    product: &str,
    [api, stage, name]: [&str; 3],
) -> Option<Response> {
    let (product, stage) = (visit.site.product(product)?, stage.replace("%24", "$"));
    let stage =
        product.stages.iter().find(|it| it.api.as_str() == api && it.stage.as_str() == stage)?;
    if name != OPENAPI && !languages(visit, stage).iter().any(|(id, _)| *id == name) {
        return None;
    }
    let key = paths::download(product, stage, name);
    let found =
        visit.site.downloads.get_or_insert_async(&key, generate(visit, product, stage, name));
    let content_type = if name == OPENAPI { "application/json" } else { "application/zip" };
    Some(match found.await {
        Ok(Download { file_name, bytes }) => Response::new(content_type, bytes)
            .with_header("content-disposition", &format!("attachment; filename=\"{file_name}\"")),
        Err(status) => layout::error(
            visit,
            status,
            "The download could not be prepared. Try again in a moment.",
        ),
    })
}

async fn generate(
    visit: &Visit<'_>,
    product: &PublishedProduct,
    stage: &PublishedStage,
    name: &str,
) -> Result<Download, StatusCode> {
    let _turn = GENERATING.try_acquire().map_err(|_| StatusCode::SERVICE_UNAVAILABLE)?;
    let mut document = stage.document.clone();
    if let Some(url) = document.pointer_mut("/servers/0/url") {
        *url = Value::from(server(product, stage));
    }
    if name == OPENAPI {
        return Ok(Download {
            file_name: name.to_owned(),
            bytes: format!("{document:#}\n").into(),
        });
    }
    visit.host.sdk(document, name).await.map_err(|error| {
        tracing::error!(%error, portal = visit.site.portal, "failed to generate an SDK");
        StatusCode::INTERNAL_SERVER_ERROR
    })
}

/// The base URL of a stage: the one that all its pages show, or else its invoke URL.
fn server(product: &PublishedProduct, stage: &PublishedStage) -> String {
    let pages = product.endpoints().map(|it| &it.page);
    let mut urls = pages.filter(|it| it.api == stage.api && it.stage == stage.stage).map(base_url);
    let common = urls.next().flatten().filter(|first| urls.all(|url| url.as_ref() == Some(first)));
    common.unwrap_or_else(|| {
        stage.document["servers"][0]["url"].as_str().unwrap_or_default().to_owned()
    })
}

fn languages(visit: &Visit<'_>, stage: &PublishedStage) -> Vec<(&'static str, &'static str)> {
    if is_websocket(stage) { Vec::new() } else { visit.host.sdk_languages() }
}
