//! Tests of the whole translation. The scenarios in `tests/scenarios/api_file/` use real nodes.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};

use crate::{
    ApiFile, FileError, FileText, Folder, ServiceChange, SettingValues, WantedApi, schema,
    write_file,
};
use turnpike_model::access::{ApiOpening, Opening, RouteOpening, RoutePattern};
use turnpike_model::service::{Preflights, Service};

const DOCUMENT: &str = r#"{"openapi": "3.0.3", "paths": {"/admin/{user}": {"get": {}}, "/files/{name}.txt": {"get": {}}}}"#;
const START: &str = "name: shop\nbackend: http://localhost:8000\n";
const EVERYTHING: &str = include_str!("tests/everything.yaml");

fn wanted(bytes: &[u8], label: Option<&str>) -> Result<WantedApi, FileError> {
    let file = ApiFile::parse(bytes)?.select(label)?;
    WantedApi::new(file, Some(DOCUMENT))
}

fn with(settings: &str) -> WantedApi {
    wanted(format!("{START}{settings}").as_bytes(), None).expect(settings)
}

fn meaning(bytes: &[u8], label: Option<&str>) -> Value {
    let api = wanted(bytes, label).expect("a valid file");
    let plans = Vec::from_iter(api.plans.iter().map(|(name, plan)| (name, plan.settings())));
    json!([api.service, api.stage, plans, api.log_format()])
}

