//! Invitations, passwords, provider identities and the end of sessions.

use aws_lc_rs::digest::{SHA256, digest};
use serde_json::json;

use crate::account::{Account, checked_email};
use crate::error::{Error, Result};
use crate::records::Owner;
use crate::sales::{Change, Sales};
use crate::types::{Customer, Identity, Invitation};
use crate::webhook::EventType;
use turnpike_catalog::{Edit, keys};
use turnpike_model::id::ApiKeyId;
use turnpike_model::rest::ApiKey;

/// An invitation link is the portal's origin, this path and query, and the token.
pub const INVITATION_PATH: &str = "/sign-in/invitation?token=";
/// Default and maximum validity of an invitation, in seconds.
const DEFAULT_VALIDITY: u32 = 7 * 86_400;
const MAX_VALIDITY: u32 = 30 * 86_400;
/// Maximum length of a customer's name, in characters.
const MAX_NAME: usize = 128;
/// Maximum length of a provider's subject, in bytes, as in OpenID Connect Core.
const MAX_SUBJECT: usize = 255;

impl Sales {
    /// Creates an invitation, and the customer if the address is new. The invitation replaces the
    /// customer's previous one. The password and the sessions remain valid until it is accepted.
    /// `key` is an existing API key that the customer gets, with its plans and usage.
    pub async fn invite(
        &self,
        portal: &str,
        email: &str,
        name: Option<&str>,
        valid_seconds: Option<u32>,
        key: Option<&ApiKeyId>,
    ) -> Result<Invitation> {
        let (email, validity) = (checked_email(email)?, valid_seconds.unwrap_or(DEFAULT_VALIDITY));
        if !(1..=MAX_VALIDITY).contains(&validity) {
            return Err(Error::Invalid(format!("validSeconds must be from 1 to {MAX_VALIDITY}.")));
        }
        if name.is_some_and(|name| !is_name(name)) {
            let message = format!("The name must have 1 to {MAX_NAME} printable characters.");
            return Err(Error::Invalid(message));
        }
        self.change(|| {
            let (mut account, mut edit) = match self.account_by_email(portal, &email)? {
                Some(account) => (account, Edit::new()),
                None => self.new_account(portal, &email, true, name)?,
            };
            if name.is_some() && name != account.record.name.as_deref() {
                account.record.name = name.map(str::to_owned);
                edit = edit.and(self.updated(&account)?);
            }
            if let Some(key) = key {
                edit = edit.and(self.adopt(&mut account, key)?);
            } else if account.found.is_none() {
                edit = edit.and(self.first_account_key(&account));
            }
            let token = ApiKey::random_value();
            let (hash, expires) = (hash(&token), self.clock.seconds() + i64::from(validity));
            let edit = account
                .end_invitation(edit)
                .create(&keys::portal_invitation(portal, &hash), &account.owner());
            account.record.invitation = Some((hash, expires));
            let invitation = Invitation { customer: account.customer(), token, expires };
            Ok(Change::new(account.save(edit), invitation))
        })
        .await
    }

    /// Returns the customer whom a token invites, unless it is unknown, used or expired.
    pub fn invitation(&self, portal: &str, token: &str) -> Result<Option<Customer>> {
        Ok(self.invited(portal, token)?.map(|account| account.customer()))
    }

    /// Uses up an invitation, sets the password, and ends all earlier sessions.
    pub async fn accept_invitation(
        &self,
        portal: &str,
        token: &str,
        password_hash: &str,
    ) -> Result<Customer> {
        self.change(|| {
            let mut account = self.invited(portal, token)?.ok_or_else(|| {
                Error::NotFound("The invitation has expired or was used. Request a new one.".into())
            })?;
            account.check_active()?;
            let edit = account.end_invitation(Edit::new());
            account.record.password_hash = Some(password_hash.to_owned());
            let edit = edit.and(self.updated(&account)?);
            Ok(end_sessions(account, edit, "AcceptPortalInvitation"))
        })
        .await
    }

    /// Changes the password and ends all sessions. The result has the new session generation.
    pub async fn set_password_hash(
        &self,
        portal: &str,
        customer: &str,
        password_hash: &str,
    ) -> Result<Customer> {
        self.change(|| {
            let mut account = self.active_account(portal, customer)?;
            account.record.password_hash = Some(password_hash.to_owned());
            let edit = account.end_invitation(Edit::new());
            Ok(end_sessions(account, edit, "ChangePortalPassword"))
        })
        .await
    }

    /// Ends all sessions of a customer.
    pub async fn sign_out(&self, portal: &str, customer: &str) -> Result<()> {
        let decide =
            || Ok(end_sessions(self.account(portal, customer)?, Edit::new(), "SignOutOfPortal"));
        self.change(decide).await.map(drop)
    }

    /// Returns `true` if an identity already belongs to a customer, or will take over one.
    pub fn knows_identity(&self, portal: &str, identity: &Identity) -> Result<bool> {
        let name = identity_hash(&(identity.issuer.clone(), identity.subject.clone()));
        Ok(self.indexed_account(&keys::portal_identity(portal, &name))?.is_some()
            || self.account_for_new(portal, identity)?.0.found.is_some())
    }

