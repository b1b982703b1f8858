//! What keeps a caller on one side of a stage with a canary.

use crate::text::is_token;

/// Name of a stage's tag that says by what callers are kept on one side of a canary. Without it
/// each request is drawn by itself, as AWS does it.
pub const STICKY_TAG: &str = "turnpike:canary-sticky";

/// The value of a request that decides on which side of a canary it is served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Sticky {
    /// The caller's IP address.
    SourceIp,
    /// The API key.
    ApiKey,
    /// The principal ID that the method's authorizer gives the caller.
    Principal,
    /// The header with this name, in lower case.
    Header(String),
}

impl Sticky {
    /// What the tag's value may be, for people.
    pub const VALUES: &str = "source-ip, api-key, principal or header:NAME";

    /// Parses the tag's value.
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "source-ip" => Some(Self::SourceIp),
            "api-key" => Some(Self::ApiKey),
            "principal" => Some(Self::Principal),
            _ => {
                let name = text.strip_prefix("header:")?;
                let is_name = is_token(name);
                is_name.then(|| Self::Header(name.to_ascii_lowercase()))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read() {
        let header = |name: &str| Some(Sticky::Header(name.to_owned()));
        for (text, expected) in [
            ("source-ip", Some(Sticky::SourceIp)),
            ("api-key", Some(Sticky::ApiKey)),
            ("principal", Some(Sticky::Principal)),
            ("header:X-User_1.a", header("x-user_1.a")),
            ("header:", None),
            ("header: X-User", None),
            ("header:a:b", None),
            ("header", None),
            ("Source-Ip", None),
            ("", None),
        ] {
            assert_eq!(Sticky::parse(text), expected, "{text}");
        }
    }
}