#[test]
fn mistakes_are_errors_with_a_line() {
    let mut wrong = Vec::new();
    for case in include_str!("tests/mistakes.txt").split("\n\n").skip(1) {
        let (settings, expected) = case.split_once("=> ").expect("a file and its error");
        let label = settings.contains("environments:").then_some("production");
        let text =
            settings.strip_prefix("(alone)\n").map_or(format!("{START}{settings}"), str::to_owned);
        let error = wanted(text.as_bytes(), label).err().map(|it| it.to_string());
        let error = error.unwrap_or_default();
        wrong.extend(
            (!error.starts_with(expected.trim_end())).then(|| format!("{settings}gives: {error}")),
        );
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

#[test]
fn files_that_disagree_conflict() {
    for case in include_str!("tests/folders.txt").split("\n\n").skip(1) {
        let (files, expected) = case.split_once("=> ").expect("files and their error");
        let file = |(text, number): (&str, u32)| FileText {
            name: number.to_string(),
            text: text.replacen(
                "{name:",
                "{backend: 'http://a', name:",
                text.starts_with("{name:").into(),
            ),
            ..FileText::default()
        };
        let found = Folder::new(files.lines().zip(1..).map(file).collect(), None);
        let error = found.map_or_else(|it| it.to_string(), |_| "valid".to_owned());
        assert!(error.starts_with(expected.trim_end()), "{files}gives: {error}");
    }
}

#[test]
fn the_schema_and_a_check_agree() {
    let validator = jsonschema::validator_for(&schema()).expect("a valid schema");
    let disagrees = |case: &&str| {
        let text = format!("{START}{}", &case[2..]);
        let document = serde_saphyr::from_str(&text).expect("YAML");
        [validator.is_valid(&document), wanted(text.as_bytes(), None).is_ok()]
            != [case.starts_with('+'); 2]
    };
    assert_eq!(
        Vec::from_iter(include_str!("tests/forms.txt").lines().skip(2).filter(disagrees)),
        [""; 0]
    );
}

#[test]
fn files_as_people_save_them_give_the_same_service() {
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
            assert_eq!(meaning(&bytes, label), meaning(EVERYTHING.as_bytes(), label), "{name}");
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
        (
            "limits: {body: 1.5KB, timeout: 5 minutes}".into(),
            "limits: {body: 1500, timeout: 300}".into(),
        ),
        (
            "routes: {'/a/{b+}': {backend: 'http://localhost:8000/c/{b}'}}".into(),
            "routes: {'/a/{b+}': {rewrite: '/c/{b}'}}".into(),
        ),
        ("cache: off\nlimits: {body: off}".into(), String::new()),
    ] {
        let [one, other] = [one, other].map(|it| meaning(format!("{START}{it}").as_bytes(), None));
        assert_eq!(one, other);
    }
}

#[test]
fn an_environment_merges_entries_and_replaces_other_settings() {
    let api = wanted(EVERYTHING.as_bytes(), Some("production")).expect("a valid file");
    assert_eq!(Vec::from_iter(api.plans.keys()), ["free"]);
    let free = api.plans["free"].settings();
    assert!(free["rate"] == "10/second" && free["quota"] == "5/month", "{free:?}");
    assert!(api.service.firewall.allow.is_none() && api.service.firewall.per_address.len() == 1);
    let admin = &api.service.routes[&RoutePattern::of_key("GET /admin/{user}")];
    assert!(admin.auth.token.as_ref().is_some_and(|it| it.scopes.contains("admin")));
    assert!(api.service.pool_of(&admin.backend).is_some());
    assert_eq!(
        json!(admin.request),
        json!({"x-admin": "yes", "x-debug": null, "x-tenant": "live"})
    );
}

#[test]
fn every_limit_is_tested_without_a_cluster() {
    let many = |count, item: fn(u32) -> String| Vec::from_iter((0..count).map(item)).join(", ");
    let nested = format!("{{{}: ", "k".repeat(1000)).repeat(12)
        + &format!("[{}]", many(90_000, |_| "1".into()));
    for (settings, expected) in [
        (format!("allow: [{}]", many(10_001, |it| format!("'::{it:x}'"))), "the limit is 10000"),
        (format!("routes: {{{}}}", many(2501, |it| format!("/r{it}: {{}}"))), "the limit is 2500"),
        (format!("plans: {{{}}}", many(51, |it| format!("p{it}: {{}}"))), "the limit is 50"),
        (format!("routes: {{/{}: {{}}}}", "a".repeat(800)), "at most 512 characters"),
        (
            format!(
                "routes: {{/a: {{backend: [{}]}}}}",
                many(1001, |it| format!("'http://h{it}'"))
            ),
            "at most 1000 URLs",
        ),
        (
            format!(
                "routes: {{{}}}",
                many(201, |it| format!("/r{it}: {{backend: ['http://h{it}']}}"))
            ),
            "at most 200 pools",
        ),
        (format!("headers: {nested}{}", "}".repeat(12)), "unknown key"),
    ] {
        let error = wanted(format!("{START}{settings}").as_bytes(), None).err().map(|it| it.0);
        assert!(error.as_ref().is_some_and(|it| it.contains(expected)), "{expected}: {error:?}");
    }
}

#[test]
fn all_routes_can_share_one_anchor() {
    let others: String = (1..2000).map(|it| format!("  /r{it}: *a\n")).collect();
    assert_eq!(
        with(&format!("routes:\n  /r0: &a {{rate: 1/s}}\n{others}")).service.routes.len(),
        2002
    );
}

#[test]
fn a_route_is_open_only_if_the_file_says_so() {
    for (settings, route, needs_key) in [
        ("auth: key\nroutes: {'/a/{id}': {auth: none}, /a/all: {}}", "ANY /a/all", true),
        ("auth: key\nroutes: {'/a/{id}': {auth: none}, 'GET /a/{b}': {}}", "GET /a/{b}", false),
        ("auth: key\nroutes: {'/a/{id+}': {auth: none}, /a/all: {}}", "ANY /a/all", false),
        ("routes: {'/a/{id}': {auth: key}, /a/all: {}}", "ANY /a/all", true),
        ("routes: {'POST /{all+}': {auth: key}, /a: {auth: none}}", "ANY /a", false),
        ("routes: {/a: {auth: key}}", "ANY /a/{rest+}", true),
        (
            "routes: {'/{x}/b': {auth: key}, GET /a: {auth: {jwt: {issuer: 'https://a', audience: a}}}}",
            "GET /a/b/{rest+}",
            true,
        ),
        ("routes: {'/a/{rest+}': {auth: key}}", "ANY /a", true),
        ("routes: {'/{rest+}': {auth: key}}", "ANY /", true),
        ("routes: {/a: {auth: key}, '/a/{rest+}': {auth: none}}", "ANY /a/{rest+}", false),
        ("routes: {/a: {auth: key}, /a/b: {rate: 1/s}}", "ANY /a/b", true),
        ("routes: {/a: {auth: key}, '/v1/{b+}': {rewrite: '/{b}'}}", "ANY /v1/a/{rest+}", true),
        ("routes: {/a/c: {auth: key}, '/v1/{b+}': {rewrite: '/a/{b}'}}", "ANY /v1/c", true),
        ("auth: key\nroutes: {'/a/{b+}': {backend: 'http://b', auth: none}}", "ANY /a", true),
        ("plans: {a: {}}\nenvironments: {b: {plans: {a: off}}}", "ANY /", true),
        ("plans: {a: {}}\nenvironments: {b: {plans: off}}", "ANY /", true),
    ] {
        let label = settings.contains("environments").then_some("b");
        let api = wanted(format!("{START}{settings}").as_bytes(), label).expect(settings);
        let found = api.service.routes.get(&RoutePattern::of_key(route));
        assert_eq!(found.map(|it| it.auth.needs_key), Some(needs_key), "{settings}");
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
        WantedApi::new(file.select(None)?, Some(document)).map(drop)
    });
    assert!(
        errors[0].is_ok() && format!("{:?}", errors[1]).contains("model identifier"),
        "{errors:?}"
    );
}

