//! S3's protocol: the host, the path and the names of query parameters select the operation.

use serde_json::json;

use super::address::Address;
use super::{errors, payload};
use turnpike_aws::protocol::xml;
use turnpike_control::bodies::{Expected, Format};
use turnpike_control::wire::{Answer, Call, Error};
use turnpike_control::{Operation, Parsed, Protocol, Route};
use turnpike_mapping::query::Query;

/// Query parameters that don't choose an operation. Every other one does, so that a call of an
/// operation that is not served is never taken for `PutObject` or `DeleteBucket`.
const ARGUMENTS: [&str; 16] = [
    "bucket-region",
    "continuation-token",
    "delimiter",
    "encoding-type",
    "fetch-owner",
    "key-marker",
    "marker",
    "max-buckets",
    "max-keys",
    "max-uploads",
    "prefix",
    "start-after",
    "upload-id-marker",
    "version-id-marker",
    "versionId",
    "x-id",
];
/// Beginnings of headers that ask for what must not be ignored.
const UNSERVED_HEADERS: [&str; 5] = [
    "x-amz-copy-source-server-side-encryption-customer-",
    "x-amz-if-match-",
    "x-amz-object-lock-",
    "x-amz-server-side-encryption-customer-",
    "x-amz-write-offset-",
];

/// The protocol.
pub(super) struct RestXml;

impl Protocol for RestXml {
    fn route(&self, operations: &'static [Operation], call: &Call) -> Result<Route, Error> {
        if is_of_s3_control(call) {
            // For this code, Terraform falls back to S3's own operations on tags.
            let message = "Turnpike does not support S3 Control. Use the operations of S3.";
            return Err(Error::told(405, "MethodNotAllowed", message));
        }
        let is_unserved = |name: &str| UNSERVED_HEADERS.iter().any(|start| name.starts_with(start));
        if let Some((name, _)) = call.headers.iter().find(|(name, _)| is_unserved(name)) {
            return Err(errors::not_implemented(name));
        }
        let (address, method) = (Address::of(call)?, call.method.as_str());
        let path = path_in_table(call, &address);
        let found = operations.iter().find(|it| it.verb == method && it.path == path);
        let operation = found.ok_or_else(|| {
            let choice = path.split_once('?').unwrap_or_default().1;
            errors::not_implemented(&format!("the operation {method} ?{choice}"))
        })?;
        Ok(Route { operation, names: vec![("bucketName", address.bucket), ("key", address.key)] })
    }

    fn body(&self, head: &Call, expected: Expected) -> Expected {
        let is_chunked = expected.format == Format::Opaque && payload::is_chunked(head);
        if is_chunked { Expected { format: Format::Chunks, ..expected } } else { expected }
    }

    /// Permissions depend on the head alone. Each operation decodes its own document.
    fn parse(&self, _: &Operation, _: &Call) -> Result<Parsed, Error> {
        Ok(Parsed::default())
    }

    fn reject(&self, call: &Call, error: &Error) -> Answer {
        if !is_of_s3_control(call) {
            return errors::answer(error);
        }
        let (status, code, message) = errors::parts(error);
        let body = json!({"Error": {"Code": code, "Message": message}});
        xml::response(status, "ErrorResponse", None, &body).into()
    }
}

/// The path that a call's operation has in a table, such as `/{}/{}?partNumber&uploadId (copy)`.
pub fn path_in_table(call: &Call, address: &Address) -> String {
    let query = Query::parse(&call.query);
    let chooses = |name: &&str| {
        !ARGUMENTS.contains(name)
            && !["X-Amz-", "x-amz-", "response-"].iter().any(|it| name.starts_with(it))
    };
    let mut names: Vec<&str> = query.iter().map(|(name, _)| name).filter(chooses).collect();
    names.sort_unstable();
    let choice = names.join("&");
    let (place, copies) = match (address.bucket.as_str(), address.key.as_str()) {
        ("", _) => ("/", false),
        (_, "") => ("/{}", false),
        _ => ("/{}/{}", call.method == "PUT" && call.header("x-amz-copy-source").is_some()),
    };
    let mark = if choice.is_empty() { "" } else { "?" };
    format!("{place}{mark}{choice}{}", if copies { " (copy)" } else { "" })
}

/// Whether a call is for S3 Control, which has the same signing name as S3.
pub fn is_of_s3_control(call: &Call) -> bool {
    call.path.starts_with("/v20180820/") && call.header("x-amz-account-id").is_some()
}