    /// Returns the customer with this identity. At the first sign-in, the identity takes over the
    /// customer of its invitation, or else the one with the same verified email address. Otherwise
    /// it becomes a new customer if sign-up is open.
    pub async fn sign_in_with_provider(
        &self,
        portal: &str,
        identity: &Identity,
    ) -> Result<Customer> {
        if !(1..=MAX_SUBJECT).contains(&identity.subject.len()) {
            return Err(Error::Invalid("The provider's token has no valid subject.".to_owned()));
        }
        let name = (identity.issuer.clone(), identity.subject.clone());
        let index = keys::portal_identity::<Owner>(portal, &identity_hash(&name));
        self.change(|| {
            if let Some(mut account) = self.indexed_account(&index)? {
                account.check_active()?;
                let Some(invited) = self.invited_by(portal, identity)? else {
                    return self.follow_address(account, identity);
                };
                if invited.record.id != account.record.id {
                    return Err(Error::Conflict(
                        "You already have another account in this portal. Sign in without the \
                         invitation, or ask the API's provider to delete that account."
                            .to_owned(),
                    ));
                }
                // An open link would let another person take over the account.
                let edit = account.end_invitation(Edit::new());
                return Ok(Change::new(account.save(edit), account.customer()));
            }
            let (mut account, mut edit) = self.account_for_new(portal, identity)?;
            account.check_active()?;
            if let Some(previous) = account.record.identity.replace(name.clone()) {
                edit = edit
                    .discard(&keys::portal_identity::<Owner>(portal, &identity_hash(&previous)));
            }
            // From now on, the provider alone decides who signs in.
            account.record.password_hash = None;
            let given = identity.name.clone().filter(|name| is_name(name));
            account.record.name = account.record.name.take().or(given);
            if account.found.is_some() {
                edit = edit.and(self.updated(&account)?);
            }
            let edit = account.end_invitation(edit).create(&index, &account.owner());
            Ok(end_sessions(account, edit, "SignUpToPortal"))
        })
        .await
    }

    /// Adopts an address that the provider has verified since, unless another customer owns it.
    fn follow_address(
        &self,
        mut account: Account,
        identity: &Identity,
    ) -> Result<Change<Customer>> {
        let verified = identity.email.as_deref().filter(|_| identity.email_verified);
        let email = match verified.and_then(|email| checked_email(email).ok()) {
            Some(email) if self.account_by_email(&account.portal, &email)?.is_none() => email,
            _ => return Ok(Change::new(Edit::new(), account.customer())),
        };
        let edit = Edit::new().discard(&account.email_entry());
        let action = account.action("ChangePortalEmail", json!({"email": email}));
        (account.record.email, account.record.owns_email) = (email, true);
        let edit =
            edit.create(&account.email_entry(), &account.owner()).and(self.updated(&account)?);
        Ok(Change::new(account.save(edit), account.customer()).by(action))
    }

    /// Chooses the account for an identity that signs in for the first time.
    fn account_for_new(&self, portal: &str, identity: &Identity) -> Result<(Account, Edit)> {
        // The link proves who was invited, also with a provider that verifies no addresses.
        if let Some(account) = self.invited_by(portal, identity)? {
            return Ok((account, Edit::new()));
        }
        let email = identity.email.as_deref().and_then(|email| checked_email(email).ok());
        let verified = email.as_deref().filter(|_| identity.email_verified);
        let holder = verified.map(|email| self.account_by_email(portal, email)).transpose()?;
        let owns_email = match holder {
            Some(Some(account)) => {
                // Another subject of the same provider is another person, even with the same address.
                let known = account.record.identity.as_ref();
                if known.is_none_or(|(issuer, _)| *issuer != identity.issuer) {
                    return Ok((account, Edit::new()));
                }
                false
            }
            Some(None) => true,
            None => false,
        };
        // A new account would lack the invited customer's subscriptions.
        if identity.invitation.is_some() {
            let message =
                "This invitation has expired, or was used or replaced. Request a new one.";
            return Err(Error::Denied(message.to_owned()));
        }
        let settings = self.settings(portal)?;
        if !(settings.open_sign_up || (settings.admits_user_pool && identity.is_from_user_pool)) {
            return Err(Error::Denied(
                "This portal is open only to invited customers. Open the link in your invitation, or \
                 request a new one."
                    .to_owned(),
            ));
        }
        let name = identity.name.as_deref().filter(|name| is_name(name));
        let (account, edit) =
            self.new_account(portal, &email.unwrap_or_default(), owns_email, name)?;
        let edit = edit.and(self.first_account_key(&account));
        Ok((account, edit))
    }

    fn updated(&self, account: &Account) -> Result<Edit> {
        self.event(EventType::CustomerUpdated, account, None, json!({}))
    }

    fn invited_by(&self, portal: &str, identity: &Identity) -> Result<Option<Account>> {
        identity.invitation.as_ref().map_or(Ok(None), |token| self.invited(portal, token))
    }

    fn invited(&self, portal: &str, token: &str) -> Result<Option<Account>> {
        let hash = hash(token);
        let account = self.indexed_account(&keys::portal_invitation(portal, &hash))?;
        let is_open =
            |(open, expires): &(String, i64)| *open == hash && self.clock.seconds() < *expires;
        Ok(account.filter(|account| account.record.invitation.as_ref().is_some_and(is_open)))
    }
}

fn end_sessions(mut account: Account, edit: Edit, action: &'static str) -> Change<Customer> {
    account.record.session_generation += 1;
    Change::new(account.save(edit), account.customer()).by(account.action(action, json!({})))
}

fn is_name(name: &str) -> bool {
    (1..=MAX_NAME).contains(&name.chars().count()) && !name.contains(char::is_control)
}

fn hash(text: &str) -> String {
    hex::encode(digest(&SHA256, text.as_bytes()))
}

/// The name of an issuer and a subject in the index of identities.
pub(crate) fn identity_hash(identity: &(String, String)) -> String {
    hash(&json!(identity).to_string())
}
