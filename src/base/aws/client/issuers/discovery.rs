//! Finds and fetches the keys of an issuer.

use reqwest::{StatusCode, Url};

use super::stand_in::{check_transport, check_url};
use crate::client::fetching::{answer_once, with_timeouts};
use turnpike_http::client::{Destinations, Proxy, restricted};
use turnpike_identity::jwks::KeySet;

/// Fetches the keys of an issuer. The metadata of a stand-in say where they are (OpenID Connect
/// Discovery 1.0, 4); without metadata they are where Cognito has them.
pub(super) async fn keys(
    destinations: &Destinations,
    issuer: &str,
    has_metadata: bool,
) -> Result<KeySet, String> {
    let base = issuer.trim_end_matches('/');
    let fixed = format!("{base}/.well-known/jwks.json");
    let place = match has_metadata {
        true => {
            let metadata =
                get(destinations, &format!("{base}/.well-known/openid-configuration")).await?;
            match metadata {
                (StatusCode::NOT_FOUND, _) => fixed,
                answer => place(issuer, &whole(answer)?)?,
            }
        }
        false => fixed,
    };
    let text = whole(get(destinations, &place).await?)?;
    KeySet::parse(&text).map_err(|error| error.to_string())
}

/// Where the keys of an issuer are, by its metadata, which it must have.
pub(super) async fn address(destinations: &Destinations, issuer: &str) -> Result<String, String> {
    check_url(issuer)?;
    let base = issuer.trim_end_matches('/');
    let metadata = get(destinations, &format!("{base}/.well-known/openid-configuration")).await?;
    place(issuer, &whole(metadata)?)
}

/// Where the keys are, by the issuer's metadata. They must be the issuer's own, and no less safe to
/// fetch than its metadata.
fn place(issuer: &str, metadata: &str) -> Result<String, String> {
    let metadata: serde_json::Value = serde_json::from_str(metadata)
        .map_err(|_| "the issuer's metadata is not valid JSON".to_owned())?;
    let text = |name: &str| metadata[name].as_str().unwrap_or_default();
    if text("issuer") != issuer {
        return Err(format!("the metadata belongs to a different issuer, {:?}", text("issuer")));
    }
    let place = text("jwks_uri");
    check_transport(place)
        .map_err(|why| format!("the issuer's jwks_uri {place:?} is invalid: {why}"))?;
    if issuer.starts_with("https:") && !place.starts_with("https:") {
        return Err(format!("the issuer's jwks_uri {place:?} must start with https://"));
    }
    Ok(place.to_owned())
}

async fn get(destinations: &Destinations, url: &str) -> Result<(StatusCode, String), String> {
    let url = Url::parse(url).map_err(|error| format!("{url:?} is not a URL: {error}"))?;
    let builder = restricted(Proxy::Https, destinations, &url).await;
    answer_once(with_timeouts(builder.map_err(|error| error.to_string())?)?.get(url)).await
}

fn whole((status, text): (StatusCode, String)) -> Result<String, String> {
    if status.is_success() {
        Ok(text)
    } else {
        Err(format!("the server responded with status {status}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metadata_say_where_the_keys_are() {
        let safe = "https://login.example.com/a";
        let local = "http://127.0.0.1:1/a";
        for (issuer, named, keys, expected) in [
            (safe, safe, "https://keys.example.com/k", true),
            (safe, "https://login.example.com/a/", "https://keys.example.com/k", false),
            (safe, "https://elsewhere", "https://keys.example.com/k", false),
            (safe, safe, "https://keys.example.com/k?p=sign_in", true),
            (safe, safe, "http://login.example.com/k", false),
            (safe, safe, "http://127.0.0.1/k", false),
            (safe, safe, "file:///etc/passwd", false),
            (safe, safe, "", false),
            (local, local, "http://127.0.0.1:1/k", true),
            (local, local, "http://10.0.0.1/k", false),
        ] {
            let metadata = serde_json::json!({"issuer": named, "jwks_uri": keys}).to_string();
            let found = place(issuer, &metadata);
            assert_eq!(found.is_ok(), expected, "{issuer} {named} {keys}: {found:?}");
        }
        assert!(place(safe, "<html>").is_err());
    }
}
