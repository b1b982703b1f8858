//! A portal's sales settings, its secrets and its offers.

use reqwest::Url;

use crate::error::{Error, Result};
use crate::records::{Shop, Terms};
use crate::sales::{Change, Sales};
use crate::types::{Offer, Provider, Settings, Webhook};
use crate::webhook;
use turnpike_catalog::{Edit, keys};
use turnpike_model::id::UsagePlanId;

/// Maximum number of offers of a portal.
const MAX_OFFERS: usize = 50;
/// Maximum grace period, in seconds.
const MAX_GRACE_PERIOD: u32 = 30 * 86_400;
/// Maximum length of a URL, a client ID or a client secret, in bytes.
const MAX_TEXT: usize = 2048;
/// The name of the provider's client secret among a portal's secrets.
const CLIENT_SECRET: &str = "client";

/// A change of [`Settings`]. `None` keeps a value, and `Some(None)` removes it.
#[derive(Default)]
pub struct SettingsChange {
    /// The provider.
    pub provider: Option<Option<ProviderChange>>,
    /// Whether sign-up through the provider needs no invitation.
    pub open_sign_up: Option<bool>,
    /// The grace period of a roll, in seconds.
    pub grace_period: Option<u32>,
    /// The webhook.
    pub webhook: Option<Option<WebhookChange>>,
}

/// A provider that replaces the previous one, including its secret.
pub struct ProviderChange {
    /// The issuer's URL.
    pub issuer: String,
    /// The client ID.
    pub client_id: String,
    /// The client secret, unless the client is public.
    pub client_secret: Option<String>,
}

/// A new or changed webhook.
pub struct WebhookChange {
    /// The receiver's URL.
    pub url: String,
    /// Whether an existing webhook gets a new secret.
    pub rotates_secret: bool,
}

impl Sales {
    /// The edit that gives a new portal its settings: only invited customers can sign in.
    pub fn new_shop(portal: &str) -> Edit {
        let settings =
            Settings { open_sign_up: false, admits_user_pool: true, ..Settings::default() };
        Edit::new().put(&keys::shop(portal), &Shop { settings, offers: Vec::new() })
    }

    /// Returns a portal's settings, or the defaults.
    pub fn settings(&self, portal: &str) -> Result<Settings> {
        Ok(self.shop(portal)?.settings)
    }

    /// Whether the users of a portal's provider or user pool can sign up without an invitation.
    pub fn is_open(&self, portal: &str, settings: &Settings) -> Result<bool> {
        let found = self.catalog.read(|documents| documents.get(&keys::portal(portal)))?;
        let has_pool = found.is_some_and(|it| it.value.user_pool.is_some());
        Ok(settings.open_sign_up || (settings.admits_user_pool && has_pool))
    }

    /// Returns the client secret for the portal's provider, if there is one.
    pub fn client_secret(&self, portal: &str) -> Result<Option<String>> {
        self.secret(portal, CLIENT_SECRET)
    }

    /// Changes the settings. Returns the webhook's secret if this call created it.
    pub async fn change_settings(
        &self,
        portal: &str,
        change: &SettingsChange,
    ) -> Result<Option<String>> {
        change.check()?;
        self.change_shop(portal, |Shop { settings, .. }| {
            settings.open_sign_up = change.open_sign_up.unwrap_or(settings.open_sign_up);
            settings.admits_user_pool &= change.open_sign_up.is_none();
            settings.grace_period = change.grace_period.unwrap_or(settings.grace_period);
            let mut edit = Edit::new();
            if let Some(provider) = &change.provider {
                let secret = provider.as_ref().and_then(|it| it.client_secret.as_deref());
                edit = self.save_secret(edit, portal, CLIENT_SECRET, secret);
                let old = settings.provider.as_ref().map(|it| (&it.issuer, &it.client_id));
                let new = provider.as_ref().map(|it| (&it.issuer, &it.client_id));
                settings.provider_generation += u64::from(old != new);
                settings.provider = provider.as_ref().map(|it| Provider {
                    issuer: it.issuer.clone(),
                    client_id: it.client_id.clone(),
                    has_secret: secret.is_some(),
                });
            }
            let mut secret = None;
            match &change.webhook {
                Some(Some(WebhookChange { url, rotates_secret })) => {
                    let since = settings.webhook.as_ref().map(|webhook| webhook.since);
                    if *rotates_secret || since.is_none() {
                        secret = Some(webhook::new_secret());
                        edit = self.save_secret(edit, portal, webhook::SECRET, secret.as_deref());
                    }
                    let since = since.unwrap_or_else(|| self.clock.seconds());
                    settings.webhook = Some(Webhook { url: url.clone(), since });
                }
                Some(None) => {
                    settings.webhook = None;
                    edit = self.save_secret(
                        webhook::clear(edit, portal),
                        portal,
                        webhook::SECRET,
                        None,
                    );
                }
                None => {}
            }
            Ok(Change::new(edit, secret))
        })
        .await
    }

