//! The three lists of a bucket's objects.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::records::{Content, Object};
use super::{Target, errors, xml};
use turnpike_catalog::keys;
use turnpike_control::wire::{Answer, Error, Members, Page};
use turnpike_observe::clock::rfc3339;

/// Maximum number of keys and common prefixes on a page: AWS's.
const MAX_KEYS: usize = 1000;
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'-').remove(b'.').remove(b'_');

/// A page of any of the lists.
struct Listing {
    /// What all lists say.
    members: Members,
    objects: Vec<Members>,
    /// Number of objects and common prefixes.
    count: usize,
    /// The last of them, if more follow.
    next: Option<String>,
}

impl Target<'_> {
    pub(super) fn list_objects(&self) -> Result<Answer, Error> {
        let marker = self.call.parameter("marker").unwrap_or_default();
        let Listing { members, objects, next, .. } = self.listing(&marker)?;
        let members = members
            .set("Marker", self.encoded(&marker))
            .some("NextMarker", next.map(|it| self.encoded(&it)));
        Ok(xml::answer("ListBucketResult", members.set("Contents", objects)))
    }

    pub(super) fn list_objects_v2(&self) -> Result<Answer, Error> {
        let (token, start) =
            (self.call.parameter("continuation-token"), self.call.parameter("start-after"));
        let page = Page::behind(token.as_deref(), MAX_KEYS)
            .ok_or_else(|| errors::invalid("The continuation token provided is incorrect"))?;
        let Listing { members, objects, count, next } =
            self.listing(page.after().or(start.as_deref()).unwrap_or_default())?;
        let members = members
            .set("KeyCount", count)
            .some("StartAfter", start.map(|it| self.encoded(&it)))
            .some("ContinuationToken", token)
            .some("NextContinuationToken", next.as_deref().map(Page::position));
        Ok(xml::answer("ListBucketResult", members.set("Contents", objects)))
    }

    pub(super) fn list_object_versions(&self) -> Result<Answer, Error> {
        let marker = self.call.parameter("key-marker").unwrap_or_default();
        let Listing { members, objects, next, .. } = self.listing(&marker)?;
        let versions: Value = objects
            .into_iter()
            .map(|it| it.set("VersionId", "null").set("IsLatest", true))
            .collect();
        let members = members
            .set("KeyMarker", self.encoded(&marker))
            .some("NextVersionIdMarker", next.as_ref().map(|_| "null"))
            .some("NextKeyMarker", next.map(|it| self.encoded(&it)));
        Ok(xml::answer("ListVersionsResult", members.set("Version", versions)))
    }

    fn listing(&self, after: &str) -> Result<Listing, Error> {
        let limit = self.call.parameter("max-keys").map_or(Ok(MAX_KEYS), |it| it.parse());
        let limit = limit.map_err(|_| {
            errors::invalid("Provided max-keys not an integer or within integer range")
        })?;
        let prefix = self.call.parameter("prefix").unwrap_or_default();
        let delimiter = self.call.parameter("delimiter").filter(|it| !it.is_empty());
        let entries = self.entries(&prefix, delimiter.as_deref())?;
        let mut rest = entries.iter().filter(|(name, _)| name.as_str() > after);
        let page: Vec<_> = rest.by_ref().take(limit.min(MAX_KEYS)).collect();
        let next = rest.next().and(page.last()).map(|&(name, _)| name.clone());
        let (mut objects, mut common) = (Vec::new(), Vec::new());
        for (name, content) in &page {
            match content {
                None => common.push(json!({"Prefix": self.encoded(name)})),
                Some(content) => objects.push(Members::from(json!({
                    "Key": self.encoded(name),
                    "LastModified": rfc3339(content.modified),
                    "ETag": content.etag,
                    "Size": content.size,
                    "StorageClass": "STANDARD",
                }))),
            }
        }
        let members = Members::from(json!({
            "Name": self.address.bucket,
            "Prefix": self.encoded(&prefix),
            "Delimiter": delimiter.map(|it| self.encoded(&it)),
            "MaxKeys": limit,
            "EncodingType": self.call.parameter("encoding-type"),
            "IsTruncated": next.is_some(),
            "CommonPrefixes": common,
        }));
        Ok(Listing { members, objects, count: page.len(), next })
    }

    /// Keys with their contents, and common prefixes without any.
    fn entries(
        &self,
        prefix: &str,
        delimiter: Option<&str>,
    ) -> Result<BTreeMap<String, Option<Content>>, Error> {
        let all = keys::bucket_objects::<Object>(&self.bucket()?.value.name);
        let mut entries = BTreeMap::new();
        for document in self.control.catalog.pick_all(&all) {
            let Object { key, content, .. } = document.read()?;
            let Some(rest) = key.strip_prefix(prefix) else { continue };
            match delimiter.and_then(|it| Some(prefix.len() + rest.find(it)? + it.len())) {
                Some(end) => entries.insert(key[..end].to_owned(), None),
                None => entries.insert(key, Some(content)),
            };
        }
        Ok(entries)
    }

    fn encoded(&self, key: &str) -> String {
        match self.call.parameter("encoding-type").as_deref() {
            Some("url") => utf8_percent_encode(key, ENCODED).to_string(),
            _ => key.to_owned(),
        }
    }
}
