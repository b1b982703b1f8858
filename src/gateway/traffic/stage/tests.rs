//! What is compiled when a stage changes, and which side of a canary serves whom.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderName, HeaderValue, Method};
use serde_json::json;

use super::canary::{Side, Split};
use super::compiled::CarriedOver;
use super::compiled::{CompiledStage, Deployed, Sides, Sources};
use super::directory::Directory;
use crate::ids;
use crate::message::{Head, Peer, Via};
use turnpike_catalog::{Edit, TestCatalog, keys};
use turnpike_http::client::Upstream;
use turnpike_http::{Headers, RequestUri};
use turnpike_model::connection::ConnectionId;
use turnpike_model::http::{self as second, RouteSettings};
use turnpike_model::id::{ApiId, DeploymentId};
use turnpike_model::rest::{
    ApiKeySource, Canary, Flushes, MethodSetting, STICKY_TAG, Snapshot, Stage, Strings, Trial,
};

const API: &str = "a1b2c3d4e5";

/// Compiles stages of an API of each version, which have the deployments `old` and `new`. In the
/// WebSocket API only `new` has the route `added`.
pub(crate) struct Stages {
    catalog: TestCatalog,
    carried_over: CarriedOver,
    upstream: Upstream,
}

impl Stages {
    pub(crate) fn new() -> Self {
        let mut edit = Edit::new();
        for (deployment, routes) in [("old", &["$default"][..]), ("new", &["$default", "added"])] {
            let (api, deployment) = (ApiId::new(API), DeploymentId::new(deployment));
            edit = edit
                .put(&keys::snapshot(&api, &deployment), &snapshot(ApiKeySource::Header))
                .put(&keys::api_snapshot(&api, &deployment), &snapshot_of_routes(routes));
        }
        let mut catalog = TestCatalog::default();
        catalog.apply(&edit.propose().expect("an edit")).expect("a commit");
        let upstream = Upstream::of_this_machine().expect("certificates");
        Self { catalog, carried_over: CarriedOver::default(), upstream }
    }

    pub(crate) fn compile(&mut self, stage: &Stage) -> CompiledStage {
        let api = ApiId::new(API);
        let pick = |id: &DeploymentId| {
            let key = keys::snapshot(&api, id);
            self.catalog.read(|documents| documents.pick(&key)).expect("a snapshot")
        };
        let sources = Sources {
            api: &api,
            stage,
            base: pick(&stage.deployment),
            canary: stage.canary.as_ref().map(|canary| pick(&canary.deployment)),
            secrets: Default::default(),
            upstream: &self.upstream,
            identity: None,
            certificate: None,
        };
        self.carried_over.begin();
        self.carried_over.prepare(super::cache::gigabytes(stage), Flushes::default());
        let compiled = CompiledStage::new(&sources, &mut self.carried_over).expect("compiled");
        drop(self.carried_over.take_unused());
        self.carried_over.drop_unused();
        compiled
    }

    fn compile_routes(&mut self, stage: &second::Stage) -> CompiledStage {
        let api = ApiId::new(API);
        let pick = |id: &DeploymentId| {
            let key = keys::deployed_api(&api, id);
            self.catalog.read(|documents| documents.pick(&key)).expect("a snapshot")
        };
        let deployment = stage.deployment.clone().expect("a deployment");
        let sources = Sources {
            api: &api,
            stage,
            base: pick(&deployment),
            canary: stage.canary.as_ref().map(|canary| pick(&canary.deployment)),
            secrets: Default::default(),
            upstream: &self.upstream,
            identity: None,
            certificate: None,
        };
        self.carried_over.begin();
        let sides = Sides::new(&sources.base, sources.canary.as_ref(), false).expect("two sides");
        let compiled =
            CompiledStage::of_routes(&sources, &sides, &deployment, &mut self.carried_over);
        drop(self.carried_over.take_unused());
        self.carried_over.drop_unused();
        compiled.expect("compiled")
    }
}

fn snapshot(key_source: ApiKeySource) -> Snapshot {
    let endpoint = json!({"kind": "REGIONAL", "ip_address_type": "ipv4", "vpc_endpoint_ids": []});
    let api = json!({
        "id": API, "name": "", "created": 0, "api_key_source": key_source,
        "binary_media_types": [], "endpoint": endpoint, "disable_execute_api_endpoint": false,
        "tags": {}, "root": "root",
    });
    serde_json::from_value(json!({"api": api, "resources": [], "models": []})).expect("a snapshot")
}

fn snapshot_of_routes(routes: &[&str]) -> second::Snapshot {
    let api = json!({
        "id": API, "name": "", "protocol": "WEBSOCKET", "created": 0,
        "route_selection_expression": "$request.body.action",
        "api_key_selection_expression": "$request.header.x-api-key",
        "disable_execute_api_endpoint": false, "ip_address_type": "ipv4", "tags": {},
    });
    let route = |key: &&str| {
        let route = json!({
            "id": key, "key": key, "authorization": "NONE", "authorization_scopes": [],
            "api_key_required": false,
        });
        json!({"route": route, "responses": []})
    };
    let routes: Vec<_> = routes.iter().map(route).collect();
    serde_json::from_value(json!({
        "api": api, "routes": routes, "integrations": [], "authorizers": [], "models": [],
    }))
    .expect("a snapshot")
}

