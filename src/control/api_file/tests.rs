//! Tests of the whole translation. The scenarios in `tests/scenarios/api_file/` use real nodes.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::guards::StageGuards;
use crate::route_differences::DeployedSettings;
use crate::{ApiFile, FileError, Observed, Proposal, WantedApi, schema};

const DOCUMENT: &str = r#"{"openapi": "3.0.3", "paths": {"/admin/{user}": {"get": {}}, "/files/{name}.txt": {"get": {}}}}"#;
const START: &str = "name: shop\nbackend: http://localhost:8000\n";
const EVERYTHING: &str = include_str!("tests/everything.yaml");

fn wanted(bytes: &[u8], label: Option<&str>) -> Result<WantedApi, FileError> {
    let file = ApiFile::parse(bytes)?.select(label)?;
    let document = file.openapi().map(|_| DOCUMENT.as_bytes());
    WantedApi::new(file, document)
}

fn with(settings: &str) -> WantedApi {
    wanted(format!("{START}{settings}").as_bytes(), None).expect(settings)
}

fn template(bytes: &[u8], label: Option<&str>) -> Value {
    Proposal::new(&wanted(bytes, label).expect("a valid file"), &Observed::default()).template
}

#[test]
fn mistakes_are_errors_with_a_line() {
    for case in include_str!("tests/mistakes.txt").split("\n\n").skip(1) {
        let (settings, expected) = case.split_once("=> ").expect("a file and its error");
        let label = settings.contains("environments:").then_some("production");
        let text =
            settings.strip_prefix("(alone)\n").map_or(format!("{START}{settings}"), str::to_owned);
        let error = wanted(text.as_bytes(), label).err().map(|it| it.to_string());
        let error = error.unwrap_or_default();
        assert!(error.starts_with(expected.trim_end()), "{settings}gives: {error}");
    }
}

