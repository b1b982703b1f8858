//! The JSON of settings, offers, customers and subscriptions.

use serde_json::{Value, json};

use super::Outcome;
use turnpike_model::rest::Measure;
use turnpike_sales::{Customer, Offer, Sales, Settings, Subscription, UsageRow};

pub(super) fn settings(sales: &Sales, portal: &str) -> Outcome {
    let settings = sales.settings(portal)?;
    let open_sign_up = sales.is_open(portal, &settings)?;
    let Settings { provider, grace_period, webhook, .. } = settings;
    let status = sales.webhook_status(portal)?;
    Ok(json!({
        "provider": provider.map(|it| {
            json!({"issuer": it.issuer, "clientId": it.client_id, "hasClientSecret": it.has_secret})
        }),
        "lastSignInError": sales.sign_in_error(portal)?,
        "openSignUp": open_sign_up,
        "gracePeriodSeconds": grace_period,
        "webhook": webhook.map(|it| {
            json!({
                "url": it.url,
                "events": it.events,
                "disabled": it.is_disabled,
                "previousSecretExpires": it.previous_secret_expires,
                "pendingEvents": status.pending,
                "lastError": status.error,
            })
        }),
    }))
}

/// Adds the member `counts` for a plan that counts units.
fn with_measure(mut shown: Value, measure: Measure) -> Value {
    if let Some(measure) = measure.unless_default() {
        shown["counts"] = measure.into();
    }
    shown
}

pub(super) fn offer(Offer { plan, terms }: &Offer) -> Value {
    let shown = json!({
        "planId": plan.id,
        "planName": plan.name,
        "description": plan.description,
        "requiresApproval": terms.requires_approval,
        "price": terms.price,
        "checkoutUrl": terms.checkout_url,
        "quota": plan.quota.map(|it| json!({"limit": it.limit, "period": it.period.as_str()})),
        "throttle": plan.throttle.map(|it| {
            json!({"rateLimit": it.rate_limit, "burstLimit": it.burst_limit})
        }),
    });
    with_measure(shown, plan.measure())
}

pub(super) fn customer(sales: &Sales, portal: &str, customer: &Customer) -> Outcome {
    let subscriptions = sales.subscriptions(portal, &customer.id)?;
    Ok(with_subscriptions(customer, subscriptions.iter().map(subscription).collect()))
}

pub(super) fn with_subscriptions(customer: &Customer, subscriptions: Vec<Value>) -> Value {
    json!({
        "id": customer.id,
        "email": customer.email,
        "emailVerified": customer.email_verified,
        "name": customer.name,
        "status": customer.status,
        "created": customer.created,
        "accountKeyId": customer.account_key,
        "subscriptions": subscriptions,
    })
}

pub(super) fn subscription(Subscription { plan, status, since }: &Subscription) -> Value {
    let shown = json!({"planId": plan.id, "planName": plan.name, "status": status, "since": since});
    with_measure(shown, plan.measure())
}

pub(super) fn usage(row: &UsageRow) -> Value {
    let UsageRow { customer, periods, days, measure, .. } = row;
    let shown = json!({
        "customerId": customer.id,
        "email": customer.email,
        "emailVerified": customer.email_verified,
        "name": customer.name,
        "planId": row.plan,
        "planName": row.plan_name,
        "subscribed": row.is_subscribed,
        measure.as_str(): days.iter().sum::<u64>(),
        "days": days,
        "start": periods.first().and_then(|period| period.start),
        "end": periods.last().and_then(|period| period.end),
        "periods": periods,
        "customerDeleted": row.is_customer_deleted,
        "planDeleted": row.is_plan_deleted,
    });
    with_measure(shown, *measure)
}
