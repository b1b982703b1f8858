//! Authenticates a forwarded call, reads its body, and removes its credentials.

use actix_web::web::Payload;

use crate::{access, presigned, routes, upload_form, user_pools};
use turnpike_assets::s3::{Address, MAX_OBJECT, OWN_PATHS};
use turnpike_control::Control;
use turnpike_control::bodies::{Expected, Format};
use turnpike_control::wire::{Call, Error};
use turnpike_iam::Caller;
use turnpike_identity::sigv4::{self, ReceivedSignature, hex_sha256};
use turnpike_mapping::query::Query;

/// An object with the framing of its chunks. Larger ones need a multipart upload.
const OBJECT: Expected = Expected::new(Format::Opaque, MAX_OBJECT + MAX_OBJECT / 64);
/// Maximum size of any other signed body, in bytes: DynamoDB's limit.
const MAX_BODY: usize = 16 << 20;
/// The body of a call without a signature.
const UNSIGNED: Expected = Expected::new(Format::Json, 64 << 10);
/// The starts of the headers that SDKs move to the query of a presigned URL.
const MOVED: [&str; 4] = ["x-amz-acl", "x-amz-meta-", "x-amz-storage-class", "x-amz-tagging"];

/// The way in which a request proves its caller.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Proof {
    /// Signature Version 4.
    Signature,
    /// A URL with Signature Version 2, which boto3 presigns by default.
    OldUrl,
    /// The signed policy of an upload form.
    Form,
    /// AWS needs none: a preflight request, or a call of a user pool's own users.
    None,
}

impl Proof {
    /// The proof in a request's head, and the signing name of its service.
    pub(crate) fn of(head: &Call) -> Option<(Self, String)> {
        let (Call { method, path, query, .. }, headers) = (head, head.header_pairs());
        let request = sigv4::Request { method, path, query, headers: &headers, body: b"" };
        let (proof, signing) = match ReceivedSignature::parse(&request) {
            _ if method == "OPTIONS" && routes::s3_path(head) != "/" => {
                (Self::None, "s3".to_owned())
            }
            _ if user_pools::is_public(head) => (Self::None, "cognito-idp".to_owned()),
            Ok(signature) => (Self::Signature, signature.service),
            _ if head.header("authorization").is_some() => return None,
            _ if head.parameter("AWSAccessKeyId").is_some() => (Self::OldUrl, "s3".to_owned()),
            _ if upload_form::boundary(head).is_some() => (Self::Form, "s3".to_owned()),
            _ => return None,
        };
        let is_reserved =
            head.segments().first().is_some_and(|it| OWN_PATHS.contains(&it.as_str()));
        let is_name = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        // moto serves these as S3, whose policies would not apply.
        let is_like_s3 =
            signing.strip_prefix("s3").is_some_and(|it| !["", "tables", "vectors"].contains(&it));
        (!is_reserved && !is_like_s3 && signing.len() <= 64 && signing.bytes().all(is_name))
            .then_some((proof, signing))
    }
}

/// Returns the call as it is forwarded, and its caller. Without a `payload`, `call` has its body.
pub(crate) async fn admit(
    control: &Control,
    (proof, signing): (Proof, &str),
    mut call: Call,
    payload: Option<Payload>,
) -> Result<(Call, Caller), Error> {
    let control = &control.for_forwarding();
    let caller = match (proof, payload) {
        (Proof::Signature, payload) => {
            if let Some(mut payload) = payload {
                control.admit(&call)?;
                let authorize =
                    |caller| access::check_head(&caller, signing, &plain(&call, signing));
                call.body = control
                    .read_body(&call, &mut payload, expected(&call, signing), &authorize)
                    .await?;
            }
            control.catch_up(&call).await?;
            control.authenticate(&call)?
        }
        (Proof::OldUrl, Some(payload)) => {
            let caller = presigned::verify_url(control, &call).await?;
            access::check_head(&caller, signing, &plain(&call, signing))?;
            call.body = control.bodies.read(payload, &call, expected(&call, signing)).await?;
            caller
        }
        (Proof::Form, Some(payload)) => {
            upload_form::read(control, &mut call, payload, OBJECT).await?
        }
        (Proof::None, Some(payload)) => {
            call.body = control.bodies.read(payload, &call, UNSIGNED).await?;
            if Proof::of(&call).is_none_or(|(proof, _)| proof != Proof::None) {
                return Err(sigv4::Refusal::Missing.into());
            }
            if signing != "s3" {
                user_pools::admit(control, &mut call)?;
            }
            control.iam.anonymous()
        }
        (_, None) => return Err(sigv4::Refusal::Missing.into()),
    };
    let stated = call.header("x-amz-content-sha256").filter(|hash| hash.len() == 64);
    if stated.is_some_and(|hash| hash != hex_sha256(&call.body)) {
        let message =
            "The provided 'x-amz-content-sha256' header does not match what was computed.";
        return Err(Error::told(400, "XAmzContentSHA256Mismatch", message));
    }
    let call = plain(&call, signing);
    check_body(&call, proof, signing)?;
    check_path(&call)?;
    Ok((call, caller))
}

