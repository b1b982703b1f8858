//! The values that [`Sales`](crate::Sales) takes and returns. Times are in seconds since 1970.

use serde::{Deserialize, Serialize};
use time::Date;

use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::{Measure, UsagePlan};

/// The settings of a portal that AWS's model does not have. Changes apply without publishing.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// The OpenID Connect provider at which customers sign in.
    pub provider: Option<Provider>,
    /// The number of times that the provider or its client has changed. Each change ends all sessions.
    pub provider_generation: u64,
    /// Whether users of the provider can become customers without an invitation.
    pub open_sign_up: bool,
    /// Whether the users of the portal's user pool need no invitation, although sign-up is closed.
    /// That holds until the seller decides, because AWS's operations have no invitations.
    #[serde(default)]
    pub admits_user_pool: bool,
    /// Number of seconds for which the old key of a roll continues to work.
    pub grace_period: u32,
    /// The receiver of events.
    pub webhook: Option<Webhook>,
}

/// Only invited customers and the users of a user pool can sign in.
impl Default for Settings {
    fn default() -> Self {
        Self {
            provider: None,
            provider_generation: 0,
            open_sign_up: false,
            admits_user_pool: true,
            grace_period: 86_400,
            webhook: None,
        }
    }
}

/// An OpenID Connect provider. [`Sales::client_secret`](crate::Sales::client_secret) has the secret.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Provider {
    /// The issuer's URL.
    pub issuer: String,
    /// The portal's client ID at the provider.
    pub client_id: String,
    /// Whether the client has a secret.
    pub has_secret: bool,
    /// Whether sign-ins request the scope `profile`. The client of a stored provider without this
    /// member may not be allowed to.
    #[serde(default)]
    pub requests_profile: bool,
}

/// The receiver of a portal's events.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Webhook {
    /// The URL to which events are posted.
    pub url: String,
    /// The time since which the portal has had a webhook.
    pub since: i64,
    /// The types of events to send, each with an optional `*` at its end. `None` is the default set.
    pub events: Option<Vec<String>>,
    /// The time until which events are also signed with the previous secret.
    pub previous_secret_expires: Option<i64>,
    /// Whether deliveries have stopped, because the receiver responded with 410.
    #[serde(default)]
    pub is_disabled: bool,
}

/// A failure that the seller should see.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LastError {
    /// The error of the last attempt, without secrets.
    pub message: String,
    /// The time since which attempts have failed with this error.
    pub since: i64,
}

impl turnpike_catalog::Document for LastError {}

/// A usage plan to which customers can subscribe.
#[derive(Clone, Debug, PartialEq)]
pub struct Offer {
    /// The plan, with its name, description, stages and limits.
    pub plan: UsagePlan,
    /// The terms.
    pub terms: Terms,
}

/// The terms on which a plan is offered.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Terms {
    /// Whether the seller must approve each subscription.
    pub requires_approval: bool,
    /// The price, as text.
    pub price: Option<String>,
    /// The seller's payment page, with the placeholders of [`CHECKOUT_PLACEHOLDERS`].
    pub checkout_url: Option<String>,
}

/// The placeholders of a checkout URL: the IDs of the portal, the plan and the customer, and the
/// customer's email address.
pub const CHECKOUT_PLACEHOLDERS: [&str; 4] = ["{portal}", "{plan}", "{customer}", "{email}"];

/// The time in which a subscription was active.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Period {
    /// The start. Some stored subscriptions lack it.
    pub start: Option<i64>,
    /// The end, unless the subscription is still active.
    pub end: Option<i64>,
}

/// A customer of one portal.
#[derive(Clone, PartialEq)]
pub struct Customer {
    /// The ID, which is also the `customerId` of the customer's API keys.
    pub id: String,
    /// The email address in lowercase; empty if the provider supplied none.
    pub email: String,
    /// Whether an invitation or the provider established that the address is the customer's.
    pub email_verified: bool,
    /// The display name.
    pub name: Option<String>,
    /// Whether the customer can sign in.
    pub status: CustomerStatus,
    /// Time of creation.
    pub created: i64,
    /// The API key that holds the subscriptions and their usage.
    pub account_key: ApiKeyId,
    /// A session is valid only while this number equals the number at its sign-in.
    pub session_generation: u64,
    /// The password hash, in a format that the caller chooses.
    pub password_hash: Option<String>,
}

