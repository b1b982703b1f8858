//! Access keys of users. A secret is shown once, and stored sealed.

use serde_json::json;

use super::entities::Entity;
use super::{Target, errors, limits, show};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::query::Output;
use turnpike_control::wire::{Error, Members};
use turnpike_iam::new_access_key;
use turnpike_model::iam::{AccessKey, User};

impl Target<'_> {
    /// Beyond AWS's parameters there is `ExpiresInSeconds`. The secret is shown even if a node does
    /// not confirm the key in time: nobody could read it later.
    pub(super) async fn create_access_key(&self) -> Output {
        let credentials = new_access_key("AKIA");
        let now = self.now();
        // Sealing reads the catalog, and so can't be done within another reading.
        let secret = self.control.catalog.seal(credentials.secret_access_key.as_bytes());
        let (edit, key) = self.read(|documents| {
            let found = User::named(self, documents)?;
            let mut user = found.value.clone();
            let count = user.access_keys.len() as u64;
            limits::check(count, limits::ACCESS_KEYS as u64, "AccessKeysPerUser")?;
            let key = AccessKey {
                id: credentials.access_key_id.clone(),
                user: user.name.clone(),
                created: now,
                is_active: true,
                expires: self.form.number("ExpiresInSeconds").map(|seconds| now + seconds),
            };
            user.access_keys.push(key.id.clone());
            let edit = Edit::new()
                .update(&keys::user(&user.name), &found, &user)
                .create(&keys::access_key(&key.id), &key)
                .create(&keys::access_key_secret(&key.id), &secret);
            Ok((edit, key))
        })?;
        let index = self.commit(edit).await?;
        self.control.settle(index).await;
        let shown =
            show::access_key(&key, now).set("SecretAccessKey", credentials.secret_access_key);
        Ok(Some(Members::new().set("AccessKey", shown)))
    }

    pub(super) fn list_access_keys(&self) -> Output {
        let found = self.read(|documents| {
            let user = User::named(self, documents)?.value;
            let mut found = Vec::new();
            for id in &user.access_keys {
                found.extend(documents.get(&keys::access_key(id))?.map(|key| key.value));
            }
            Ok(found)
        })?;
        let shown = found.iter().map(|key| (key.id.clone(), show::access_key(key, self.now())));
        self.paged("AccessKeyMetadata", shown.collect())
    }

    pub(super) async fn update_access_key(&self) -> Output {
        self.change_alone(|documents| {
            let (_, found) = self.key_of_user(documents)?;
            let key =
                AccessKey { is_active: self.text("Status") == "Active", ..found.value.clone() };
            Ok(Edit::new().update(&keys::access_key(&key.id), &found, &key))
        })
        .await
    }

    pub(super) async fn delete_access_key(&self) -> Output {
        self.change_alone(|documents| {
            let (owner, found) = self.key_of_user(documents)?;
            let id = &found.value.id;
            let mut user = owner.value.clone();
            user.access_keys.retain(|known| known != id);
            Ok(Edit::new()
                .update(&keys::user(&user.name), &owner, &user)
                .delete(&keys::access_key(id), &found)
                .discard(&keys::access_key_secret(id)))
        })
        .await
    }

    /// The key that a call names, and its user.
    fn key_of_user(
        &self,
        documents: &Documents<'_>,
    ) -> Result<(Stored<User>, Stored<AccessKey>), Error> {
        let (user, id) = (User::named(self, documents)?, self.text("AccessKeyId"));
        let is_own = user.value.access_keys.iter().any(|known| known == id);
        let key = if is_own { documents.get(&keys::access_key(id))? } else { None };
        Ok((user, key.ok_or_else(|| no_key(id))?))
    }

    /// Nobody writes down when a key is used: that would be a change of the catalog for each call.
    pub(super) fn get_access_key_last_used(&self) -> Output {
        let id = self.text("AccessKeyId");
        let key = self.read(|documents| Ok(documents.get(&keys::access_key(id))?))?;
        let key = key.ok_or_else(|| no_key(id))?.value;
        Ok(Some(
            Members::new()
                .set("UserName", key.user)
                .set("AccessKeyLastUsed", json!({"ServiceName": "N/A", "Region": "N/A"})),
        ))
    }
}

fn no_key(id: &str) -> Error {
    errors::missing(format!("The Access Key with id {id} cannot be found."))
}
