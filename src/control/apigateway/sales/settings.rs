//! The routes for a portal's settings and offers.

use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use super::{Outcome, SellerCall, show};
use turnpike_aws::client::issuers::open_id::Endpoints;
use turnpike_catalog::keys;
use turnpike_control::wire::Error;
use turnpike_sales::{ProviderChange, Sales, SettingsChange, Terms, WebhookChange};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct SettingsInput {
    #[serde(deserialize_with = "present")]
    provider: Option<Option<ProviderInput>>,
    open_sign_up: Option<bool>,
    grace_period_seconds: Option<u32>,
    #[serde(deserialize_with = "present")]
    webhook: Option<Option<WebhookInput>>,
    dry_run: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ProviderInput {
    issuer: String,
    client_id: String,
    client_secret: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct WebhookInput {
    url: String,
    #[serde(default)]
    rotate_secret: bool,
    events: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct OfferInput {
    requires_approval: Option<bool>,
    price: Option<String>,
    checkout_url: Option<String>,
    dry_run: bool,
}

/// Distinguishes a null field from an omitted one.
fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    field: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(field).map(Some)
}

fn with_warning(mut response: Value, warning: Option<String>) -> Value {
    if let Some(message) = warning {
        response["warnings"] = json!([{"message": message}]);
    }
    response
}

impl SellerCall<'_> {
    pub(super) async fn change_settings(&self, sales: &Sales) -> Outcome {
        let input: SettingsInput = self.body()?;
        if matches!(input.webhook, Some(Some(_))) {
            self.control.authorize_own(self.caller, "CallWebhook", "/webhooks")?;
        }
        let provider = |ProviderInput { issuer, client_id, client_secret }| ProviderChange {
            issuer,
            client_id,
            client_secret,
        };
        let webhook = |it: WebhookInput| WebhookChange {
            url: it.url,
            rotates_secret: it.rotate_secret,
            events: it.events,
        };
        let change = SettingsChange {
            provider: input.provider.map(|it| it.map(provider)),
            open_sign_up: input.open_sign_up,
            grace_period: input.grace_period_seconds,
            webhook: input.webhook.map(|it| it.map(webhook)),
        };
        change.check()?;
        let warning = match &change.provider {
            Some(Some(provider)) => self.check_issuer(&provider.issuer).await,
            _ => None,
        };
        if input.dry_run {
            return Ok(with_warning(json!({}), warning));
        }
        let secret = sales.change_settings(self.portal, &change).await?;
        let mut shown = with_warning(self.settings(sales)?, warning);
        if let Some(secret) = secret {
            shown["webhook"]["secret"] = json!(secret);
        }
        Ok(shown)
    }

    pub(super) fn settings(&self, sales: &Sales) -> Outcome {
        let mut shown = show::settings(sales, self.portal)?;
        shown["redirectUri"] = json!(format!("{}/sign-in/callback", self.site_url()?));
        Ok(shown)
    }

    /// Fetches an issuer's discovery document. A failure is only a warning, because programs may set
    /// a provider before it runs.
    async fn check_issuer(&self, issuer: &str) -> Option<String> {
        let discovery = Endpoints::discover(self.control.issuers.destinations(), issuer);
        let error = discovery.await.err()?;
        let advice = match issuer.split_once("/.well-known/") {
            Some((start, _)) => format!("The issuer is probably {start}."),
            None => "Check the URL, and that the nodes can reach it.".to_owned(),
        };
        Some(format!(
            "Customers cannot sign in at the issuer {issuer}, because its discovery document is not \
             usable: {error}. {advice}"
        ))
    }

    pub(super) fn list_offers(&self, sales: &Sales) -> Outcome {
        let offers: Vec<_> = sales.offers(self.portal)?.iter().map(show::offer).collect();
        Ok(json!({"offers": offers}))
    }

    pub(super) async fn offer(&self, sales: &Sales) -> Outcome {
        self.authorize_plan(&self.plan)?;
        let OfferInput { requires_approval, price, checkout_url, dry_run } = self.body()?;
        let mut is_kept = false;
        if price.is_some() || checkout_url.is_some() {
            // A new price must not give a paid plan away.
            let offers = sales.offers(self.portal)?;
            is_kept = offers.iter().any(|it| it.plan.id == self.plan && it.terms.requires_approval);
        }
        let warning = self.check_plan()?;
        if dry_run {
            return Ok(with_warning(json!({}), warning));
        }
        let requires_approval = requires_approval.unwrap_or(is_kept);
        let terms = Terms { requires_approval, price, checkout_url };
        Ok(with_warning(show::offer(&sales.offer(self.portal, &self.plan, &terms).await?), warning))
    }

    /// Returns a warning unless one of the portal's endpoint pages is about a stage of the plan.
    fn check_plan(&self) -> Result<Option<String>, Error> {
        let catalog = &self.control.catalog;
        let plan = catalog.get(&keys::usage_plan(&self.plan))?;
        let Some(plan) = plan.map(|found| found.value) else { return Ok(None) };
        let portal = catalog.get(&keys::portal(self.portal))?;
        for product in portal.iter().flat_map(|portal| &portal.value.products) {
            for page in catalog.pick_all(&keys::endpoint_pages(product)) {
                let page = page.read()?;
                if plan.api_stages.iter().any(|it| it.api == page.api && it.stage == page.stage) {
                    return Ok(None);
                }
            }
        }
        Ok(Some(format!(
            "The plan {} includes no stage of this portal, so its keys will not work with the APIs \
             on the site. Add a stage to the plan or to the portal.",
            plan.name
        )))
    }
}
