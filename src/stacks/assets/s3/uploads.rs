//! Multipart uploads. Parts are blobs too, so any node takes any part; at the end they are joined.

use std::ops::Range;

use serde_json::{Value, json};
use uuid::Uuid;

use super::content::Change;
use super::errors;
use super::payload::{Payload, aside};
use super::records::{Bucket, Content, Upload};
use super::{MAX_OBJECT, Target, checksums, objects, xml};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Answer, Error};
use turnpike_observe::clock::rfc3339;

/// Maximum number of uploads into a bucket that are under way.
const MAX_UPLOADS: usize = 100;
/// Age at which an upload is aborted by the start of another, in seconds.
const MAX_AGE: i64 = 24 * 3600;
/// The highest number of a part: AWS's.
const MAX_NUMBER: u16 = 10_000;
/// Minimum size of every part but the last, in bytes: AWS's.
const MIN_PART: u64 = 5 << 20;
/// Maximum number of parts of an upload, more than the largest object can have.
const MAX_PARTS: usize = 100;

fn part_number(text: Option<&str>) -> Result<u16, Error> {
    let number = text.and_then(|it| it.parse().ok()).filter(|it| (1..=MAX_NUMBER).contains(it));
    number.ok_or_else(|| {
        errors::invalid(format!(
            "Part number must be an integer between 1 and {MAX_NUMBER}, inclusive"
        ))
    })
}

/// Unlike the range of a download, the range of a copy must have both ends and fit the object.
fn copied_range(header: &str, size: u64) -> Result<Range<u64>, Error> {
    let ends = header.strip_prefix("bytes=").and_then(|it| it.split_once('-'));
    match ends.map(|(first, last)| (first.parse::<u64>(), last.parse::<u64>())) {
        Some((Ok(first), Ok(last))) if first <= last && last < size => Ok(first..last + 1),
        _ => Err(errors::invalid(format!(
            "Range specified is not valid for source object of size: {size}"
        ))),
    }
}

