//! Issuers that operators put in the place of Cognito's user pools.

use std::net::IpAddr;
use std::str::FromStr;

use reqwest::Url;

/// An issuer whose tokens count as those of a user pool.
#[derive(Clone, Debug, PartialEq)]
pub struct StandIn {
    /// The user pool's ARN.
    pub pool: String,
    /// The issuer's URL, exactly as its tokens have it.
    pub issuer: String,
}

impl FromStr for StandIn {
    type Err = &'static str;

    /// Parses `ARN=ISSUER`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (pool, issuer) = text.split_once('=').ok_or("expected USER_POOL_ARN=ISSUER_URL")?;
        if !pool.starts_with("arn:") || !pool.contains(":userpool/") {
            return Err("expected a user pool ARN (arn:…:userpool/…) before the =");
        }
        check_url(issuer)?;
        Ok(Self { pool: pool.to_owned(), issuer: issuer.to_owned() })
    }
}

/// Checks the URL of an issuer, which has no query (OpenID Connect Discovery 1.0, 3).
pub fn check_url(text: &str) -> Result<(), &'static str> {
    if text.contains(['?', '#']) {
        return Err("the URL must not contain a query or fragment");
    }
    check_transport(text)
}

/// Checks that nobody can replace on the way what is fetched from a URL: it comes by HTTPS, or from
/// this machine.
pub(super) fn check_transport(text: &str) -> Result<(), &'static str> {
    let url = Url::parse(text).map_err(|_| "expected a valid URL")?;
    if !url.username().is_empty() {
        return Err("the URL must not contain a user name");
    }
    let host = url.host_str().unwrap_or_default();
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    let is_here = host == "localhost" || address.is_ok_and(|address| address.is_loopback());
    match url.scheme() {
        "https" => Ok(()),
        "http" if is_here => Ok(()),
        _ => {
            Err("the URL must start with https://; http:// is allowed only for loopback addresses")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn issuers_are_safe_to_ask() {
        let pool = "arn:aws:cognito-idp:us-east-1:000000000000:userpool/us-east-1_Pool";
        for (issuer, expected) in [
            ("https://login.example.com/realms/pets", true),
            ("https://login.example.com:8443", true),
            ("http://127.0.0.1:5556/dex", true),
            ("http://[::1]:5556/dex", true),
            ("http://localhost:8080/realms/pets", true),
            ("http://login.example.com", false),
            ("http://127.0.0.1.example.com", false),
            ("http://localhost.example.com", false),
            ("http://10.0.0.1", false),
            ("http://[::2]", false),
            ("https://user@login.example.com", false),
            ("https://login.example.com?a=b", false),
            ("https://login.example.com#a", false),
            ("file:///etc/passwd", false),
            ("login.example.com", false),
            ("", false),
        ] {
            let parsed = format!("{pool}={issuer}").parse::<StandIn>();
            let expected =
                expected.then(|| StandIn { pool: pool.to_owned(), issuer: issuer.to_owned() });
            assert_eq!(parsed.ok(), expected, "{issuer}");
        }
        for text in ["https://login.example.com", "pool=https://login.example.com", pool] {
            assert!(text.parse::<StandIn>().is_err(), "{text}");
        }
    }
}
