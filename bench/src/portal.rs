//! Time and size of a portal's pages, with many endpoints and customers.

use anyhow::{Context as _, ensure};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use reqwest::{Client, Method, RequestBuilder, redirect};
use serde_json::{Map, Value, json};

use crate::gateway::admin::{Admin, STAGE, text};
use crate::jobs::Fixture;
use crate::options::Common;
use crate::{output, pages};

const CONCURRENT_CREATIONS: usize = 64;
/// Try-it is rate limited, so it is measured fewer times than other pages.
const MAX_CALLS: u32 = 11;

/// Options of `portal`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Number of endpoints, all in one product
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u32).range(1..=1000))]
    endpoints: u32,
    /// Number of customers, all subscribed to one plan
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u32).range(..=200_000))]
    customers: u32,
    /// Number of requests for each page
    #[arg(long, default_value_t = 21, value_parser = clap::value_parser!(u32).range(1..=1000))]
    rounds: u32,
    #[command(flatten)]
    common: Common,
}

/// A browser that keeps the cookies of one site.
struct Browser {
    client: Client,
    gateway: String,
    host: String,
    cookies: Vec<String>,
}

/// Requests one page at a time as a signed-in customer.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let fixture = Fixture::start(options.common.turnpike.as_deref()).await?;
    let site = fixture.site().await?;
    let (admin, rounds) = (&site.admin, options.rounds);
    let (portal, plan) = publish(admin, options.endpoints).await?;
    let sales = format!("/_turnpike/portals/{}", text(&portal, "portalId")?);
    enroll(admin, &sales, &plan, options.customers).await?;
    let mut browser = Browser {
        client: Client::builder().no_proxy().redirect(redirect::Policy::none()).build()?,
        gateway: format!("http://{}", site.node.addresses.gateway),
        host: text(&portal["endpointConfiguration"], "portalDefaultDomainName")?,
        cookies: Vec::new(),
    };
    let mut all =
        vec![pages::measure("first request", &browser.request(Method::GET, "/"), 1).await?];
    let token = text(&invite(admin, &sales, "reader").await?, "token")?;
    let fields = format!("token={token}&password=a-long-password");
    browser
        .submit(&format!("/sign-in/invitation?token={token}"), "/sign-in/invitation", &fields)
        .await?;
    browser.submit("/account/plans", &format!("/account/plans/{plan}/subscribe"), "").await?;

    let home = browser.get("/").await?;
    let product = link(&home, "/products/")?;
    let endpoint = link(&browser.get(&product).await?, &format!("{product}/endpoints/"))?;
    let key = link(&browser.get("/account/keys").await?, "/account/keys/")?;
    for (name, path) in [
        ("home", "/"),
        ("stylesheet", &link(&home, "/assets/")?),
        ("product", &product),
        ("endpoint", &endpoint),
        ("search", "/search?q=returns+orders"),
        ("plans", "/account/plans"),
        ("usage", "/account"),
        ("keys", "/account/keys"),
        ("key", &key),
    ] {
        all.push(pages::measure(name, &browser.request(Method::GET, path), rounds).await?);
    }
    let fields = format!("key={}", key.rsplit('/').next().unwrap_or_default());
    let call = browser.form(&endpoint, &endpoint, &fields).await?;
    all.push(pages::measure("try-it", &call, rounds.min(MAX_CALLS)).await?);
    pages::print(&all, options.common.output);
    Ok(())
}

/// Publishes a portal for a new API, and offers a plan. Returns the portal and the plan's ID.
async fn publish(admin: &Admin, endpoints: u32) -> anyhow::Result<(Value, String)> {
    output::remark(&format!("publishing {endpoints} endpoints"));
    let api = admin.import(document(endpoints).to_string()).await?;
    let deployments = format!("/restapis/{api}/deployments");
    admin.call(Method::POST, &deployments, json!({"stageName": STAGE})).await?;
    let plan = json!({
        "name": "Standard",
        "quota": {"limit": 100_000, "period": "MONTH"},
        "apiStages": [{"apiId": api, "stage": STAGE}],
    });
    let plan = text(&admin.call(Method::POST, "/usageplans", plan).await?, "id")?;
    let colors = json!({
        "accentColor": "#46e", "backgroundColor": "#fff", "errorValidationColor": "#b11",
        "headerColor": "#112", "navigationColor": "#fff", "textColor": "#223",
    });
    let portal = json!({
        "authorization": {"none": {}},
        "endpointConfiguration": {"none": {}},
        "portalContent": {"displayName": "Orders", "theme": {"customColors": colors}},
    });
    let portal = admin.call(Method::POST, "/v2/portals", portal).await?;
    let id = text(&portal, "portalId")?;
    for (method, path) in [
        (Method::PUT, format!("/_turnpike/portals/{id}/stages/{api}/{STAGE}")),
        (Method::PUT, format!("/_turnpike/portals/{id}/offers/{plan}")),
        (Method::POST, format!("/v2/portals/{id}/publish")),
    ] {
        admin.call(method, &path, json!({})).await?;
    }
    Ok((portal, plan))
}

