//! Reads packages from an emulator's buckets, where tools such as Terraform upload them.

use std::time::Duration;

use bytes::Bytes;

use super::{Address, MAX_OBJECT};
use turnpike_aws::client::{As, Input, Place};
use turnpike_aws::protocol::ServiceError;
use turnpike_control::Context;
use turnpike_control::wire::Error;
use turnpike_mapping::query::encoded;

/// Timeout of a download.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The bytes of an object in the emulator. Returns `None` if S3 has no emulator. The caller must
/// have been authorized.
pub(super) async fn read(context: &Context, address: &Address) -> Option<Result<Bytes, Error>> {
    let (aws, region) = (&context.control.aws, context.control.region_for(&context.call));
    aws.endpoint("s3", &region).ok().filter(|endpoint| endpoint.is_emulator())?;
    let key: Vec<_> = address.key.split('/').map(encoded).collect();
    let version = address.version.iter().map(|it| ("versionId".to_owned(), it.clone())).collect();
    let input = Input::Get(format!("{}/{}", encoded(&address.bucket), key.join("/")), version);
    let place = Place { service: "s3".to_owned(), region };
    let download = async {
        let mut call = aws.call(&place, &input, TIMEOUT)?;
        aws.sign(&mut call, &place.service, &place.region, As::Node).await?;
        let client = aws.client();
        let response = client.send(call).await?;
        let body = response.body.whole(MAX_OBJECT as u64).await?;
        Ok::<_, Box<dyn std::error::Error>>((response.status, body))
    };
    let result = tokio::time::timeout(TIMEOUT, download).await;
    Some(match result.unwrap_or_else(|late| Err(late.into())) {
        Ok((status, body)) if status.is_success() => Ok(body),
        Ok((status, body)) => {
            let error = ServiceError::parse(status.as_u16(), None, &body);
            let code = if error.code == "NoSuchKey" { "NoSuchKey" } else { "NoSuchBucket" };
            let message = match error.code == code {
                true => error.message,
                false => format!("{} (from the emulator: {status})", error.message),
            };
            Err(Error::told(404, code, message))
        }
        Err(error) => Err(Error::told(
            404,
            "NoSuchBucket",
            format!("The cluster has no such bucket, and the emulator can't be read: {error}"),
        )),
    })
}