impl Target<'_> {
    pub(super) async fn create_upload(&self) -> Result<Answer, Error> {
        let (bucket, now) = (&self.address.bucket, self.control.clock.seconds());
        let (old, open): (Vec<_>, Vec<_>) =
            self.uploads()?.into_iter().partition(|it| now - it.initiated > MAX_AGE);
        if open.len() >= MAX_UPLOADS {
            return Err(errors::too_many("multipart uploads", MAX_UPLOADS));
        }
        let change =
            old.iter().try_fold(Change::default(), |change, it| self.end_upload(change, it))?;
        let (id, key) = (Uuid::new_v4().to_string(), self.address.key.clone());
        let upload = Upload { id, key, initiated: now, metadata: self.metadata()? };
        let edit = Edit::new()
            .require(&keys::bucket::<Bucket>(bucket))
            .create(&keys::bucket_upload(bucket, &upload.id), &upload);
        self.commit(change.and(edit, None), None).await?;
        let members = json!({"Bucket": bucket, "Key": upload.key, "UploadId": upload.id});
        Ok(xml::answer("InitiateMultipartUploadResult", members))
    }

    pub(super) async fn upload_part(&self) -> Result<Answer, Error> {
        let payload = self.payload().await?;
        self.store_part(payload).await?;
        Ok(objects::receipt(payload))
    }

    pub(super) async fn upload_part_copy(&self) -> Result<Answer, Error> {
        let content = self.copy_source()?.content;
        let range = match self.call.header("x-amz-copy-source-range") {
            Some(header) => copied_range(header, content.size)?,
            None => 0..content.size,
        };
        let _memory = self.control.bodies.reserve((range.end - range.start) as usize).await?;
        let bytes = self.read(&content, range).await?;
        let payload = aside(move || {
            let etag = format!("\"{:x}\"", md5::compute(&bytes));
            Ok(Payload { bytes, etag, checksums: Default::default() })
        })
        .await?;
        let modified = rfc3339(self.store_part(&payload).await?);
        Ok(xml::answer("CopyPartResult", json!({"ETag": payload.etag, "LastModified": modified})))
    }

    /// Adds or replaces a part, and returns its modification time.
    async fn store_part(&self, payload: &Payload) -> Result<i64, Error> {
        let (catalog, bucket, id) =
            (&self.control.catalog, &self.address.bucket, self.upload()?.id);
        let key = keys::upload_part::<Content>(
            bucket,
            &id,
            part_number(self.call.parameter("partNumber").as_deref())?,
        );
        let before = catalog.get(&key)?;
        let mut others = catalog.read(|it| it.list(&keys::upload_parts::<Content>(bucket, &id)))?;
        others.retain(|part| before.as_ref().is_none_or(|it| it.value.claim != part.value.claim));
        if others.len() >= MAX_PARTS {
            return Err(errors::invalid(format!(
                "An upload can have at most {MAX_PARTS} parts in Turnpike."
            )));
        } else if others.iter().map(|it| it.value.size as usize).sum::<usize>()
            + payload.bytes.len()
            > MAX_OBJECT
        {
            return Err(errors::too_large());
        }
        let part = self.keep(payload).await?;
        let edit = Edit::new().require(&keys::bucket_upload::<Upload>(bucket, &id));
        let edit = edit.upsert(&key, before.as_ref(), &part);
        self.commit(Change::default().and(edit, before.map(|it| it.value)), Some(&part)).await?;
        Ok(part.modified)
    }

    pub(super) async fn complete_upload(&self) -> Result<Answer, Error> {
        let body = &self.payload().await?.bytes;
        let upload = self.upload()?;
        let change = self.end_upload(Change::default(), &upload)?;
        let parts = self.named_parts(&upload, body)?;
        let size = parts.iter().map(|part| part.size as usize).sum::<usize>();
        if self.call.header("x-amz-mp-object-size").is_some_and(|it| it.parse() != Ok(size)) {
            let message = format!("The stated size of the object differs from its {size} bytes.");
            return Err(Error::told(400, "InvalidRequest", message));
        }
        let _memory = self.control.bodies.reserve(size.min(MAX_OBJECT)).await?;
        let payload = self.join(&parts).await?;
        self.store(&payload, upload.metadata, change).await?;
        let scheme = if self.call.secure { "https" } else { "http" };
        let members = json!({
            "Location": self.call.header("host").map(|host| format!("{scheme}://{host}{}", self.call.path)),
            "Bucket": self.address.bucket,
            "Key": upload.key,
            "ETag": payload.etag,
        });
        Ok(xml::answer("CompleteMultipartUploadResult", members))
    }

    fn named_parts(&self, upload: &Upload, body: &[u8]) -> Result<Vec<Content>, Error> {
        let document = xml::parse(body, "CompleteMultipartUpload")?;
        let (mut parts, mut last) = (Vec::new(), 0);
        for named in document.all("Part") {
            let number = part_number(named.text_of("PartNumber"))?;
            if number <= std::mem::replace(&mut last, number) {
                return Err(Error::told(
                    400,
                    "InvalidPartOrder",
                    "The list of parts was not in ascending order.",
                ));
            }
            let key = keys::upload_part::<Content>(&self.address.bucket, &upload.id, number);
            let etag = named.text_of("ETag").unwrap_or_default().trim_matches('"');
            match self.control.catalog.get(&key)? {
                Some(part) if part.value.etag.trim_matches('"') == etag => parts.push(part.value),
                _ => {
                    return Err(Error::told(
                        400,
                        "InvalidPart",
                        "One or more of the specified parts could not be found.",
                    ));
                }
            }
        }
        let (_, first) = parts.split_last().ok_or_else(xml::malformed)?;
        if first.iter().any(|part| part.size < MIN_PART) {
            return Err(Error::told(
                400,
                "EntityTooSmall",
                "Your proposed upload is smaller than the minimum allowed size",
            ));
        }
        Ok(parts)
    }

    async fn join(&self, parts: &[Content]) -> Result<Payload, Error> {
        let size = parts.iter().map(|part| part.size as usize).sum();
        if size > MAX_OBJECT {
            return Err(errors::too_large());
        }
        let (mut bytes, mut digests) = (Vec::with_capacity(size), Vec::new());
        for part in parts {
            bytes.extend_from_slice(&self.read(part, 0..part.size).await?);
            digests
                .extend(hex::decode(part.etag.trim_matches('"')).map_err(|_| Error::internal())?);
        }
        let etag = format!("\"{:x}-{}\"", md5::compute(digests), parts.len());
        // A composite checksum, which ends in `-{parts}`, only repeats those of the parts.
        let mut checksums = checksums::among(self.call.header_pairs());
        checksums.retain(|_, sum| !sum.contains('-'));
        aside(move || {
            checksums::verify(&checksums, &bytes)?;
            Ok(Payload { bytes: bytes.into(), etag, checksums })
        })
        .await
    }

    pub(super) async fn abort_upload(&self) -> Result<Answer, Error> {
        self.commit(self.end_upload(Change::default(), &self.upload()?)?, None).await?;
        Ok(Answer::empty(204))
    }

    pub(super) fn list_uploads(&self) -> Result<Answer, Error> {
        let (prefix, mut uploads) =
            (self.call.parameter("prefix").unwrap_or_default(), self.uploads()?);
        uploads.retain(|it| it.key.starts_with(&prefix));
        uploads.sort_by_key(|it| (it.key.clone(), it.initiated));
        let show = |it: &Upload| json!({"Key": it.key, "UploadId": it.id, "Initiated": rfc3339(it.initiated)});
        let shown: Value = uploads.iter().map(show).collect();
        let members = json!({"Bucket": self.address.bucket, "IsTruncated": false, "Upload": shown});
        Ok(xml::answer("ListMultipartUploadsResult", members))
    }

    /// All uploads into the bucket.
    pub(super) fn uploads(&self) -> Result<Vec<Upload>, Error> {
        let all = keys::bucket_uploads::<Upload>(&self.bucket()?.value.name);
        Ok(self.control.catalog.values(&all)?)
    }

    fn upload(&self) -> Result<Upload, Error> {
        let id = self.call.parameter("uploadId").unwrap_or_default();
        let found =
            self.uploads()?.into_iter().find(|it| it.id == id && it.key == self.address.key);
        found
            .ok_or_else(|| Error::told(404, "NoSuchUpload", "The specified upload does not exist."))
    }

    /// Adds the removal of an upload and its parts to a change.
    pub(super) fn end_upload(&self, change: Change, upload: &Upload) -> Result<Change, Error> {
        let key = keys::bucket_upload::<Upload>(&self.address.bucket, &upload.id);
        let parts = keys::upload_parts::<Content>(&self.address.bucket, &upload.id);
        self.control.catalog.read(|documents| {
            let edit = Edit::new()
                .require(&key)
                .unchanged(documents, &parts)
                .discard(&key)
                .discard_all(&parts);
            Ok(change.and(edit, documents.list(&parts)?.into_iter().map(|part| part.value)))
        })
    }
}
