//! Time and size of the console's pages, on a node with many APIs and keys.

use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use reqwest::{Client, Method, redirect};
use serde_json::json;

use crate::gateway::admin::{Integration, text};
use crate::gateway::keys;
use crate::jobs::{Fixture, Site};
use crate::options::Common;
use crate::{output, pages};

const CONCURRENT_CREATIONS: usize = 16;

/// The pages that grow with APIs or keys, and the first ones.
const PAGES: [&str; 14] = [
    "/sign-in",
    "/",
    "/apis",
    "/apis?q=api99",
    "/restapis/API/resources/ROOT",
    "/restapis/API/dashboard",
    "/keys",
    "/keys?q=key-0000001",
    "/plans/PLAN?do=add",
    "/plans/PLAN/usage",
    "/search?q=api99",
    "/metrics",
    "/audit",
    "/nodes",
];

/// Options of `console`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Number of APIs
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(..=10_000))]
    apis: u32,
    /// Number of API keys, all in one usage plan
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(..=1_000_000))]
    keys: u32,
    /// Number of times that each page is asked for
    #[arg(long, default_value_t = 11, value_parser = clap::value_parser!(u32).range(1..=1000))]
    rounds: u32,
    #[command(flatten)]
    common: Common,
}

/// Asks for one page at a time; fails if one is not shown.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let fixture = Fixture::start(options.common.turnpike.as_deref()).await?;
    let site = fixture.site().await?;
    let names = fill(&fixture, &site, &options).await?;
    let origin = format!("http://{}", site.node.addresses.admin);
    let client = Client::builder().no_proxy().redirect(redirect::Policy::none()).build()?;
    let entered =
        client.post(format!("{origin}/_console/sign-in")).header("origin", &origin).send().await?;
    let cookie = entered.headers().get("set-cookie").context("the console gave no session")?;
    let cookie = cookie.to_str()?.split(';').next().unwrap_or_default();
    let mut all = Vec::new();
    for page in PAGES {
        let path = names.iter().fold(page.to_owned(), |path, (name, id)| path.replace(name, id));
        let request = client.get(format!("{origin}/_console{path}")).header("cookie", cookie);
        all.push(pages::measure(page, &request, options.rounds).await?);
    }
    pages::print(&all, options.common.output);
    Ok(())
}

/// Creates the APIs, one of them with 100 methods, and the keys; returns what [`PAGES`] name.
async fn fill(
    fixture: &Fixture,
    site: &Site,
    options: &Options,
) -> anyhow::Result<[(&'static str, String); 3]> {
    output::remark(&format!("creating {} APIs and {} keys", options.apis, options.keys));
    let admin = &site.admin;
    let create =
        |number| admin.call(Method::POST, "/restapis", json!({"name": format!("api{number}")}));
    let created = stream::iter(0..options.apis).map(create).buffer_unordered(CONCURRENT_CREATIONS);
    created.try_collect::<Vec<_>>().await?;
    let integration = Integration::HttpProxy(format!("http://{}/", fixture.upstream.address));
    let api = admin.create_large("large", &integration, 100).await?.id;
    let shown = admin.call(Method::GET, &format!("/restapis/{api}"), json!({})).await?;
    let plan = text(&admin.call(Method::POST, "/usageplans", json!({"name": "all"})).await?, "id")?;
    keys::import(admin, 0..options.keys, std::slice::from_ref(&plan)).await?;
    Ok([("API", api), ("ROOT", text(&shown, "rootResourceId")?), ("PLAN", plan)])
}
