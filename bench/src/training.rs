//! `train`: the load from which `bench/pgo` takes its profile.
//!
//! It differs from the measured jobs. Most requests go to APIs of its own. All reach one cluster
//! together, at random times, with a browser's header fields, and with many paths and sizes. Some
//! fail. Code that it never runs is compiled for size, so it is broad.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::try_join_all;
use reqwest::Method;
use serde_json::{Value, json};

use crate::gateway::admin::{Api, STAGE};
use crate::gateway::keys;
use crate::gateway::turnpike::Node;
use crate::jobs::{Fixture, Kind, Listeners, Pool, Settings, Site, api, browser};
use crate::jobs::{http_api, monitored, web_acl};
use crate::load::{Call, EACH, Load};
use crate::options::Common;
use crate::output::{self, Format};
use crate::process::Process;
use crate::websocket::{self, Target};
use crate::{push, upstream};

/// Number of API keys, and of tokens.
const CALLERS: u32 = 6000;
/// Number of connections of each kind of request.
const CONNECTIONS: u32 = 18;
/// Timeout for a node to stop, which writes its profile then.
const STOP_TIMEOUT: Duration = Duration::from_secs(120);

/// Options of `train`.
#[derive(clap::Args)]
pub(crate) struct Options {
    #[command(flatten)]
    common: Common,
    /// Duration of the load, in seconds
    // A signature is valid for five minutes.
    #[arg(long, default_value_t = 70, value_parser = clap::value_parser!(u64).range(1..=200))]
    seconds: u64,
    /// The rates of all kinds of requests and the number of callers, in percent of the usual ones
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=1000))]
    percent: u32,
}

/// A kind of request: its name, its rate per second, and whether it is served.
struct Lesson(&'static str, u32, bool, Call);

/// The cluster and its APIs.
struct School<'a> {
    fixture: &'a Fixture,
    callers: u32,
    others: Vec<(Node, Listeners)>,
    site: Site,
    shop: Api,
    service: Api,
    /// A file with the sizes of responses.
    sizes: PathBuf,
    _backends: [Process; 2],
}

/// Runs the load, and stops the nodes in order. Fails if a kind of request was not served as intended.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let fixture = Fixture::start(options.common.turnpike.as_deref()).await?;
    let school = Box::pin(School::open(&fixture, CALLERS * options.percent / 100)).await?;
    let (lessons, cores) = (school.lessons().await?, &fixture.cores.load);
    output::remark(&format!("training for {} s", options.seconds));
    let teach = async |Lesson(name, rate, is_served, call): &Lesson| {
        let rate = Some((rate * options.percent).div_ceil(100));
        let load = Load { connections: CONNECTIONS, seconds: options.seconds, rate };
        let call = Call { at_random: true, ..call.clone() };
        let (status, _) = crate::load::Clients::of(&call)?.make(1)?[0].fetch().await?;
        anyhow::ensure!((status == 200) == *is_served, "{name}: the status is {status}");
        Ok(((*name).to_owned(), json!(load.repeat(&call, cores).await.context(*name)?.answers)))
    };
    let mut answers = serde_json::Map::from_iter(try_join_all(lessons.iter().map(teach)).await?);
    answers.insert("echo".to_owned(), school.echo(options.seconds.div_ceil(20)).await?.into());
    let School { others, site, .. } = school;
    for node in others.into_iter().map(|(node, _)| node).chain([site.node]) {
        node.process.stop(STOP_TIMEOUT).await?;
    }
    output::print(&match options.common.output {
        Format::Table => {
            Vec::from_iter(answers.iter().map(|(it, n)| format!("{it}: {n}"))).join("\n")
        }
        Format::Json => json!({ "answers": answers }).to_string(),
    });
    Ok(())
}

