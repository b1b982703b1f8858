//! As much of Amazon S3 as deploy tools need for their templates and packages. Objects are blobs of
//! the cluster, and each operation that changes something is one commit.
//!
//! Source: the service model `s3/2006-03-01`.

mod access;
mod address;
mod buckets;
mod checksums;
mod content;
mod downloads;
mod errors;
mod lists;
mod objects;
mod operations;
mod payload;
mod records;
mod settings;
mod uploads;
mod xml;

use bytes::Bytes;

use super::bodies::{Expected, Format};
use super::service::Service;
use super::wire::{Answer, Call, Error};
use super::{Control, repeated};
pub(super) use address::{Address, is_meant};
use operations::Operation;
use payload::Payload;
use records::{Bucket, Object};
use turnpike_catalog::{Stored, keys};
use turnpike_iam::Caller;
use turnpike_identity::sigv4;

/// Maximum size of an object, in bytes: a node has it in memory while it takes it in.
pub(super) const MAX_OBJECT: usize = 128 << 20;
/// Maximum size of all other bodies, in bytes: enough for a thousand of the longest keys.
const MAX_DOCUMENT: usize = 2 << 20;

/// This service.
pub(super) const SERVICE: Service = Service {
    signature: sigv4::Service::S3,
    is_meant,
    body: expected_body,
    operation: |call| Operation::of(call).ok().map(Operation::name),
    answer: |control, call, caller| Box::pin(answer(control, call, caller)),
    refuse: |_, error| errors::answer(error),
};

/// What the body of a call for S3 must be like. The limit includes the framing of chunks.
fn expected_body(head: &Call) -> Expected {
    match Operation::of(head) {
        Ok(Operation::PutObject | Operation::UploadPart) => {
            let format = if payload::is_chunked(head) { Format::Chunks } else { Format::Opaque };
            Expected::new(format, MAX_OBJECT + MAX_OBJECT / 64)
        }
        _ => Expected::new(Format::Xml, MAX_DOCUMENT),
    }
}

/// The bytes of an object, for a caller of another service who may get it. Errors are S3's.
pub(super) async fn read(
    control: &Control,
    call: &Call,
    caller: &Caller,
    address: &Address,
) -> Result<Bytes, Error> {
    control.catalog.fresh().await?;
    let target = Target { control, call, caller, address };
    target.authorize("GetObject")?;
    let content = target.object()?.value.content;
    target.read(&content, 0..content.size).await
}

async fn answer(control: &Control, call: &Call, caller: &Caller) -> Result<Answer, Error> {
    let operation = Operation::of(call)?;
    let target = Target { control, call, caller, address: &Address::of(call)? };
    control.catalog.fresh().await?;
    if let Some(action) = operation.action() {
        target.authorize(&action)?;
    }
    // Its checksums are those of the whole object.
    let payload =
        Payload::read(call, !matches!(operation, Operation::CompleteMultipartUpload)).await?;
    repeated(async || {
        let result = Box::pin(target.carry_out(operation, &payload)).await;
        if matches!(result, Err(Error::Overtaken)) {
            control.catalog.fresh().await?;
        }
        result
    })
    .await
}

/// A call, and the bucket or object that it is about.
#[derive(Clone, Copy)]
struct Target<'a> {
    control: &'a Control,
    call: &'a Call,
    caller: &'a Caller,
    address: &'a Address,
}

impl Target<'_> {
    async fn carry_out(&self, operation: Operation, payload: &Payload) -> Result<Answer, Error> {
        let body = &payload.bytes;
        match operation {
            Operation::ListBuckets => self.list_buckets(),
            Operation::CreateBucket => self.create_bucket(body).await,
            Operation::HeadBucket => self.head_bucket(),
            Operation::GetBucketLocation => self.get_bucket_location(),
            Operation::DeleteBucket => self.delete_bucket().await,
            Operation::GetSetting(setting) => self.get_setting(setting),
            Operation::PutSetting(setting) => self.change_setting(setting, Some(body)).await,
            Operation::DeleteSetting(setting) => self.change_setting(setting, None).await,
            Operation::ListObjects => self.list_objects(),
            Operation::ListObjectsV2 => self.list_objects_v2(),
            Operation::ListObjectVersions => self.list_object_versions(),
            Operation::PutObject => self.put_object(payload).await,
            Operation::CopyObject => self.copy_object().await,
            Operation::GetObject | Operation::HeadObject => self.get_object().await,
            Operation::DeleteObject => self.delete_object().await,
            Operation::DeleteObjects => self.delete_objects(body).await,
            Operation::CreateMultipartUpload => self.create_upload().await,
            Operation::UploadPart => self.upload_part(payload).await,
            Operation::CompleteMultipartUpload => self.complete_upload(body).await,
            Operation::AbortMultipartUpload => self.abort_upload().await,
            Operation::ListMultipartUploads => self.list_uploads(),
        }
    }

    fn find_bucket(&self) -> Result<Option<Stored<Bucket>>, Error> {
        Ok(self.control.catalog.read(|it| it.get(&keys::bucket(&self.address.bucket)))?)
    }

    fn bucket(&self) -> Result<Stored<Bucket>, Error> {
        let found = self.find_bucket()?;
        found
            .ok_or_else(|| errors::told(404, "NoSuchBucket", "The specified bucket does not exist"))
    }

    fn find_object(&self) -> Result<Option<Stored<Object>>, Error> {
        let Address { bucket, key, version } = self.address;
        // Objects have one version, as in a bucket that never had versioning.
        if version.as_ref().is_some_and(|version| version != "null") {
            return Err(errors::invalid("Invalid version id specified"));
        }
        Ok(self.control.catalog.read(|it| it.get(&keys::bucket_object(bucket, key)))?)
    }

    fn object(&self) -> Result<Stored<Object>, Error> {
        self.bucket()?;
        let Some(found) = self.find_object()? else {
            // Only who may list a bucket learns what is not in it.
            let bucket = Address { key: String::new(), ..self.address.clone() };
            Target { address: &bucket, ..*self }.authorize("ListBucket")?;
            return Err(errors::told(404, "NoSuchKey", "The specified key does not exist."));
        };
        Ok(found)
    }
}