    /// Lists the offers whose plans exist, in the order in which they were made.
    pub fn offers(&self, portal: &str) -> Result<Vec<Offer>> {
        let mut offers = Vec::new();
        for Terms { plan, requires_approval } in self.shop(portal)?.offers {
            let plan = self.value(&keys::usage_plan(&plan))?;
            offers.extend(plan.map(|plan| Offer { plan, requires_approval }));
        }
        Ok(offers)
    }

    /// Offers a plan, or changes its offer.
    pub async fn offer(
        &self,
        portal: &str,
        plan: &UsagePlanId,
        requires_approval: bool,
    ) -> Result<Offer> {
        self.change_shop(portal, |Shop { offers, .. }| {
            let offer = Offer { plan: self.plan(plan)?.value, requires_approval };
            self.catalog.read(|all| offers.retain(|it| all.exists(&keys::usage_plan(&it.plan))));
            match offers.iter_mut().find(|terms| terms.plan == *plan) {
                Some(terms) => terms.requires_approval = requires_approval,
                None => offers.push(Terms { plan: plan.clone(), requires_approval }),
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
            let index = offers.iter().position(|terms| terms.plan == *plan);
            offers.remove(index.ok_or_else(|| not_offered(plan))?);
            Ok(Change::new(Edit::new(), ()))
        })
        .await
    }

    pub(crate) fn shop(&self, portal: &str) -> Result<Shop> {
        Ok(self.value(&keys::shop(portal))?.unwrap_or_default())
    }

    async fn change_shop<T>(
        &self,
        portal: &str,
        decide: impl Fn(&mut Shop) -> Result<Change<T>>,
    ) -> Result<T> {
        self.change(|| {
            let (key, edit) = (keys::shop::<Shop>(portal), self.in_portal(portal)?);
            let found = self.get(&key)?;
            let mut shop = found.as_ref().map(|found| found.value.clone()).unwrap_or_default();
            let change = decide(&mut shop)?;
            let edit = match &found {
                Some(found) => edit.update(&key, found, &shop),
                None => edit.create(&key, &shop),
            };
            Ok(Change::new(edit.and(change.edit), change.result))
        })
        .await
    }

    fn save_secret(&self, edit: Edit, portal: &str, name: &str, secret: Option<&str>) -> Edit {
        let key = keys::portal_secret(portal, name);
        match secret {
            Some(secret) => edit.put(&key, &self.catalog.seal(secret.as_bytes())),
            None => edit.discard(&key),
        }
    }
}

pub(crate) fn not_offered(plan: &UsagePlanId) -> Error {
    Error::NotFound(format!("Usage plan {plan} is not on offer."))
}

impl SettingsChange {
    fn check(&self) -> Result<()> {
        let require =
            |holds: bool, message: String| holds.then_some(()).ok_or(Error::Invalid(message));
        let length = |name: &str, text: &str| {
            require(
                (1..=MAX_TEXT).contains(&text.len()),
                format!("{name} must have 1 to {MAX_TEXT} bytes."),
            )
        };
        require(
            self.grace_period.is_none_or(|seconds| seconds <= MAX_GRACE_PERIOD),
            format!("gracePeriodSeconds must be at most {MAX_GRACE_PERIOD}."),
        )?;
        if let Some(Some(ProviderChange { issuer, client_id, client_secret })) = &self.provider {
            length("issuer", issuer)?;
            length("clientId", client_id)?;
            client_secret.iter().try_for_each(|secret| length("clientSecret", secret))?;
            let message =
                "issuer must be an http:// or https:// URL without credentials or a query.";
            require(web_url(issuer).is_some_and(|url| url.query().is_none()), message.to_owned())?;
        }
        if let Some(Some(WebhookChange { url, .. })) = &self.webhook {
            length("url", url)?;
            let message = "url must be an http:// or https:// URL without credentials.";
            require(web_url(url).is_some(), message.to_owned())?;
        }
        Ok(())
    }
}

fn web_url(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
    (url.username().is_empty() && url.password().is_none() && url.fragment().is_none())
        .then_some(url)
}
