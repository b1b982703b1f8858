//! IP sets, and the addresses that proxies forward in a header.

use std::net::{IpAddr, SocketAddr};

use ipnet::IpNet;
use serde_json::Value;
use turnpike_http::Name;
use turnpike_model::waf::Resource;

use crate::definition::{Invalid, invalid, items, one_of, text};
use crate::request::Request;

/// Maximum number of CIDR blocks in an IP set, as at AWS.
const MAX_BLOCKS: usize = 10_000;
/// Number of addresses at the end of a header that the position `ANY` inspects, as at AWS.
const MAX_FORWARDED: usize = 10;

/// An IP set, as sorted ranges that do not overlap.
#[derive(Default)]
pub(crate) struct IpSet {
    v4: Vec<(u32, u32)>,
    v6: Vec<(u128, u128)>,
}

impl IpSet {
    pub(crate) fn new(resource: &Resource) -> Result<Self, Invalid> {
        let member = |name| resource.definition.get(name).unwrap_or(&Value::Null);
        let (blocks, is_v6) = (items(member("Addresses")), member("IPAddressVersion") == "IPV6");
        if blocks.len() > MAX_BLOCKS {
            return Err(Invalid::Limit(format!(
                "the IP set has {} blocks, but at most {MAX_BLOCKS} are allowed; split it",
                blocks.len()
            )));
        }
        let mut set = Self::default();
        for block in blocks {
            let parsed = block.as_str().and_then(|text| text.parse::<IpNet>().ok());
            match (parsed.filter(|net| net.prefix_len() > 0), is_v6) {
                (Some(IpNet::V4(net)), false) => {
                    set.v4.push((net.network().into(), net.broadcast().into()));
                }
                (Some(IpNet::V6(net)), true) => {
                    set.v6.push((net.network().into(), net.broadcast().into()));
                }
                _ => {
                    let example = if is_v6 { "2001:db8::/32" } else { "192.0.2.44/32" };
                    return invalid(format!(
                        "the address {block} is invalid; expected a CIDR block of the set's IP \
                         version, such as {example}, with a prefix other than /0"
                    ));
                }
            }
        }
        merge(&mut set.v4);
        merge(&mut set.v6);
        Ok(set)
    }

    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        match address.to_canonical() {
            IpAddr::V4(address) => is_within(&self.v4, address.into()),
            IpAddr::V6(address) => is_within(&self.v6, address.into()),
        }
    }
}

fn merge<T: Ord + Copy>(ranges: &mut Vec<(T, T)>) {
    ranges.sort_unstable();
    ranges.dedup_by(|next, kept| {
        let overlaps = next.0 <= kept.1;
        if overlaps {
            kept.1 = kept.1.max(next.1);
        }
        overlaps
    });
}

fn is_within<T: Ord + Copy>(ranges: &[(T, T)], address: T) -> bool {
    let after = ranges.partition_point(|(first, _)| *first <= address);
    ranges[..after].last().is_some_and(|(_, last)| address <= *last)
}

/// The entries of a header that a rule reads.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Position {
    First,
    Last,
    Any,
}

/// A header that lists addresses, such as `X-Forwarded-For`.
#[derive(Clone)]
pub(crate) struct Forwarded {
    pub(crate) header: Name<'static>,
    pub(crate) position: Position,
    /// Whether a malformed address counts as a match.
    pub(crate) fallback: bool,
}

impl Forwarded {
    /// Reads a `ForwardedIPConfig` or an `IPSetForwardedIPConfig`.
    pub(crate) fn new(config: &Value) -> Result<Self, Invalid> {
        use Position::{Any, First, Last};
        let position = match config["Position"] {
            Value::Null => First,
            _ => one_of(config, "Position", &[("FIRST", First), ("LAST", Last), ("ANY", Any)])?,
        };
        let fallback = one_of(config, "FallbackBehavior", &[("MATCH", true), ("NO_MATCH", false)])?;
        Ok(Self { header: header_name(text(config, "HeaderName")?)?, position, fallback })
    }

    /// The first entry, if it is an address.
    pub(crate) fn first(&self, request: &Request<'_>) -> Option<IpAddr> {
        let line = request.headers.all(&self.header).next()?;
        parse(line.as_bytes().split(|byte| *byte == b',').next()?)
    }

    /// Returns `true` if `test` accepts an entry at the position. A malformed entry is `None`.
    pub(crate) fn any(
        &self,
        request: &Request<'_>,
        mut test: impl FnMut(Option<IpAddr>) -> bool,
    ) -> bool {
        let lines = request.headers.all(&self.header);
        let mut entries = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b','));
        let test = |entry: &[u8]| test(parse(entry));
        match self.position {
            Position::First => entries.next().is_some_and(test),
            Position::Last => entries.next_back().is_some_and(test),
            Position::Any => entries.rev().take(MAX_FORWARDED).any(test),
        }
    }
}

fn parse(entry: &[u8]) -> Option<IpAddr> {
    let entry = str::from_utf8(entry.trim_ascii()).ok()?;
    let address = entry.parse().or_else(|_| entry.parse().map(|it: SocketAddr| it.ip()));
    address.ok().map(|address: IpAddr| address.to_canonical())
}

/// Parses the name of a header in a definition.
pub(crate) fn header_name(name: &str) -> Result<Name<'static>, Invalid> {
    Name::given(name.as_bytes()).map(Name::into_owned).or_else(|_| {
        invalid(format!("{name:?} is not a valid header name; use letters, digits and hyphens"))
    })
}
