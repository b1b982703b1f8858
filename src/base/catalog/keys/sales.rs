//! Keys of the customers of portals. The types of most documents belong to the crate that sells.

use super::{Key, Prefix, Sealed, keys, part};
use turnpike_model::id::{ApiKeyId, UsagePlanId};

keys! {
    /// The sales settings of all portals.
    shops<T>() -> Prefix<T> = "sales/portals/";
    /// A portal's sales settings and offers, and the parent of its customers.
    shop<T>(portal: &str) -> Key<T> = "sales/portals/{portal}";
    /// All secrets of a portal.
    portal_secrets(portal: &str) -> Prefix<Sealed> = "sales/secrets/{portal}/";
    /// A secret of a portal.
    portal_secret(portal: &str, name: &str) -> Key<Sealed> = "sales/secrets/{portal}/{name}";
    /// All customers of a portal.
    portal_customers<T>(portal: &str) -> Prefix<T> = "sales/portals/{portal}/customers/";
    /// A customer.
    portal_customer<T>(portal: &str, id: &str) -> Key<T> = "sales/portals/{portal}/customers/{id}";
    /// The entries of the index of email addresses whose names begin with `start`.
    portal_emails<T>(portal: &str, start: &str) -> Prefix<T>
        = "sales/portals/{portal}/emails/{start}";
    /// An entry of the index of email addresses.
    portal_email<T>(portal: &str, name: &str) -> Key<T> = "sales/portals/{portal}/emails/{name}";
    /// The customer who has an identity at a provider.
    portal_identity<T>(portal: &str, hash: &str) -> Key<T>
        = "sales/portals/{portal}/identities/{hash}";
    /// The customer whom a token invites.
    portal_invitation<T>(portal: &str, hash: &str) -> Key<T>
        = "sales/portals/{portal}/invitations/{hash}";
    /// The subscriptions of a portal that await approval.
    portal_requests<T>(portal: &str) -> Prefix<T> = "sales/portals/{portal}/requests/";
    /// The subscriptions of one customer that await approval.
    customer_requests<T>(portal: &str, customer: &str) -> Prefix<T>
        = "sales/portals/{portal}/requests/{customer}:";
    /// A subscription that awaits approval.
    customer_request<T>(portal: &str, customer: &str, plan: &UsagePlanId) -> Key<T>
        = "sales/portals/{portal}/requests/{customer}:{plan}";
    /// The events that a portal's webhook has not received yet, oldest first.
    portal_events<T>(portal: &str) -> Prefix<T> = "sales/portals/{portal}/outbox/";
    /// An event for a portal's webhook.
    portal_event<T>(portal: &str, id: &str) -> Key<T> = "sales/portals/{portal}/outbox/{id}";
    /// The reason why deliveries to a portal's webhook fail.
    portal_delivery_error<T>(portal: &str) -> Key<T> = "sales/portals/{portal}/deliveryerror";
    /// The reason why the last sign-in at a portal's provider failed.
    portal_sign_in_error<T>(portal: &str) -> Key<T> = "sales/portals/{portal}/signinerror";
    /// The billing records of a portal's deleted customers, in the order of their deletion.
    former_customers<T>(portal: &str) -> Prefix<T> = "sales/portals/{portal}/former/";
    /// The billing record of a deleted customer.
    former_customer<T>(portal: &str, name: &str) -> Key<T> = "sales/portals/{portal}/former/{name}";
    /// The customer whose account key this is.
    account_owner<T>(key: &ApiKeyId) -> Key<T> = "sales/accounts/{key}";
    /// The rolled keys that remain to be deleted, in the order of their expiry.
    key_expiries() -> Prefix<ApiKeyId> = "sales/expiries/";
}

/// The entry of a rolled key that expires at `seconds` since 1970.
pub fn key_expiry(seconds: i64, key: &ApiKeyId) -> Key<ApiKeyId> {
    Key::new(format!("sales/expiries/{seconds:012}:{}", part(key)))
}

/// Parses the time in the name of an entry of [`key_expiries`].
pub fn parse_key_expiry(name: &str) -> Option<i64> {
    name.split_once(':')?.0.parse().ok()
}
