//! A customer's record together with the account key: loading, creating and saving them.

use serde_json::{Value, json};

use crate::audit::Action;
use crate::error::{Error, Result};
use crate::records::{CustomerRecord, Owner, Shop};
use crate::sales::Sales;
use crate::types::{Customer, CustomerStatus};
use crate::webhook::{EventType, Outbox};
use turnpike_catalog::{Edit, Key, Stored, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId, lowercase_alphanumeric};
use turnpike_model::rest::{ApiKey, UsagePlan};

/// Maximum number of customers of a portal. Concurrent sign-ups can exceed it slightly.
const MAX_CUSTOMERS: u64 = 250_000;
/// Maximum length of an email address, in bytes.
const MAX_EMAIL: usize = 254;
/// Length of a customer's ID.
const ID_LENGTH: usize = 12;
/// The tags by which an API key names its portal and its customer.
const PORTAL_TAG: &str = "turnpike:portal";
const CUSTOMER_TAG: &str = "turnpike:customer";
/// The description of an account key whose value nobody knows.
pub(crate) const ACCOUNT_KEY_DESCRIPTION: &str = "Holds the subscriptions of a portal customer";

/// A customer, as read for one decision.
pub(crate) struct Account {
    pub(crate) portal: String,
    /// The record that [`Account::save`] writes.
    pub(crate) record: CustomerRecord,
    /// The stored record; `None` for a new customer.
    pub(crate) found: Option<Stored<CustomerRecord>>,
    /// The account key; `None` for a new customer, or if an operator has deleted it.
    pub(crate) key: Option<Stored<ApiKey>>,
}

impl Account {
    /// The account key decides, so that the portal agrees with the data plane after UpdateApiKey.
    pub(crate) fn is_suspended(&self) -> bool {
        self.key.as_ref().map_or(self.record.was_suspended, |key| !key.value.enabled)
    }

    pub(crate) fn check_active(&self) -> Result<()> {
        match self.is_suspended() {
            true => Err(Error::Denied("This account is suspended.".to_owned())),
            false => Ok(()),
        }
    }

    pub(crate) fn customer(&self) -> Customer {
        let record = self.record.clone();
        let status = match (&record.password_hash, &record.identity) {
            _ if self.is_suspended() => CustomerStatus::Suspended,
            (None, None) => CustomerStatus::Invited,
            _ => CustomerStatus::Active,
        };
        Customer {
            id: record.id,
            email: record.email,
            email_verified: record.owns_email,
            name: record.name,
            status,
            created: record.created,
            account_key: record.account_key,
            session_generation: record.session_generation,
            password_hash: record.password_hash,
        }
    }

    pub(crate) fn owner(&self) -> Owner {
        Owner { portal: self.portal.clone(), customer: self.record.id.clone() }
    }

    pub(crate) fn action(&self, name: &'static str, parameters: Value) -> Action {
        let Owner { portal, customer } = self.owner();
        Action { name, portal, customer, email: self.record.email.clone(), parameters }
    }

    /// Adds the write of the record to an edit.
    pub(crate) fn save(&self, edit: Edit) -> Edit {
        let key = keys::portal_customer(&self.portal, &self.record.id);
        edit.upsert(&key, self.found.as_ref(), &self.record)
    }

    /// Ends the open invitation, if there is one.
    pub(crate) fn end_invitation(&mut self, edit: Edit) -> Edit {
        match self.record.invitation.take() {
            Some((hash, _)) => edit.discard(&keys::portal_invitation::<Owner>(&self.portal, &hash)),
            None => edit,
        }
    }

    /// The customer's entry in the index of email addresses.
    pub(crate) fn email_entry(&self) -> Key<Owner> {
        let CustomerRecord { email, id, owns_email, .. } = &self.record;
        email_entry(&self.portal, email, if *owns_email { "" } else { id })
    }

    /// The name of the account key.
    fn key_name(&self) -> &str {
        if self.record.email.is_empty() { &self.record.id } else { &self.record.email }
    }
}

