//! Checks that a gateway does its job, before its cost is measured.

use std::time::Duration;

use anyhow::Context as _;
use serde_json::Value;

use crate::jobs::api::QUERY;
use crate::jobs::{Fixture, Kind, browser};
use crate::load::{Call, Clients};
use crate::upstream;

/// Timeout for one response.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Fails unless the response has the upstream's body, byte for byte, and a request that must be
/// refused is.
pub(super) async fn check(fixture: &Fixture, kind: Kind, call: &Call) -> anyhow::Result<()> {
    check_body(fixture, kind, call).await?;
    let header = call.header.iter().map(|header| format!("{header}0")).collect();
    let unauthorized = Call { header, ..call.clone() };
    let wrong = match kind {
        Kind::Keyed | Kind::Signed | Kind::Jwt | Kind::HttpApiJwt => vec![unauthorized],
        Kind::Mix => {
            let url = call.url.replace(browser::QUERY, "?debug=1");
            vec![unauthorized, Call { url, ..call.clone() }]
        }
        Kind::Full => vec![Call { body: Some("{}".to_owned()), ..call.clone() }],
        _ => Vec::new(),
    };
    for wrong in wrong {
        let (status, _) = fetch(&wrong).await?;
        let is_rejected = (400..500).contains(&status);
        anyhow::ensure!(is_rejected, "a wrong request was answered with {status}");
    }
    Ok(())
}

/// Addresses a call to the upstream's own path, because the relay changes nothing, and checks it.
pub(super) async fn for_relay(
    fixture: &Fixture,
    kind: Kind,
    mut call: Call,
) -> anyhow::Result<Call> {
    let mut url = reqwest::Url::parse(&call.url)?;
    url.set_path(match kind {
        Kind::Post(_) => upstream::UPLOAD_PATH,
        Kind::Slow => upstream::SLOW_PATH,
        _ => "/",
    });
    call.url = url.into();
    check_body(fixture, kind, &call).await.map(|()| call)
}

async fn check_body(fixture: &Fixture, kind: Kind, call: &Call) -> anyhow::Result<()> {
    compare(kind, &fetch(call).await?, &fetch(&direct(fixture, kind)).await?.1)
}

/// The request that a gateway sends to the upstream.
pub(super) fn direct(fixture: &Fixture, kind: Kind) -> Call {
    let path = match kind {
        Kind::Large => upstream::LARGE_PATH,
        Kind::Events => upstream::EVENTS_PATH,
        Kind::Posted => &format!("/{QUERY}"),
        Kind::Post(bytes) => &format!("{}/{bytes}", upstream::UPLOAD_PATH),
        Kind::Browser | Kind::Mix => &format!("/{}", browser::QUERY),
        _ => "/",
    };
    Call::get(format!("http://{}{path}", fixture.upstream.address))
}

fn compare(kind: Kind, (status, body): &(u16, Vec<u8>), upstream: &[u8]) -> anyhow::Result<()> {
    let parse = |bytes| serde_json::from_slice::<Value>(bytes).unwrap_or_default();
    let is_equal = match kind {
        // The template wraps the upstream's document.
        Kind::Full => parse(body)["whole"] == parse(upstream),
        Kind::Events => !events(upstream).is_empty() && events(body) == events(upstream),
        _ => body == upstream,
    };
    let body = String::from_utf8_lossy(body);
    anyhow::ensure!(*status == 200 && is_equal, "not the upstream's answer: {status} {body:.100}");
    Ok(())
}

/// The lines of a stream of events, without the sizes of its chunks.
fn events(chunked: &[u8]) -> Vec<&[u8]> {
    chunked.split(|byte| *byte == b'\n').filter(|line| line.contains(&b':')).collect()
}

async fn fetch(call: &Call) -> anyhow::Result<(u16, Vec<u8>)> {
    let mut client = Clients::of(call)?.make(1)?.remove(0);
    tokio::time::timeout(TIMEOUT, client.fetch()).await.context("no answer")?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_answers_are_noticed() {
        for (kind, status, body, is_equal) in [
            (Kind::Plain, 200, "[1]", true),
            (Kind::Plain, 200, "[2]", false),
            (Kind::Plain, 502, "[1]", false),
            (Kind::Full, 200, r#"{"whole": [1]}"#, true),
            (Kind::Full, 200, "[1]", false),
            (Kind::Events, 200, "[1]", false),
        ] {
            assert_eq!(compare(kind, &(status, body.into()), b"[1]").is_ok(), is_equal, "{body}");
        }
    }
}
