//! A customer's API keys, which are linked to the account key.

use serde_json::json;

use crate::account::Account;
use crate::error::{Error, Result};
use crate::sales::{Change, Sales};
use crate::types::{CustomerKey, NewKey};
use turnpike_catalog::{Edit, Stored, beyond_budget, keys};
use turnpike_model::id::ApiKeyId;
use turnpike_model::rest::{ApiKey, KeyLink};

/// Maximum number of a customer's keys, without those in their grace period.
pub const MAX_KEYS: usize = 10;
/// Maximum number of a customer's keys that are in their grace period.
const MAX_ROLLED_KEYS: usize = 10;
/// Maximum length of a key's name, in characters.
pub const MAX_KEY_NAME: usize = 64;

/// An API key with its link to the account key.
struct Linked {
    key: Stored<ApiKey>,
    link: KeyLink,
}

impl Sales {
    /// Lists a customer's keys, oldest first. Keys whose grace period has ended are omitted.
    pub fn keys(&self, portal: &str, customer: &str) -> Result<Vec<CustomerKey>> {
        let all = self.working_keys(&self.account(portal, customer)?)?;
        all.iter().map(|it| self.shown(&it.key.value, &it.link)).collect()
    }

    /// Returns the value of one of the customer's keys.
    pub fn key_value(&self, portal: &str, customer: &str, key: &ApiKeyId) -> Result<String> {
        let found = self.own_key(&self.active_account(portal, customer)?, key)?;
        self.catalog.unseal_value(&found.key.value.value).ok_or_else(|| {
            Error::Conflict("The key's value cannot be decrypted. Roll the key.".to_owned())
        })
    }

    /// Creates a key for all of the customer's subscriptions.
    pub async fn create_key(&self, portal: &str, customer: &str, name: &str) -> Result<NewKey> {
        let name = checked_name(name)?;
        self.change(|| {
            let mut account = self.active_account(portal, customer)?;
            let all = self.working_keys(&account)?;
            if all.iter().filter(|it| it.link.expires.is_none()).count() >= MAX_KEYS {
                return Err(Error::Limit(format!(
                    "An account can have at most {MAX_KEYS} keys. Revoke a key first."
                )));
            }
            let (edit, new) = self.add_key(&mut account, name)?;
            let action = account.action("CreatePortalKey", json!({"keyId": new.key.id}));
            Ok(Change::new(account.save(edit), new).by(action))
        })
        .await
    }

    /// Changes the name of a key.
    pub async fn rename_key(
        &self,
        portal: &str,
        customer: &str,
        key: &ApiKeyId,
        name: &str,
    ) -> Result<()> {
        let name = checked_name(name)?;
        self.change(|| {
            let account = self.active_account(portal, customer)?;
            let found = self.own_key(&account, key)?.key;
            let (name, updated) = (Some(name.to_owned()), self.clock.seconds());
            let renamed = ApiKey { name, updated, ..found.value.clone() };
            let action = account.action("RenamePortalKey", json!({"keyId": key}));
            let edit = Edit::new().update(&keys::api_key(key), &found, &renamed);
            Ok(Change::new(edit, ()).by(action))
        })
        .await
    }

    /// Replaces a key with a new key of the same name. The old key works until the portal's grace
    /// period ends.
    pub async fn roll_key(&self, portal: &str, customer: &str, key: &ApiKeyId) -> Result<NewKey> {
        let roll = self.change(|| {
            let mut account = self.active_account(portal, customer)?;
            let old = self.own_key(&account, key)?;
            self.check_roll(&account, &old)?;
            let name = old.key.value.name.as_deref().unwrap_or_default();
            let (edit, new) = self.add_key(&mut account, name)?;
            let expires = self.clock.seconds() + i64::from(self.settings(portal)?.grace_period);
            let mut edit = edit.rely_on(&keys::api_key(key), &old.key);
            let mut expiring = key.clone();
            if *key == account.record.account_key {
                let heir =
                    ApiKey { created: old.key.value.created, ..self.new_key(&account, name) };
                edit = edit.and(self.take_value(&mut account, &old.key, Some(&heir)));
                if let Some(used) = self.value(&keys::api_key_use(key))? {
                    edit = edit.put(&keys::api_key_use(&heir.id), &used);
                }
                account.record.keys.insert(0, heir.id.clone());
                expiring = heir.id;
            }
            let edit = edit
                .put(
                    &keys::api_key_link(&expiring),
                    &KeyLink { expires: Some(expires), ..old.link },
                )
                .put(&keys::key_expiry(expires, &expiring), &expiring);
            let parameters = json!({"keyId": key, "newKeyId": new.key.id, "expires": expires});
            let action = account.action("RollPortalKey", parameters);
            Ok(Change::new(account.save(edit), new).by(action))
        });
        // A leaked key must be replaceable in a full catalog too.
        beyond_budget(roll).await
    }

