//! The JSON of settings, offers, customers and subscriptions.

use serde_json::{Value, json};

use super::Outcome;
use turnpike_sales::{Customer, Offer, Sales, Settings, Subscription};

pub(super) fn settings(sales: &Sales, portal: &str) -> Outcome {
    let settings = sales.settings(portal)?;
    let open_sign_up = sales.is_open(portal, &settings)?;
    let Settings { provider, grace_period, webhook, .. } = settings;
    let status = sales.webhook_status(portal)?;
    Ok(json!({
        "provider": provider.map(|it| {
            json!({"issuer": it.issuer, "clientId": it.client_id, "hasClientSecret": it.has_secret})
        }),
        "openSignUp": open_sign_up,
        "gracePeriodSeconds": grace_period,
        "webhook": webhook.map(|it| {
            json!({"url": it.url, "pendingEvents": status.pending, "lastError": status.error})
        }),
    }))
}

pub(super) fn offer(Offer { plan, requires_approval }: &Offer) -> Value {
    json!({
        "planId": plan.id,
        "planName": plan.name,
        "description": plan.description,
        "requiresApproval": requires_approval,
        "quota": plan.quota.map(|it| json!({"limit": it.limit, "period": it.period.as_str()})),
        "throttle": plan.throttle.map(|it| {
            json!({"rateLimit": it.rate_limit, "burstLimit": it.burst_limit})
        }),
    })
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
    json!({"planId": plan.id, "planName": plan.name, "status": status, "since": since})
}
