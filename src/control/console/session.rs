//! Cookies, whose content is sealed so that every node can read it and nobody else.

use actix_web::HttpRequest;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde_json::{Value, json};
use subtle::ConstantTimeEq;

use crate::host::{Host, Login, Person};
use crate::{COOKIES, ROOT};
use turnpike_http::cookie;

/// The purpose of the cookie that has the session.
pub(crate) const SESSION: &str = "session";

/// The value of a header field, or nothing.
pub(crate) fn header<'r>(request: &'r HttpRequest, name: &str) -> &'r str {
    request.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

/// The value of one of the console's cookies.
pub(crate) fn cookie<'r>(request: &'r HttpRequest, name: &str) -> Option<&'r str> {
    let fields = request.headers().get_all("cookie").map(|field| field.as_bytes());
    cookie::find(fields, &format!("{COOKIES}-{name}"))
}

/// The `Set-Cookie` by which a browser keeps `content` until `seconds` have passed.
pub(crate) fn keep(host: &dyn Host, purpose: &str, content: &Value, seconds: i64) -> String {
    let plain = json!([purpose, host.now() + seconds, content]).to_string();
    let (site, value) = (host.site(), BASE64.encode(host.seal(plain.as_bytes())));
    // Browsers accept the prefix `__Host-` only with the path `/`, which would include APIs.
    let name = format!("{COOKIES}-{purpose}-{}", site.cluster);
    cookie::set(&name, &value, &format!("{ROOT}/"), seconds, site.is_secure)
}

/// What the browser has kept for a purpose, unless its time is over.
pub(crate) fn kept(host: &dyn Host, request: &HttpRequest, purpose: &str) -> Option<Value> {
    let value = cookie(request, &format!("{purpose}-{}", host.site().cluster))?;
    let plain: Value = serde_json::from_slice(&host.open(&BASE64.decode(value).ok()?)?).ok()?;
    (plain[0] == purpose && plain[1].as_i64()? > host.now()).then(|| plain[2].clone())
}

/// The session of a request, if it has a valid one.
pub(crate) fn find(host: &dyn Host, request: &HttpRequest) -> Option<(Person, Login)> {
    let login = serde_json::from_value(kept(host, request, SESSION)?).ok()?;
    Some((host.person(&login)?, login))
}

/// A text that nobody can guess, for URLs.
pub(crate) fn random() -> String {
    BASE64.encode(rand::random::<[u8; 32]>())
}

/// The SHA-256 of a text, for URLs.
pub(crate) fn digest(text: &str) -> String {
    BASE64.encode(aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, text.as_bytes()))
}

/// Compares secrets in constant time.
pub(crate) fn is_same(one: &str, other: &str) -> bool {
    one.as_bytes().ct_eq(other.as_bytes()).into()
}
