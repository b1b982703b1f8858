//! Writing and deleting objects.

use serde_json::json;

use super::content::Change;
use super::downloads::{SYSTEM_METADATA, names_etag};
use super::payload::Payload;
use super::records::{Bucket, Fields, Object};
use super::{Address, Target, errors, xml};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Answer, Error};
use turnpike_observe::clock::rfc3339;

/// Maximum number of objects in a bucket: each page of a list looks at all of them.
const MAX_OBJECTS: usize = 10_000;
/// Maximum size of an object's metadata, the user's and the system's, in bytes.
const MAX_METADATA: usize = 4096;
/// Maximum number of objects that one call deletes: AWS's.
const MAX_DELETED: usize = 1000;

/// The answer to an upload of an object or of a part.
pub(super) fn receipt(payload: &Payload) -> Answer {
    let (headers, metadata) =
        (vec![("etag", payload.etag.clone())], Vec::from_iter(payload.checksums.clone()));
    Answer { headers, metadata, ..Answer::empty(200) }
}

impl Target<'_> {
    /// The object that a copy reads, if the caller may read it and the call's conditions hold.
    pub(super) fn copy_source(&self) -> Result<Object, Error> {
        let source = self.call.header("x-amz-copy-source").unwrap_or_default();
        let address = match source.split_once("?versionId=") {
            Some((path, version)) => Address::parse(path, Some(version.to_owned()))?,
            None => Address::parse(source, None)?,
        };
        let source = self.at(address);
        source.authorize("GetObject")?;
        let owner = self.call.header("x-amz-source-expected-bucket-owner");
        if owner.is_some_and(|owner| owner != self.control.settings.account) {
            return Err(Error::access_denied("Access Denied"));
        }
        let object = source.object()?.value;
        if !self.is_wanted(&object.content, "x-amz-copy-source-")? {
            return Err(errors::precondition_failed());
        }
        Ok(object)
    }

    pub(super) async fn put_object(&self) -> Result<Answer, Error> {
        let payload = self.payload().await?;
        self.store(payload, self.metadata()?, Change::default()).await?;
        Ok(receipt(payload))
    }

    pub(super) async fn copy_object(&self) -> Result<Answer, Error> {
        let Object { content, mut metadata, .. } = self.copy_source()?;
        if self.call.header("x-amz-metadata-directive") == Some("REPLACE") {
            metadata = self.metadata()?;
        }
        let _memory = self.control.bodies.reserve(content.size as usize).await?;
        let bytes = self.read(&content, 0..content.size).await?;
        let payload = Payload { bytes, etag: content.etag, checksums: content.checksums };
        let modified = self.store(&payload, metadata, Change::default()).await?;
        Ok(xml::answer(
            "CopyObjectResult",
            json!({"ETag": payload.etag, "LastModified": rfc3339(modified)}),
        ))
    }

    /// The headers of the call that are kept with its object.
    pub(super) fn metadata(&self) -> Result<Fields, Error> {
        let is_kept =
            |name: &str| name.starts_with("x-amz-meta-") || SYSTEM_METADATA.contains(&name);
        let mut fields: Fields =
            self.call.headers.iter().filter(|(name, _)| is_kept(name)).cloned().collect();
        if let Some((name, codings)) = fields.remove_entry("content-encoding") {
            let others: Vec<_> =
                codings.split(',').map(str::trim).filter(|it| *it != "aws-chunked").collect();
            fields.extend((!others.is_empty()).then(|| (name, others.join(","))));
        }
        if fields.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>() > MAX_METADATA
        {
            let message = format!(
                "Your metadata headers exceed the maximum allowed size of {MAX_METADATA} bytes"
            );
            return Err(Error::told(400, "MetadataTooLarge", message));
        }
        Ok(fields)
    }

    /// Writes the object in one commit with another change; returns its time.
    pub(super) async fn store(
        &self,
        payload: &Payload,
        metadata: Fields,
        change: Change,
    ) -> Result<i64, Error> {
        let (bucket, before) = (self.bucket()?.value.name, self.find_object()?);
        let names_it = |tags| before.as_ref().is_some_and(|it| names_etag(tags, &it.value.content));
        if self.call.header("if-none-match").is_some_and(names_it)
            || !self.call.header("if-match").is_none_or(names_it)
        {
            return Err(errors::precondition_failed());
        }
        let count =
            self.control.catalog.read(|it| it.count(&keys::bucket_objects::<Object>(&bucket)));
        if before.is_none() && count >= MAX_OBJECTS as u64 {
            return Err(errors::too_many("objects", MAX_OBJECTS));
        }
        let object =
            Object { key: self.address.key.clone(), content: self.keep(payload).await?, metadata };
        let key = keys::bucket_object(&bucket, &object.key);
        let edit = Edit::new().require(&keys::bucket::<Bucket>(&bucket));
        let change = match before {
            Some(before) => {
                change.and(edit.update(&key, &before, &object), Some(before.value.content))
            }
            None => change.and(edit.create(&key, &object), None),
        };
        self.commit(change, Some(&object.content)).await?;
        Ok(object.content.modified)
    }

    pub(super) async fn delete_object(&self) -> Result<Answer, Error> {
        self.bucket()?;
        self.remove(self.removal(self.call.header("if-match"))?).await?;
        Ok(Answer::empty(204))
    }

    pub(super) async fn delete_objects(&self) -> Result<Answer, Error> {
        let body = &self.payload().await?.bytes;
        let (bucket, root) = (self.bucket()?.value.name, xml::parse(body, "Delete")?);
        if !(1..=MAX_DELETED).contains(&root.all("Object").count()) {
            return Err(xml::malformed());
        }
        for condition in ["LastModifiedTime", "Size"] {
            if root.all("Object").any(|object| object.text_of(condition).is_some()) {
                return Err(errors::not_implemented(&format!("the condition {condition}")));
            }
        }
        let (mut change, mut deleted, mut refused) = (Change::default(), Vec::new(), Vec::new());
        for object in root.all("Object") {
            let key = object.text_of("Key").ok_or_else(xml::malformed)?;
            let version = object.text_of("VersionId").map(str::to_owned);
            let address = Address { bucket: bucket.clone(), key: key.to_owned(), version };
            let target = self.at(address.clone());
            match target
                .authorize("DeleteObject")
                .and_then(|_| target.removal(object.text_of("ETag")))
            {
                Ok(Change { edit, removed }) => {
                    change = change.and(edit, removed);
                    deleted.push(json!({"Key": key, "VersionId": address.version}));
                }
                Err(error) => {
                    let (_, code, message) = errors::parts(&error);
                    refused.push(json!({"Key": key, "Code": code, "Message": message}));
                }
            }
        }
        self.remove(change).await?;
        let deleted = (root.text_of("Quiet") != Some("true")).then_some(deleted);
        Ok(xml::answer("DeleteResult", json!({"Deleted": deleted, "Error": refused})))
    }

    /// The change that deletes the object, if it is there.
    fn removal(&self, etag: Option<&str>) -> Result<Change, Error> {
        let Some(found) = self.find_object()? else { return Ok(Change::default()) };
        if etag.is_some_and(|etag| !names_etag(etag, &found.value.content)) {
            return Err(errors::precondition_failed());
        }
        let key = keys::bucket_object(&self.address.bucket, &self.address.key);
        Ok(Change { edit: Edit::new().delete(&key, &found), removed: vec![found.value.content] })
    }

    async fn remove(&self, change: Change) -> Result<(), Error> {
        if change.removed.is_empty() { Ok(()) } else { self.commit(change, None).await }
    }
}