impl Sales {
    pub(crate) fn find_account(&self, portal: &str, id: &str) -> Result<Option<Account>> {
        let found = self.catalog.get::<CustomerRecord>(&keys::portal_customer(portal, id))?;
        let Some(record) = found.as_ref().map(|found| found.value.clone()) else { return Ok(None) };
        let key = self.catalog.get(&keys::api_key(&record.account_key))?;
        Ok(Some(Account { portal: portal.to_owned(), record, found, key }))
    }

    pub(crate) fn account(&self, portal: &str, id: &str) -> Result<Account> {
        let missing =
            || Error::NotFound(format!("Customer {id} does not exist in portal {portal}."));
        self.find_account(portal, id)?.ok_or_else(missing)
    }

    /// Loads an account for an action that a suspended customer may not take.
    pub(crate) fn active_account(&self, portal: &str, id: &str) -> Result<Account> {
        let account = self.account(portal, id)?;
        account.check_active()?;
        Ok(account)
    }

    pub(crate) fn indexed_account(&self, entry: &Key<Owner>) -> Result<Option<Account>> {
        let Some(Owner { portal, customer }) = self.value(entry)? else { return Ok(None) };
        self.find_account(&portal, &customer)
    }

    /// Finds the customer who owns an address that [`checked_email`] has returned.
    pub(crate) fn account_by_email(&self, portal: &str, email: &str) -> Result<Option<Account>> {
        self.indexed_account(&email_entry(portal, email, ""))
    }

    /// Prepares a new customer. The caller adds the account key and [`Account::save`] to the edit.
    pub(crate) fn new_account(
        &self,
        portal: &str,
        email: &str,
        owns_email: bool,
        name: Option<&str>,
    ) -> Result<(Account, Edit)> {
        let mut edit = self.in_portal(portal)?;
        let customers = keys::portal_customers::<CustomerRecord>(portal);
        if self.catalog.read(|documents| documents.count(&customers)) >= MAX_CUSTOMERS {
            return Err(Error::Limit(format!(
                "A portal can have at most {MAX_CUSTOMERS} customers."
            )));
        }
        if self.catalog.get::<Shop>(&keys::shop(portal))?.is_none() {
            edit = edit.create(&keys::shop(portal), &Shop::default());
        }
        let record = CustomerRecord {
            id: lowercase_alphanumeric(ID_LENGTH),
            email: email.to_owned(),
            owns_email,
            name: name.map(str::to_owned),
            created: self.clock.seconds(),
            account_key: ApiKeyId::random(),
            holds_account_key: false,
            was_suspended: false,
            session_generation: 0,
            password_hash: None,
            identity: None,
            invitation: None,
            rejected: None,
            keys: Vec::new(),
            plans: Default::default(),
        };
        let account = Account { portal: portal.to_owned(), record, found: None, key: None };
        let edit = edit.create(&account.email_entry(), &account.owner()).and(self.event(
            EventType::CustomerCreated,
            &account,
            None,
            json!({}),
        )?);
        Ok((account, edit))
    }

    /// The edit that gives a new customer a new account key.
    pub(crate) fn first_account_key(&self, account: &Account) -> Edit {
        let key = self.account_key(account);
        self.save_account_key(account, &key).create(&keys::account_owner(&key.id), &account.owner())
    }

    /// The edit that queues an event about a customer.
    pub(crate) fn event(
        &self,
        kind: EventType,
        account: &Account,
        plan: Option<&UsagePlan>,
        data: Value,
    ) -> Result<Edit> {
        let outbox = self.catalog.read(|all| Outbox::of(all, &account.portal, &self.clock))?;
        Ok(outbox.event(kind, &account.record, plan, data))
    }

    /// Prepares an API key of a customer.
    pub(crate) fn new_key(&self, account: &Account, name: &str) -> ApiKey {
        let Owner { portal, customer } = account.owner();
        ApiKey {
            customer_id: Some(customer.clone()),
            tags: [(PORTAL_TAG.to_owned(), portal), (CUSTOMER_TAG.to_owned(), customer)].into(),
            ..ApiKey::new(name, self.clock.seconds())
        }
    }

