//! The values that are written as one string, each checked when it is read.

use std::borrow::Cow;
use std::net::IpAddr;

use ipnet::IpNet;
use reqwest::Url;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, de};
use serde_json::Value;

use crate::pattern::RoutePattern;
use crate::quantities::{DURATION, QUOTA, RATE, SIZE, count, quota, rate, seconds, size};
use crate::variables;
use turnpike_mapping::http_parameters::{Direction, is_reserved, parse_value};
use turnpike_model::http::DEFAULT;
use turnpike_model::rest::{Measure, Strings, Verb};
use turnpike_model::service::{ServiceAddress, origin_of};
use turnpike_model::spelling::likely;
use turnpike_model::text::is_alphanumeric_or;

/// The value of `cors` that leaves preflight requests to the backend.
pub(crate) const TO_BACKEND: &str = "backend";
/// Maximum length of the name of an API, an environment or a plan.
const MAX_NAME: usize = 40;
/// Maximum length of a prefix.
const MAX_PREFIX: usize = 200;
/// Maximum length of the template of a rewrite or a redirect.
const MAX_TEMPLATE: usize = 2048;
/// The statuses of redirects.
const REDIRECTS: [u16; 5] = [301, 302, 303, 307, 308];
/// The start of a URL in the JSON Schema.
const WEB_URL: &str = "^[hH][tT][tT][pP][sS]?://";

