//! The first page of an account: each subscription with its usage.

use maud::{Markup, html};

use super::view::{self, KEYS, PLANS, USAGE, number};
use super::{chart, plans};
use crate::failure::Result;
use crate::paths;
use crate::session::Reader;
use crate::visit::Visit;
use turnpike_model::portal::TryIt;
use turnpike_model::portal_site::PublishedEndpoint;
use turnpike_model::rest::{Measure, UsagePlan, Verb};
use turnpike_sales::{Subscription, SubscriptionStatus, Usage};

pub(super) async fn overview(visit: &Visit<'_>, reader: &Reader) -> Result {
    let (portal, customer) = (&visit.site.portal, &reader.customer.id);
    let mut cards = Vec::new();
    for subscription in visit.sales.subscriptions(portal, customer)? {
        let usage = match subscription.status {
            SubscriptionStatus::Active => {
                Some(visit.sales.usage(portal, customer, &subscription.plan.id).await?)
            }
            SubscriptionStatus::Pending => None,
        };
        cards.push(card(visit, &subscription, usage.as_ref()));
    }
    let rejected = visit.sales.rejection(portal, customer)?;
    let content = html! {
        @if let Some(plan) = rejected {
            p .notice.error { "The API's provider rejected your request for the plan " (plan.name) "." }
        }
        @if cards.is_empty() {
            p .lead { "You have no subscription yet. A subscription comes with an API key." }
            a .button href=(PLANS) { "Choose a plan" }
        }
        @for card in cards { (card) }
    };
    Ok(view::page(visit, USAGE, "Usage", content))
}

fn card(visit: &Visit<'_>, subscription: &Subscription, usage: Option<&Usage>) -> Markup {
    let plan = &subscription.plan;
    let (explanation, cancel) = match subscription.status {
        SubscriptionStatus::Active => (None, "Cancel subscription…"),
        SubscriptionStatus::Pending => {
            (Some("The plan starts when the API's provider approves it."), "Withdraw request…")
        }
    };
    html! {
        section .card.subscription {
            .titled { h2 { (plan.name) } (plans::state(subscription.status)) }
            @if let Some(explanation) = explanation { p .muted { (explanation) } }
            @if let Some(usage) = usage {
                (figures(usage, plan.measure(), visit.clock.seconds()))
                (chart::by_day(&usage.days, plan.measure()))
            }
            .actions {
                @if usage.is_some() {
                    @if let Some(href) = first_endpoint(visit, plan) {
                        a .button href=(href) { "Try the API" }
                    }
                    a .button.secondary href=(KEYS) { "API keys" }
                }
                a .button.secondary href=(plans::cancel_href(plan)) { (cancel) }
            }
        }
    }
}

fn figures(usage: &Usage, measure: Measure, now: i64) -> Markup {
    let used = if measure == Measure::Units { "Units used" } else { "Used" };
    html! {
        dl .figures {
            div {
                dt { (used) @if usage.limit.is_none() { " this month" } }
                dd { (number(usage.used)) }
            }
            div { dt { "Remaining" } dd { (usage.remaining.map_or("Unlimited".into(), number)) } }
            @if let Some(limit) = usage.limit { div { dt { "Quota" } dd { (number(limit)) } } }
            @if let Some(resets) = usage.resets {
                div {
                    dt { "Resets in" }
                    dd { (view::duration((resets - now).max(0).unsigned_abs())) (view::moment(resets)) }
                }
            }
        }
        @if let Some(limit) = usage.limit.filter(|limit| *limit > 0) {
            progress value=(usage.used.min(limit)) max=(limit) aria-label="Share of the quota used" {}
        }
        @if usage.remaining == Some(0) {
            p .notice.error { "The quota is used up. Requests fail with status 429 until it resets." }
        }
        @if usage.withheld > 0 {
            p .notice {
                "A server failure withholds " (view::counted(usage.withheld, measure.noun()))
                " of the remaining quota. Withheld " (measure) " are unavailable, and do not count as used."
            }
        }
        @if usage.incomplete.is_some() {
            p .muted { "Some requests may be missing, because a server has not reported them." }
        }
        @if usage.carried > 0 {
            p .muted { "This includes " (view::counted(usage.carried, measure.noun())) " in earlier plans." }
        }
    }
}

/// The page on which a new subscriber can most easily make a call: preferably a `GET` without path
/// parameters.
fn first_endpoint(visit: &Visit<'_>, plan: &UsagePlan) -> Option<String> {
    let can_try = |PublishedEndpoint { page, .. }: &PublishedEndpoint| {
        page.try_it == TryIt::Enabled && plans::covers(plan, &page.api, &page.stage)
    };
    let products = visit.site.publication.products.iter();
    let all = products.flat_map(|product| product.endpoints().map(move |it| (product, it)));
    let (product, endpoint) = (all.filter(|(_, it)| can_try(it)))
        .min_by_key(|(_, it)| (it.page.verb != Verb::Get, it.page.path.contains('{')))?;
    Some(format!("{}#try-it", paths::endpoint(product, endpoint)))
}