    /// Returns the account key for a change. A deleted key is replaced by one with the same ID, so
    /// that the customer's links and recorded usage apply again.
    pub(crate) fn account_key(&self, account: &Account) -> ApiKey {
        let new = || ApiKey {
            id: account.record.account_key.clone(),
            description: Some(ACCOUNT_KEY_DESCRIPTION.to_owned()),
            enabled: !account.record.was_suspended,
            ..self.new_key(account, account.key_name())
        };
        account.key.as_ref().map_or_else(new, |found| found.value.clone())
    }

    pub(crate) fn save_account_key(&self, account: &Account, key: &ApiKey) -> Edit {
        match &account.key {
            Some(found) => Edit::new().update(&keys::api_key(&key.id), found, key),
            None => self.catalog.create_api_key(key, &ApiKey::random_value()),
        }
    }

    /// The plans that the account key is in.
    pub(crate) fn joined_plans(&self, account: &Account) -> Result<Vec<UsagePlan>> {
        let Some(key) = &account.key else { return Ok(Vec::new()) };
        let plans = self.catalog.read(|documents| documents.plans_of(&key.value))?;
        Ok(plans.into_iter().map(|found| found.value).collect())
    }

    pub(crate) fn is_member(&self, account: &Account, plan: &UsagePlanId) -> bool {
        let membership = keys::usage_plan_key(plan, &account.record.account_key);
        self.catalog.read(|documents| documents.exists(&membership))
    }

    /// The existing plans that the account key is in or has been in.
    pub(crate) fn known_plans(&self, account: &Account) -> Result<Vec<UsagePlan>> {
        let mut ids: Vec<&UsagePlanId> = account.record.plans.keys().collect();
        ids.extend(account.key.iter().flat_map(|key| &key.value.plans));
        ids.sort();
        ids.dedup();
        ids.into_iter().filter_map(|id| self.value(&keys::usage_plan(id)).transpose()).collect()
    }

    pub(crate) fn plan(&self, id: &UsagePlanId) -> Result<Stored<UsagePlan>> {
        let missing = || Error::NotFound(format!("Usage plan {id} does not exist."));
        self.catalog.get(&keys::usage_plan(id))?.ok_or_else(missing)
    }
}

/// An unverified address has the customer's ID as its suffix, so it is listed but does not keep its
/// real owner from using it. Hexadecimal names keep the order and the prefixes of addresses.
fn email_entry(portal: &str, email: &str, suffix: &str) -> Key<Owner> {
    keys::portal_email(portal, &hex::encode(format!("{email} {suffix}")))
}

/// Validates an email address, and converts it to lowercase.
pub(crate) fn checked_email(email: &str) -> Result<String> {
    // The Kelvin sign would become a `k`, and so another person's address.
    let is_own_capital = |it: char| {
        it.to_lowercase().eq([it]) || it.to_lowercase().flat_map(char::to_uppercase).eq([it])
    };
    let email = email.trim();
    let email = if email.chars().all(is_own_capital) {
        email.to_lowercase()
    } else {
        email.to_ascii_lowercase()
    };
    let has_parts = email.rsplit_once('@').is_some_and(|(a, b)| !a.is_empty() && !b.is_empty());
    let is_printable = !email.contains(|it: char| it.is_whitespace() || it.is_control());
    if has_parts && is_printable && email.len() <= MAX_EMAIL {
        return Ok(email);
    }
    Err(Error::Invalid(format!(
        "The email address is invalid. Expected a form like name@example.com, with at most \
         {MAX_EMAIL} bytes."
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn email_addresses_are_validated_and_lowercased() {
        let long = format!("{}@example.com", "a".repeat(MAX_EMAIL));
        for (given, expected) in [
            (" Ada@Example.COM ", Some("ada@example.com")),
            ("a/b%2F@example.com", Some("a/b%2f@example.com")),
            ("Ärger@example.com", Some("ärger@example.com")),
            ("\u{212a}Ate@example.com", Some("\u{212a}ate@example.com")),
            ("ada", None),
            ("@example.com", None),
            ("ada@", None),
            ("ada@example.com k3v9x0q2m7ab", None),
            ("ada\u{1b}@example.com", None),
            (&long, None),
        ] {
            assert_eq!(checked_email(given).ok().as_deref(), expected, "{given}");
        }
    }
}