/// An API whose methods require a key, and each have a description, parameters and a schema.
fn document(endpoints: u32) -> Value {
    let field = json!({"type": "string", "maxLength": 64, "description": "A field of the order."});
    let fields: Map<_, _> = (0..20).map(|at| (format!("field{at}"), field.clone())).collect();
    let parameter = |at| json!({"name": format!("filter{at}"), "in": "query", "schema": field});
    let content = json!({"application/json": {"schema": {"$ref": "#/components/schemas/Order"}}});
    let operation = |at: u32| {
        json!({"get": {
            "summary": format!("List the orders of store {at}"),
            "description": "Returns the **orders** of a store, newest first. ".repeat(10),
            "tags": [format!("Region {}", at % 20)],
            "security": [{"key": []}],
            "parameters": (0..5).map(parameter).collect::<Vec<_>>(),
            "responses": {"200": {"description": "An order.", "content": content}},
            "x-amazon-apigateway-integration": {
                "type": "mock",
                "requestTemplates": {"application/json": r#"{"statusCode": 200}"#},
                "responses": {"default": {"statusCode": "200"}},
            },
        }})
    };
    let paths: Map<_, _> =
        (0..endpoints).map(|at| (format!("/orders{at}"), operation(at))).collect();
    json!({
        "openapi": "3.0.3",
        "info": {"title": "Orders", "version": "1"},
        "paths": paths,
        "components": {
            "schemas": {"Order": {"type": "object", "properties": fields}},
            "securitySchemes": {"key": {"type": "apiKey", "name": "x-api-key", "in": "header"}},
        },
    })
}

async fn enroll(admin: &Admin, sales: &str, plan: &str, customers: u32) -> anyhow::Result<()> {
    output::remark(&format!("creating {customers} customers"));
    let members = &format!("/usageplans/{plan}/keys");
    let create = |number| async move {
        let invitation = invite(admin, sales, &format!("customer{number}")).await?;
        let key = json!({"keyId": invitation["customer"]["accountKeyId"], "keyType": "API_KEY"});
        admin.call(Method::POST, members, key).await.map(drop)
    };
    stream::iter(0..customers)
        .map(create)
        .buffer_unordered(CONCURRENT_CREATIONS)
        .try_collect()
        .await
}

async fn invite(admin: &Admin, sales: &str, name: &str) -> anyhow::Result<Value> {
    let body = json!({"email": format!("{name}@example.com")});
    admin.call(Method::POST, &format!("{sales}/invitations"), body).await
}

/// The first link of a page that starts with `start`.
fn link(page: &str, start: &str) -> anyhow::Result<String> {
    Ok(format!("{start}{}", quoted_after(page, &format!("href=\"{start}"))?))
}

fn quoted_after<'a>(page: &'a str, start: &str) -> anyhow::Result<&'a str> {
    let found = page.split_once(start).and_then(|(_, rest)| rest.split('"').next());
    found.with_context(|| format!("the page does not contain {start}"))
}

impl Browser {
    fn request(&self, method: Method, path: &str) -> RequestBuilder {
        let request = self.client.request(method, format!("{}{path}", self.gateway));
        request.header("host", &self.host).header("cookie", self.cookies.join("; "))
    }

    async fn send(&mut self, request: RequestBuilder) -> anyhow::Result<String> {
        let response = request.send().await?;
        let (status, path) = (response.status(), response.url().path());
        ensure!(status.as_u16() < 400, "{path} responded with {status}");
        for cookie in response.headers().get_all("set-cookie") {
            self.cookies.extend(cookie.to_str()?.split(';').next().map(str::to_owned));
        }
        Ok(response.text().await?)
    }

    async fn get(&mut self, path: &str) -> anyhow::Result<String> {
        self.send(self.request(Method::GET, path)).await
    }

    /// A request that posts `fields` to `action`, with the CSRF token of `page`.
    async fn form(
        &mut self,
        page: &str,
        action: &str,
        fields: &str,
    ) -> anyhow::Result<RequestBuilder> {
        let page = self.get(page).await?;
        let token = quoted_after(&page, "name=\"csrf\" value=\"")?;
        Ok(self.request(Method::POST, action).body(format!("csrf={token}&{fields}")))
    }

    async fn submit(&mut self, page: &str, action: &str, fields: &str) -> anyhow::Result<()> {
        let request = self.form(page, action, fields).await?;
        self.send(request).await.map(drop)
    }
}