/// The path in the URL of a backend.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum BackendPath {
    /// There is none, not even a slash.
    Absent,
    /// The request's path follows it.
    Base,
    /// It has variables, and takes the place of the request's path.
    Rewrite(String),
}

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
    Name(String) = name, {"type": "string", "pattern": "^[a-z][a-z0-9-]{0,39}$"};
    /// The name of a plan.
    PlanName(String) = |text| word(text, MAX_NAME), {"type": "string"};
    /// The name of a stage.
    StageName(String) = stage, {"type": ["string", "integer"], "examples": ["live", "$default"]};
    /// Yes or no.
    Flag(bool) = flag, {"anyOf": [{"type": "boolean"}, {"enum": ["on", "off", "yes", "no"]}]};
    /// A positive whole number.
    Count(u32) = count, {"type": "integer", "minimum": 1};
    /// A duration in seconds.
    Seconds(u64) = seconds, {"type": ["string", "integer"], "pattern": DURATION.as_str(), "minimum": 1, "examples": ["30s", "5m"]};
    /// A size in bytes.
    Size(u64) = size, {"type": ["string", "integer"], "pattern": SIZE.as_str(), "minimum": 1, "examples": ["10MB", "2GiB"]};
    /// A fixed cost.
    Units(u32) = units, {"type": "integer", "minimum": 0};
    /// The quantity that a plan counts.
    Counts(Measure) = |text| Measure::parse(text).ok_or("expected requests or units".into()),
        {"enum": Measure::NAMES};
    /// A limit, its period as usage plans name it, and the quantity if the text names one.
    Quota((u32, &'static str, Option<Measure>)) = quota,
        {"type": "string", "pattern": QUOTA.as_str(), "examples": ["1000/day", "1000000 units/month"]};
    /// A number of requests, and its period in seconds.
    Rate((u32, u64)) = rate, {"type": "string", "pattern": RATE.as_str(), "examples": ["10/second", "100/minute"]};
    /// An address or a CIDR block.
    Network(IpNet) = network, {"type": "string", "examples": ["192.0.2.0/24"]};
    /// The origin of a web page.
    Origin(String) = origin, {"type": "string", "pattern": "://|^(backend|\\*|null)$", "examples": ["https://app.example.com", "backend"]};
    /// An HTTP method.
    Method(String) = method, {"type": "string", "examples": ["GET", "POST"]};
    /// The URL of a backend, and the path with which it was written.
    BackendUrl((Url, BackendPath)) = backend, {"type": "string", "pattern": WEB_URL, "examples": ["http://localhost:8000"]};
    /// A path and a query with the variables of a route.
    Rewrite(String) = rewrite, {"type": "string", "pattern": "^/([^/]|$)", "examples": ["/api/{rest}"]};
    /// A URL, or a path within the service, with the variables of a route.
    Location(String) = location, {"type": "string", "pattern": format!("^/([^/]|$)|{WEB_URL}"), "examples": ["/new/{rest}"]};
    /// The status of a response.
    Status(u16) = |text| status(text).ok_or("expected a status from 200 to 599".into()), {"type": "integer", "minimum": 200, "maximum": 599};
    /// The status of a redirect.
    Moved(u16) = |text| status(text).filter(|it| REDIRECTS.contains(it)).ok_or("expected 301, 302, 303, 307 or 308".into()), {"enum": REDIRECTS};
    /// The method and the target of a test's request.
    TestRequest((String, String)) = test_request, {"type": "string", "examples": ["GET /pets/1"]};
    /// The address of a caller.
    Caller(IpAddr) = |text| text.parse().map_err(|_| "expected an IP address".into()), {"type": "string"};
    /// The URL of an issuer of tokens.
    Issuer(String) = |text| web_url(text).map(|_| text.to_owned()), {"type": "string", "pattern": WEB_URL};
    /// A scope of a token.
    Scope(String) = scope, {"type": "string"};
    /// A host name, and the prefix of a service's paths.
    Address(ServiceAddress) = address,
        {"type": "string", "pattern": "^(\\*|[a-zA-Z0-9-]+(\\.[a-zA-Z0-9-]+)+)(/[-._a-zA-Z0-9]+)*/?$", "examples": ["api.example.com/orders"]};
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
    RouteKey(RoutePattern) = crate::pattern::parse, {"type": "string", "pattern": "^([a-zA-Z]+ +)?/[^* ?]*$"};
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

fn units(text: &str) -> Result<u32, String> {
    let advice = "or {header: NAME} or {json: PATH} for a cost that the backend reports";
    let expected = |_| format!("expected a number from 0 to {}, {advice}", i32::MAX);
    if text == "0" { Ok(0) } else { count(text).map_err(expected) }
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
    let Some((scheme, parent)) = text.split_once("://*.") else {
        return turnpike_import::origin(text).map_err(str::to_owned);
    };
    let origin = turnpike_import::origin(&format!("{scheme}://{parent}"))?;
    let expected = "the subdomains of your own domain, such as https://*.example.com";
    require(
        origin.contains('.') && !origin.contains('*'),
        &origin.replacen("://", "://*.", 1),
        expected,
    )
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

fn backend(text: &str) -> Result<(Url, BackendPath), String> {
    let (origin, path) = text.split_at(origin_of(text).len());
    if path.contains('{') {
        return Ok((web_url(origin)?, BackendPath::Rewrite(rewrite(path)?)));
    }
    // The parser adds a slash, but a slash that the user wrote turns off a document's base path.
    Ok((web_url(text)?, if path.is_empty() { BackendPath::Absent } else { BackendPath::Base }))
}

/// Reads a template, in which `{rest+}` means the same as `{rest}`.
fn rewrite(text: &str) -> Result<String, String> {
    let text = text.replace("+}", "}");
    let mut pieces = text.split('{');
    let start = pieces.next().unwrap_or_default();
    let plain = pieces
        .try_fold(start.to_owned(), |all, it| Some(all + "x" + it.split_once('}')?.1))
        .unwrap_or_default();
    let has_dots =
        plain.split('?').take(1).flat_map(|it| it.split('/')).any(|it| it == "." || it == "..");
    if text.contains("${")
        || text.contains("/$")
            && text.split("/$").skip(1).any(|it| it.starts_with(char::is_numeric))
    {
        return Err("write a variable of the route as {name}, without $".into());
    }
    let is_valid = plain.starts_with('/')
        && !plain.starts_with("//")
        && !has_dots
        && text.len() <= MAX_TEMPLATE
        && is_alphanumeric_or(&plain, "-._~!$&'()*+,;=:@/?%[]");
    require(is_valid, &text, "a path such as /api/{rest}, with other characters than ASCII escaped")
}

fn location(text: &str) -> Result<String, String> {
    let (url, fragment) = text.split_at(text.find('#').unwrap_or(text.len()));
    let origin = if url.starts_with('/') {
        ""
    } else {
        origin_of(url).split('?').next().unwrap_or_default()
    };
    if origin.contains('{') {
        return Err(
            "a variable cannot be a part of the host, because the caller would choose it".into()
        );
    } else if !url.starts_with('/') {
        web_url(origin)
            .map_err(|_| "expected a path such as /new/{rest}, or an http or https URL")?;
    }
    let rest = &url[origin.len()..];
    let path = rewrite(&[if rest.starts_with('/') { "" } else { "/" }, rest].concat())?;
    let is_valid = fragment.bytes().all(|it| it.is_ascii_graphic() && !b"{}".contains(&it));
    require(is_valid, &[origin, &path, fragment].concat(), "a fragment without variables")
}

pub(crate) fn status(text: &str) -> Option<u16> {
    text.parse().ok().filter(|it| (200..600).contains(it))
}

fn test_request(text: &str) -> Result<(String, String), String> {
    match text.split_whitespace().collect::<Vec<_>>()[..] {
        [target] if target.starts_with('/') => Ok(("GET".to_owned(), target.to_owned())),
        [method, target]
            if target.starts_with('/') && is_alphanumeric_or(method, "-") && method != "ANY" =>
        {
            Ok((method.to_ascii_uppercase(), target.to_owned()))
        }
        _ => Err("expected a method and a path within the service, such as GET /pets/1".into()),
    }
}

fn scope(text: &str) -> Result<String, String> {
    let is_valid = text.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"\\,".contains(&byte));
    require(is_valid, text, "one scope, or a list of scopes")
}

fn address(text: &str) -> Result<ServiceAddress, String> {
    let (host, prefix) = text
        .strip_suffix('/')
        .unwrap_or(text)
        .split_once('/')
        .map_or((text.trim_end_matches('/'), None), |it| (it.0, Some(it.1)));
    let is_label = |it: &str| {
        (1..=63).contains(&it.len()) && is_alphanumeric_or(it, "-") && it.trim_matches('-') == it
    };
    let is_name = host.rsplit_once('.').is_some_and(|it| it.1.parse::<u32>().is_err());
    let host = require(
        host == ServiceAddress::ANY_HOST
            || host.len() <= 253 && is_name && host.split('.').all(is_label),
        host,
        "a host name without a port, such as api.example.com or api.example.com/orders; for \
         localhost or an IP address, write \"*\"",
    )?;
    let is_segment = |it: &str| !it.trim_matches('.').is_empty() && is_alphanumeric_or(it, "-._");
    let is_valid = prefix.is_none_or(|it| it.len() <= MAX_PREFIX && it.split('/').all(is_segment));
    let expected = format!(
        "a prefix of up to {MAX_PREFIX} letters, digits and - . _ /, without variables; it covers all paths below"
    );
    Ok(ServiceAddress {
        host: host.to_ascii_lowercase(),
        prefix: require(is_valid, prefix.unwrap_or_default(), &expected)?,
    })
}

fn header_name(text: &str) -> Result<String, String> {
    let is_valid = text == "*" || is_alphanumeric_or(text, "-_");
    require(is_valid, &text.to_ascii_lowercase(), "a header's name, such as x-tenant")
}

fn mapped_header(text: &str) -> Result<String, String> {
    match header_name(text)?.as_str() {
        "*" => Err("expected a header's name, such as x-tenant".into()),
        // Only its removal is allowed, which needs the value to tell.
        "authorization" => Ok("authorization".into()),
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
    if [
        "$request.",
        "${request.",
        "$stageVariables.",
        "${stageVariables.",
        "$response.",
        "${response.",
    ]
    .iter()
    .any(|it| text.contains(it))
    {
        return Err("a log has only $context variables, such as $context.identity.userAgent".into());
    }
    require(text.contains("$context.requestId"), text, "a format that includes $context.requestId")
}

fn portal_name(text: &str) -> Result<String, String> {
    require((3..=255).contains(&text.chars().count()), text, "a name of 3 to 255 characters")
}