/// The state of a customer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum CustomerStatus {
    /// The customer has never signed in.
    Invited,
    /// The customer can sign in.
    Active,
    /// The account key is disabled: the customer's keys and sessions must be rejected.
    Suspended,
}

/// A new invitation. Only a hash of the token is stored.
pub struct Invitation {
    /// The invited customer.
    pub customer: Customer,
    /// The secret of the link, in URL-safe characters.
    pub token: String,
    /// The time at which the link stops working.
    pub expires: i64,
}

/// The claims of a verified ID token.
#[derive(Clone, Debug, Default)]
pub struct Identity {
    /// `iss`.
    pub issuer: String,
    /// `sub`.
    pub subject: String,
    /// `email`.
    pub email: Option<String>,
    /// `email_verified`.
    pub email_verified: bool,
    /// `name`.
    pub name: Option<String>,
    /// Whether the issuer is the user pool in the portal's `cognitoConfig`.
    pub is_from_user_pool: bool,
    /// The token of the invitation link with which the sign-in began.
    pub invitation: Option<String>,
}

/// A customer's subscription to a usage plan.
#[derive(Clone, Debug, PartialEq)]
pub struct Subscription {
    /// The plan.
    pub plan: UsagePlan,
    /// Whether the subscription is in effect.
    pub status: SubscriptionStatus,
    /// The time of the request or the activation, if it is known.
    pub since: Option<i64>,
}

/// The state of a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum SubscriptionStatus {
    /// The subscription awaits the seller's approval.
    Pending,
    /// The customer's keys can call the plan's stages.
    Active,
}

/// A subscription that awaits approval.
pub struct PendingSubscription {
    /// The customer who requested it.
    pub customer: Customer,
    /// The requested subscription.
    pub subscription: Subscription,
    /// The subscriptions that an approval would end, because they share a stage with this one.
    pub replaces: Vec<UsagePlanId>,
    /// The customer's message to the seller.
    pub message: Option<String>,
}

/// An API key of a customer, without its value.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CustomerKey {
    /// The API key's ID.
    pub id: ApiKeyId,
    /// The name that the customer chose.
    pub name: String,
    /// False if the seller has disabled this key.
    pub enabled: bool,
    /// Time of creation.
    pub created: i64,
    /// The end of the grace period, if the key was rolled.
    pub expires: Option<i64>,
    /// The time of the last recorded request.
    pub last_used: Option<i64>,
}

/// A key that was just created.
pub struct NewKey {
    /// The key.
    pub key: CustomerKey,
    /// The value that callers send in `x-api-key`.
    pub value: String,
}

/// The usage of a subscription. If its plan counts units, all amounts are units instead of requests.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Usage {
    /// Requests that count against the current quota period; without a quota, this month's requests.
    pub used: u64,
    /// The part of `used` that was made in other plans for the same stages, before a plan change.
    pub carried: u64,
    /// The number of requests that the quota allows in this period, including grants.
    pub limit: Option<u64>,
    /// The number of requests that remain in this period.
    pub remaining: Option<u64>,
    /// The part of `remaining` that is unavailable, because a node may have used it without a report.
    pub withheld: u64,
    /// The warning for the seller, if requests may be missing.
    pub incomplete: Option<String>,
    /// The start of the next quota period.
    pub resets: Option<i64>,
    /// The requests of each of the last 31 days in UTC, ending with today.
    pub days: Vec<(Date, u64)>,
}

/// One customer's requests in one plan, for billing.
pub struct UsageRow {
    /// The customer.
    pub customer: Customer,
    /// The plan's ID.
    pub plan: UsagePlanId,
    /// The plan's name.
    pub plan_name: String,
    /// Whether the customer has been deleted.
    pub is_customer_deleted: bool,
    /// Whether the plan has been deleted, and its usage with it.
    pub is_plan_deleted: bool,
    /// The quantity in `days`.
    pub measure: Measure,
    /// The periods of the subscription that overlap the range, oldest first.
    pub periods: Vec<Period>,
    /// False if the subscription has ended.
    pub is_subscribed: bool,
    /// The requests of each day in the range.
    pub days: Vec<u64>,
}

/// One page of a list.
pub struct Page<T> {
    /// The items.
    pub items: Vec<T>,
    /// The position at which the next page starts, if there may be one.
    pub position: Option<String>,
}
