//! Whether a call is for S3, and which bucket and key its host and path name.

use percent_encoding::percent_decode_str;

use turnpike_control::wire::{Call, Error};

/// Maximum length of a key, in bytes: AWS's.
pub const MAX_KEY: usize = 1024;
/// First segments of paths that a node answers itself.
pub const OWN_PATHS: [&str; 3] = ["_console", "_turnpike", "docs"];

/// A bucket or an object.
#[derive(Clone)]
pub struct Address {
    /// Empty in a call about all buckets.
    pub bucket: String,
    /// Empty in a call about a bucket.
    pub key: String,
    /// The version that is asked for.
    pub version: Option<String>,
}

/// Only its signature says that a call is for S3. Such a signature is good for none of the node's
/// own endpoints: the presigned URL of an object must not open one.
pub(crate) fn is_meant(call: &Call) -> bool {
    let names_s3 = |text: &str| text.contains("/s3/aws4_request");
    let is_signed = match call.header("authorization") {
        Some(text) => names_s3(text),
        None => call.parameter("X-Amz-Credential").as_deref().is_some_and(names_s3),
    };
    let first = call.path.trim_start_matches('/').split_once('/');
    is_signed && first.is_none_or(|(first, _)| !OWN_PATHS.contains(&first))
}

impl Address {
    /// What a call names.
    pub(crate) fn of(call: &Call) -> Result<Self, Error> {
        let path = match call.header("host").and_then(bucket_of_host) {
            Some(bucket) => &format!("{bucket}{}", call.path),
            None => &call.path,
        };
        Self::parse(path, call.parameter("versionId"))
    }

    /// Reads `/bucket/key`, which is percent-encoded.
    pub fn parse(path: &str, version: Option<String>) -> Result<Self, Error> {
        let invalid = || Error::told(400, "InvalidURI", "Couldn't parse the specified URI.");
        let path = percent_decode_str(path).decode_utf8().map_err(|_| invalid())?;
        let path = path.strip_prefix('/').unwrap_or(&path);
        let (bucket, key) = path.split_once('/').unwrap_or((path, ""));
        if key.len() > MAX_KEY {
            return Err(Error::told(400, "KeyTooLongError", "Your key is too long"));
        } else if bucket.is_empty() && !key.is_empty() {
            return Err(invalid());
        }
        Ok(Self { bucket: bucket.to_owned(), key: key.to_owned(), version })
    }
}

/// Virtual hosts are `{bucket}.s3.{any domain}` and `{bucket}.localhost`.
fn bucket_of_host(host: &str) -> Option<&str> {
    let name = host.split(':').next()?;
    let local = || name.strip_suffix(".localhost").filter(|it| *it != "s3" && !it.contains('.'));
    name.rsplit_once(".s3.").map(|(bucket, _)| bucket).or_else(local)
}
