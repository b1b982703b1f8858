//! APIs by what people call them: their ids or their names.

use anyhow::bail;
use clap::ValueEnum;
use serde_json::Value;

use crate::client::{Client, all};
use turnpike_mapping::query::encoded;
use turnpike_model::json::items;

/// The types of APIs that OpenAPI describes.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub enum ApiType {
    /// A REST API
    Rest,
    /// An HTTP API
    Http,
}

impl ApiType {
    /// The path of such an API in the control plane.
    pub fn path(self, id: &str) -> String {
        match self {
            Self::Rest => format!("/restapis/{}", encoded(id)),
            Self::Http => format!("/v2/apis/{}", encoded(id)),
        }
    }

    /// The id in the control plane's answer about such an API.
    pub fn id(self, api: &Value) -> &str {
        api[if self == Self::Rest { "id" } else { "apiId" }].as_str().unwrap_or_default()
    }

    /// The ids of such APIs with this name or id; none for a caller who may not list them.
    pub async fn visible(self, client: &dyn Client, wanted: &str) -> anyhow::Result<Vec<String>> {
        match self.named(client, wanted).await {
            Err(error) if client.status_of(&error) == Some(403) => Ok(Vec::new()),
            found => found,
        }
    }

    /// The ids of such APIs with this name or id.
    pub async fn named(self, client: &dyn Client, wanted: &str) -> anyhow::Result<Vec<String>> {
        let mut apis = self.list(client).await?;
        apis.retain(|api| api["protocolType"] != "WEBSOCKET");
        Ok(self.search(&apis, wanted))
    }

    /// All APIs of this type. The list of HTTP APIs includes the WebSocket APIs.
    pub async fn list(self, client: &dyn Client) -> anyhow::Result<Vec<Value>> {
        match self {
            Self::Rest => all(client, "/restapis?", "item").await,
            Self::Http => all(client, "/v2/apis?", "items").await,
        }
    }

    /// The ids of the APIs with this name; only the one that has it as its id, if there is one.
    fn search(self, apis: &[Value], wanted: &str) -> Vec<String> {
        if apis.iter().any(|api| self.id(api) == wanted) {
            return vec![wanted.to_owned()];
        }
        apis.iter().filter(|api| api["name"] == wanted).map(|api| self.id(api).to_owned()).collect()
    }
}

/// The id of the API that is meant, of either version: it has this id, or alone has this name.
pub async fn find_any(client: &dyn Client, wanted: &str) -> anyhow::Result<String> {
    let mut found = ApiType::Rest.named(client, wanted).await?;
    if found != [wanted] {
        found.extend(ApiType::Http.search(&ApiType::Http.list(client).await?, wanted));
    }
    choose(wanted, found)
}

/// The REST API that is meant, or else the HTTP API.
pub async fn find_typed(client: &dyn Client, wanted: &str) -> anyhow::Result<(ApiType, String)> {
    let rest = ApiType::Rest.named(client, wanted).await;
    if !rest.as_ref().is_ok_and(|found| !found.is_empty()) {
        let found = ApiType::Http.visible(client, wanted).await?;
        if !found.is_empty() {
            return Ok((ApiType::Http, choose(wanted, found)?));
        }
    }
    Ok((ApiType::Rest, choose(wanted, rest?)?))
}

/// The stages of an API. A WebSocket API has the type of an HTTP API here.
pub async fn stages(client: &dyn Client, kind: ApiType, api: &str) -> anyhow::Result<Vec<Value>> {
    let target = format!("{}/stages", kind.path(api));
    match kind {
        // This list has no pages.
        ApiType::Rest => Ok(items(&client.call("GET", &target, None).await?["item"]).to_vec()),
        ApiType::Http => all(client, &format!("{target}?"), "items").await,
    }
}

fn choose(wanted: &str, named: Vec<String>) -> anyhow::Result<String> {
    match named.as_slice() {
        [only] => Ok(only.clone()),
        [] => bail!("no API has the ID or name {wanted}"),
        several => bail!(
            "{} APIs are named {wanted}; specify one by its ID: {}",
            several.len(),
            several.join(" or ")
        ),
    }
}