/// Rejects a body that an emulator could read differently.
fn check_body(call: &Call, proof: Proof, signing: &str) -> Result<(), Error> {
    // The emulator might read another key in it than the node.
    if signing == "s3" && proof != Proof::Form && upload_form::boundary(call).is_some() {
        return Err(Error::bad_request("A form must have its signature in its fields."));
    }
    // The chunks are joined after the authorization, which must have seen the emulator's input.
    let is_chunked = call
        .headers
        .iter()
        .any(|(name, it)| name == "x-amz-content-sha256" && it.starts_with("STREAMING-"));
    if is_chunked && !(signing == "s3" && call.method == "PUT") {
        return Err(Error::bad_request("Only an upload to S3 can have an aws-chunked body."));
    }
    Ok(())
}

/// The frame charges memory for the bodies that are parsed.
fn expected(head: &Call, signing: &str) -> Expected {
    let has_key =
        || Address::parse(&routes::s3_path(head), None).is_ok_and(|it| !it.key.is_empty());
    let format = match signing {
        "s3" if has_key() => return OBJECT,
        "s3" => Format::Xml,
        _ if head.header("x-amz-target").is_some() => Format::Json,
        _ if head.path == "/" => Format::Form,
        _ => Format::Opaque,
    };
    Expected::new(format, MAX_BODY)
}

/// Rejects a path that an emulator could take for another resource, or for its own controls.
fn check_path(call: &Call) -> Result<(), Error> {
    let path = turnpike_mapping::path::decoded(&call.path);
    let is_control = ["/moto-api", "/_", "//"].iter().any(|start| path.starts_with(start));
    if is_control
        || call.path.contains(['?', '#'])
        || path.split('/').any(|segment| segment == "..")
    {
        return Err(Error::bad_request(
            "Turnpike does not forward this path. Send the call to the emulator.",
        ));
    }
    Ok(())
}

/// The same call without its host and its credentials.
fn plain(call: &Call, signing: &str) -> Call {
    // moto takes a region from the user agent.
    const PRIVATE: [&str; 7] = [
        "accept-encoding",
        "authorization",
        "cookie",
        "host",
        "user-agent",
        "x-amz-security-token",
        "x-moto-account-id",
    ];
    let mut headers = call.headers.clone();
    headers.retain(|(name, _)| !PRIVATE.contains(&name.as_str()));
    let mut kept = Vec::new();
    for pair in call.query.split('&').map(|pair| pair.replace(';', "%3B")) {
        let parsed = Query::parse(&pair);
        let Some((name, value)) = parsed.iter().next() else { continue };
        let lowercase = name.to_ascii_lowercase();
        // S3 ignores the parameters that applications add for their logs. None of its own looks like these.
        let is_remark =
            signing == "s3" && (name.starts_with(char::is_uppercase) || name.starts_with("x-"));
        if MOVED.iter().any(|it| lowercase.starts_with(it)) && call.header(name).is_none() {
            headers.push((lowercase, value.to_owned()));
        } else if !is_remark && !presigned::is_of_signature(&lowercase) {
            kept.push(pair.clone());
        }
    }
    let path = if signing == "s3" { routes::s3_path(call) } else { call.path.clone() };
    Call { path, query: kept.join("&"), headers, ..call.clone() }
}
