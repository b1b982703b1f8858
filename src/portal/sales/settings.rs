//! A portal's sales settings and its secrets.

use reqwest::Url;

use crate::error::{Error, Result};
use crate::records::Shop;
use crate::sales::{Change, Sales};
use crate::types::{LastError, Provider, Settings, Webhook};
use crate::webhook;
use turnpike_catalog::{Edit, keys};

/// Time for which the previous secret of a webhook still signs events, in seconds.
const SECRET_OVERLAP: i64 = 86_400;
/// Minimum time between two stored sign-in errors, in seconds. Strangers can cause them.
const ERROR_INTERVAL: i64 = 10;
/// Maximum grace period, in seconds.
const MAX_GRACE_PERIOD: u32 = 30 * 86_400;
/// Maximum length of a URL, a client ID or a client secret, in bytes.
pub(crate) const MAX_TEXT: usize = 2048;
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
    /// The types of events to send. `None` keeps them.
    pub events: Option<Vec<String>>,
}

impl Sales {
    /// The edit that gives a new portal its settings: only invited customers can sign in.
    pub fn new_shop(portal: &str) -> Edit {
        Edit::new().put(&keys::shop(portal), &Shop::default())
    }

    /// Returns a portal's settings, or the defaults.
    pub fn settings(&self, portal: &str) -> Result<Settings> {
        Ok(self.shop(portal)?.settings)
    }

    /// Whether the users of a portal's provider or user pool can sign up without an invitation.
    pub fn is_open(&self, portal: &str, settings: &Settings) -> Result<bool> {
        let found = self.catalog.get(&keys::portal(portal))?;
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
                    requests_profile: true,
                });
                edit = edit.discard(&keys::portal_sign_in_error::<LastError>(portal));
            }
            let Some(webhook) = &change.webhook else { return Ok(Change::new(edit, None)) };
            Ok(self.change_webhook(edit, portal, &mut settings.webhook, webhook.as_ref()))
        })
        .await
    }

    fn change_webhook(
        &self,
        mut edit: Edit,
        portal: &str,
        current: &mut Option<Webhook>,
        change: Option<&WebhookChange>,
    ) -> Change<Option<String>> {
        let previous = current.take();
        let Some(WebhookChange { url, rotates_secret, events }) = change else {
            for name in [webhook::SECRET, webhook::PREVIOUS_SECRET] {
                edit = self.save_secret(edit, portal, name, None);
            }
            return Change::new(webhook::clear(edit, portal), None);
        };
        let now = self.clock.seconds();
        let mut previous_secret_expires =
            previous.as_ref().and_then(|it| it.previous_secret_expires);
        let secret = (*rotates_secret || previous.is_none()).then(webhook::new_secret);
        if secret.is_some() {
            // A rotation is also the remedy for a secret that cannot be decrypted.
            let old = self.secret(portal, webhook::SECRET).unwrap_or_default();
            previous_secret_expires = old.is_some().then_some(now + SECRET_OVERLAP);
            edit = self.save_secret(edit, portal, webhook::PREVIOUS_SECRET, old.as_deref());
            edit = self.save_secret(edit, portal, webhook::SECRET, secret.as_deref());
        }
        *current = Some(Webhook {
            url: url.clone(),
            since: previous.as_ref().map_or(now, |it| it.since),
            events: events.clone().or(previous.and_then(|it| it.events)),
            previous_secret_expires,
            is_disabled: false,
        });
        Change::new(edit, secret)
    }

    /// Returns the error of the last sign-in at the portal's provider, if that sign-in failed.
    pub fn sign_in_error(&self, portal: &str) -> Result<Option<LastError>> {
        self.value(&keys::portal_sign_in_error(portal))
    }

    /// Stores and logs the error of a sign-in at the provider. `None` removes the stored error.
    pub async fn report_sign_in(&self, portal: &str, error: Option<String>) -> Result<()> {
        let key = keys::portal_sign_in_error::<LastError>(portal);
        let since = self.clock.seconds();
        let edit = match (error, self.sign_in_error(portal)?) {
            (None, None) => return Ok(()),
            (None, Some(_)) => Edit::new().discard(&key),
            (Some(new), Some(old)) if new == old.message || since - old.since < ERROR_INTERVAL => {
                return Ok(());
            }
            (Some(message), _) => {
                tracing::warn!(portal, error = ?message, "a sign-in at a portal's provider failed");
                self.in_portal(portal)?.put(&key, &LastError { message, since })
            }
        };
        Ok(self.catalog.commit(edit).await.map(drop)?)
    }

    pub(crate) fn shop(&self, portal: &str) -> Result<Shop> {
        Ok(self.value(&keys::shop(portal))?.unwrap_or_default())
    }

    pub(crate) async fn change_shop<T>(
        &self,
        portal: &str,
        decide: impl Fn(&mut Shop) -> Result<Change<T>>,
    ) -> Result<T> {
        self.change(|| {
            let (key, edit) = (keys::shop::<Shop>(portal), self.in_portal(portal)?);
            let found = self.catalog.get(&key)?;
            let mut shop = found.as_ref().map(|found| found.value.clone()).unwrap_or_default();
            let change = decide(&mut shop)?;
            let edit = edit.upsert(&key, found.as_ref(), &shop);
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

impl SettingsChange {
    /// Validates the values.
    pub fn check(&self) -> Result<()> {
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
        if let Some(Some(WebhookChange { url, events, .. })) = &self.webhook {
            events.as_deref().map_or(Ok(()), webhook::check_filter)?;
            length("url", url)?;
            let message = "url must be an http:// or https:// URL without credentials.";
            require(web_url(url).is_some(), message.to_owned())?;
        }
        Ok(())
    }
}

pub(crate) fn web_url(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
    (url.username().is_empty() && url.password().is_none() && url.fragment().is_none())
        .then_some(url)
}
