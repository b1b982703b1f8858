//! The plans on offer, and the start and the end of subscriptions.

use http::StatusCode;
use maud::{Markup, html};

use super::view::{self, PLANS, USAGE, number};
use crate::failure::{Failure, Result};
use crate::paths;
use crate::response::Response;
use crate::session::Reader;
use crate::visit::Visit;
use turnpike_mapping::query::encoded;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::UsagePlan;
use turnpike_reference::markdown;
use turnpike_sales::{CHECKOUT_PLACEHOLDERS, MAX_MESSAGE, Offer, Subscription, SubscriptionStatus};

/// The name of the key that comes with the first subscription.
const FIRST_KEY: &str = "Default";

/// The plans on offer. Readers see them without signing in.
pub(super) fn list(visit: &Visit<'_>) -> Result {
    let portal = &visit.site.portal;
    let offers = visit.sales.offers(portal)?;
    let (own, rejected) = match &visit.reader {
        Some(Reader { customer, .. }) => (
            visit.sales.subscriptions(portal, &customer.id)?,
            visit.sales.rejection(portal, &customer.id)?.map(|plan| plan.id),
        ),
        None => (Vec::new(), None),
    };
    let content = html! {
        @if offers.is_empty() {
            p .lead { "No plans are on offer." }
        } @else {
            p .lead { "Subscribe to a plan to get an API key." }
            ul .cards {
                @for offer in &offers {
                    (card(visit, offer, &own, rejected.as_ref() == Some(&offer.plan.id)))
                }
            }
        }
    };
    Ok(view::page(visit, PLANS, "Plans", content))
}

fn card(visit: &Visit<'_>, offer: &Offer, own: &[Subscription], was_rejected: bool) -> Markup {
    let Offer { plan, terms } = offer;
    let status = own.iter().find(|it| it.plan.id == plan.id).map(|it| it.status);
    let active = own.iter().filter(|it| it.status == SubscriptionStatus::Active).map(|it| &it.plan);
    let rival = (active.filter(|other| other.id != plan.id))
        .find(|other| other.api_stages.iter().any(|it| covers(plan, &it.api, &it.stage)));
    let products = visit.site.publication.products.iter().filter(|product| {
        product.stages.iter().any(|stage| covers(plan, &stage.api, &stage.stage))
    });
    let has_checkout = terms.checkout_url.is_some();
    html! {
        li .card.plan {
            .titled {
                h2 { (plan.name) }
                @if let Some(status) = status { (state(status)) }
                @else if was_rejected { span .state.ended { "Request rejected" } }
            }
            p .quota {
                @if let Some(price) = &terms.price { strong { (price) } } @else { (quota(plan)) }
            }
            @if let Some(description) = &plan.description { .muted { (markdown(description, 3)) } }
            ul {
                @if terms.price.is_some() { li { (quota(plan)) } }
                @if let Some(rate) = rate(plan) { li { (rate) } }
                @for product in products {
                    li { "Includes " a href=(paths::product(product)) { (product.name) } }
                }
                @if terms.requires_approval {
                    li {
                        @if has_checkout { "Starts after your payment" } @else { "Requires approval" }
                        @if let Some(rival) = rival { ", and then replaces " (rival.name) }
                    }
                }
            }
            @if has_checkout && status == Some(SubscriptionStatus::Pending) {
                a .button href=(checkout_href(plan)) { "Continue to checkout" }
            } @else if status.is_some() {
                a .button.secondary href=(USAGE) { "View in your account" }
            } @else if let Some(rival) = rival.filter(|_| !terms.requires_approval) {
                a .button.secondary href=(cancel_href(rival)) { "Cancel " (rival.name) " to switch…" }
            } @else if let Some(reader) = &visit.reader {
                (view::form(reader, &format!("{PLANS}/{}/subscribe", plan.id), fields(offer)))
            } @else {
                a .button href={ "/sign-in?next=" (encoded(PLANS)) } { "Sign in to subscribe" }
            }
        }
    }
}

/// The content of the form that subscribes to a plan.
fn fields(Offer { plan, terms }: &Offer) -> Markup {
    let is_request = terms.requires_approval && terms.checkout_url.is_none();
    let label = match terms.checkout_url {
        Some(_) => "Continue to checkout",
        None if is_request => "Request access",
        None => "Subscribe",
    };
    html! {
        @if is_request {
            label { "Message (optional)" input name="message" maxlength=(MAX_MESSAGE); }
        }
        button aria-label={ (label) ": " (plan.name) } { (label) }
    }
}