/// A stage that serves `old`, without a canary.
pub(crate) fn stage() -> Stage {
    serde_json::from_value(json!({
        "name": "prod", "deployment": "old", "created": 0, "updated": 0, "variables": {"v": "1"},
        "cache_cluster_enabled": false, "method_settings": {}, "tracing_enabled": false, "tags": {},
    }))
    .expect("a stage")
}

/// A canary that serves `new`.
pub(crate) fn canary(percent_traffic: f64) -> Canary {
    Canary {
        deployment: DeploymentId::new("new"),
        percent_traffic,
        stage_variable_overrides: Some(Strings::from([("v".to_owned(), "2".to_owned())])),
        use_stage_cache: false,
        trial: None,
    }
}

/// A request of one of many callers.
pub(crate) fn head(caller: u8) -> Head {
    let mut headers = Headers::default();
    for (name, value) in [("x-user", format!("user {caller}")), ("x-api-key", format!("{caller}"))]
    {
        let value = HeaderValue::from_str(&value).expect("a value");
        headers.append(HeaderName::from_static(name), value);
    }
    Head {
        id: ids::long(),
        extended: ids::short(),
        arrived: Duration::ZERO,
        method: Method::GET,
        uri: RequestUri::ROOT,
        host: "host".into(),
        headers,
        peer: Peer::Address(IpAddr::from([192, 0, 2, caller])),
        via: Via::Direct,
        port: 80,
        secure: false,
        client: None,
    }
}

/// The numbers of what serves base and canary, in the order in which they were compiled.
fn numbers(compiled: &CompiledStage, known: &mut Vec<Arc<Deployed>>) -> String {
    let mut number = |deployed: &Arc<Deployed>| {
        let at = known.iter().position(|known| Arc::ptr_eq(known, deployed));
        let at = at.unwrap_or(known.len());
        if at == known.len() {
            known.push(Arc::clone(deployed));
        }
        at.to_string()
    };
    let base = number(&compiled.base);
    let canary = compiled.canary.as_ref().map(|canary| number(&canary.deployed));
    [Some(base), canary].into_iter().flatten().collect::<Vec<_>>().join(" ")
}

fn on_canary(stage: &mut Stage, change: impl FnOnce(&mut Canary)) {
    change(stage.canary.as_mut().expect("a canary"));
}

#[test]
fn only_what_has_changed_is_compiled() {
    type Change = fn(&mut Stage);
    let changes: [(&str, Change, &str); 14] = [
        ("the stage is new", |_| {}, "0"),
        ("a canary", |stage| stage.canary = Some(canary(5.0)), "0 1"),
        ("its share", |stage| on_canary(stage, |canary| canary.percent_traffic = 50.0), "0 1"),
        ("a trial", |stage| on_canary(stage, |canary| canary.trial = Some(trial(1))), "0 1"),
        ("a tag", |stage| stage.tags = tag("api-key"), "0 1"),
        (
            "a promotion",
            |stage| {
                stage.deployment = DeploymentId::new("new");
                stage.variables = Strings::from([("v".to_owned(), "2".to_owned())]);
            },
            "1 1",
        ),
        ("its end", |stage| stage.canary = None, "1"),
        (
            "a canary again",
            |stage| {
                stage.canary = Some(Canary { deployment: DeploymentId::new("old"), ..canary(5.0) });
            },
            "1 2",
        ),
        ("a rollback", |stage| stage.canary = None, "1"),
        ("a variable", |stage| stage.variables.clear(), "3"),
        (
            "a method's setting",
            |stage| {
                stage.method_settings.insert("*/*".to_owned(), MethodSetting::default());
            },
            "4",
        ),
        ("a cache", |stage| stage.cache_cluster_enabled = true, "5"),
        (
            "a canary without it",
            |stage| {
                stage.canary = Some(Canary { stage_variable_overrides: None, ..canary(5.0) });
            },
            "5 6",
        ),
        ("one with it", |stage| on_canary(stage, |canary| canary.use_stage_cache = true), "5 7"),
    ];
    let (mut stages, mut stage, mut known) = (Stages::new(), stage(), Vec::new());
    for (what, change, expected) in changes {
        change(&mut stage);
        assert_eq!(numbers(&stages.compile(&stage), &mut known), expected, "{what}");
    }
}

fn stage_of_routes() -> second::Stage {
    serde_json::from_value(json!({
        "name": "prod", "deployment": "old", "created": 0, "updated": 0, "auto_deploy": false,
        "variables": {"v": "1"}, "default_route_settings": RouteSettings::default(),
        "route_settings": {}, "tags": {},
    }))
    .expect("a stage")
}

