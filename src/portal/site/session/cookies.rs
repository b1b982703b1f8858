//! Sealed cookies, which every node can read and no client can read or forge.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::request::Request;
use turnpike_catalog::Catalog;
use turnpike_http::cookie;

/// One kind of cookie.
pub(crate) struct Cookie {
    /// The name. It is sealed with the content, so a value is valid only for its own purpose.
    pub(crate) name: &'static str,
    /// The lifetime, in seconds.
    pub(crate) lifetime: i64,
}

/// The cookies of one request to one portal.
#[derive(Clone, Copy)]
pub(crate) struct Jar<'a> {
    pub(crate) request: &'a Request,
    pub(crate) portal: &'a str,
    pub(crate) catalog: &'a Catalog,
    /// The time, in seconds since 1970.
    pub(crate) now: i64,
}

impl Jar<'_> {
    /// Returns the content of a cookie that this portal issued and that has not expired.
    pub(crate) fn get<T: DeserializeOwned>(self, cookie: &Cookie) -> Option<T> {
        let sealed = BASE64.decode(self.request.cookie(&self.name(cookie))?).ok()?;
        let (name, portal, expires, content): (String, String, i64, T) =
            serde_json::from_slice(&self.catalog.open_token(&sealed)?).ok()?;
        (name == cookie.name && portal == self.portal && self.now < expires).then_some(content)
    }

    /// Returns the `Set-Cookie` value that stores `content`.
    pub(crate) fn set(self, cookie: &Cookie, content: &impl Serialize) -> String {
        let plain = json!([cookie.name, self.portal, self.now + cookie.lifetime, content]);
        let sealed = self.catalog.seal_token(plain.to_string().as_bytes());
        self.header(cookie, &BASE64.encode(sealed), cookie.lifetime)
    }

    /// Returns the `Set-Cookie` value that deletes a cookie.
    pub(crate) fn remove(self, cookie: &Cookie) -> String {
        self.header(cookie, "", 0)
    }

    fn header(self, cookie: &Cookie, value: &str, lifetime: i64) -> String {
        cookie::set(&self.name(cookie), value, "/", lifetime, self.request.is_secure())
    }

    /// The prefix `__Host-` keeps sibling subdomains from setting the cookie.
    fn name(self, cookie: &Cookie) -> String {
        format!("{}{}", if self.request.is_secure() { "__Host-" } else { "" }, cookie.name)
    }
}
