//! The values that are written as one string, each checked when it is read.

use std::borrow::Cow;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use ipnet::IpNet;
use reqwest::Url;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, de};
use serde_json::Value;

use crate::pattern::RoutePattern;
use crate::variables;
use turnpike_mapping::http_parameters::{Direction, is_reserved, parse_value};
use turnpike_model::duration;
use turnpike_model::http::DEFAULT;
use turnpike_model::rest::{Measure, Strings, Verb};
use turnpike_model::spelling::likely;
use turnpike_model::text::is_alphanumeric_or;
use turnpike_model::transparent::MAX_REQUEST_MIB;

/// The value of `cors` that leaves preflight requests to the backend.
pub(crate) const TO_BACKEND: &str = "backend";
/// Maximum length of the name of an API, an environment or a plan.
const MAX_NAME: usize = 40;
/// The periods over which a web ACL can count an address's requests, in seconds.
const WINDOWS: [u64; 4] = [60, 120, 300, 600];
/// The limits that a web ACL can have for an address.
const ADDRESS_LIMITS: RangeInclusive<u32> = 10..=2_000_000_000;

/// Declares types that are read from a string by a function, each with its schema.
macro_rules! values {
    ($($(#[doc = $doc:literal])+ $name:ident($inner:ty) = $parse:expr, $schema:tt;)*) => {$(
        $(#[doc = $doc])+
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
        pub(crate) struct $name(pub(crate) $inner);

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let parse: fn(&str) -> Result<$inner, String> = $parse;
                scalar(Value::deserialize(deserializer)?)
                    .and_then(|text| parse(&text))
                    .map(Self)
                    .map_err(de::Error::custom)
            }
        }

        impl JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                stringify!($name).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        }
    )*};
}

values! {
    /// One line of any text.
    Line(String) = |text| Ok(text.to_owned()), {"type": ["string", "number", "boolean"]};
    /// The name of an API or an environment.
    Name(String) = name, {"type": "string"};
    /// The name of a plan.
    PlanName(String) = |text| word(text, MAX_NAME), {"type": "string"};
    /// The name of a stage.
    StageName(String) = stage, {"type": ["string", "integer"], "examples": ["live", "$default"]};
    /// Yes or no.
    Flag(bool) = flag, {"anyOf": [{"type": "boolean"}, {"enum": ["on", "off", "yes", "no"]}]};
    /// A positive whole number.
    Count(u32) = count, {"type": "integer", "minimum": 1};
    /// A duration in seconds.
    Seconds(u64) = seconds, {"type": ["string", "integer"], "examples": ["30s", "5m"]};
    /// A size in MiB.
    Mebibytes(u32) = mebibytes, {"type": "string", "examples": ["10MiB", "2GiB"]};
    /// A fixed cost.
    Units(u32) = units, {"type": "integer", "minimum": 0};
    /// The quantity that a plan counts.
    Counts(Measure) = |text| Measure::parse(text).ok_or("expected requests or units".into()),
        {"enum": Measure::NAMES};
    /// A limit, its period as usage plans name it, and the quantity if the text names one.
    Quota((u32, &'static str, Option<Measure>)) = quota,
        {"type": "string", "examples": ["1000/day", "1000000 units/month"]};
    /// A number of requests, and its period in seconds.
    Rate((u32, u64)) = rate, {"type": "string", "examples": ["10/second", "100/minute"]};
    /// A [`Rate`] that a web ACL can count.
    AddressRate((u32, u64)) = address_rate, {"type": "string", "examples": ["300/minute"]};
    /// An address or a CIDR block.
    Network(IpNet) = network, {"type": "string", "examples": ["192.0.2.0/24"]};
    /// The origin of a web page.
    Origin(String) = origin, {"type": "string", "examples": ["https://app.example.com", "backend"]};
    /// An HTTP method.
    Method(String) = method, {"type": "string", "examples": ["GET", "POST"]};
    /// The URL of a backend, and whether it was written with a path.
    BackendUrl((Url, bool)) = backend, {"type": "string", "examples": ["http://localhost:8000"]};
    /// The URL of an issuer of tokens.
    Issuer(String) = |text| web_url(text).map(|_| text.to_owned()), {"type": "string"};
    /// A scope of a token.
    Scope(String) = scope, {"type": "string"};
    /// A host name.
    HostName(String) = host_name, {"type": "string", "examples": ["api.example.com"]};
    /// The name of a header, in lowercase, or `*`.
    HeaderName(String) = header_name, {"type": "string"};
    /// The name of a header that a mapping may change.
    MappedHeader(String) = mapped_header, {"type": "string"};
    /// The value of a mapping.
    HeaderValue(String) = header_value, {"type": ["string", "number", "boolean"]};
    /// The format of an access log.
    LogFormat(String) = log_format, {"type": "string"};
    /// The name of a portal.
    PortalName(String) = portal_name, {"type": "string"};
    /// A key of `routes`.
    RouteKey(RoutePattern) = crate::pattern::parse, {"type": "string"};
}

fn scalar(value: Value) -> Result<String, String> {
    match value {
        Value::String(text) if text.trim().is_empty() => Err("the value is empty".into()),
        Value::String(text) if text.trim_end().contains(char::is_control) => {
            Err("expected one line without control characters".into())
        }
        Value::String(text) if text.starts_with(['“', '”', '‘', '’', '„']) => {
            Err("the value starts with a typographic quote; use \" or '".into())
        }
        Value::String(text) => Ok(text.trim().to_owned()),
        _ => Err("expected a single value; quote it if it starts with { or [".into()),
    }
}

/// The end of a message about an unknown word.
pub(crate) fn suggestion<'a>(written: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let known: Vec<_> = known.into_iter().collect();
    match likely(written, known.iter().copied()) {
        Some(meant) => format!("did you mean {meant}?"),
        None if known.is_empty() => "the file has none".to_owned(),
        None => format!("expected one of {}", known.join(", ")),
    }
}

fn require(is_valid: bool, text: &str, expected: &str) -> Result<String, String> {
    is_valid.then(|| text.to_owned()).ok_or_else(|| format!("expected {expected}"))
}

fn name(text: &str) -> Result<String, String> {
    let is_valid = text.starts_with(|first: char| first.is_ascii_lowercase())
        && text.len() <= MAX_NAME
        && is_alphanumeric_or(text, "-")
        && !text.contains(char::is_uppercase);
    let expected =
        format!("up to {MAX_NAME} lowercase letters, digits and hyphens, from a letter on");
    require(is_valid, text, &expected)
}

fn word(text: &str, limit: usize) -> Result<String, String> {
    let expected = format!("up to {limit} letters, digits, hyphens and underscores");
    require(text.len() <= limit && is_alphanumeric_or(text, "-_"), text, &expected)
}

fn stage(text: &str) -> Result<String, String> {
    if text == DEFAULT { Ok(text.to_owned()) } else { word(text, 128) }
}

pub(crate) fn flag(text: &str) -> Result<bool, String> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "on" | "yes" => Ok(true),
        "false" | "off" | "no" => Ok(false),
        _ => Err("expected true or false".into()),
    }
}