#[test]
fn a_setting_that_may_surprise_gets_a_warning() {
    for (settings, expected) in [
        ("routes: {'/a/{rest+}': {auth: key}}", None),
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
fn only_an_opening_by_omission_needs_more_than_a_confirmation() {
    let jwt = |more: &str| format!("auth: {{jwt: {{issuer: 'https://id.example', {more}}}}}");
    let secret = "backend-credential: {env: A}\n";
    for (before, after, is_stated) in [
        ("auth: key", "auth: none", true),
        ("auth: key", "", false),
        ("plans: {a: {}}", "", false),
        ("auth: key", "auth: key\nroutes: {/a: {auth: none}}", true),
        ("routes: {/a: {auth: key}}", "", false),
        ("routes: {/a: {auth: key}}", "routes: {/a: off}", true),
        ("routes: {/a: {auth: key}}", "routes: {/a: {auth: none}}", true),
        ("allow: 10.0.0.1", "allow: 10.0.0.0/8", true),
        ("allow: 10.0.0.1", "allow: off", true),
        ("allow: 10.0.0.1", "", false),
        ("deny: 10.0.0.1", "", false),
        ("routes: {/a: {allow: 10.0.0.1}}", "", false),
        ("routes: {/a: {allow: 10.0.0.1}}", "routes: {/a: {allow: off}}", true),
        ("routes: {/a: {limits: {per-address: 1/s}}}", "", false),
        ("routes: {/a: {respond: 403}}", "", false),
        ("routes: {/a: {respond: 403}}", "routes: {/a: {respond: off}}", true),
        ("unlisted: reject\nroutes: {/a: {}}", "routes: {/a: {}}", false),
        ("unlisted: reject\nroutes: {/a: {}}", "unlisted: forward", true),
        ("attacks: block", "attacks: count", true),
        ("attacks: block", "", false),
        ("limits: {rate: 1/s}", "limits: {rate: 9/s}", true),
        ("limits: {rate: 1/s}", "", false),
        ("limits: {per-address: 10/minute}", "", false),
        ("headers: {request: {x-tenant: a}}", "", false),
        ("auth: key", "auth: key\ncors: backend", true),
        ("", secret, false),
        ("", &format!("{secret}auth: none"), true),
        (&jwt("audience: a"), &jwt("audience: [a, b]"), true),
        (&jwt("audience: a, scopes: s"), &jwt("audience: a"), false),
    ] {
        let change = ServiceChange::new(&with(after), Some(&with(before).service), false);
        assert!(change.differences.iter().any(|it| it.opens_access), "{before} to {after}");
        assert_eq!(
            change.omissions.is_empty(),
            is_stated,
            "{before} to {after}: {:?}",
            change.omissions
        );
    }
}

#[test]
fn a_rollout_adds_protection_at_once_and_cannot_replace_one_kind_by_another() {
    let jwt = "auth: {jwt: {issuer: 'https://id.example', audience: a}}";
    let header = "\nheaders: {response: {x-version: '2'}}";
    for (before, after, base) in [
        ("", "auth: key", Some("auth: key")),
        ("auth: key", "auth: none", Some("auth: key")),
        ("allow: 10.0.0.0/8", "allow: [10.0.0.1, '::1']", Some("allow: 10.0.0.1")),
        (
            "limits: {rate: 9/s}",
            "limits: {rate: 1/s}\nattacks: block",
            Some("limits: {rate: 1/s}\nattacks: block"),
        ),
        (
            "routes: {/a: {}}",
            "unlisted: reject\nroutes: {/a: {}}",
            Some("unlisted: reject\nroutes: {/a: {}}"),
        ),
        ("auth: key", jwt, None),
        ("allow: 10.0.0.1", "allow: 10.0.0.2", None),
    ] {
        let change = ServiceChange::new(
            &with(&format!("{after}{header}")),
            Some(&with(before).service),
            true,
        );
        assert_eq!(change.base_of_rollout, base.map(|it| with(it).service), "{before} to {after}");
        assert_eq!(change.refusal.is_some(), base.is_none());
    }
}

/// The service of a random file, unless the file has contradicting routes.
fn generated(random: &mut StdRng) -> Option<Service> {
    let paths = [
        "/a",
        "GET /a",
        "/a/b",
        "POST /a/{x}",
        "/a/{rest+}",
        "/{x}/b",
        "GET /{rest+}",
        "/b",
        "HEAD /b",
    ];
    let own = [
        "{auth: key}",
        "{auth: none}",
        "{auth: both}",
        "{rate: 1/s}",
        "{headers: {request: {x-a: b}}}",
        "{backend: 'http://b'}",
        "{allow: 10.0.0.0/16}",
        "{limits: {per-address: 5/minute, body: 1KB}}",
        "{respond: 403}",
        "{redirect: /c}",
        "{rewrite: /d}",
    ];
    let mut text = format!("{START}auth: {}\nroutes:\n", ["none", "key"].choose(random)?);
    let count = random.random_range(1..4);
    for path in paths.sample(random, count) {
        let both = "{key: true, jwt: {issuer: 'https://id.example', audience: a}}";
        text += &format!("  {path}: {}\n", own.choose(random)?.replace("both", both));
    }
    let more = [
        "allow: 10.0.0.0/8",
        "allow: 10.0.0.1",
        "deny: '::1'",
        "attacks: block",
        "limits: {rate: 5/s}",
        "cors: backend",
        "unlisted: reject",
        "cors: 'https://a'",
        "",
    ];
    text += more.choose(random)?;
    wanted(text.as_bytes(), None).ok().map(|it| it.service)
}

#[test]
fn no_side_of_a_rollout_admits_a_request_that_the_other_rejects() {
    let (mut random, mut compared) = (StdRng::seed_from_u64(1), 0);
    for _ in 0..600 {
        let Some((own, other)) = generated(&mut random).zip(generated(&mut random)) else {
            continue;
        };
        let Ok(restricted) = own.restricted_by(&other, random.random()) else { continue };
        for side in [&own, &other] {
            let mut openings = restricted.access().openings(&side.access());
            // A route that only one side has is served with that side's settings. Nobody knows what
            // a backend's own CORS allows.
            let has_own_cors = [&own, &other].iter().any(|it| it.cors == Preflights::Backend);
            openings.retain(|it| match it {
                Opening::NewRoute(_) | Opening::Route { what: RouteOpening::Rate(_), .. } => false,
                Opening::Api(ApiOpening::Cors(_) | ApiOpening::Preflights) => !has_own_cors,
                _ => true,
            });
            assert_eq!(openings, [], "{} by {}", json!(own), json!(other));
        }
        compared += 1;
    }
    assert!(compared > 300, "{compared}");
}

#[test]
fn the_routes_of_an_exported_file_still_follow_its_top_level() {
    let service =
        with("routes: {/admin: {auth: key, backend: 'http://b'}, GET /a: {auth: key}}").service;
    let text = write_file("shop", &service, &SettingValues::new());
    let text = text.replacen("auth: none", "auth: key", 1).replacen("localhost:8000", "c", 1);
    let routes = wanted(text.as_bytes(), None).expect("a valid file").service.routes;
    assert!(
        routes.values().all(|it| it.auth.needs_key && !it.backend.contains("localhost")),
        "{text}"
    );
}

#[test]
fn an_exported_file_describes_the_same_service() {
    let (mut random, mut wrong) = (StdRng::seed_from_u64(2), Vec::new());
    let examples = [None, Some("production")]
        .map(|it| wanted(EVERYTHING.as_bytes(), it).ok().map(|it| it.service));
    for service in examples.into_iter().chain((0..300).map(|_| generated(&mut random))).flatten() {
        let name = if service.pools.is_empty() { "shop" } else { "shop-production" };
        let text = write_file(name, &service, &SettingValues::new());
        let read =
            wanted(text.as_bytes(), None).unwrap_or_else(|error| panic!("{text}gives: {error}"));
        let mut differences = ServiceChange::new(&read, Some(&service), false).differences;
        // Where two patterns cross, a written route implies one for the paths beside it.
        let crosses = text.contains("/{x}/b") && text.contains(" /a/b");
        differences.retain(|it| !crosses || it.before.is_some() || it.opens_access);
        wrong.extend(differences.first().map(|it| format!("{text}gives: {it}")));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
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
