//! The commands for a portal's accounts, sign-in provider and webhook. Changes apply immediately.

use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::Args;
use serde_json::{Value, json};

use super::api::Portal;
use crate::durations;
use crate::items::time;
use crate::output::Outcome;
use crate::remote::Remote;
use crate::{output, secrets};
use turnpike_model::json::{members, text, without_nulls};

/// The arguments of `settings`.
#[derive(Args)]
pub(super) struct Accounts {
    #[command(flatten)]
    portal: Portal,
    /// Whether anyone who signs in with the provider becomes a customer without an invitation.
    #[arg(long, value_name = "true|false")]
    open_sign_up: Option<bool>,
    /// Seconds for which a customer's previous key works after a roll.
    #[arg(long, value_name = "SECONDS",
        value_parser = durations::seconds(clap::value_parser!(u32)))]
    grace_period_seconds: Option<u32>,
}

/// The arguments of `provider`.
#[derive(Args)]
pub(super) struct Provider {
    #[command(flatten)]
    portal: Portal,
    /// The provider's issuer URL.
    #[arg(long, value_name = "URL", required_unless_present = "remove")]
    issuer: Option<String>,
    /// The portal's client ID at the provider.
    #[arg(long, value_name = "ID", required_unless_present = "remove")]
    client_id: Option<String>,
    /// File that contains the client secret [default: a public client].
    #[arg(long, value_name = "FILE")]
    client_secret_file: Option<PathBuf>,
    /// Set the provider even if its discovery document cannot be read now.
    #[arg(long, conflicts_with = "remove")]
    force: bool,
    /// Remove the provider. Invited customers then sign in with a password.
    #[arg(long, conflicts_with_all = ["issuer", "client_id", "client_secret_file"])]
    remove: bool,
}

/// The arguments of `webhook`.
#[derive(Args)]
pub(super) struct Webhook {
    #[command(flatten)]
    portal: Portal,
    /// The URL that receives the events. A new webhook's signing secret is printed only once.
    #[arg(required_unless_present = "remove")]
    url: Option<String>,
    /// Replace the signing secret, and print the new secret. Events have both signatures for 24 hours.
    #[arg(long)]
    rotate_secret: bool,
    /// The types of events to send, such as '*' or 'subscription.*' [default: unchanged; at first
    /// all but customer.created and customer.updated].
    #[arg(long, value_name = "TYPES", value_delimiter = ',')]
    events: Option<Vec<String>>,
    /// Remove the webhook.
    #[arg(long, conflicts_with_all = ["url", "rotate_secret", "events"])]
    remove: bool,
}

impl Accounts {
    pub(super) async fn run(&self, remote: &Remote) -> Outcome {
        let changes = json!({"openSignUp": self.open_sign_up, "gracePeriodSeconds": self.grace_period_seconds});
        update(remote, &self.portal, without_nulls(changes)).await
    }
}

impl Provider {
    pub(super) async fn run(&self, remote: &Remote) -> Outcome {
        let mut provider = json!({"issuer": self.issuer, "clientId": self.client_id});
        if let Some(path) = &self.client_secret_file {
            let secret = secrets::in_file(path);
            provider["clientSecret"] =
                secret.with_context(|| format!("can't read {}", path.display()))?.into();
        }
        if !self.remove && !self.force {
            let target = format!("{}/settings", self.portal.path(remote).await?);
            let trial = json!({"provider": provider, "dryRun": true});
            // If the dry run fails, the real call reports the same error.
            let found = remote.call("PUT", &target, Some(trial)).await.unwrap_or_default();
            if let Some(message) = found["warnings"][0]["message"].as_str() {
                bail!("{message} Nothing was changed; to set the provider anyway, add --force.");
            }
        }
        update(remote, &self.portal, json!({"provider": (!self.remove).then_some(provider)})).await
    }
}

impl Webhook {
    pub(super) async fn run(&self, remote: &Remote) -> Outcome {
        let webhook = without_nulls(
            json!({"url": self.url, "rotateSecret": self.rotate_secret, "events": self.events}),
        );
        update(remote, &self.portal, json!({"webhook": (!self.remove).then_some(webhook)})).await
    }
}

/// Applies the changes, if there are any, and returns all settings.
async fn update(remote: &Remote, portal: &Portal, changes: Value) -> Outcome {
    let target = format!("{}/settings", portal.path(remote).await?);
    let has_changes = members(&changes).next().is_some();
    let method = if has_changes { "PUT" } else { "GET" };
    let settings = remote.call(method, &target, has_changes.then_some(changes)).await?;
    let text = output::lines(lines(&settings));
    Ok((settings, text))
}

fn lines(settings: &Value) -> Vec<String> {
    let (provider, webhook) = (&settings["provider"], &settings["webhook"]);
    let client = |issuer| format!("{issuer} (client {})", text(&provider["clientId"]));
    let mut lines = vec![
        format!(
            "provider:       {}",
            provider["issuer"].as_str().map_or("none".to_owned(), client)
        ),
        format!("open sign-up:   {}", settings["openSignUp"]),
        format!("grace period:   {} seconds", settings["gracePeriodSeconds"]),
        format!("webhook:        {}", webhook["url"].as_str().unwrap_or("none")),
    ];
    lines.extend(webhook["secret"].as_str().map(|it| format!("signing secret: {it}")));
    if webhook["pendingEvents"].as_u64().is_some_and(|count| count > 0) {
        lines.push(format!("undelivered:    {}", webhook["pendingEvents"]));
    }
    if let Some(message) = webhook["lastError"]["message"].as_str() {
        let since = time(&webhook["lastError"]["since"]);
        lines.push(format!("last error:     {message} (since {since})"));
    }
    if webhook["disabled"] == true {
        lines.push(
            "deliveries:     stopped after status 410; set the webhook again to resume".to_owned(),
        );
    }
    if let Some(events) = webhook["events"].as_array() {
        lines.push(format!(
            "events:         {}",
            events.iter().map(text).collect::<Vec<_>>().join(",")
        ));
    }
    lines.extend(settings["redirectUri"].as_str().map(|uri| format!("redirect URI:   {uri}")));
    if let Some(message) = settings["lastSignInError"]["message"].as_str() {
        let since = time(&settings["lastSignInError"]["since"]);
        lines.push(format!("sign-in error:  {message} (since {since})"));
    }
    lines
}