fn count(text: &str) -> Result<u32, String> {
    let number = text.trim().parse::<i32>().ok().filter(|number| *number > 0);
    number.map(i32::unsigned_abs).ok_or_else(|| format!("expected a number from 1 to {}", i32::MAX))
}

fn seconds(text: &str) -> Result<u64, String> {
    let seconds = duration::seconds(text).filter(|it| *it > 0 && !text.contains("ms"));
    seconds.ok_or_else(|| "expected a duration such as 30s, 5m or 1h".into())
}

fn mebibytes(text: &str) -> Result<u32, String> {
    let sizes = [("MiB", 1), ("GiB", 1024)].into_iter();
    let mut sizes = sizes.filter_map(|(unit, size)| {
        count(text.strip_suffix(unit)?).ok()?.checked_mul(size).filter(|it| *it <= MAX_REQUEST_MIB)
    });
    sizes.next().ok_or_else(|| "expected a size from 1MiB to 1024GiB, such as 10MiB".into())
}

fn per_period(text: &str) -> Option<(u32, String)> {
    let (number, period) = text.split_once('/')?;
    Some((count(number).ok()?, period.trim().to_ascii_lowercase()))
}

fn units(text: &str) -> Result<u32, String> {
    let advice = "or {header: NAME} or {json: PATH} for a cost that the backend reports";
    let expected = |_| format!("expected a number from 0 to {}, {advice}", i32::MAX);
    if text == "0" { Ok(0) } else { count(text).map_err(expected) }
}

fn quota(text: &str) -> Result<(u32, &'static str, Option<Measure>), String> {
    let (amount, period) = text.split_once('/').unwrap_or_default();
    let number = amount.trim_end_matches(|it: char| it.is_ascii_alphabetic() || it == ' ');
    let parsed = per_period(&format!("{number}/{period}")).and_then(|(limit, period)| {
        let measure = match amount[number.len()..].trim().to_ascii_lowercase().as_str() {
            "" => None,
            word => Some(Measure::parse(word)?),
        };
        let mut known = ["DAY", "WEEK", "MONTH"].into_iter();
        Some((limit, known.find(|it| it.eq_ignore_ascii_case(&period))?, measure))
    });
    let advice = "expected a number per day, week or month, such as 1000/day or 1000000 \
                  units/month, of at most 2147483647; for a shorter period, use rate";
    parsed.ok_or_else(|| advice.into())
}