    /// Deletes a key. When the call returns, no node accepts the key.
    pub async fn revoke_key(&self, portal: &str, customer: &str, key: &ApiKeyId) -> Result<()> {
        self.change(|| {
            let mut account = self.active_account(portal, customer)?;
            let found = self.own_key(&account, key)?.key;
            let edit = if *key == account.record.account_key {
                let edit = self.take_value(&mut account, &found, None);
                account.save(edit)
            } else {
                self.catalog.delete_api_key(&found)?
            };
            Ok(Change::new(edit, ()).by(account.action("RevokePortalKey", json!({"keyId": key}))))
        })
        .await
    }

    fn check_roll(&self, account: &Account, old: &Linked) -> Result<()> {
        if old.link.expires.is_some() {
            return Err(Error::Conflict(
                "This key was already rolled. Use its replacement.".into(),
            ));
        }
        if !old.key.value.enabled {
            return Err(Error::Conflict("A disabled key cannot be rolled.".into()));
        }
        let all = self.working_keys(account)?;
        if all.iter().filter(|it| it.link.expires.is_some()).count() >= MAX_ROLLED_KEYS {
            return Err(Error::Limit(format!(
                "At most {MAX_ROLLED_KEYS} rolled keys can be in their grace period. Revoke one of \
                 them first."
            )));
        }
        Ok(())
    }

    fn add_key(&self, account: &mut Account, name: &str) -> Result<(Edit, NewKey)> {
        let (key, value) = (self.new_key(account, name), ApiKey::random_value());
        let link = KeyLink { account: account.record.account_key.clone(), expires: None };
        let edit =
            self.catalog.create_api_key(&key, &value).put(&keys::api_key_link(&key.id), &link);
        let kept = self.working_keys(account)?.into_iter().map(|it| it.key.value.id);
        let kept = kept.filter(|id| *id != link.account);
        account.record.keys = kept.chain([key.id.clone()]).collect();
        Ok((edit, NewKey { key: self.shown(&key, &link)?, value }))
    }

    /// The customer's keys that exist and have not expired.
    fn working_keys(&self, account: &Account) -> Result<Vec<Linked>> {
        let mut all = Vec::new();
        if let Some(key) = account.key.clone().filter(|_| account.record.holds_account_key) {
            all.push(Linked {
                link: KeyLink { account: key.value.id.clone(), expires: None },
                key,
            });
        }
        for id in &account.record.keys {
            let found =
                self.catalog.get(&keys::api_key(id))?.zip(self.value(&keys::api_key_link(id))?);
            let found = found.filter(|(_, link)| !link.has_expired(self.clock.seconds()));
            all.extend(found.map(|(key, link)| Linked { key, link }));
        }
        Ok(all)
    }

    fn own_key(&self, account: &Account, id: &ApiKeyId) -> Result<Linked> {
        let found = self.working_keys(account)?.into_iter().find(|it| it.key.value.id == *id);
        found.ok_or_else(|| Error::NotFound("The key does not exist.".to_owned()))
    }

    fn shown(&self, key: &ApiKey, link: &KeyLink) -> Result<CustomerKey> {
        Ok(CustomerKey {
            id: key.id.clone(),
            name: key.name.clone().unwrap_or_default(),
            enabled: key.enabled && !key.has_expired(self.clock.seconds()),
            created: key.created,
            expires: link.expires,
            last_used: self.value(&keys::api_key_use(&key.id))?.map(|used| used.time),
        })
    }
}

fn checked_name(name: &str) -> Result<&str> {
    let name = name.trim();
    if !(1..=MAX_KEY_NAME).contains(&name.chars().count()) || name.contains(char::is_control) {
        return Err(Error::Invalid(format!(
            "The key's name must have 1 to {MAX_KEY_NAME} printable characters."
        )));
    }
    Ok(name)
}