impl<'a> School<'a> {
    async fn open(fixture: &'a Fixture, callers: u32) -> anyhow::Result<School<'a>> {
        let site = fixture.site_for(Kind::Plain, &fixture.program, Settings::Usual).await?;
        let mut others = Vec::new();
        for number in [2, 3] {
            others.push(fixture.join(&site, &fixture.program, number).await?);
        }
        let (admin, node) = (&site.admin, site.node.addresses);
        let (grpc, grpc_address) = fixture.backend("grpc-upstream").await?;
        let (echo, echo_address) = fixture.backend("websocket-yardstick").await?;
        let members = [("ProtocolVersion", "GRPC"), ("Matcher.GrpcCode", "0")];
        let (hosts, port) = ([Ipv4Addr::LOCALHOST], grpc_address.port());
        let grpc_pool = Pool::declare(node.admin, "calls", &hosts, port, &members).await?;
        let pool = fixture.pool.declared(node.admin).await?;
        let document = shop(&pool, &grpc_pool, &echo_address.to_string());
        let shop = Api { id: admin.import(document.to_string()).await?, resource: String::new() };
        admin.deploy(&shop).await?;
        admin.pass_websockets(&shop).await?;
        monitored::apply(admin, &shop, monitored::LOGGED).await?;
        web_acl::protect(&shop, node.admin, node.gateway).await?;
        let plan = json!({
            "name": "customers", "apiStages": [{ "apiId": shop.id, "stage": STAGE }],
            "throttle": { "rateLimit": 2000.0, "burstLimit": 4000 },
            "quota": { "limit": 5_000_000, "period": "DAY" },
        });
        let plan = admin.call(Method::POST, "/usageplans", plan).await?;
        keys::import(admin, 0..callers, &[crate::gateway::admin::text(&plan, "id")?]).await?;
        let service = http_api::transparent(admin, fixture.upstream.address).await?;
        let sizes = fixture.directory.path().join("sizes");
        let size = |at: u32| format!("{}\n", 1.025_f64.powi((at * 7 % 300) as i32) as u32 * 15);
        output::save(&sizes, &String::from_iter((0..300).map(size)))?;
        Ok(School { fixture, callers, others, site, shop, service, sizes, _backends: [grpc, echo] })
    }

    /// Sends a call as a browser does, to all nodes.
    fn vary(&self, mut call: Call) -> Call {
        call.header.extend(browser::SHORT_FIELDS.map(str::to_owned));
        let port = |to: &Listeners| if call.trust.is_some() { to.tls } else { to.plain }.port();
        let others = self.others.iter().filter(|_| !call.http2);
        call.other_port = others.map(|(_, listeners)| port(listeners)).collect();
        Call { each: Some(self.sizes.clone()), ..call }
    }

    async fn lessons(&self) -> anyhow::Result<Vec<Lesson>> {
        let (fixture, site) = (self.fixture, &self.site);
        let usual = |kind| fixture.call(kind, site, site.listeners).map(|call| self.vary(call));
        let to = |kind, api: &Api, path: &str| {
            let call = usual(kind)?;
            let url = call.url.replace(&site.api.path_of("plain"), &api.path_of(path));
            anyhow::Ok(Call { url, ..call })
        };
        let shop = |kind, path: &str| to(kind, &self.shop, path);
        let service = |kind, path: &str| to(kind, &self.service, path);
        let from = |kind, call| {
            anyhow::Ok(Call { callers: Some(fixture.callers(kind, self.callers)?), ..call })
        };
        let post = |bytes, call| Call { body_bytes: Some(bytes), ..call };
        let (item, order) = (format!("items/{EACH}?fields=name,price"), format!("orders/{EACH}"));
        let sized = format!("sized/{EACH}/page?after={EACH}");
        let mut pushed = push::message(&self.listener().await?)?;
        pushed.header.push(browser::SHORT_FIELDS[0].to_owned());
        Ok(vec![
            Lesson("catalog", 500, true, shop(Kind::Plain, &item)?),
            Lesson("catalog in HTTP/2", 600, true, shop(Kind::Http2, &item)?),
            Lesson("orders", 600, true, from(Kind::Keyed, shop(Kind::Tls, &order)?)?),
            Lesson("orders without TLS", 300, true, from(Kind::Keyed, shop(Kind::Plain, &order)?)?),
            Lesson("orders without a key", 20, false, shop(Kind::Tls, &order)?),
            Lesson("unknown path", 10, false, shop(Kind::Plain, "favicon.ico")?),
            Lesson("account", 250, true, from(Kind::Jwt, shop(Kind::Plain, "account")?)?),
            Lesson("comments", 200, true, post(700, shop(Kind::Plain, "comments")?)),
            Lesson("photos", 60, true, post(24_000, shop(Kind::Plain, "comments")?)),
            Lesson("videos", 3, true, post(700_000, service(Kind::Plain, "upload")?)),
            Lesson("downloads", 3, true, service(Kind::Plain, "sized/800000")?),
            Lesson(
                "calls",
                300,
                true,
                post(900, Call { grpc: true, ..shop(Kind::Http2, "calls")? }),
            ),
            Lesson("service", 400, true, service(Kind::Plain, &sized)?),
            Lesson("service with TLS", 150, true, service(Kind::Tls, &sized)?),
            Lesson("scripts", 250, true, service(Kind::Reconnect, &sized)?),
            Lesson("scripts with TLS", 25, true, service(Kind::Resumed, &sized)?),
            Lesson("feed", 50, true, service(Kind::Tls, &format!("events/{EACH}"))?),
            Lesson("templates", 60, true, usual(Kind::Full)?),
            Lesson("function", 100, true, usual(Kind::Lambda)?),
            Lesson("signature", 60, true, Call { other_port: Vec::new(), ..usual(Kind::Signed)? }),
            Lesson("traces", 60, true, usual(Kind::Traced)?),
            Lesson("routes", 100, true, usual(Kind::HttpApiJwt)?),
            Lesson("push", 100, true, pushed),
        ])
    }

    /// Opens a WebSocket connection, and returns the URL that messages for it are posted to.
    async fn listener(&self) -> anyhow::Result<String> {
        let api = Api { id: self.site.admin.sockets().await?, resource: String::new() };
        let gateway = self.site.listeners.plain;
        Ok(api.url_of(gateway, &push::connect(&api, gateway, 1).await?))
    }

    /// Has a WebSocket API and a tunnel echo, and returns the number of echoes.
    async fn echo(&self, seconds: u64) -> anyhow::Result<u64> {
        let (mut echoes, directory): (_, &Path) = (0, self.fixture.directory.path());
        for path in [websocket::echo_api(&self.site.admin).await?, self.shop.path_of("chat")] {
            let (address, log) = (self.site.listeners.plain, directory.join("echoes.log"));
            let target = &Target { address, path, log };
            let load = websocket::Load { target, connections: 3, seconds: Some(seconds) };
            echoes += load.echo(&self.fixture.cores.load).await?;
        }
        Ok(echoes)
    }
}

/// A REST API in front of these hosts.
fn shop(pool: &str, grpc: &str, echo: &str) -> Value {
    let method = |uri: String, security: Value| {
        let mut integration = json!({ "type": "http_proxy", "httpMethod": "ANY", "uri": uri });
        let mut parameters = Vec::new();
        if uri.contains("{id}") {
            let schema = json!({ "type": "string" });
            parameters
                .push(json!({ "name": "id", "in": "path", "required": true, "schema": schema }));
            integration["requestParameters"] =
                json!({ "integration.request.path.id": "method.request.path.id" });
        }
        json!({ "x-amazon-apigateway-any-method": {
            "parameters": parameters, "security": security,
            "x-amazon-apigateway-integration": integration,
        } })
    };
    let (sized, open) = (format!("http://{pool}{}{{id}}", upstream::SIZED_PATH), json!([]));
    json!({
        "openapi": "3.0.1",
        "info": { "title": "shop", "version": "1" },
        "components": { "securitySchemes": api::security_schemes() },
        "paths": {
            "/items/{id}": method(sized.clone(), open.clone()),
            "/orders/{id}": method(sized, json!([{ "key": [] }])),
            "/account": method(format!("http://{pool}/account"), json!([{ "pool": [] }])),
            "/comments": method(format!("http://{pool}/comments"), open.clone()),
            "/calls": method(format!("http://{grpc}/shop.Stock/Check"), open.clone()),
            "/chat": method(format!("http://{echo}/"), open),
        },
    })
}
