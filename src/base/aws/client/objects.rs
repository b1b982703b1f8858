//! Reads small objects of S3, with the node's own credentials.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{RequestBuilder, StatusCode};

use super::sign::Scope;
use super::sts::refusal;
use super::uri::is_name_byte;
use super::{Aws, Operation, Style};
use crate::client::fetching::{answer, read_bytes};
use crate::protocol::Request;
use turnpike_identity::sigv4;

impl Aws {
    /// The text of an object, or of one of its versions. Nobody is called without credentials.
    pub async fn object(
        &self,
        bucket: &str,
        key: &str,
        version: Option<&str>,
    ) -> Result<String, String> {
        match answer(self.object_request(bucket, key, version).await?, |_| false).await? {
            (StatusCode::OK, text) => Ok(text),
            (status, text) => Err(refusal("S3", status.as_u16(), &text)),
        }
    }

    /// The content of an object of at most `limit` bytes.
    pub async fn object_bytes(
        &self,
        bucket: &str,
        key: &str,
        limit: usize,
    ) -> Result<Vec<u8>, String> {
        let request = self.object_request(bucket, key, None).await?;
        match read_bytes(request.send().await, limit).await? {
            (StatusCode::OK, bytes) => Ok(bytes),
            (status, bytes) => {
                Err(refusal("S3", status.as_u16(), &String::from_utf8_lossy(&bytes)))
            }
        }
    }

    async fn object_request(
        &self,
        bucket: &str,
        key: &str,
        version: Option<&str>,
    ) -> Result<RequestBuilder, String> {
        // The name becomes a part of the host that is called.
        if bucket.is_empty() || !bucket.bytes().all(is_name_byte) {
            return Err(format!("{bucket} is not a valid bucket name"));
        }
        let session = self.0.node.get().await.map_err(|error| error.to_string())?;
        let endpoint = self
            .endpoint(&format!("{bucket}.s3"), &self.0.region)
            .map_err(|error| error.to_string())?;
        let version = version.map(|version| ("versionId".to_owned(), version.to_owned()));
        let key = utf8_percent_encode(key, NON_ALPHANUMERIC).to_string();
        let versions: Vec<_> = version.into_iter().collect();
        let target = Operation::new(Style::Path, &key, &versions, false, &endpoint).target;
        let authority = endpoint.origin.authority.as_str();
        let scheme = if endpoint.origin.secure { "https" } else { "http" };
        let builder = self.0.fetcher.client()?.get(format!("{scheme}://{authority}{target}"));
        let request = Request::new("GET", target);
        let hash = sigv4::hex_sha256(b"");
        Ok(session.sign(builder, &Scope::of(&endpoint), &request, &hash, self.0.clock.seconds()))
    }
}
