//! Buckets.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde_json::{Value, json};

use super::address::OWN_PATHS;
use super::content::Change;
use super::records::{Bucket, Object, Upload};
use super::{Target, settings, xml};
use turnpike_catalog::{Edit, keys};
use turnpike_control::Control;
use turnpike_control::wire::{Answer, Call, Error};
use turnpike_observe::clock::rfc3339;

/// Maximum number of buckets.
const MAX_BUCKETS: usize = 1000;

pub(super) fn is_name(name: &str) -> bool {
    let is_label = |label: &str| {
        !label.is_empty()
            && label.trim_matches('-') == label
            && label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    (3..=63).contains(&name.len())
        && name.split('.').all(is_label)
        && name.parse::<Ipv4Addr>().is_err()
}

/// The names and creation times of the cluster's buckets that a call of `ListBuckets` selects.
pub fn listed_buckets(control: &Control, call: &Call) -> Result<Vec<(String, String)>, Error> {
    let prefix = call.parameter("prefix").unwrap_or_default();
    let all = control.catalog.values(&keys::buckets::<Bucket>())?;
    let (region, home) = (call.non_empty("bucket-region"), &control.settings.region);
    let wanted = all.into_iter().filter(|it| {
        it.name.starts_with(&prefix)
            && region.as_ref().is_none_or(|region| region == it.region.as_ref().unwrap_or(home))
    });
    Ok(wanted.map(|it| (it.name, rfc3339(it.created))).collect())
}

impl Target<'_> {
    pub(super) async fn create_bucket(&self) -> Result<Answer, Error> {
        let body = &self.payload().await?.bytes;
        let (name, catalog, region) =
            (&self.address.bucket, &self.control.catalog, &self.control.settings.region);
        check_name(name)?;
        let lock = self.call.header("x-amz-bucket-object-lock-enabled");
        if lock.is_some_and(|it| it.eq_ignore_ascii_case("true")) {
            return Err(super::errors::not_implemented("Object Lock"));
        }
        let (mut settings, mut tags) = (BTreeMap::new(), BTreeMap::new());
        let mut home = self.control.home_of(self.call);
        if !body.is_empty() {
            let document = xml::parse(body, "CreateBucketConfiguration")?;
            let wanted = document.text_of("LocationConstraint");
            if wanted.is_some_and(|it| !self.control.serves_region(it)) {
                return Err(Error::told(
                    400,
                    "InvalidLocationConstraint",
                    format!("The location constraint must match this cluster's region, {region}."),
                ));
            }
            tags = settings::tags_in(document.find("Tags"));
            home = home.map(|called| wanted.map_or(called, str::to_owned));
        }
        settings::set_tags(&mut settings, tags)?;
        let created =
            Answer { headers: vec![("location", format!("/{name}"))], ..Answer::empty(200) };
        if self.find_bucket()?.is_some() {
            // S3 reports no conflict in its oldest region. A stack must not adopt a bucket.
            let is_of_stack = self.call.header(Control::REGION_HEADER).is_some();
            if self.bucket_region()? == "us-east-1" && body.is_empty() && !is_of_stack {
                return Ok(created);
            }
            let message = "Your previous request to create the named bucket succeeded and you already own it.";
            return Err(Error::told(409, "BucketAlreadyOwnedByYou", message));
        } else if catalog.read(|it| it.has_at_least(&keys::buckets::<Bucket>(), MAX_BUCKETS)) {
            return Err(Error::told(
                400,
                "TooManyBuckets",
                format!("There may be at most {MAX_BUCKETS} buckets."),
            ));
        }
        let bucket = Bucket {
            name: name.clone(),
            created: self.control.clock.seconds(),
            region: home,
            settings,
        };
        catalog.commit(Edit::new().create(&keys::bucket(name), &bucket)).await?;
        Ok(created)
    }

    pub(super) fn head_bucket(&self) -> Result<Answer, Error> {
        let region = self.bucket_region()?;
        Ok(Answer { headers: vec![("x-amz-bucket-region", region)], ..Answer::empty(200) })
    }

    pub(super) fn get_bucket_location(&self) -> Result<Answer, Error> {
        let region = self.bucket_region()?;
        Ok(xml::answer("LocationConstraint", if region == "us-east-1" { "" } else { &region }))
    }

    fn bucket_region(&self) -> Result<String, Error> {
        Ok(self.bucket()?.value.region.unwrap_or_else(|| self.control.settings.region.clone()))
    }

    pub(super) fn list_buckets(&self) -> Result<Answer, Error> {
        let listed = listed_buckets(self.control, self.call)?.into_iter();
        let shown: Value =
            listed.map(|(name, created)| json!({"Name": name, "CreationDate": created})).collect();
        let members =
            json!({"Owner": {"ID": self.control.settings.account}, "Buckets": {"Bucket": shown}});
        Ok(xml::answer("ListAllMyBucketsResult", members))
    }

    /// Uploads that were not completed go with their bucket.
    pub(super) async fn delete_bucket(&self) -> Result<Answer, Error> {
        let (name, found) = (&self.address.bucket, self.bucket()?);
        let (objects, uploads) =
            (keys::bucket_objects::<Object>(name), keys::bucket_uploads::<Upload>(name));
        let edit = self.control.catalog.read(|documents| match documents.count(&objects) {
            0 => Ok(Edit::new().unchanged(documents, &objects).unchanged(documents, &uploads)),
            _ => Err(Error::told(
                409,
                "BucketNotEmpty",
                "The bucket you tried to delete is not empty",
            )),
        })?;
        let mut change = Change::default().and(edit.delete(&keys::bucket(name), &found), None);
        for upload in self.uploads()? {
            change = self.end_upload(change, &upload)?;
        }
        self.commit(change, None).await?;
        Ok(Answer::empty(204))
    }
}

fn check_name(name: &str) -> Result<(), Error> {
    if !is_name(name) {
        return Err(Error::told(400, "InvalidBucketName", "The specified bucket is not valid."));
    } else if OWN_PATHS.contains(&name) || name == "health" {
        return Err(Error::told(
            409,
            "BucketAlreadyExists",
            "The requested bucket name is not available.",
        ));
    }
    Ok(())
}