/// Leads to the seller's payment page. The CSP forbids a form that redirects to another site.
pub(super) fn checkout(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result {
    let Subscription { plan, status, .. } = find(visit, reader, id)?;
    let url = offered(visit, id)?.terms.checkout_url;
    let Some(mut url) = url.filter(|_| status == SubscriptionStatus::Pending) else {
        return Ok(Response::redirect(USAGE));
    };
    let values = [&visit.site.portal, id, &reader.customer.id, &reader.customer.email];
    for (placeholder, value) in CHECKOUT_PLACEHOLDERS.iter().zip(values) {
        url = url.replace(placeholder, &encoded(value));
    }
    let content = html! {
        p .lead { "The plan " (plan.name) " starts after your payment." }
        a .button href=(url) rel="noreferrer" { "Continue to checkout" }
    };
    Ok(view::page(visit, PLANS, "Checkout", content)
        .with_header("refresh", &format!("0; url={url}")))
}

fn checkout_href(plan: &UsagePlan) -> String {
    format!("{PLANS}/{}/checkout", plan.id)
}

fn offered(visit: &Visit<'_>, id: &str) -> Result<Offer> {
    let mut offers = visit.sales.offers(&visit.site.portal)?.into_iter();
    let offer = offers.find(|offer| offer.plan.id.as_str() == id);
    offer.ok_or_else(|| Failure::new(StatusCode::NOT_FOUND, "This plan is not on offer."))
}

/// Subscribes to a plan, or requests it. A customer without keys gets a first key.
pub(super) async fn subscribe(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result {
    let (portal, customer) = (&visit.site.portal, &reader.customer.id);
    let offer = offered(visit, id)?;
    let form = visit.request.form();
    let message = form.last("message").unwrap_or_default();
    let status = visit.sales.subscribe(portal, customer, &offer.plan.id, message).await?;
    if visit.sales.keys(portal, customer)?.is_empty() {
        visit.limits.new_keys.take((portal, customer), visit.clock)?;
        visit.sales.create_key(portal, customer, FIRST_KEY).await?;
    }
    if offer.terms.checkout_url.is_some() {
        return Ok(Response::redirect(&checkout_href(&offer.plan)));
    }
    let is_active = status == SubscriptionStatus::Active;
    Ok(view::done(USAGE, if is_active { "subscribed" } else { "requested" }))
}

/// The confirmation before a subscription ends.
pub(super) fn confirm_cancel(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result {
    let Subscription { plan, status, .. } = find(visit, reader, id)?;
    let (label, effect) = match status {
        SubscriptionStatus::Active => {
            ("Cancel subscription", "Your keys stop working with this plan immediately.")
        }
        SubscriptionStatus::Pending => {
            ("Withdraw request", "You can request the plan again while it is on offer.")
        }
    };
    let content = html! { p { (effect) } (view::confirm(visit, reader, label, USAGE)) };
    Ok(view::page(visit, USAGE, &format!("Remove {} from your account?", plan.name), content))
}

pub(super) async fn cancel(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result {
    let plan = find(visit, reader, id)?.plan.id;
    visit.sales.cancel(&visit.site.portal, &reader.customer.id, &plan).await?;
    Ok(view::done(PLANS, "canceled"))
}

/// The path of the page that confirms the end of a subscription.
pub(super) fn cancel_href(plan: &UsagePlan) -> String {
    format!("{PLANS}/{}/cancel", plan.id)
}

/// The badge for the state of a subscription.
pub(super) fn state(status: SubscriptionStatus) -> Markup {
    match status {
        SubscriptionStatus::Active => html! { span .state.active { "Active" } },
        SubscriptionStatus::Pending => html! { span .state { "Awaiting approval" } },
    }
}

/// Returns `true` if a plan includes a stage.
pub(super) fn covers(plan: &UsagePlan, api: &ApiId, stage: &StageName) -> bool {
    plan.api_stages.iter().any(|it| it.api == *api && it.stage == *stage)
}

fn find(visit: &Visit<'_>, reader: &Reader, id: &str) -> Result<Subscription> {
    let own = visit.sales.subscriptions(&visit.site.portal, &reader.customer.id)?;
    let found = own.into_iter().find(|it| it.plan.id.as_str() == id);
    found.ok_or_else(|| Failure::new(StatusCode::NOT_FOUND, "You have no such subscription."))
}

fn quota(plan: &UsagePlan) -> Markup {
    html! {
        @if let Some(quota) = plan.quota {
            strong { (number(quota.limit)) }
            " " @if quota.limit == 1 { (plan.measure().noun()) } @else { (plan.measure()) }
            " per " (quota.period.as_str().to_lowercase())
        } @else {
            strong { "Unlimited" } " " (plan.measure())
        }
    }
}

fn rate(plan: &UsagePlan) -> Option<String> {
    let throttle = plan.throttle?;
    let rate = throttle.rate_limit.filter(|rate| *rate >= 0.0)?;
    let burst = throttle.burst_limit.and_then(|burst| u64::try_from(burst).ok());
    let burst = burst.map(|burst| format!(", in bursts of up to {}", number(burst)));
    let noun = if rate == 1.0 { "request" } else { "requests" };
    Some(format!("{rate} {noun} per second{}", burst.unwrap_or_default()))
}
