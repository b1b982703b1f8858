//! Verifies S3's Signature Version 2, with which boto3 and version 2 of the SDK for JavaScript presign.
//!
//! Source: "Signing and authenticating REST requests", in S3's API reference.

use std::collections::BTreeMap;

use aws_lc_rs::hmac;
use base64::prelude::{BASE64_STANDARD, Engine};

use crate::routes::s3_path;
use turnpike_control::wire::{Call, Error};
use turnpike_control::{Authentication, Control};
use turnpike_iam::Caller;
use turnpike_mapping::query::Query;

/// Whether a parameter with this lowercase name belongs to a signature, or stands for a header.
pub(crate) fn is_of_signature(name: &str) -> bool {
    ["x-amz-", "x-amzn-", "content-"].iter().any(|start| name.starts_with(start))
        || ["awsaccesskeyid", "cache-control", "expires", "signature"].contains(&name)
}

/// Whether `signature` is valid for `text`.
pub(crate) fn verifies(secret: &str, text: &str, signature: &str) -> bool {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes());
    BASE64_STANDARD
        .decode(signature)
        .is_ok_and(|tag| hmac::verify(&key, text.as_bytes(), &tag).is_ok())
}

/// The caller with an access key and a session token, if `is_signed_by` accepts its secret.
pub(crate) async fn caller(
    control: &Control,
    head: &Call,
    (key, token): (&str, Option<&str>),
    is_signed_by: impl FnOnce(&str) -> bool,
) -> Result<Caller, Error> {
    if matches!(control.settings.authentication, Authentication::Off) {
        return Ok(control.iam.root());
    } else if !is_signed_by(&control.iam.credentials(key, token)?.secret_access_key) {
        let message =
            "The request signature we calculated does not match the signature you provided.";
        return Err(Error::told(403, "SignatureDoesNotMatch", message));
    }
    control.catalog.fresh().await?;
    Ok(control.iam.caller(key, token)?.with_request(control.circumstances(head)))
}

/// Returns the caller who has presigned a URL.
pub(crate) async fn verify_url(control: &Control, head: &Call) -> Result<Caller, Error> {
    let escaped = head.query.replace(';', "%3B");
    let query = Query::parse(&escaped);
    let [key, signature, expires] =
        ["AWSAccessKeyId", "Signature", "Expires"].map(|it| query.last(it).unwrap_or_default());
    if !expires.parse().is_ok_and(|end: i64| control.clock.seconds() <= end) {
        return Err(Error::access_denied("Request has expired"));
    }
    // As with Version 4, a URL that names no content type accepts any.
    let kinds = [head.header("content-type").unwrap_or_default(), ""];
    let is_signed_by = |secret: &str| {
        kinds.iter().any(|kind| verifies(secret, &signed_text(head, &query, kind), signature))
    };
    caller(control, head, (key, query.last("x-amz-security-token")), is_signed_by).await
}

/// The text that the signature of a URL covers, for this `kind` of content.
pub(crate) fn signed_text(head: &Call, query: &Query<'_>, kind: &str) -> String {
    let mut fields = BTreeMap::<String, Vec<&str>>::new();
    for (name, value) in query.iter().chain(head.header_pairs()) {
        let values = fields.entry(name.to_ascii_lowercase()).or_default();
        values.extend((values.last() != Some(&value)).then_some(value));
    }
    let own = fields.iter().filter(|(name, _)| name.starts_with("x-amz-"));
    let own: String = own.map(|(name, values)| format!("{name}:{}\n", values.join(","))).collect();
    // S3 leaves out the parameters of lists. Here, no holder of a URL can add any parameter.
    let others = query.iter().filter(|(name, _)| !is_of_signature(&name.to_ascii_lowercase()));
    let mut others: Vec<_> = others
        .map(|(name, it)| if it.is_empty() { name.to_owned() } else { format!("{name}={it}") })
        .collect();
    others.sort();
    let resource =
        [s3_path(head).as_str(), if others.is_empty() { "" } else { "?" }, &others.join("&")]
            .concat();
    let digest = head.header("content-md5").unwrap_or_default();
    let expires = query.last("Expires").unwrap_or_default();
    format!("{}\n{digest}\n{kind}\n{expires}\n{own}{resource}", head.method)
}
