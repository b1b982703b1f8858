//! Keys of S3's buckets and SSM's parameters. Their types are in the crate `turnpike-control`.

use aws_lc_rs::digest::{SHA256, digest};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;

use super::functions::function_code_users;
use super::{Key, Prefix, Sealed, keys, part};
use turnpike_model::function::FunctionName;

/// Names of objects and parameters may be longer than keys.
fn hashed(name: &str) -> String {
    BASE64.encode(digest(&SHA256, name.as_bytes()))
}

keys! {
    /// All buckets, by name.
    buckets<T>() -> Prefix<T> = "buckets/";
    /// A bucket.
    bucket<T>(name: &str) -> Key<T> = "buckets/{name}";
    /// The objects of a bucket, in no order.
    bucket_objects<T>(bucket: &str) -> Prefix<T> = "buckets/{bucket}/objects/";
    /// The multipart uploads into a bucket, with their parts below them.
    bucket_uploads<T>(bucket: &str) -> Prefix<T> = "buckets/{bucket}/uploads/";
    /// A multipart upload.
    bucket_upload<T>(bucket: &str, upload: &str) -> Key<T> = "buckets/{bucket}/uploads/{upload}";
    /// The parts of an upload, in the order of their numbers.
    upload_parts<T>(bucket: &str, upload: &str) -> Prefix<T> = "buckets/{bucket}/uploads/{upload}/";
    /// All parameters, in no order.
    parameters<T>() -> Prefix<T> = "parameters/";
}

/// An object.
pub fn bucket_object<T>(bucket: &str, key: &str) -> Key<T> {
    Key::new(format!("buckets/{}/objects/{}", part(bucket), hashed(key)))
}

/// A part of an upload.
pub fn upload_part<T>(bucket: &str, upload: &str, number: u16) -> Key<T> {
    Key::new(format!("buckets/{}/uploads/{}/{number:05}", part(bucket), part(upload)))
}

/// Records that an object or a part uses a blob; the value is its `s3://` URL. It stands among the
/// users of packages, so that nodes of releases without buckets keep the blob too.
pub fn blob_claim(blob: &str, claim: &str) -> Key<FunctionName> {
    Key::new(format!("{}{}", function_code_users(blob).as_str(), part(claim)))
}

/// A parameter, by its name with or without the first slash.
pub fn parameter<T>(name: &str) -> Key<T> {
    Key::new(format!("parameters/{}", hashed(name.strip_prefix('/').unwrap_or(name))))
}

/// A version of a parameter, with its value.
pub fn parameter_version(name: &str, version: u64) -> Key<Sealed> {
    Key::new(format!("{}/versions/{version}", parameter::<()>(name).as_str()))
}

/// All versions of a parameter.
pub fn parameter_versions(name: &str) -> Prefix<Sealed> {
    Prefix::new(format!("{}/versions/", parameter::<()>(name).as_str()))
}
