//! What the pages of an API share, whatever its protocol.

mod deploy;
pub(super) mod features;
pub(super) mod import;
pub(super) mod models;
pub(super) mod settings;
pub(super) mod stage_names;
pub(super) mod summary;
pub(super) mod undeployed;

use super::prelude::*;
use undeployed::Undeployed;

/// The kinds of APIs.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Protocol {
    Rest,
    Http,
    WebSocket,
}

use Protocol::{Http, Rest, WebSocket};

impl Protocol {
    /// The protocol with a name of the control plane. Version 1 gives REST APIs none.
    fn named(name: &str) -> Self {
        match name {
            "HTTP" => Http,
            "WEBSOCKET" => WebSocket,
            _ => Rest,
        }
    }
}

/// The pages of an API, and the protocols that have them.
const PAGES: [(&str, &str, &[Protocol]); 15] = [
    ("Summary", "summary", &[Rest, Http, WebSocket]),
    ("Resources", "resources", &[Rest]),
    ("Routes", "routes", &[Http, WebSocket]),
    ("Integrations", "integrations", &[Http, WebSocket]),
    ("Stages", "stages", &[Rest, Http, WebSocket]),
    ("Authorizers", "authorizers", &[Rest, Http, WebSocket]),
    ("CORS", "cors", &[Http]),
    ("Gateway responses", "responses", &[Rest]),
    ("Models", "models", &[Rest, Http, WebSocket]),
    ("Request validators", "validators", &[Rest]),
    ("Resource policy", "policy", &[Rest]),
    ("Documentation", "documentation", &[Rest]),
    ("Import", "import", &[Rest, Http]),
    ("Dashboard", "dashboard", &[Rest, Http, WebSocket]),
    ("API settings", "settings", &[Rest, Http, WebSocket]),
];

/// The API that a page's path names.
pub(super) struct Api<'v> {
    pub(super) visit: &'v Visit,
    pub(super) protocol: Protocol,
    /// As the control plane shows it.
    pub(super) shown: Value,
    pub(super) undeployed: Undeployed,
}

impl<'v> Api<'v> {
    /// Reads it; fails if there is none.
    pub(super) async fn of(visit: &'v Visit) -> Result<Self> {
        let shown = match visit.name("apis") {
            "restapis" => visit.get("apigateway GetRestApi GET /restapis/{restApiId}").await?,
            _ => visit.get("apigatewayv2 GetApi GET /v2/apis/{apiId}").await?,
        };
        let protocol = Protocol::named(shown.str("protocolType"));
        Ok(Self { visit, protocol, shown, undeployed: Undeployed::of(visit).await })
    }

    /// Whether it is of version 1 of the control plane.
    pub(super) fn is_rest(&self) -> bool {
        self.protocol == Rest
    }

    /// An empty page with the API's menu.
    pub(super) fn page(&self, title: &str) -> Page<'v> {
        let (name, base) = (self.shown.str("name"), self.visit.href("/{apis}/{api}"));
        let file = self.shown["file"].as_str();
        let own = PAGES.iter().filter(|(_, path, protocols)| {
            protocols.contains(&self.protocol)
                && (file.is_none() || !["import", "settings"].contains(path))
        });
        let links = own.map(|(label, path, _)| ((*label).to_owned(), format!("{base}/{path}")));
        let mut page =
            Page::new(self.visit, title).below("APIs", "/apis").below(name, "/{apis}/{api}");
        page.menu = Some((name.to_owned(), links.collect()));
        page.parts.extend(file.map(|file| html! {
            p.note {
                "The file " code { (file) } " manages this API, and has its addresses, rates and cache. "
                "To change the API, edit that file and run " code { "turnpike apply" } "."
            }
        }));
        page.parts.extend(self.undeployed.banner(self.visit));
        page
    }

    /// An operation that both versions have, with `~` for the API's path: `GetStages GET ~/stages`.
    pub(super) fn operation(&self, line: &str) -> String {
        match self.protocol {
            Rest => format!(
                "apigateway {}",
                line.replace('~', "/restapis/{restApiId}").replace("Api ", "RestApi ")
            ),
            Http | WebSocket => format!("apigatewayv2 {}", line.replace('~', "/v2/apis/{apiId}")),
        }
    }

    /// The items of one of its lists to choose from.
    pub(super) async fn options(&self, line: &str, value: &str, label: &str) -> Options {
        self.visit.options(&self.operation(line), value, label).await
    }

    /// Its deployments to choose from, the latest first.
    pub(super) async fn deployments(&self) -> Options {
        let all = self.visit.all(&self.operation("GetDeployments GET ~/deployments")).await;
        let mut all = all.unwrap_or_default();
        let made = |it: &Value| view::seconds(&it["createdDate"]).unwrap_or_default();
        all.sort_by_key(|it| -made(it));
        let option = |it: &Value| {
            let id = it.text(if self.is_rest() { "id" } else { "deploymentId" });
            let label = format!("{id} · {} {}", view::stamp(made(it)), it.str("description"));
            (id, label)
        };
        all.iter().map(option).collect()
    }

    /// Where callers reach one of its stages.
    pub(super) fn url(&self, stage: &str) -> String {
        let url = self.visit.host.endpoint(self.visit.name("api"));
        let url = if self.protocol == WebSocket { url.replacen("http", "ws", 1) } else { url };
        if stage == "$default" { url } else { format!("{url}/{stage}") }
    }
}

/// The last segment of the page with the routes of the API that the path names.
pub(super) fn routes_page(visit: &Visit) -> &'static str {
    if visit.name("apis") == "apis" { "routes" } else { "resources" }
}

/// The APIs of both versions, each with `id`, `protocol`, and `apis` for its address. Fails if
/// neither version can be listed.
pub(super) async fn all(visit: &Visit) -> Result<Vec<Value>> {
    let rest = visit.all("apigateway GetRestApis GET /restapis").await;
    let mut all: Vec<Value> = match (rest, visit.all("apigatewayv2 GetApis GET /v2/apis").await) {
        (Err(failure), Err(_)) => return Err(failure),
        (rest, others) => rest.into_iter().chain(others).flatten().collect(),
    };
    for api in &mut all {
        let (protocol, apis, id) = match api.str("protocolType") {
            "HTTP" => ("HTTP", "apis", "apiId"),
            "WEBSOCKET" => ("WebSocket", "apis", "apiId"),
            _ => ("REST", "restapis", "id"),
        };
        api["id"] = api[id].take();
        api["protocol"] = protocol.into();
        api["apis"] = apis.into();
    }
    Ok(all)
}

/// The fields `apiId` and `stage`. The APIs are listed only while a form is open.
pub(super) async fn stage_fields(visit: &Visit) -> Vec<Field> {
    let apis = if visit.query("do").is_empty() { Ok(Vec::new()) } else { all(visit).await };
    let option =
        |api: &Value| (api.text("id"), format!("{:.80} ({})", api.str("name"), api.str("id")));
    let mut options: Options = apis.iter().flatten().map(option).collect();
    options.sort_by(|one, other| one.1.cmp(&other.1));
    vec![
        Choice.of("apiId", "API").required().options(options),
        Line.of("stage", "Stage").required().looked_up(stage_names::choices),
    ]
}
