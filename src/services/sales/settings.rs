//! The routes for a portal's settings and offers.

use serde::{Deserialize, Deserializer};
use serde_json::json;

use super::{Outcome, SellerCall, show};
use turnpike_sales::{ProviderChange, Sales, SettingsChange, WebhookChange};

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct SettingsInput {
    #[serde(deserialize_with = "present")]
    provider: Option<Option<ProviderInput>>,
    open_sign_up: Option<bool>,
    grace_period_seconds: Option<u32>,
    #[serde(deserialize_with = "present")]
    webhook: Option<Option<WebhookInput>>,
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
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct OfferInput {
    requires_approval: bool,
}

/// Distinguishes a null field from an omitted one.
fn present<'de, D: Deserializer<'de>, T: Deserialize<'de>>(
    field: D,
) -> Result<Option<T>, D::Error> {
    T::deserialize(field).map(Some)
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
        let webhook =
            |it: WebhookInput| WebhookChange { url: it.url, rotates_secret: it.rotate_secret };
        let change = SettingsChange {
            provider: input.provider.map(|it| it.map(provider)),
            open_sign_up: input.open_sign_up,
            grace_period: input.grace_period_seconds,
            webhook: input.webhook.map(|it| it.map(webhook)),
        };
        let secret = sales.change_settings(self.portal, &change).await?;
        let mut shown = show::settings(sales, self.portal)?;
        if let Some(secret) = secret {
            shown["webhook"]["secret"] = json!(secret);
        }
        Ok(shown)
    }

    pub(super) fn list_offers(&self, sales: &Sales) -> Outcome {
        let offers: Vec<_> = sales.offers(self.portal)?.iter().map(show::offer).collect();
        Ok(json!({"offers": offers}))
    }

    pub(super) async fn offer(&self, sales: &Sales) -> Outcome {
        self.authorize_plan(&self.plan)?;
        let OfferInput { requires_approval } = self.body()?;
        Ok(show::offer(&sales.offer(self.portal, &self.plan, requires_approval).await?))
    }
}
