//! A call as it arrived, free of the server's types.

use std::net::IpAddr;

use bytes::Bytes;

use turnpike_identity::sigv4;
use turnpike_mapping::path;
use turnpike_mapping::query::Query;

/// Maximum length of a name that is shown of a caller.
const MAX_NAME: usize = 64;

/// A request to a management plane.
#[derive(Clone, Debug, Default)]
pub struct Call {
    /// The verb.
    pub method: String,
    /// The path, still percent-encoded.
    pub path: String,
    /// What is behind the `?`, still percent-encoded.
    pub query: String,
    /// Header fields; a value that is no text is empty.
    pub headers: Vec<(String, String)>,
    /// The body, whole.
    pub body: Bytes,
    /// Whether it came by https.
    pub secure: bool,
    /// The address that it comes from.
    pub source_ip: Option<IpAddr>,
}

impl Call {
    /// The path's segments, decoded after it was split.
    pub fn segments(&self) -> Vec<String> {
        let segments = self.path.split('/').filter(|segment| !segment.is_empty());
        segments.map(|segment| path::decoded(segment).into_owned()).collect()
    }

    /// The last value of a query parameter.
    pub fn parameter(&self, name: &str) -> Option<String> {
        Query::parse(&self.query).last(name).map(str::to_owned)
    }

    /// The last value of a query parameter. An empty one counts as absent.
    pub fn non_empty(&self, name: &str) -> Option<String> {
        self.parameter(name).filter(|text| !text.is_empty())
    }

    /// All values of a query parameter.
    pub fn parameters(&self, name: &str) -> Vec<String> {
        Query::parse(&self.query).all(name).map(str::to_owned).collect()
    }

    /// A header's value.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(known, _)| known.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_str())
    }

    /// The service that the call is signed for. The signature is not verified.
    pub fn scope(&self) -> Option<String> {
        let header = self.header("authorization").map(str::to_owned);
        let credential = header.or_else(|| self.parameter("X-Amz-Credential"))?;
        Some(credential.split_once("/aws4_request")?.0.rsplit('/').next()?.to_owned())
    }

    /// Who calls, for people: the access key's id, and the name of the program.
    pub fn caller(&self) -> String {
        let credential = match self.header("authorization") {
            Some(authorization) => authorization.split_once("Credential=").map(|(_, rest)| rest),
            None => None,
        };
        let key = credential.and_then(|rest| rest.split('/').next()).unwrap_or("somebody");
        let program = self.header("user-agent").and_then(|text| text.split(' ').next());
        let shown = |text: &str| {
            text.chars().filter(char::is_ascii_graphic).take(MAX_NAME).collect::<String>()
        };
        match program.map(shown).filter(|program| !program.is_empty()) {
            Some(program) => format!("{}, {program}", shown(key)),
            None => shown(key),
        }
    }

    /// All header fields, borrowed.
    pub fn header_pairs(&self) -> Vec<(&str, &str)> {
        self.headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
    }

    /// The call as its signature covers it.
    pub(crate) fn signed<'a>(&'a self, headers: &'a [(&'a str, &'a str)]) -> sigv4::Request<'a> {
        sigv4::Request {
            method: &self.method,
            path: &self.path,
            query: &self.query,
            headers,
            body: &self.body,
        }
    }
}
