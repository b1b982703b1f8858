//! The stored documents. Times are in seconds since 1970.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::types::Settings;
use turnpike_catalog::Document;
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// The settings and offers of a portal. The document exists as soon as the portal has a customer.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Shop {
    pub(crate) settings: Settings,
    /// The offers, in the order in which they were made.
    pub(crate) offers: Vec<Terms>,
}

/// The terms on which a plan is offered.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Terms {
    pub(crate) plan: UsagePlanId,
    pub(crate) requires_approval: bool,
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
    /// The latest activation through the portal.
    pub(crate) since: Option<i64>,
    /// The Julian day on which a quota period starts, and the requests in other plans that were
    /// deducted from that period.
    pub(crate) carried: (i32, u64),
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
}

impl Document for Shop {}
impl Document for CustomerRecord {}
impl Document for Owner {}
impl Document for Request {}
