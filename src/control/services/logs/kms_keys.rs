//! The KMS keys of log groups. The cluster does not encrypt events, so it accepts a key only if KMS
//! is an emulator, whose keys protect nothing either.

use super::Target;
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Error, Members};
use turnpike_model::logs::GroupKey;

impl Target<'_> {
    /// The edit that stores the call's key for the group.
    pub(super) fn store_key(&self) -> Result<Edit, Error> {
        if !self.control.emulates("kms") {
            return Err(Error::bad_request(
                "Turnpike does not support KMS keys for log groups, because it does not encrypt \
                 their events. Remove kmsKeyId.",
            ));
        }
        let arn = self.body.required("kmsKeyId", "kmsKeyId is required.")?;
        Ok(Edit::new().put(&keys::log_group_key(&self.about.group), &GroupKey { arn }))
    }

    /// Sets or removes the key of an existing group.
    pub(super) async fn set_key(&self) -> Result<Members, Error> {
        let edit = match self.context.operation() {
            "AssociateKmsKey" => self.store_key()?,
            _ => Edit::new().discard(&keys::log_group_key(&self.about.group)),
        };
        self.commit(edit.rely_on(&keys::log_group(&self.about.group), &self.group()?)).await
    }

    /// The ARN of a group's key.
    pub(super) fn key_of(&self, group: &str) -> Result<Option<String>, Error> {
        let found = self.control.catalog.get(&keys::log_group_key(group))?;
        Ok(found.map(|found| found.value.arn))
    }
}