fn rate(text: &str) -> Result<(u32, u64), String> {
    let parsed = per_period(text).and_then(|(limit, period)| {
        let period = match period.as_str() {
            "second" | "s" => 1,
            "minute" | "min" => 60,
            "hour" | "h" => 3600,
            other => seconds(other).ok().filter(|it| *it <= 3600)?,
        };
        Some((limit, period))
    });
    parsed.ok_or_else(|| "expected a number per second, minute or hour, such as 10/second".into())
}

fn address_rate(text: &str) -> Result<(u32, u64), String> {
    let parsed = rate(text).ok();
    let parsed = parsed.filter(|it| ADDRESS_LIMITS.contains(&it.0) && WINDOWS.contains(&it.1));
    parsed
        .ok_or_else(|| "expected at least 10 per minute, 2m, 5m or 10m, such as 300/minute".into())
}

fn network(text: &str) -> Result<IpNet, String> {
    let parsed = text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
    match parsed.ok_or("expected an IP address or a CIDR block, such as 192.0.2.0/24")? {
        block if block.prefix_len() == 0 => {
            Err("the block has all addresses; remove the setting, or list the two halves".into())
        }
        block if block != block.trunc() => Err(format!(
            "the address is not the first of its block; did you mean {} or {}?",
            block.trunc(),
            block.addr()
        )),
        block => Ok(block),
    }
}

fn origin(text: &str) -> Result<String, String> {
    if text == TO_BACKEND {
        return Ok(text.to_owned());
    }
    turnpike_import::origin(text).map_err(str::to_owned)
}

fn method(text: &str) -> Result<String, String> {
    let name = text.to_ascii_uppercase();
    let is_valid = name == "*" || Verb::parse(&name).is_some_and(|it| it != Verb::Any);
    require(is_valid, &name, "a method such as GET, or \"*\"")
}

fn web_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
    let url = url.filter(|_| text.contains("://"));
    let url = url.ok_or("expected an http or https URL, such as http://localhost:8000")?;
    if text.contains(['$', '{', '}']) {
        return Err("a URL cannot have variables; give each environment its own".into());
    }
    if text.contains(['?', '#', ' ', ',', '\\']) || url.authority().contains('@') {
        return Err("expected one URL, without credentials, a query or a fragment".into());
    }
    Ok(url)
}

fn backend(text: &str) -> Result<(Url, bool), String> {
    // The parser adds a slash, but a slash that the user wrote turns off a document's base path.
    Ok((web_url(text)?, text.split_once("://").is_some_and(|(_, rest)| rest.contains('/'))))
}

fn scope(text: &str) -> Result<String, String> {
    let is_valid = text.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"\\,".contains(&byte));
    require(is_valid, text, "one scope, or a list of scopes")
}

fn host_name(text: &str) -> Result<String, String> {
    let is_label = |it: &str| (1..=63).contains(&it.len()) && is_alphanumeric_or(it, "-");
    let is_valid = text.len() <= 253 && text.contains('.') && text.split('.').all(is_label);
    require(is_valid, &text.to_ascii_lowercase(), "a host name such as api.example.com")
}

fn header_name(text: &str) -> Result<String, String> {
    let is_valid = text == "*" || is_alphanumeric_or(text, "-_");
    require(is_valid, &text.to_ascii_lowercase(), "a header's name, such as x-tenant")
}

fn mapped_header(text: &str) -> Result<String, String> {
    match header_name(text)?.as_str() {
        "*" => Err("expected a header's name, such as x-tenant".into()),
        "authorization" => Err("to send the backend a token, use backend-credential".into()),
        "host" => Err("to choose the backend's Host, use backend-host".into()),
        name if name.starts_with("access-control-") => Err("use cors for this header".into()),
        name if is_reserved(name) => Err("the gateway manages this header".into()),
        name => Ok(name.to_owned()),
    }
}

fn header_value(text: &str) -> Result<String, String> {
    let is_valid = parse_value(text, Direction::Request, &Strings::new()).is_ok()
        && !text.contains("stageVariables.");
    let expected = "text with variables such as $context.requestId; for a secret or a variable of \
                    the environment, use backend-credential";
    variables::check(text)?;
    require(is_valid, text, expected)
}

fn log_format(text: &str) -> Result<String, String> {
    variables::check(text)?;
    require(text.contains("$context.requestId"), text, "a format that includes $context.requestId")
}

fn portal_name(text: &str) -> Result<String, String> {
    require((3..=255).contains(&text.chars().count()), text, "a name of 3 to 255 characters")
}
