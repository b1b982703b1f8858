//! Finding, listing, suspending and deleting customers.

use serde_json::json;

use crate::account::{Account, checked_email};
use crate::error::Result;
use crate::records::{CustomerRecord, FormerCustomer, Owner, Request};
use crate::sales::{Change, Sales};
use crate::sign_in::identity_hash;
use crate::types::{Customer, Page};
use crate::webhook::EventType;
use turnpike_catalog::{Edit, keys};
use turnpike_model::rest::ApiKey;

impl Sales {
    /// Finds a customer by ID.
    pub fn customer(&self, portal: &str, customer: &str) -> Result<Option<Customer>> {
        Ok(self.find_account(portal, customer)?.map(|account| account.customer()))
    }

    /// Finds the customer who has a verified email address, in any letter case.
    pub fn customer_by_email(&self, portal: &str, email: &str) -> Result<Option<Customer>> {
        let Ok(email) = checked_email(email) else { return Ok(None) };
        Ok(self.account_by_email(portal, &email)?.map(|account| account.customer()))
    }

    /// Lists the customers whose email addresses begin with `start`, in the order of the addresses.
    pub fn customers(
        &self,
        portal: &str,
        start: &str,
        position: Option<&str>,
        limit: usize,
    ) -> Result<Page<Customer>> {
        let Page { items, position } = self.accounts(portal, start, position, limit)?;
        Ok(Page { items: items.iter().map(Account::customer).collect(), position })
    }

    pub(crate) fn accounts(
        &self,
        portal: &str,
        start: &str,
        position: Option<&str>,
        limit: usize,
    ) -> Result<Page<Account>> {
        let start = hex::encode(start.trim().to_lowercase());
        let after = position.map(|name| name.strip_prefix(&start).unwrap_or(name));
        let page = self.page::<Owner>(&keys::portal_emails(portal, &start), after, limit)?;
        let mut items = Vec::new();
        for owner in &page.items {
            items.extend(self.find_account(portal, &owner.customer)?);
        }
        Ok(Page { items, position: page.position })
    }

    /// Disables the account key and ends all sessions. When the call returns, no node accepts the
    /// customer's keys.
    pub async fn suspend(&self, portal: &str, customer: &str) -> Result<()> {
        self.change(|| self.set_suspended(portal, customer, true)).await
    }

    /// Ends a suspension.
    pub async fn resume(&self, portal: &str, customer: &str) -> Result<()> {
        self.change(|| self.set_suspended(portal, customer, false)).await
    }

    /// Deletes a customer with all keys and subscriptions. Exports keep the ID and the usage.
    pub async fn delete_customer(&self, portal: &str, customer: &str) -> Result<()> {
        self.change(|| Ok(Change::new(self.deletion(self.account(portal, customer)?)?, ()))).await
    }

    fn set_suspended(&self, portal: &str, id: &str, is_suspended: bool) -> Result<Change<()>> {
        let mut account = self.account(portal, id)?;
        if [account.is_suspended(), account.record.was_suspended] == [is_suspended; 2] {
            return Ok(Change::new(Edit::new(), ()));
        }
        let (enabled, updated) = (!is_suspended, self.clock.seconds());
        let key = ApiKey { enabled, updated, ..self.account_key(&account) };
        let mut edit = self.change_account_key(&mut account, &key)?;
        account.record.was_suspended = is_suspended;
        account.record.session_generation += 1;
        if is_suspended {
            edit = account.end_invitation(edit);
        }
        Ok(Change::new(account.save(edit), ()))
    }

    pub(crate) fn deletion(&self, mut account: Account) -> Result<Edit> {
        // A mistyped invitation must not cost the key's real holder their access.
        let CustomerRecord { holds_account_key, password_hash, identity, .. } = &account.record;
        let returns_key = *holds_account_key && password_hash.is_none() && identity.is_none();
        let mut edit = account.end_invitation(Edit::new());
        edit = edit.and(self.catalog.read(|all| account.follow(all, &self.clock, None))?);
        for request in self.requests(&account)? {
            edit = edit.and(self.request_ended(EventType::Rejected, &account, &request.plan)?);
        }
        edit = edit.and(self.event(EventType::CustomerDeleted, &account, None, json!({}))?);
        let Account { portal, record, found, .. } = &account;
        if !record.plans.is_empty() && !returns_key {
            let record = CustomerRecord {
                email: String::new(),
                owns_email: false,
                name: None,
                password_hash: None,
                identity: None,
                ..record.clone()
            };
            let former = FormerCustomer { deleted: self.clock.seconds(), record };
            edit = edit.put(&keys::former_customer(portal, &former.name()), &former);
        }
        for id in record.keys.iter().chain((!returns_key).then_some(&record.account_key)) {
            if let Some(key) = self.catalog.get(&keys::api_key(id))? {
                edit = edit.and(self.catalog.delete_api_key(&key)?);
            }
        }
        if let Some(identity) = &record.identity {
            edit = edit.discard(&keys::portal_identity::<Owner>(portal, &identity_hash(identity)));
        }
        if let Some(found) = found {
            edit = edit.delete(&keys::portal_customer(portal, &record.id), found);
        }
        Ok(edit
            .discard(&account.email_entry())
            .discard(&keys::account_owner::<Owner>(&record.account_key))
            .discard_all(&keys::customer_requests::<Request>(portal, &record.id)))
    }
}