#[test]
fn files_as_people_save_them_give_the_same_template() {
    let utf_16 = format!("\u{feff}{}", EVERYTHING.replace('\n', "\r\n"));
    let tree = crate::yaml::read(EVERYTHING.as_bytes()).expect("YAML").0;
    for (name, bytes) in [
        ("CRLF", EVERYTHING.replace('\n', "\r\n").into_bytes()),
        ("CR", EVERYTHING.replace('\n', "\r").into_bytes()),
        ("a mark", format!("\u{feff}{EVERYTHING}").into_bytes()),
        ("UTF-16", utf_16.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("spaces at line ends", EVERYTHING.replace('\n', " \t\n").into_bytes()),
        ("no last line end", EVERYTHING.trim_end().into()),
        ("document markers", format!("---\n# é\n{EVERYTHING}...\n").into_bytes()),
        ("JSON", format!("{tree:#}").replace("  ", "\t").into_bytes()),
        (
            "Helm's booleans",
            EVERYTHING.replace(": off", ": false").replace(": on", ": true").into_bytes(),
        ),
    ] {
        for label in [None, Some("production")] {
            assert_eq!(template(&bytes, label), template(EVERYTHING.as_bytes(), label), "{name}");
        }
    }
}

#[test]
fn spellings_of_a_setting_are_equal() {
    let jwt = "{issuer: 'https://id.example', audience: shop}";
    for (one, other) in [
        (format!("auth: {{key: true, jwt: {jwt}}}"), format!("auth: [key, {{jwt: {jwt}}}]")),
        ("plans: {a: {}}".into(), "auth: key\nplans:\n  a:".into()),
        ("cors: https://A.example:443/".into(), "cors: {origins: [https://a.example]}".into()),
        ("allow: [10.0.0.1, '::1']".into(), "allow: ['::1/128', 10.0.0.1/32]".into()),
        ("headers: {request: {X-V: 1.10}}".into(), "headers: {request: {x-v: '1.10'}}".into()),
        (
            "headers: {request: {a: 123456789012345678901, b: -123456789012345678901}}".into(),
            "headers: {request: {a: '123456789012345678901', b: '-123456789012345678901'}}".into(),
        ),
        ("routes: {/a: {rate: 1/s}}".into(), "routes: {any /a: {rate: 1/second, burst: 1}}".into()),
        (
            "routes: {/a: &a {auth: key}, /b: {<<: *a}}".into(),
            "routes: {/b: {auth: key}, /a: {auth: key}}".into(),
        ),
        (
            "plans: {a: {quota: 9 units/day}}\nroutes: {/a: {cost: {json: $.n}}}".into(),
            "plans: {a: {quota: 9/day, counts: units}}\nroutes: {/a: {cost: {json: [n]}}}".into(),
        ),
        ("cache: off\nlimits: {body: off}".into(), String::new()),
    ] {
        let [one, other] = [one, other].map(|it| template(format!("{START}{it}").as_bytes(), None));
        assert_eq!(one, other);
    }
}

#[test]
fn an_environment_merges_entries_and_replaces_other_settings() {
    let api = wanted(EVERYTHING.as_bytes(), Some("production")).expect("a valid file");
    assert_eq!(Vec::from_iter(api.plans.keys()), ["free"]);
    assert!(api.plans["free"].rate.is_some() && api.plans["free"].quota == Some((5, "MONTH")));
    assert_eq!((api.guards.allow, api.guards.per_address.len()), (None, 1));
    let (_, admin) = api.routes.iter().find(|(it, _)| it.path == "/admin/{user}").expect("a route");
    assert!(admin.access.scopes.contains("admin") && admin.uri.contains("shop-production-"));
    assert_eq!(Vec::from_iter(admin.request.values()), ["yes", "live", "''"]);
}

#[test]
fn a_route_is_open_only_if_the_file_says_so() {
    for (settings, route, needs_key) in [
        ("auth: key\nroutes: {'/a/{id}': {auth: none}, /a/all: {}}", "ANY /a/all", true),
        ("auth: key\nroutes: {'/a/{id}': {auth: none}, 'GET /a/{b}': {}}", "GET /a/{b}", false),
        ("auth: key\nroutes: {'/a/{id+}': {auth: none}, /a/all: {}}", "ANY /a/all", false),
        ("routes: {'/a/{id}': {auth: key}, /a/all: {}}", "ANY /a/all", true),
        ("routes: {'POST /{all+}': {auth: key}, /a: {auth: none}}", "ANY /a", false),
        ("plans: {a: {}}\nenvironments: {b: {plans: {a: off}}}", "ANY /", true),
        ("plans: {a: {}}\nenvironments: {b: {plans: off}}", "ANY /", true),
    ] {
        let label = settings.contains("environments").then_some("b");
        let api = wanted(format!("{START}{settings}").as_bytes(), label).expect(settings);
        let found = api.routes.iter().find(|(it, _)| it.to_string() == route);
        assert_eq!(found.map(|(_, it)| it.access.needs_key), Some(needs_key), "{settings}");
    }
}

#[test]
fn a_check_finds_what_the_import_would_reject() {
    let body =
        r##"{"content": {"application/json": {"schema": {"$ref": "#/components/schemas/A"}}}}"##;
    let broken =
        DOCUMENT.replacen(r#""get": {}"#, &format!(r#""put": {{"requestBody": {body}}}"#), 1);
    let errors = [DOCUMENT, &broken].map(|document| {
        let file = ApiFile::parse(EVERYTHING.replace("validate: off", "").as_bytes())?;
        WantedApi::new(file.select(None)?, Some(document.as_bytes()))?.check_document()
    });
    assert!(
        errors[0].is_ok() && format!("{:?}", errors[1]).contains("model identifier"),
        "{errors:?}"
    );
}

#[test]
fn a_setting_that_may_surprise_gets_a_warning() {
    for (settings, expected) in [
        ("routes: {'/a/{rest+}': {auth: key}}", Some("/a itself stays less protected")),
        ("routes: {'/a/{rest+}': {auth: key}, /a: {auth: none}}", None),
        ("auth: key\nroutes: {'/a/{rest+}': {auth: none}}", None),
        ("auth: none\nplans: {a: {}}", Some("no route requires a key")),
        ("plans: {a: {counts: units}}\nroutes: {/a: {cost: 2}}", None),
        ("plans: {a: {counts: units}}\nroutes: {'PUT /{a}': {cost: 2}, /a: {cost: 1}}", None),
        ("plans: {a: {}}\nroutes: {/a: {cost: 2}}", Some("no plan counts units")),
        (
            "plans: {a: {counts: units}}\nroutes: {/a: {cost: 2, auth: none}}",
            Some("requires no key"),
        ),
        (
            "plans: {a: {quota: 1 units/day}}\nroutes: {/a: {cost: 2}}",
            Some("cannot call the route"),
        ),
        ("plans: {a: {counts: units}}\nroutes: {/a: {cost: {json: n}}}", Some("set reserve")),
        ("backend-credential: {env: A}", Some("anyone can use it")),
        ("routes: {/a: {backend: ['https://a']}}", None),
        ("openapi: a\nroutes: {/v1/admin: {auth: key}}", Some("protects none of the document's")),
        ("openapi: a\nroutes: {'/admin/{id}': {auth: key}}", None),
        ("openapi: a\nauth: key\nroutes: {'/files/{a}': {auth: none}}", Some("/files/{name}.txt")),
    ] {
        let warnings = with(settings).warnings.join("\n");
        assert!(
            expected.map_or(warnings.is_empty(), |it| warnings.contains(it)),
            "{settings}: {warnings}"
        );
    }
}

#[test]
fn a_deployment_is_weaker_if_it_serves_a_request_that_the_other_rejects() {
    let jwt = |more: &str| format!("auth: {{jwt: {{issuer: 'https://id.example', {more}}}}}");
    let (keyed, open) = ("auth: key\n".to_owned(), String::new());
    for (weaker, stronger) in [
        (open.clone(), keyed.clone()),
        (open.clone(), "routes: {GET /a: {auth: key}}".into()),
        (open.clone(), "openapi: a.json".into()),
        (open, "headers: {request: {x-tenant: acme}}".into()),
        (format!("{keyed}routes: {{'GET /{{x}}/b': {{auth: none}}}}"), keyed),
        (jwt("audience: [a, b]"), jwt("audience: a")),
        (jwt("audience: a"), jwt("audience: a, scopes: [s, t]")),
        (jwt("audience: a, scopes: [s, t]"), jwt("audience: a, scopes: s")),
    ] {
        let [one, other] = [&weaker, &stronger].map(|it| DeployedSettings::of_file(&with(it)));
        let found =
            [one.is_weaker_than(&other), other.is_weaker_than(&one), one.is_weaker_than(&one)];
        assert_eq!(found, [true, false, false], "{weaker} and {stronger}");
    }
}

#[test]
fn kept_guards_are_never_looser_than_before() {
    let all = [
        "",
        "allow: 10.0.0.0/8\ndeny: 10.0.0.1\nattacks: block",
        "allow: [10.1.0.0/16, 192.0.2.1]\nlimits: {per-address: 10/minute, rate: 5/second}",
        "allow: '::1'\nattacks: {action: block, except: SQLi_BODY}\nroutes: {/a: {rate: 9/second}}",
        "deny: 10.0.0.2\nattacks: count\nlimits: {per-address: 20/5m, rate: 100/minute}",
    ];
    let all: Vec<StageGuards> = all.iter().map(|it| with(it).guards).collect();
    let routes = ["ANY /a".to_owned()];
    for (before, after) in
        all.iter().flat_map(|before| all.iter().map(move |after| (before, after)))
    {
        let [usual, strict] = [false, true].map(|it| after.keeping(before, it, &routes));
        let looser =
            [usual.looser_than(before), strict.looser_than(before), strict.looser_than(after)];
        assert_eq!(looser.concat(), [], "{} to {}", json!(before), json!(after));
        assert!(
            after.keeping(&strict, true, &routes) == strict,
            "{} to {}",
            json!(before),
            json!(after)
        );
    }
}

#[test]
fn the_published_schema_is_current_and_the_example_has_every_key() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/api-file.schema.json");
    if std::env::var_os("TURNPIKE_WRITE_EXPECTED").is_some() {
        fs::write(&path, format!("{:#}\n", schema())).expect("a writable file");
    }
    let published: Value = serde_json::from_slice(&fs::read(path).expect("a file")).expect("JSON");
    assert!(
        published == schema(),
        "regenerate docs/api-file.schema.json with TURNPIKE_WRITE_EXPECTED=1"
    );
    let keys: BTreeSet<_> =
        turnpike_model::json::members(&published["properties"]).map(|it| it.0).collect();
    assert_eq!(keys.iter().find(|key| !EVERYTHING.contains(&format!("{key}:"))), None);
}
