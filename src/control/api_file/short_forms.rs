//! The strings and lists that stand for the mappings of a file.

use schemars::{Schema, SchemaGenerator, json_schema};
use serde_json::{Map, Value, json};

use crate::forms::{Section, Several};
use crate::settings::{
    AttackAction, Attacks, Auth, Backend, BackendTls, Cache, Credential, CrossOrigin, Domain,
    Headers, Jwt, Limits, Logs, Offer, Plan, Portal, Redirect, Respond, Rollout, RouteCost,
    RouteLimits, RouteSettings, Settings, Source, Test,
};
use crate::values::{
    Address, BackendUrl, Line, Location, Origin, PortalName, Seconds, Units, flag, status,
};

/// Implements [`Section`] for mappings without a short form, or with one that is the value of a key.
macro_rules! forms {
    ($($name:ident = $expected:literal $(, $key:literal: $short:ty)?;)*) => {$(
        impl Section for $name {
            const EXPECTED: &str = $expected;
            $(
                fn expand(short: Value) -> Option<Value> {
                    Some(json!({$key: short}))
                }

                fn short_schema(generator: &mut SchemaGenerator) -> Option<Schema> {
                    Some(generator.subschema_for::<$short>())
                }
            )?
        }
    )*};
}

forms! {
    Settings = "settings such as `name: shop`, with a space after each colon";
    Backend = "a URL or a list of URLs", "url": Several<BackendUrl>;
    Credential = "{env: VARIABLE} or {file: PATH}, because a secret does not belong in this file";
    Source = "a path, or {env: VARIABLE}", "file": String;
    Plan = "settings such as {quota: 1000/day, rate: 10/second}";
    CrossOrigin = "a list of origins, or backend", "origins": Several<Origin>;
    Attacks = "block or count", "action": AttackAction;
    Limits = "settings such as {per-address: 300/minute}";
    Headers = "settings such as {request: {x-tenant: acme}}";
    Cache = "a duration", "ttl": Seconds;
    RouteSettings = "settings such as {auth: none}";
    RouteCost = "a number, {header: NAME} or {json: PATH, reserve: NUMBER}", "units": Units;
    Domain = "a host name", "name": Address;
    BackendTls = "settings such as {ca: ca.pem}";
    RouteLimits = "settings such as {per-address: 5/minute}";
    Redirect = "a path or a URL", "to": Location;
    Test = "a test such as {request: GET /admin, expect: 401}";
    Portal = "a name", "name": PortalName;
    Offer = "settings such as {price: $49 per month}";
}

/// Implements [`Section`] for mappings that `on` or `true` gives their defaults.
macro_rules! switches {
    ($($name:ident = $expected:literal;)*) => {$(
        impl Section for $name {
            const EXPECTED: &str = $expected;

            fn expand(short: Value) -> Option<Value> {
                (flag(short.as_str()?) == Ok(true)).then(|| json!({}))
            }

            fn short_schema(_: &mut SchemaGenerator) -> Option<Schema> {
                Some(json_schema!({"enum": ["on", true]}))
            }
        }
    )*};
}

switches! {
    Jwt = "settings such as {issuer: https://login.example.com, audience: shop}";
    Logs = "on, off, or {format: TEXT}";
    Rollout = "on, off, or settings such as {steps: [10, 50], hold: 5m}";
}

impl Section for Respond {
    const EXPECTED: &str = "a text, a status, or both as {status: 503, body: TEXT}";

    fn expand(short: Value) -> Option<Value> {
        let key = if status(short.as_str()?).is_some() { "status" } else { "body" };
        Some(json!({key: short}))
    }

    fn short_schema(generator: &mut SchemaGenerator) -> Option<Schema> {
        Some(generator.subschema_for::<Line>())
    }
}

impl Section for Auth {
    const EXPECTED: &str =
        "key, none, {jwt: {issuer: URL, audience: NAME}}, or both as {key: true, jwt: {…}}";

    fn expand(short: Value) -> Option<Value> {
        let long = match short {
            Value::String(word) => match word.as_str() {
                "none" => json!({"key": "false"}),
                "key" => json!({"key": "true"}),
                "jwt" => json!({"jwt": {}}),
                "both" => json!({"key": "true", "jwt": {}}),
                _ => return None,
            },
            Value::Array(items) if !items.is_empty() => {
                let mut all = Map::new();
                for item in items {
                    let long = if item.is_object() { item } else { Self::expand(item)? };
                    for (name, value) in long.as_object()? {
                        all.insert(name.clone(), value.clone()).is_none().then_some(())?;
                    }
                }
                all.into()
            }
            _ => return None,
        };
        Some(long)
    }

    fn short_schema(generator: &mut SchemaGenerator) -> Option<Schema> {
        let word = json!({"enum": ["key", "none", "jwt", "both"]});
        let item = json!({"anyOf": [word, generator.subschema_for::<Self>()]});
        Some(json_schema!({"anyOf": [word, {"type": "array", "items": item, "minItems": 1}]}))
    }
}
