//! The usage plans that a portal offers.

use crate::error::{Error, Result};
use crate::records::{Listing, Shop};
use crate::sales::{Change, Sales};
use crate::settings::{MAX_TEXT, web_url};
use crate::types::{CHECKOUT_PLACEHOLDERS, Offer, Terms};
use turnpike_catalog::{Edit, keys};
use turnpike_model::id::UsagePlanId;

/// Maximum number of offers of a portal.
const MAX_OFFERS: usize = 50;
/// Maximum length of a price, in characters.
const MAX_PRICE: usize = 64;

impl Sales {
    /// Lists the offers whose plans exist, in the order in which they were made.
    pub fn offers(&self, portal: &str) -> Result<Vec<Offer>> {
        let mut offers = Vec::new();
        for Listing { plan, terms } in self.shop(portal)?.offers {
            offers.extend(self.value(&keys::usage_plan(&plan))?.map(|plan| Offer { plan, terms }));
        }
        Ok(offers)
    }

    /// Offers a plan, or changes its offer. A price or checkout URL that is `None` is kept, and an
    /// empty one is removed.
    pub async fn offer(&self, portal: &str, plan: &UsagePlanId, change: &Terms) -> Result<Offer> {
        self.change_shop(portal, |Shop { offers, .. }| {
            self.catalog.read(|all| offers.retain(|it| all.exists(&keys::usage_plan(&it.plan))));
            let known = offers.iter_mut().find(|listing| listing.plan == *plan);
            let terms =
                change.after(known.as_ref().map(|it| it.terms.clone()).unwrap_or_default())?;
            let offer = Offer { plan: self.plan(plan)?.value, terms: terms.clone() };
            match known {
                Some(listing) => listing.terms = terms,
                None => offers.push(Listing { plan: plan.clone(), terms }),
            }
            if offers.len() > MAX_OFFERS {
                return Err(Error::Limit(format!(
                    "A portal can offer at most {MAX_OFFERS} plans. Withdraw an offer first."
                )));
            }
            Ok(Change::new(Edit::new(), offer))
        })
        .await
    }

    /// Withdraws an offer. Its subscriptions and pending requests remain.
    pub async fn withdraw_offer(&self, portal: &str, plan: &UsagePlanId) -> Result<()> {
        self.change_shop(portal, |Shop { offers, .. }| {
            let index = offers.iter().position(|listing| listing.plan == *plan);
            offers.remove(index.ok_or_else(|| not_offered(plan))?);
            Ok(Change::new(Edit::new(), ()))
        })
        .await
    }
}

impl Terms {
    /// Applies these terms as a change of the previous terms.
    pub fn after(&self, previous: Self) -> Result<Self> {
        let is_set = |text: &String| !text.trim().is_empty();
        let price = self.price.clone().or(previous.price).filter(is_set);
        let checkout_url = self.checkout_url.clone().or(previous.checkout_url).filter(is_set);
        if price.iter().any(|it| it.chars().count() > MAX_PRICE || it.contains(char::is_control)) {
            let message = format!("price can have at most {MAX_PRICE} printable characters.");
            return Err(Error::Invalid(message));
        }
        if !checkout_url.as_deref().is_none_or(is_checkout_url) {
            return Err(Error::Invalid(format!(
                "checkoutUrl must be an http:// or https:// URL of at most {MAX_TEXT} ASCII \
                 characters, without credentials. Its path and query can have the placeholders {}.",
                CHECKOUT_PLACEHOLDERS.join(", ")
            )));
        }
        // Without approval, a customer would get the plan before paying.
        let requires_approval = self.requires_approval || checkout_url.is_some();
        Ok(Self { requires_approval, price, checkout_url })
    }
}

fn is_checkout_url(text: &str) -> bool {
    let rest = CHECKOUT_PLACEHOLDERS.iter().fold(text.to_owned(), |rest, it| rest.replace(it, ""));
    let url = text.split('#').next().and_then(web_url);
    text.len() <= MAX_TEXT
        && text.contains("://")
        && rest.bytes().all(|byte| byte.is_ascii_graphic() && !b"{}".contains(&byte))
        && url.is_some_and(|url| !url.authority().contains('{'))
}

pub(crate) fn not_offered(plan: &UsagePlanId) -> Error {
    Error::NotFound(format!("Usage plan {plan} is not on offer."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_customer_cannot_choose_the_host_of_a_checkout() {
        for (url, expected) in [
            (
                "https://pay.example.com/{plan}?reference={customer}_{portal}&email={email}#top",
                true,
            ),
            ("https://{email}.example.com/", false),
            ("https://pay.example.com{email}", false),
            ("https://pay.example.com/?id={customerId}", false),
            ("https://pay.example.com/\n", false),
            ("javascript://%0Aalert(1)", false),
            ("pay.example.com", false),
        ] {
            assert_eq!(is_checkout_url(url), expected, "{url}");
        }
    }
}
