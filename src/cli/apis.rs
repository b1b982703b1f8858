//! APIs by what people call them: their ids or their names.

use anyhow::bail;
use clap::ValueEnum;
use reqwest::Url;
use serde_json::Value;

use super::output;
use super::remote::{Refused, Remote, STATUS, encoded};
use turnpike_control::PublicUrl;

/// The types of APIs that OpenAPI describes.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(super) enum ApiType {
    /// A REST API
    Rest,
    /// An HTTP API
    Http,
}

impl ApiType {
    /// The path of such an API in the control plane.
    pub(super) fn path(self, id: &str) -> String {
        match self {
            Self::Rest => format!("/restapis/{}", encoded(id)),
            Self::Http => format!("/v2/apis/{}", encoded(id)),
        }
    }

    /// The id in the control plane's answer about such an API.
    pub(super) fn id(self, api: &Value) -> &str {
        api[if self == Self::Rest { "id" } else { "apiId" }].as_str().unwrap_or_default()
    }

    /// The ids of such APIs with this name or id; none for a caller who may not list them.
    pub(super) async fn visible(
        self,
        remote: &Remote,
        wanted: &str,
    ) -> anyhow::Result<Vec<String>> {
        match self.named(remote, wanted).await {
            Err(error) if error.downcast_ref::<Refused>().is_some_and(|it| it.status == 403) => {
                Ok(Vec::new())
            }
            found => found,
        }
    }

    /// The ids of such APIs with this name or id.
    pub(super) async fn named(self, remote: &Remote, wanted: &str) -> anyhow::Result<Vec<String>> {
        search(remote, if self == Self::Rest { &REST } else { &HTTP }, wanted).await
    }

    /// Two lines that say how an API without stages is deployed and called.
    pub(super) async fn first_steps(self, remote: &Remote, id: &str) -> String {
        let address = address(remote, id).await;
        let (deploy, stage) = match self {
            Self::Rest => (
                format!("apigateway create-deployment --rest-api-id {id} --stage-name dev"),
                "/dev",
            ),
            Self::Http => (
                format!(
                    "apigatewayv2 create-stage --api-id {id} --stage-name '$default' --auto-deploy"
                ),
                "",
            ),
        };
        format!("deploy it:  aws {deploy}\ncall it:    curl {address}{stage}/PATH")
    }
}

/// An API's URL without the stage. It has a placeholder if the caller may not read the status.
pub(super) async fn address(remote: &Remote, id: &str) -> String {
    let status = remote.call("GET", STATUS, None).await.unwrap_or_default();
    if let Some(Ok(url)) = status["publicUrl"].as_str().map(str::parse::<PublicUrl>) {
        return url.endpoint(id).to_string();
    }
    let host = Url::parse(remote.endpoint()).ok().and_then(|url| url.host_str().map(str::to_owned));
    let gateway = match (host, status["gatewayPort"].as_u64()) {
        (Some(host), Some(port)) => format!("http://{host}:{port}"),
        _ => std::env::var("TURNPIKE_GATEWAY_URL").unwrap_or_else(|_| {
            output::mention(
                "can't read the gateway address from the cluster status; replace GATEWAY with it, \
                 or set TURNPIKE_GATEWAY_URL",
            );
            "http://GATEWAY".to_owned()
        }),
    };
    format!("{}/_aws/execute-api/{id}", gateway.trim_end_matches('/'))
}

/// The list of an API's version: its path with the parameter that limits a page, the parameter of
/// the next page, and the members that have the APIs, their ids, and the next page's token.
struct List {
    path: &'static str,
    next: &'static str,
    members: [&'static str; 3],
    /// The protocol of the APIs that count, if not all do.
    protocol: Option<&'static str>,
}

/// REST APIs.
const REST: List = List {
    path: "/restapis?limit=500",
    next: "position",
    members: ["item", "id", "position"],
    protocol: None,
};
/// HTTP APIs and WebSocket APIs.
const V2: List = List {
    path: "/v2/apis?maxResults=500",
    next: "nextToken",
    members: ["items", "apiId", "nextToken"],
    protocol: None,
};
/// HTTP APIs.
const HTTP: List = List { protocol: Some("HTTP"), ..V2 };

/// The id of the API that is meant, of either version: it has this id, or alone has this name.
pub(super) async fn find_any(remote: &Remote, wanted: &str) -> anyhow::Result<String> {
    let mut found = search(remote, &REST, wanted).await?;
    if found != [wanted] {
        found.extend(search(remote, &V2, wanted).await?);
    }
    choose(wanted, found)
}

/// The REST API that is meant, or else the HTTP API.
pub(super) async fn find_typed(remote: &Remote, wanted: &str) -> anyhow::Result<(ApiType, String)> {
    let rest = ApiType::Rest.named(remote, wanted).await;
    if !rest.as_ref().is_ok_and(|found| !found.is_empty()) {
        let found = ApiType::Http.visible(remote, wanted).await?;
        if !found.is_empty() {
            return Ok((ApiType::Http, choose(wanted, found)?));
        }
    }
    Ok((ApiType::Rest, choose(wanted, rest?)?))
}

/// The ids of the APIs with this name; only the one that has it as its id, if there is one.
async fn search(remote: &Remote, list: &List, wanted: &str) -> anyhow::Result<Vec<String>> {
    let [items, id, token] = list.members;
    let mut named = Vec::new();
    let mut position = String::new();
    loop {
        let page = remote.call("GET", &format!("{}{position}", list.path), None).await?;
        let text = |api: &Value, name: &str| api[name].as_str().unwrap_or_default().to_owned();
        for api in page[items].as_array().into_iter().flatten() {
            if list.protocol.is_some_and(|protocol| api["protocolType"] != protocol) {
                continue;
            }
            if text(api, id) == wanted {
                return Ok(vec![wanted.to_owned()]);
            }
            if text(api, "name") == wanted {
                named.push(text(api, id));
            }
        }
        let Some(next) = page[token].as_str() else { return Ok(named) };
        position = format!("&{}={}", list.next, encoded(next));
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
