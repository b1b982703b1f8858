//! Presigned POST: a browser's form with a file, and with a signed policy that limits the other fields.
//!
//! Source: "Browser-based uploads using POST", in S3's API reference.

use std::collections::HashMap;

use actix_web::web::Payload;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use memchr::memmem::find;
use serde_json::Value;

use crate::{local, presigned, routes};
use turnpike_assets::s3::MAX_KEY;
use turnpike_control::access::Need;
use turnpike_control::bodies::Expected;
use turnpike_control::wire::{Call, Error};
use turnpike_control::{Control, request_id};
use turnpike_http::time_earned;
use turnpike_iam::Caller;
use turnpike_identity::sigv4::SigningKey;
use turnpike_model::json::{items, members, scalar, text};
use turnpike_observe::clock::parse_rfc3339;

/// Maximum size of everything before the file, in bytes: S3's limit.
pub(crate) const MAX_FIELDS: usize = 20 << 10;
/// The text in a field that stands for the name of the file.
const FILE_NAME: &str = "${filename}";
/// The fields that need no condition, and that the emulator does not get.
const OF_SIGNATURE: [&str; 5] =
    ["awsaccesskeyid", "policy", "signature", "x-amz-signature", "x-amz-security-token"];

/// The start of a form.
pub(crate) struct Form {
    fields: Vec<(String, String)>,
    file_name: String,
    /// The position of the file's content.
    file: usize,
}

/// The boundary of a request's form, if it has one.
pub(crate) fn boundary(head: &Call) -> Option<&str> {
    let kind =
        head.header("content-type").filter(|_| head.method == "POST" && head.query.is_empty())?;
    let (_, rest) = kind.strip_prefix("multipart/form-data")?.split_once("boundary=")?;
    Some(rest.split(';').next()?.trim_matches('"'))
}

impl Form {
    /// Reads the fields before the file. `None` if they are incomplete, malformed or contradictory.
    pub(crate) fn parse(body: &[u8], boundary: &str) -> Option<Self> {
        let (body, delimiter) =
            (&body[..body.len().min(MAX_FIELDS)], format!("\r\n--{boundary}\r\n"));
        let (mut rest, mut fields) =
            (body.trim_ascii_start().strip_prefix(&delimiter.as_bytes()[2..])?, Vec::new());
        let mut seen = HashMap::new();
        loop {
            let (headers, content) = rest.split_at(find(rest, b"\r\n\r\n")? + 4);
            let parameters = str::from_utf8(headers).ok()?;
            let quoted =
                |start: &str| Some(parameters.split_once(start)?.1.split_once('"')?.0.to_owned());
            let name = quoted(" name=\"").filter(|it| {
                it.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte))
            })?;
            if name.eq_ignore_ascii_case("file") {
                let file_name = quoted(" filename=\"").unwrap_or_default();
                return Some(Self { fields, file_name, file: body.len() - content.len() });
            }
            let (value, next) = content.split_at(find(content, delimiter.as_bytes())?);
            match seen.insert(name.to_ascii_lowercase(), value) {
                None => fields.push((name, str::from_utf8(value).ok()?.to_owned())),
                Some(earlier) if earlier == value => {}
                Some(_) => return None,
            }
            rest = &next[delimiter.len()..];
        }
    }

    pub(crate) fn field(&self, name: &str) -> Option<&str> {
        self.fields
            .iter()
            .find(|(known, _)| known.eq_ignore_ascii_case(name))
            .map(|it| it.1.as_str())
    }

    async fn caller(&self, control: &Control, head: &Call) -> Result<Caller, Error> {
        let field = |name| self.field(name).unwrap_or_default();
        let (key, scope) =
            field("x-amz-credential").split_once('/').unwrap_or((field("awsaccesskeyid"), ""));
        // The form can only store an object at the emulator.
        if local::admits(control, head) && local::is_dummy(control, key) {
            return Ok(control.iam.root());
        }
        let is_signed_by = |secret: &str| match scope {
            "" => presigned::verifies(secret, field("policy"), field("signature")),
            _ => {
                SigningKey::verifies_form(secret, scope, field("policy"), field("x-amz-signature"))
            }
        };
        presigned::caller(control, head, (key, self.field("x-amz-security-token")), is_signed_by)
            .await
    }

    /// Checks the policy, and returns the smallest and the largest size that it allows.
    pub(crate) fn check(&self, bucket: &str, now: i64) -> Result<(u64, u64), String> {
        let policy =
            BASE64_STANDARD.decode(self.field("policy").unwrap_or_default()).unwrap_or_default();
        let policy: Value = serde_json::from_slice(&policy).unwrap_or_default();
        if parse_rfc3339(text(&policy["expiration"])).is_none_or(|end| end < now) {
            return Err("Policy expired.".to_owned());
        }
        let (mut sizes, mut named) = ((0, u64::MAX), Vec::new());
        for condition in items(&policy["conditions"]) {
            let (operator, name, expected) = match members(condition).next() {
                Some((name, value)) => ("eq", name.as_str(), value),
                None => (
                    text(&condition[0]),
                    text(&condition[1]).trim_start_matches('$'),
                    &condition[2],
                ),
            };
            let actual = if name.eq_ignore_ascii_case("bucket") {
                bucket
            } else {
                self.field(name).unwrap_or_default()
            };
            let size = |value| scalar(value).and_then(|it| it.parse().ok()).unwrap_or(0);
            match (operator, scalar(expected)) {
                ("content-length-range", _) => {
                    sizes = (sizes.0.max(size(&condition[1])), sizes.1.min(size(expected)))
                }
                ("eq", Some(expected)) if actual == expected => {}
                ("starts-with", Some(expected)) if actual.starts_with(&expected) => {}
                _ => return Err(format!("Policy Condition failed: {condition}")),
            }
            named.push(name);
        }
        let mut names = self.passed().map(|(name, _)| name).chain(["bucket"]);
        match names.find(|name| !named.iter().any(|it| it.eq_ignore_ascii_case(name))) {
            Some(name) => Err(format!("Extra input fields: {name}")),
            None => Ok(sizes),
        }
    }

    /// The fields for the emulator.
    pub(crate) fn passed(&self) -> impl Iterator<Item = (&str, &str)> {
        self.fields.iter().map(|(name, value)| (name.as_str(), value.as_str())).filter(
            |(name, _)| {
                let lowercase = name.to_ascii_lowercase();
                !OF_SIGNATURE.contains(&lowercase.as_str()) && !lowercase.starts_with("x-ignore-")
            },
        )
    }

    /// Writes the form again up to its file, so that the emulator cannot read other fields than the node
    /// has checked.
    pub(crate) fn write(&self, boundary: &str) -> Result<String, Error> {
        let part = format!("--{boundary}\r\nContent-Disposition: form-data; name=");
        let file_name = self.file_name.rsplit(['/', '\\']).next().unwrap_or_default();
        let mut start = String::new();
        for (name, value) in self.passed() {
            // The length is a product of two inputs, so it is checked before the value exists.
            let count = value.matches(FILE_NAME).count();
            let length = value.len() - count * FILE_NAME.len() + count * file_name.len();
            if name.eq_ignore_ascii_case("key") && length > MAX_KEY {
                return Err(Error::told(400, "KeyTooLongError", "Your key is too long"));
            } else if start.len() + length > MAX_FIELDS {
                return Err(malformed());
            }
            start +=
                &format!("{part}\"{name}\"\r\n\r\n{}\r\n", value.replace(FILE_NAME, file_name));
        }
        start += &format!("{part}\"file\"; filename=\"file\"\r\n\r\n");
        if start.len() > MAX_FIELDS { Err(malformed()) } else { Ok(start) }
    }
}

