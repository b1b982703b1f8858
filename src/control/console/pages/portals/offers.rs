//! The usage plans that a portal offers.

use super::{admin, open, plan_field, read};
use crate::form::warnings::Cautious;
use crate::pages::prelude::*;
use crate::selling::has_units;

const OFFER: Cautious = Cautious {
    name: "PutOffer",
    accept: "Offer the plan anyway",
    then: ".",
    success: "Plan offered.",
};

/// The offers, with the forms that add and withdraw one.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (_, mut page) = open(visit).await?;
    let Some(offers) = read(&mut page, "GetOffers GET ~/offers", Value::Null).await? else {
        return Ok(page);
    };
    let mut columns = vec![
        Link("Usage plan", "planName", "/plans/{planId}"),
        Text("Price", "price"),
        Text("Checkout URL", "checkoutUrl"),
        Figure("Quota", "quota/limit"),
        Text("Period", "quota/period"),
        Figure("Rate", "throttle/rateLimit"),
        Text("Requires approval", "requiresApproval"),
        Act("Withdraw", "planId", "withdraw"),
    ];
    if has_units(offers.list("offers")) {
        columns.insert(4, Text("Counts", "counts"));
    }
    let advice = "No offers. Offer a usage plan so that customers can subscribe to it.";
    page.plain(view::table(visit, &columns, offers.list("offers"), advice));
    let withdraw = admin("DeleteOffer DELETE ~/offers/{planId} | withdraw {portalId} {planId}");
    let withdraw = Form::new("withdraw", "Withdraw offer", &withdraw)
        .about("Existing subscriptions to the plan continue.");
    page.offer(withdraw.with(json!({"planId": visit.on()})));
    let approval = Flag
        .of("requiresApproval", "Requires approval")
        .hint("Without approval, a subscription starts immediately. A new price or URL never turns approval off.");
    let price = Line.of("price", "Price").hint("Such as $49 per month. If empty, it is unchanged.");
    let checkout = Line.of("checkoutUrl", "Checkout URL").hint(
        "Your payment page, which implies approval. It can have the placeholders {customer}, \
         {email}, {plan} and {portal}. If empty, it is unchanged.",
    );
    let offer = admin("PutOffer PUT ~/offers/{planId} | offer {portalId} {planId}");
    let offer = Form::new("offer", "Offer plan", &offer)
        .about(
            "The offer appears on the site immediately. To change an offer, offer its plan again.",
        )
        .fields(vec![plan_field(visit, "planId").await, approval, price, checkout])
        .cautious(OFFER);
    page.primary(offer.plan(|mut call| {
        // The command has no flag for the default.
        if call.input["requiresApproval"] == false {
            take(&mut call.input, "requiresApproval");
        }
        Ok(vec![call])
    }));
    Ok(page)
}
