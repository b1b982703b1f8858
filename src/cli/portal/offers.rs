//! The commands for the usage plans that a portal offers.

use clap::Args;
use serde_json::{Value, json};

use super::api::Portal;
use crate::items::{plan, table};
use crate::output::Outcome;
use crate::remote::Remote;
use turnpike_console::selling::has_units;
use turnpike_model::json::{items, without_nulls};

const COLUMNS: [(&str, &str); 7] = [
    ("PLAN", "/planId"),
    ("NAME", "/planName"),
    ("QUOTA", "/quota/limit"),
    ("PERIOD", "/quota/period"),
    ("REQUIRES APPROVAL", "/requiresApproval"),
    ("PRICE", "/price"),
    ("CHECKOUT", "/checkoutUrl"),
];

/// The column that a table gets if one of its plans counts units.
pub(super) const COUNTS: (&str, &str) = ("COUNTS", "/counts");

fn offers_table(offers: &[Value], advice: &str) -> String {
    let counts = has_units(offers).then_some(COUNTS);
    table(&Vec::from_iter(COLUMNS.into_iter().chain(counts)), offers, advice)
}

/// A usage plan in a portal.
#[derive(Args)]
pub(super) struct Offer {
    #[command(flatten)]
    portal: Portal,
    /// Usage plan ID, or plan name if it is unique.
    plan: String,
}

/// The terms of an offer.
#[derive(Args)]
pub(super) struct Terms {
    /// Start subscriptions only after `turnpike portal approve` [default: immediately; unchanged
    /// with --price or --checkout-url].
    #[arg(long)]
    requires_approval: bool,
    /// The price that the site shows, such as '$49 per month'. An empty text removes it.
    #[arg(long, value_name = "TEXT")]
    price: Option<String>,
    /// Your payment page, which implies --requires-approval. It can have the placeholders
    /// {customer}, {email}, {plan} and {portal}. An empty text removes it.
    #[arg(long, value_name = "URL")]
    checkout_url: Option<String>,
}

impl Offer {
    pub(super) async fn put(&self, remote: &Remote, terms: &Terms) -> Outcome {
        let body = without_nulls(json!({
            "requiresApproval": terms.requires_approval.then_some(true),
            "price": terms.price,
            "checkoutUrl": terms.checkout_url,
        }));
        let offer = remote.call("PUT", &self.path(remote).await?, Some(body)).await?;
        let text = offers_table(items(&offer), "");
        Ok((offer, text))
    }

    pub(super) async fn withdraw(&self, remote: &Remote) -> Outcome {
        let response = remote.call("DELETE", &self.path(remote).await?, None).await?;
        Ok((response, format!("withdrew the offer of {}; its subscriptions continue", self.plan)))
    }

    async fn path(&self, remote: &Remote) -> anyhow::Result<String> {
        Ok(format!(
            "{}/offers/{}",
            self.portal.path(remote).await?,
            plan(remote, &self.plan).await?
        ))
    }
}

/// Lists a portal's offers.
pub(super) async fn list(remote: &Remote, portal: &Portal) -> Outcome {
    let found = remote.get(&format!("{}/offers", portal.path(remote).await?)).await?;
    let advice = "no offers; add one with `turnpike portal offer PORTAL PLAN`";
    let text = offers_table(items(&found["offers"]), advice);
    Ok((found, text))
}
