//! Authenticates a forwarded call, reads its body, and removes its credentials.

use actix_web::web::Payload;

use crate::{access, local, presigned, routes, upload_form, user_pools};
use turnpike_assets::s3::{Address, MAX_OBJECT};
use turnpike_control::Control;
use turnpike_control::bodies::{Expected, Format};
use turnpike_control::wire::{Call, Error};
use turnpike_iam::Caller;
use turnpike_identity::sigv4::{self, ReceivedSignature, hex_sha256};
use turnpike_mapping::query::Query;

/// An object with the framing of its chunks. Larger ones need a multipart upload.
const OBJECT: Expected = Expected::new(Format::Opaque, MAX_OBJECT + MAX_OBJECT / 64);
/// An object that the node copies out of its chunks or its form.
const COPIED_OBJECT: Expected = Expected { format: Format::Chunks, ..OBJECT };
/// A body that is parsed both as JSON and as a form, of which only one is charged.
const AMBIGUOUS: Expected = Expected::new(Format::Json, 512 << 10);
/// First segments of the node's own paths that no bucket can have as its name.
const RESERVED: [&str; 2] = ["_console", "_turnpike"];
/// Maximum size of any other signed body, in bytes: DynamoDB's limit.
pub(crate) const MAX_BODY: usize = 16 << 20;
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
    /// A key that only an emulator accepts, from a program that [`local`] admits.
    Dummy,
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
        let is_reserved = head.segments().first().is_some_and(|it| RESERVED.contains(&it.as_str()));
        let is_name = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        // moto serves these as S3, whose policies would not apply.
        let is_like_s3 =
            signing.strip_prefix("s3").is_some_and(|it| !["", "tables", "vectors"].contains(&it));
        (!is_reserved && !is_like_s3 && signing.len() <= 64 && signing.bytes().all(is_name))
            .then_some((proof, signing))
    }
}

/// The access key in the signature of a request's head.
pub(crate) fn access_key(head: &Call) -> Option<String> {
    let (Call { method, path, query, .. }, headers) = (head, head.header_pairs());
    let request = sigv4::Request { method, path, query, headers: &headers, body: b"" };
    let key = ReceivedSignature::parse(&request).map(|signature| signature.access_key_id);
    key.ok().or_else(|| head.parameter("AWSAccessKeyId"))
}

/// Rejects a signature that the cluster cannot accept, and names the remedy for a foreign key.
fn check_key(control: &Control, head: &Call) -> Result<(), Error> {
    control.admit(head).map_err(|error| match error.parts().1 {
        "UnrecognizedClientException" => local::with_remedy(&error),
        _ => error,
    })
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
                check_key(control, &call)?;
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
            upload_form::read(control, &mut call, payload, COPIED_OBJECT).await?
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
        (Proof::Dummy, Some(payload)) => {
            call.body = control.bodies.read(payload, &call, expected(&call, signing)).await?;
            control.iam.anonymous()
        }
        (_, None) => return Err(sigv4::Refusal::Missing.into()),
    };
    let call = plain(&call, signing);
    check_body(&call, proof, signing)?;
    check_path(&call)?;
    Ok((call, caller))
}

/// Rejects a body that is not the signed one, or that an emulator could read differently.
fn check_body(call: &Call, proof: Proof, signing: &str) -> Result<(), Error> {
    let stated = call.header("x-amz-content-sha256").filter(|hash| hash.len() == 64);
    if stated.is_some_and(|hash| hash != hex_sha256(&call.body)) {
        let message =
            "The provided 'x-amz-content-sha256' header does not match what was computed.";
        return Err(Error::told(400, "XAmzContentSHA256Mismatch", message));
    }
    // One of the cluster's services may have read the body, with its own limit.
    let limit = expected(call, signing).limit;
    if proof != Proof::Form && call.body.len() > limit {
        return Err(Error::too_large(None, limit as u64));
    }
    // The emulator might read another key in it than the node.
    if signing == "s3" && proof != Proof::Form && upload_form::boundary(call).is_some() {
        return Err(Error::bad_request("A form must have its signature in its fields."));
    }
    // The chunks are joined after the authorization, which must have seen the emulator's input.
    if routes::is_chunked(call) && !(signing == "s3" && call.method == "PUT") {
        return Err(Error::bad_request("Only an upload to S3 can have an aws-chunked body."));
    }
    Ok(())
}

/// The frame charges memory for a body by its format, so the format must cover every step that parses
/// the body: the authorization, a service's module, and the replacement of accounts.
pub(crate) fn expected(head: &Call, signing: &str) -> Expected {
    let has_key =
        || Address::parse(&routes::s3_path(head), None).is_ok_and(|it| !it.key.is_empty());
    let has_target = head.header("x-amz-target").is_some();
    let is_json = has_target
        || routes::has_type(head, "x-amz-json")
        || matches!(signing, "cognito-idp" | "logs");
    let is_form = (head.path == "/" && !has_target)
        || routes::has_type(head, "form-urlencoded")
        || signing == "sns";
    let format = match signing {
        "s3" if has_key() && routes::is_chunked(head) => return COPIED_OBJECT,
        "s3" if has_key() => return OBJECT,
        "s3" => Format::Xml,
        _ if is_json && is_form => return AMBIGUOUS,
        _ if is_json => Format::Json,
        _ if is_form => Format::Form,
        _ => Format::Opaque,
    };
    Expected::new(format, MAX_BODY)
}

/// Rejects a path that an emulator could take for another resource, or for its own controls.
pub(crate) fn check_path(call: &Call) -> Result<(), Error> {
    let path = turnpike_mapping::path::decoded(&call.path);
    // moto serves S3 Control below its version.
    let is_control =
        ["/moto-api", "/v20180820/", "/_", "//"].iter().any(|start| path.starts_with(start));
    if is_control
        || call.path.contains(['?', '#'])
        || path.split('/').any(|segment| segment == "..")
    {
        return Err(Error::bad_request(
            "Turnpike does not forward this path. Send the call to the emulator, for example with \
             the variables from `turnpike env --aws-endpoint URL`.",
        ));
    }
    Ok(())
}

/// The same call without its host and its credentials.
pub(crate) fn plain(call: &Call, signing: &str) -> Call {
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
    // Some servers read an underscore as a hyphen, and would find a header that the node has not seen.
    headers.retain(|(name, _)| !name.contains('_') || name.starts_with("x-amz-meta-"));
    let mut kept = Vec::new();
    for pair in call.query.split('&').map(|pair| pair.replace(';', "%3B")) {
        let parsed = Query::parse(&pair);
        let Some((name, value)) = parsed.iter().next() else { continue };
        let lowercase = name.to_ascii_lowercase();
        // S3 ignores the parameters that applications add for their logs. None of its own looks like these.
        let is_remark =
            signing == "s3" && (name.starts_with(char::is_uppercase) || name.starts_with("x-"));
        if MOVED.iter().any(|it| lowercase.starts_with(it)) && call.header(name).is_none() {
            headers.push((lowercase, value.trim().to_owned()));
        } else if !is_remark && !presigned::is_of_signature(&lowercase) {
            kept.push(pair.clone());
        }
    }
    let path = if signing == "s3" { routes::s3_path(call) } else { call.path.clone() };
    Call { path, query: kept.join("&"), headers, ..call.clone() }
}
