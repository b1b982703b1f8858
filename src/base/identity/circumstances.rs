//! What policies can ask about a request whoever makes it: where it comes from, when, and how.

use std::borrow::Cow;
use std::net::IpAddr;

use time::OffsetDateTime;
use time::format_description::well_known::Iso8601;
use time::format_description::well_known::iso8601::{Config, EncodedConfig, TimePrecision};

const SECONDS: EncodedConfig =
    Config::DEFAULT.set_time_precision(TimePrecision::Second { decimal_digits: None }).encode();

/// The circumstances of a request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Circumstances<'a> {
    /// The address that it comes from.
    pub source_ip: Option<IpAddr>,
    /// The header `User-Agent`.
    pub user_agent: Option<Cow<'a, str>>,
    /// The header `Referer`.
    pub referer: Option<Cow<'a, str>>,
    /// Whether it came with TLS.
    pub secure: bool,
    /// When it came, in seconds since 1970.
    pub arrived: i64,
    /// The region that it is for, if that is known.
    pub region: Option<Cow<'a, str>>,
}

impl Circumstances<'_> {
    /// The value of a condition key that is about them, given its lowercase name.
    pub fn value(&self, key: &str) -> Option<String> {
        let text = |text: &Option<Cow<'_, str>>| text.as_deref().map(str::to_owned);
        match key {
            "aws:sourceip" => self.source_ip.map(|address| address.to_canonical().to_string()),
            "aws:useragent" => text(&self.user_agent),
            "aws:referer" => text(&self.referer),
            "aws:securetransport" => Some(self.secure.to_string()),
            "aws:epochtime" => Some(self.arrived.to_string()),
            "aws:currenttime" => {
                let time = OffsetDateTime::from_unix_timestamp(self.arrived).ok()?;
                time.format(&Iso8601::<SECONDS>).ok()
            }
            "aws:requestedregion" => text(&self.region),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policies_see_where_a_request_comes_from_and_when() {
        let circumstances = Circumstances {
            source_ip: Some("::ffff:10.1.2.3".parse().expect("an address")),
            user_agent: Some("aws-cli/2".into()),
            referer: None,
            secure: true,
            arrived: 1_767_322_800,
            region: Some("eu-west-1".into()),
        };
        for (key, expected) in [
            ("aws:sourceip", Some("10.1.2.3")),
            ("aws:useragent", Some("aws-cli/2")),
            ("aws:referer", None),
            ("aws:securetransport", Some("true")),
            ("aws:epochtime", Some("1767322800")),
            ("aws:currenttime", Some("2026-01-02T03:00:00Z")),
            ("aws:requestedregion", Some("eu-west-1")),
            ("aws:username", None),
        ] {
            assert_eq!(circumstances.value(key).as_deref(), expected, "{key}");
        }
    }
}
