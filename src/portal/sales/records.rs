//! The stored documents. Times are in seconds since 1970.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::types::{Period, Settings, Terms};
use turnpike_catalog::{Document, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// The settings and offers of a portal. The document exists as soon as the portal has a customer.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Shop {
    pub(crate) settings: Settings,
    /// The offers, in the order in which they were made.
    pub(crate) offers: Vec<Listing>,
}

/// A plan on offer.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Listing {
    pub(crate) plan: UsagePlanId,
    #[serde(flatten)]
    pub(crate) terms: Terms,
}

/// A customer. Every change to the customer's keys or subscriptions rewrites this document, so
/// concurrent changes conflict and the limits hold.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct CustomerRecord {
    pub(crate) id: String,
    pub(crate) email: String,
    /// Whether the address identifies this customer in the portal.
    pub(crate) owns_email: bool,
    pub(crate) name: Option<String>,
    pub(crate) created: i64,
    pub(crate) account_key: ApiKeyId,
    /// Whether the customer calls with the account key itself, because the key predates the account.
    #[serde(default)]
    pub(crate) holds_account_key: bool,
    /// Applies only if an operator has deleted the account key; otherwise that key decides.
    pub(crate) was_suspended: bool,
    pub(crate) session_generation: u64,
    pub(crate) password_hash: Option<String>,
    /// The issuer and the subject at the provider.
    pub(crate) identity: Option<(String, String)>,
    /// The hash of the open invitation's token, and its expiry.
    pub(crate) invitation: Option<(String, i64)>,
    /// The linked keys, oldest first. Some may have been deleted since.
    pub(crate) keys: Vec<ApiKeyId>,
    /// The plan whose request the seller last rejected, and the time of the rejection.
    pub(crate) rejected: Option<(UsagePlanId, i64)>,
    /// The current and former plans.
    pub(crate) plans: BTreeMap<UsagePlanId, PlanHistory>,
}

/// The facts about a subscription that outlive its cancellation.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PlanHistory {
    /// The start of the subscription, if it is known.
    pub(crate) since: Option<i64>,
    /// The subscriptions that have ended, oldest first.
    pub(crate) ended: Vec<Period>,
    /// The plan's name at the last end. It is shown if the plan has been deleted.
    pub(crate) name: String,
    /// The Julian day on which a quota period starts, and the requests in other plans that were
    /// deducted from that period.
    pub(crate) carried: (i32, u64),
    /// The part of `carried` that is an estimate, until all nodes have reported for the former plans.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) reserved: Option<u64>,
    /// The highest percentage that was reported, by the Julian day on which the period starts.
    pub(crate) reported: BTreeMap<i32, u64>,
}

/// An index entry that leads to a customer.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Owner {
    pub(crate) portal: String,
    pub(crate) customer: String,
}

/// A subscription that awaits approval.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) customer: String,
    pub(crate) plan: UsagePlanId,
    pub(crate) requested: i64,
    pub(crate) message: Option<String>,
}

/// The record of a deleted customer, without personal data.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FormerCustomer {
    pub(crate) deleted: i64,
    pub(crate) record: CustomerRecord,
}

impl FormerCustomer {
    /// The document's name. Names sort by the time of deletion.
    pub(crate) fn name(&self) -> String {
        format!("{:012}-{}", self.deleted, self.record.id)
    }
}

impl Document for FormerCustomer {}
impl Document for Shop {}
impl Document for CustomerRecord {}
impl Document for Owner {}
impl Document for Request {}

/// Whether this crate could not read a document that is imported with a key below `sales/`.
pub fn is_unreadable(key: &str, bytes: &[u8]) -> bool {
    let Some(key) = key.strip_prefix("sales/") else { return false };
    match key.split('/').collect::<Vec<_>>()[..] {
        ["accounts", _] | ["portals", _, "emails" | "identities" | "invitations", _] => {
            Owner::decode(bytes).is_err()
        }
        ["expiries", name] => {
            keys::parse_key_expiry(name).is_none() || ApiKeyId::decode(bytes).is_err()
        }
        ["portals", _] => Shop::decode(bytes).is_err(),
        ["portals", _, "customers", _] => CustomerRecord::decode(bytes).is_err(),
        ["portals", _, "former", _] => FormerCustomer::decode(bytes).is_err(),
        ["portals", _, "requests", _] => Request::decode(bytes).is_err(),
        ["secrets", _, _] => false,
        _ => true,
    }
}
