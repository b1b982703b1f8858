//! `turnpike apis`: the APIs of all types, with the URLs of their stages.

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::api_summary;
use super::endpoint::Admin;
use super::incomplete;
use super::items::table;
use super::output::{Output, Progress};
use super::remote::{Remote, encoded};
use turnpike_control::{PublicUrl, stage_path};
use turnpike_import::apis::ApiType;
use turnpike_import::{Client, all, root_url};
use turnpike_model::json::{items, text};
use turnpike_model::transparent::TRANSPARENT_TAG;

/// List APIs with their URLs, or show one API's health and settings.
#[derive(Args)]
pub(super) struct Arguments {
    /// Show this API's URLs, health, backends, protection, plans and last change. Takes a name or ID.
    api: Option<String>,
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, global = true, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Subcommand)]
enum Command {
    /// List APIs with their stages and URLs. This is the default.
    List,
}

/// A base path of a custom domain name.
struct Mapping {
    api: String,
    /// Empty if callers name the stage in the path.
    stage: String,
    url: String,
}

impl Arguments {
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        match (&self.api, &self.command) {
            (Some(api), None) => {
                return api_summary::show(&self.admin.remote()?, api, self.output).await;
            }
            (Some(_), Some(Command::List)) => {
                anyhow::bail!("`apis list` takes no API; omit one of them")
            }
            (None, _) => {}
        }
        let apis = read(&self.admin.remote()?).await?;
        let or_none = |list: &Value| match items(list) {
            [] => vec![Value::Null],
            all => all.to_vec(),
        };
        let mut rows = Vec::new();
        for api in &apis {
            for stage in or_none(&api["stages"]) {
                let row = |url| json!([api["id"], api["name"], api["type"], stage["name"], url]);
                rows.extend(or_none(&stage["urls"]).into_iter().map(row));
            }
        }
        let columns =
            [("ID", "/0"), ("NAME", "/1"), ("TYPE", "/2"), ("STAGE", "/3"), ("URL", "/4")];
        let text = table(&columns, &rows, "no APIs; create one with `turnpike import`");
        self.output.print(&json!({"apis": apis}), text)
    }
}

async fn read(remote: &Remote) -> anyhow::Result<Vec<Value>> {
    let mappings = match mappings(remote).await {
        Err(error) if remote.status_of(&error) == Some(403) => {
            incomplete::report(
                "custom domain names are not shown, because you may not read them; allow \
                 apigateway:GET on /domainnames and below",
            );
            Vec::new()
        }
        result => result?,
    };
    let progress = Progress::new();
    let mut apis = Vec::new();
    for (kind, list) in [(ApiType::Rest, "item"), (ApiType::Http, "items")] {
        for api in kind.list(remote).await? {
            let id = kind.id(&api);
            progress.show(format!("reading the stages of {id}"));
            let mut own: Vec<_> = mappings.iter().filter(|mapping| mapping.api == id).collect();
            let default =
                Mapping { api: id.to_owned(), stage: String::new(), url: remote.address(id).await };
            own.extend((api["disableExecuteApiEndpoint"] != true).then_some(&default));
            let protocol = api["protocolType"].as_str().unwrap_or("REST");
            let has_roots = kind == ApiType::Http
                && (api["tags"][TRANSPARENT_TAG] == "on" || api["file"].is_string())
                && api["disableExecuteApiEndpoint"] != true;
            let mut stages = Vec::new();
            for stage in all(remote, &format!("{}/stages?", kind.path(id)), list).await? {
                let name = text(&stage["stageName"]);
                let root = if has_roots { root_url(remote, id, name).await } else { None };
                let others = own.iter().filter_map(|it| it.url_of(name, protocol));
                let others = others.filter(|url| Some(url) != root.as_ref());
                let urls: Vec<_> = root.iter().cloned().chain(others).collect();
                stages.push(json!({"name": name, "urls": urls}));
            }
            apis.push(json!({"id": id, "name": api["name"], "type": protocol, "stages": stages}));
        }
    }
    apis.sort_by_cached_key(|api| text(&api["name"]).to_lowercase());
    Ok(apis)
}

async fn mappings(remote: &Remote) -> anyhow::Result<Vec<Mapping>> {
    let public = text(&remote.status().await["publicUrl"]).parse::<PublicUrl>();
    let mut mappings = Vec::new();
    for domain in all(remote, "/v2/domainnames?", "items").await? {
        if domain["routingMode"] == "ROUTING_RULE_ONLY" {
            continue;
        }
        let name = text(&domain["domainName"]);
        let origin = match &public {
            Ok(url) => url.with_host(name.to_owned()).to_string(),
            Err(_) => format!("https://{name}"),
        };
        let target = format!("/v2/domainnames/{}/apimappings?", encoded(name));
        for mapping in all(remote, &target, "items").await? {
            let url = format!("{origin}/{}", text(&mapping["apiMappingKey"]));
            mappings.push(Mapping {
                api: text(&mapping["apiId"]).to_owned(),
                stage: text(&mapping["stage"]).to_owned(),
                url: url.trim_end_matches('/').to_owned(),
            });
        }
    }
    Ok(mappings)
}

impl Mapping {
    fn url_of(&self, stage: &str, protocol: &str) -> Option<String> {
        let url = match self.stage.as_str() {
            "" => format!("{}{}", self.url, stage_path(stage)),
            mapped if mapped == stage => self.url.clone(),
            _ => return None,
        };
        Some(if protocol == "WEBSOCKET" { url.replacen("http", "ws", 1) } else { url })
    }
}
