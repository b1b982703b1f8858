//! Gives an existing API key to a customer.
//!
//! The key becomes the account key, so its ID, value, plans and usage stay as they are, and no
//! request fails. When the customer rolls or revokes it, only its value is taken away.

use crate::account::{ACCOUNT_KEY_DESCRIPTION, Account};
use crate::error::{Error, Result};
use crate::records::Owner;
use crate::sales::Change;
use crate::sales::Sales;
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_model::id::ApiKeyId;
use turnpike_model::rest::{ApiKey, HolderValue, KeyLink};

impl Sales {
    /// Makes a key the account key. The caller adds [`Account::save`] to the edit.
    pub(crate) fn adopt(&self, account: &mut Account, id: &ApiKeyId) -> Result<Edit> {
        if account.record.account_key == *id {
            return Ok(Edit::new());
        }
        let found = self.catalog.get(&keys::api_key(id))?;
        let found =
            found.ok_or_else(|| Error::NotFound(format!("API key {id} does not exist.")))?;
        if let Some(reason) = self.obstacle(account, &found.value)? {
            return Err(Error::Conflict(format!("API key {id} cannot be given away. {reason}")));
        }
        // The write makes all nodes look the key up again, and so record its use.
        let mut edit = Edit::new()
            .update(&keys::api_key(id), &found, &found.value)
            .discard(&keys::account_owner::<Owner>(&account.record.account_key))
            .create(&keys::account_owner(id), &account.owner());
        if let Some(previous) = account.key.take() {
            edit = edit.and(self.catalog.delete_api_key(&previous)?);
        }
        for own in account.record.keys.iter().map(keys::api_key_link) {
            if let Some(link) = self.catalog.get(&own)? {
                let moved = KeyLink { account: id.clone(), expires: link.value.expires };
                edit = edit.update(&own, &link, &moved);
            }
        }
        account.record.account_key = id.clone();
        account.record.holds_account_key = true;
        account.record.was_suspended = false;
        let events =
            self.catalog.read(|all| account.follow(all, &self.clock, Some(&found.value)))?;
        account.key = Some(found);
        Ok(edit.and(events))
    }

    /// Revokes the value of an account key, because disabling the key would suspend its customer.
    /// Returns `false` for any other key.
    pub async fn revoke_account_key(&self, id: &ApiKeyId) -> Result<bool> {
        self.change(|| {
            let Some(mut account) = self.indexed_account(&keys::account_owner(id))? else {
                return Ok(Change::new(Edit::new(), false));
            };
            let Some(key) = account.key.clone().filter(|_| account.record.holds_account_key) else {
                let Owner { portal, customer } = account.owner();
                return Err(Error::Conflict(format!(
                    "API key {id} only holds a customer's subscriptions. Revoke the customer's own \
                     keys, or run `turnpike portal suspend {portal} {customer}`."
                )));
            };
            let edit = self.take_value(&mut account, &key, None);
            Ok(Change::new(account.save(edit), true))
        })
        .await
    }

    /// Whether a key only holds a customer's subscriptions, so that nobody may learn its value.
    pub fn is_hidden_key(&self, id: &ApiKeyId) -> Result<bool> {
        let account = self.indexed_account(&keys::account_owner(id))?;
        Ok(account.is_some_and(|account| !account.record.holds_account_key))
    }

    fn obstacle(&self, account: &Account, key: &ApiKey) -> Result<Option<&'static str>> {
        let has_owner = self.catalog.read(|all| {
            all.exists(&keys::account_owner::<Owner>(&key.id))
                || all.exists(&keys::api_key_link(&key.id))
        });
        let value = self.catalog.unseal_value(&key.value);
        let obstacles = [
            (
                has_owner,
                "It already belongs to a customer of a portal. If that customer has never signed in, \
                 deleting the customer frees the key.",
            ),
            (!key.enabled, "It is disabled. Enable it first."),
            (value.is_none(), "Its value cannot be decrypted."),
            (
                value.is_some_and(|value| HolderValue::is_stored(&value)),
                "It stands for the holder of a token, and has no value that a caller can send.",
            ),
            (account.is_suspended(), "The customer is suspended. Resume the customer first."),
            (
                account.record.holds_account_key || !self.known_plans(account)?.is_empty(),
                "The customer already has a subscription, its usage or an existing key, and two \
                 quotas cannot be merged. Invite another email address.",
            ),
        ];
        Ok(obstacles.into_iter().find(|(applies, _)| *applies).map(|(_, reason)| reason))
    }

    /// Gives the account key a value that nobody knows. `heir` is a new key that gets the old value.
    pub(crate) fn take_value(
        &self,
        account: &mut Account,
        found: &Stored<ApiKey>,
        heir: Option<&ApiKey>,
    ) -> Edit {
        let index =
            |value: &str| keys::api_key_by_value(&self.catalog.fingerprint(value.as_bytes()));
        let secret = ApiKey::random_value();
        let value = self.catalog.seal_value(&secret);
        // A migration compares no values, and notices the change by the description.
        let description = Some(ACCOUNT_KEY_DESCRIPTION.to_owned());
        let mut key =
            ApiKey { value, description, updated: self.clock.seconds(), ..found.value.clone() };
        account.record.holds_account_key = false;
        let mut edit = Edit::new()
            .end_grace(&mut key, |_| true)
            .update(&keys::api_key(&key.id), found, &key)
            .create(&index(&secret), &key.id);
        if let Some(heir) = heir {
            let heir = ApiKey { value: found.value.value.clone(), ..heir.clone() };
            edit = edit.create(&keys::api_key(&heir.id), &heir);
        }
        match (self.catalog.unseal_value(&found.value.value), heir) {
            (Some(old), Some(heir)) => edit.put(&index(&old), &heir.id),
            (Some(old), None) => edit.discard(&index(&old)),
            (None, _) => edit,
        }
    }
}