#[test]
fn connections_follow_the_canary_of_a_websocket_api() {
    let (mut stages, mut stage, mut known) = (Stages::new(), stage_of_routes(), Vec::new());
    let connections: Vec<_> = (0..100).map(|_| ConnectionId::random(1)).collect();
    let mut before = vec![Side::Base; connections.len()];
    for (percent, expected) in [
        (None, "0"),
        (Some(0.0), "0 1"),
        (Some(30.0), "0 1"),
        (Some(60.0), "0 1"),
        (Some(100.0), "0 1"),
        (None, "0"),
    ] {
        stage.canary = percent.map(canary);
        let compiled = stages.compile_routes(&stage);
        assert_eq!(numbers(&compiled, &mut known), expected, "{percent:?}");
        let sides: Vec<_> = connections.iter().map(|id| compiled.side_of_connection(id)).collect();
        let went_back =
            before.iter().zip(&sides).any(|sides| sides == (&Side::Canary, &Side::Base));
        assert_eq!(went_back, known.len() == 2 && percent.is_none(), "{percent:?}");
        if percent == Some(100.0) {
            assert!(sides.iter().all(|side| *side == Side::Canary));
        }
        before = sides;
    }
}

#[test]
fn an_event_has_the_routes_and_variables_of_its_side() {
    let stage = second::Stage { canary: Some(canary(50.0)), ..stage_of_routes() };
    let compiled = Stages::new().compile_routes(&stage);
    for (side, key, route, variable) in [
        (Side::Base, "added", "$default", "1"),
        (Side::Canary, "added", "added", "2"),
        (Side::Canary, "other", "$default", "2"),
    ] {
        let deployed = compiled.deployed(side);
        let found = deployed.routes.as_ref().and_then(|routes| routes.of_message(Some(key)));
        let found = found.map(|found| found.method.resource_path.as_str());
        let value = deployed.variables.get("v").map(String::as_str);
        assert_eq!((found, value), (Some(route), Some(variable)), "{side:?} {key}");
    }
}

fn tag(value: &str) -> Strings {
    Strings::from([(STICKY_TAG.to_owned(), value.to_owned())])
}

#[test]
fn a_tag_keeps_callers_on_one_side() {
    let mut stages = Stages::new();
    let split = Split::new(50.0, &ApiId::new(API), &stage().name);
    type ValueOf = fn(u8) -> Vec<u8>;
    let cases: [(&str, ValueOf); 3] = [
        ("source-ip", |caller| vec![192, 0, 2, caller]),
        ("api-key", |caller| caller.to_string().into_bytes()),
        ("header:X-User", |caller| format!("user {caller}").into_bytes()),
    ];
    for (value, by) in cases {
        let stage = Stage { tags: tag(value), canary: Some(canary(50.0)), ..stage() };
        let compiled = stages.compile(&stage);
        for caller in 0..50 {
            let expected = split.side_of(&by(caller));
            assert_eq!(compiled.side_of(&head(caller)), expected, "{value} {caller}");
        }
    }
}

#[test]
fn an_authorizer_is_asked_only_where_its_answer_decides() {
    for (value, percent, key_source, expected) in [
        ("principal", 50.0, ApiKeySource::Header, true),
        ("principal", 0.0, ApiKeySource::Header, false),
        ("principal", 100.0, ApiKeySource::Header, false),
        ("api-key", 50.0, ApiKeySource::Authorizer, true),
        ("api-key", 50.0, ApiKeySource::Header, false),
        ("source-ip", 50.0, ApiKeySource::Authorizer, false),
        ("no value of this tag", 50.0, ApiKeySource::Header, false),
    ] {
        let stage = Stage { tags: tag(value), canary: Some(canary(percent)), ..stage() };
        let compiled = Stages::new().compile(&stage);
        let needed = compiled.canary.as_ref().map(|canary| canary.needs_caller(key_source));
        assert_eq!(needed, Some(expected), "{value} {percent} {key_source}");
    }
}

pub(crate) fn trial(measurement: u64) -> Trial {
    Trial { measurement, ..Trial::default() }
}

#[test]
fn a_measurement_outlives_changes_of_the_stage_until_the_next_one_begins() {
    let mut stages = Stages::new();
    let directory = Directory::default();
    let (api, name) = (ApiId::new(API), stage().name);
    let slot = directory.open([(api.clone(), name.clone())]).remove(0);
    for (measurement, percent, expected) in [
        (0, 5.0, None),
        (1, 5.0, Some((1, 1))),
        (1, 25.0, Some((1, 2))),
        (2, 25.0, Some((2, 1))),
        (0, 25.0, None),
        (2, 25.0, Some((2, 1))),
    ] {
        let canary = Canary { trial: Some(trial(measurement)), ..canary(percent) };
        let compiled = stages.compile(&Stage { canary: Some(canary), ..stage() });
        if let Some(trial) = compiled.trial() {
            trial.record(Side::Canary, Default::default());
        }
        slot.store(Some(Arc::new(compiled)));
        let measured = directory.measured(&api, &name);
        let measured = measured.map(|found| (found.measurement, found.canary.requests));
        assert_eq!(measured, expected, "{measurement} {percent}");
    }
}
