//! The parts of a request that are available to rules.

use std::net::IpAddr;
use std::time::Duration;

use percent_encoding::percent_decode;
use turnpike_http::{Headers, Known};
use turnpike_model::readings::PathReading;

use crate::spellings::Spellings;

/// The parts of a request that rules can inspect.
#[derive(Clone, Copy)]
pub struct Request<'r> {
    /// The HTTP method.
    pub method: &'r [u8],
    /// The path, not decoded.
    pub path: &'r str,
    /// The text after the `?`, not decoded.
    pub query: &'r str,
    /// The header fields.
    pub headers: &'r Headers,
    /// The caller's address.
    pub address: IpAddr,
    /// The time of arrival, since 1970.
    pub now: Duration,
    /// The start of the body, up to the web ACL's limit.
    pub body: &'r [u8],
    /// Whether the body is longer than that limit, or is compressed.
    pub is_body_oversize: bool,
    /// How the API's backends read paths.
    pub paths: PathReading,
    /// The other readings of the path and the header names, if there are any.
    pub spellings: Option<&'r Spellings>,
}

impl<'r> Request<'r> {
    /// The names and values of the query's arguments, not decoded. Backends disagree on whether a
    /// semicolon separates arguments, so both readings are included.
    pub(crate) fn arguments(&self) -> impl Iterator<Item = (&'r [u8], &'r [u8])> + use<'r> {
        let pairs = self.query.as_bytes().split(|byte| *byte == b'&').flat_map(|pair| {
            let parts = pair.contains(&b';').then(|| pair.split(|byte| *byte == b';'));
            std::iter::once(pair).chain(parts.into_iter().flatten())
        });
        pairs.filter(|pair| !pair.is_empty()).map(split_pair)
    }

    /// The values of the arguments with this lowercase name, in any spelling of the name.
    pub(crate) fn argument(&self, name: &[u8]) -> impl Iterator<Item = &'r [u8]> {
        let is_named = move |given: &[u8]| {
            let fold = |byte: u8| if byte == b'+' { b' ' } else { byte.to_ascii_lowercase() };
            percent_decode(given).map(fold).eq(name.iter().copied().map(fold))
        };
        self.arguments().filter(move |(given, _)| is_named(given)).map(|(_, value)| value)
    }

    /// All values of `Content-Type`, because backends disagree on which one counts.
    pub(crate) fn content_type(&self) -> Vec<u8> {
        Vec::from_iter(self.headers.all(Known::ContentType).map(|it| it.as_bytes())).join(&b';')
    }

    /// Returns the names and values of the cookies.
    pub(crate) fn cookies(&self) -> impl Iterator<Item = (&'r [u8], &'r [u8])> + use<'r> {
        let lines = self.headers.all(Known::Cookie);
        let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        let pairs = pairs.map(<[u8]>::trim_ascii).filter(|pair| !pair.is_empty()).map(split_pair);
        pairs.map(|(name, value)| (name.trim_ascii(), value.trim_ascii()))
    }
}

fn split_pair(pair: &[u8]) -> (&[u8], &[u8]) {
    match pair.iter().position(|byte| *byte == b'=') {
        Some(at) => (&pair[..at], &pair[at + 1..]),
        None => (pair, &[]),
    }
}
