//! What an HTTP API tells browsers about calls from other origins.

use serde::{Deserialize, Serialize};

/// The CORS configuration of an HTTP API; absent members were never set.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Cors {
    /// Origins, `*`, `https://*` or `http://*`. A service can also have `https://*.example.com`.
    pub allow_origins: Option<Vec<String>>,
    /// Verbs, or `*`.
    pub allow_methods: Option<Vec<String>>,
    /// Headers of requests, or `*`.
    pub allow_headers: Option<Vec<String>>,
    /// Headers of responses that pages may read, or `*`.
    pub expose_headers: Option<Vec<String>>,
    /// How long a browser keeps the answer to a preflight request, in seconds from -1 on.
    pub max_age: Option<i64>,
    /// Whether requests may have cookies.
    pub allow_credentials: Option<bool>,
}

impl Cors {
    /// Seconds for which a browser may reuse the result of a preflight request.
    const MAX_AGE: i64 = 600;

    /// The configuration that lets pages of these origins make any request without cookies.
    pub fn for_origins<'a>(origins: impl IntoIterator<Item = &'a str>) -> Self {
        let list = |words: &[&str]| Some(words.iter().map(|word| (*word).to_owned()).collect());
        Self {
            allow_origins: Some(origins.into_iter().map(str::to_owned).collect()),
            allow_methods: list(&["*"]),
            // In the Fetch standard, the wildcard does not cover this header.
            allow_headers: list(&["*", "authorization"]),
            expose_headers: list(&["*"]),
            max_age: Some(Self::MAX_AGE),
            allow_credentials: None,
        }
    }

    /// Whether one of the configuration's lists has an item, or a wildcard for it.
    pub fn includes(list: &Option<Vec<String>>, item: &str) -> bool {
        list.iter().flatten().any(|known| match known.split_once('*') {
            Some((start, end)) => item.strip_prefix(start).is_some_and(|rest| rest.ends_with(end)),
            None => item.eq_ignore_ascii_case(known),
        })
    }

    /// Whether a string is an origin or a wildcard. A wildcard stands for a whole host.
    pub fn is_origin(origin: &str) -> bool {
        let is_plain = |text: &str| {
            !text.is_empty()
                && text.bytes().all(|byte| byte.is_ascii_graphic() && !b"*,".contains(&byte))
        };
        matches!(origin, "*" | "http://*" | "https://*")
            || origin
                .split_once("://")
                .is_some_and(|(scheme, host)| is_plain(scheme) && is_plain(host))
    }

    /// Like [`Cors::is_origin`], but rejects a path, which no browser sends.
    pub fn is_page_origin(origin: &str) -> bool {
        Self::is_origin(origin) && origin.matches('/').count() <= 2
    }
}