fn malformed() -> Error {
    let message = "The body is not a form with at most 20 KB of fields before its file. Each field \
                   must have only one value.";
    Error::told(400, "MalformedPOSTRequest", message)
}

/// Reads a form into `call`, and returns the caller who has signed it. The file is read only then.
pub(crate) async fn read(
    control: &Control,
    call: &mut Call,
    mut payload: Payload,
    expected: Expected,
) -> Result<Caller, Error> {
    let (boundary, mut start) = (boundary(call).unwrap_or_default(), Vec::new());
    let reading = async {
        while start.len() < MAX_FIELDS
            && let Some(piece) = payload.next().await
        {
            start.extend_from_slice(&piece.ok()?);
        }
        Form::parse(&start, boundary)
    };
    let form = tokio::time::timeout(Expected::JSON.within + time_earned(MAX_FIELDS), reading)
        .await
        .map_err(|_| Error::too_slow())?
        .ok_or_else(malformed)?;
    let caller = form.caller(control, call).await?;
    Need::on_some_resource("s3:PutObject").check(&caller)?;
    let checked = form.check(routes::s3_path(call).trim_matches('/'), control.clock.seconds());
    let (least, most) = checked
        .map_err(|why| Error::access_denied(format!("Invalid according to Policy: {why}")))?;
    let own_boundary = request_id().simple().to_string();
    let fields = form.write(&own_boundary)?;
    let rest = payload.take(if start.len() < MAX_FIELDS { 0 } else { usize::MAX });
    let body =
        control.bodies.read(stream::iter([Ok(start.into())]).chain(rest), call, expected).await?;
    let file = &body[form.file..];
    let file = &file[..find(file, format!("\r\n--{boundary}").as_bytes()).ok_or_else(malformed)?];
    if !(least..=most).contains(&(file.len() as u64)) {
        let code = if (file.len() as u64) < least { "EntityTooSmall" } else { "EntityTooLarge" };
        return Err(Error::told(400, code, format!("The policy allows {least} to {most} bytes.")));
    }
    let bytes =
        [fields.as_bytes(), file, format!("\r\n--{own_boundary}--\r\n").as_bytes()].concat();
    call.body = Bytes::from_owner(Rewritten { bytes, _charged: body });
    call.headers.retain(|(name, _)| name == "host" || name == "origin");
    call.headers
        .push(("content-type".to_owned(), format!("multipart/form-data; boundary={own_boundary}")));
    Ok(caller)
}

/// A copy of a body. The original stays charged to the memory budget while the copy exists.
struct Rewritten {
    bytes: Vec<u8>,
    _charged: Bytes,
}

impl AsRef<[u8]> for Rewritten {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
