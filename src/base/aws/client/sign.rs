//! Signs calls with Signature Version 4, with the canonical path that the service expects.

use http::header::AUTHORIZATION;
use http::{HeaderName, HeaderValue};

use super::Error;
use super::endpoints::Endpoint;
use super::session::Session;
use turnpike_http::client::http1;
use turnpike_http::{Body, Known};
use turnpike_identity::sigv4::{self, Paths, Signer};

/// The headers that a signature sets. Those of the caller are removed.
const OURS: [HeaderName; 4] = [
    AUTHORIZATION,
    HeaderName::from_static("x-amz-date"),
    HeaderName::from_static("x-amz-security-token"),
    HeaderName::from_static("x-amz-content-sha256"),
];

/// Adds the signature's headers to a call. The body is read whole, because its hash is signed.
pub(super) async fn sign(
    call: &mut http1::Call,
    endpoint: &Endpoint,
    session: &Session,
    now: i64,
) -> Result<(), Error> {
    let is_s3 = endpoint.service.s3;
    if let Body::Stream { .. } = call.body {
        let body = std::mem::replace(&mut call.body, Body::Empty);
        call.body = Body::Whole(
            body.whole(u64::MAX).await.map_err(|error| Error::Body(error.to_string()))?,
        );
    }
    let hash = match &call.body {
        Body::Whole(bytes) => sigv4::hex_sha256(bytes),
        Body::Empty | Body::Stream { .. } => sigv4::hex_sha256(b""),
    };
    OURS.iter().for_each(|name| call.headers.remove(name));
    let mut headers = Vec::with_capacity(8);
    if !call.headers.has(Known::Host) {
        headers.push(("host", call.origin.authority.as_str()));
    }
    for (name, value) in call.headers.by_text().filter(|(name, _)| is_signed(name)) {
        let value = value.text().ok_or_else(|| Error::Unsignable(name.to_string()))?;
        headers.push((name, value));
    }
    let (path, query) = call.target.split_once('?').unwrap_or((&call.target, ""));
    let request =
        sigv4::Request { method: call.method.as_str(), path, query, headers: &headers, body: b"" };
    let key = session.key(now, &endpoint.region, &endpoint.signing);
    let signer = Signer {
        access_key_id: &session.access_key_id,
        session_token: session.token.as_deref(),
        key: &key,
        paths: if is_s3 { Paths::Encoded } else { Paths::Normalized },
        sends_hash: is_s3,
    };
    for (name, value) in signer.sign(&request, &hash, now) {
        let value =
            HeaderValue::from_str(&value).map_err(|_| Error::Unsignable(name.to_owned()))?;
        call.headers.set(HeaderName::from_static(name), value);
    }
    Ok(())
}

/// Whether a header is signed. Proxies may change the others on the way.
fn is_signed(name: &str) -> bool {
    matches!(Known::of(name.as_bytes()), Some(Known::Host | Known::ContentType | Known::ContentMd5))
        || name.as_bytes().get(..6).is_some_and(|start| start.eq_ignore_ascii_case(b"x-amz-"))
}
