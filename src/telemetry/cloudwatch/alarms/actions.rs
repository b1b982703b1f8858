//! What alarms do when their state changes. Each action waits in the catalog until it is done, so it
//! is carried out at least once; those for one target in their order.

use std::collections::BTreeMap;

use futures_util::future::LocalBoxFuture;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::history;
use crate::error::Error;
use turnpike_catalog::{Catalog, Document, keys};
use turnpike_model::arn;
use turnpike_observe::clock::Clock;

/// Maximum length of an action, in bytes.
const MAX_LENGTH: usize = 1024;
/// Maximum number of waiting actions that are looked at together.
const MAX_SEEN: usize = 10_000;
/// Time for which an action is tried again, in seconds.
const PATIENCE: i64 = 900;
/// The other services in whose resources AWS's alarms can act, except Lambda.
const UNAVAILABLE: [&str; 6] = ["aiops", "automate", "autoscaling", "ssm", "ssm-incidents", "swf"];

/// The target of an action.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Action<'a> {
    /// A topic of SNS, by its ARN and its region.
    Topic(&'a str, &'a str),
    /// A URL that gets the message by `POST`. It may hold a secret.
    Webhook(&'a str),
    /// The rollout to roll back, by API and stage.
    RollBack(&'a str, &'a str),
    /// An action of an AWS service that no cluster has, such as Auto Scaling. It always fails.
    Unavailable,
}

impl<'a> Action<'a> {
    /// Reads the ARN of a topic or a stage, or a URL. Terraform takes only ARNs, so a URL may follow
    /// `arn:aws:turnpike:::`.
    pub fn parse(text: &'a str) -> Result<Self, Error> {
        let url = text.strip_prefix("arn:aws:turnpike:::").unwrap_or(text);
        let action = match text.splitn(6, ':').collect::<Vec<_>>()[..] {
            _ if text.len() > MAX_LENGTH => None,
            _ if url.starts_with("https://") || url.starts_with("http://") => {
                Some(Self::Webhook(url))
            }
            ["arn", _, "sns", region, _, _] if !region.is_empty() && arn::well_formed(text) => {
                Some(Self::Topic(text, region))
            }
            ["arn", _, service, _, _, _] if UNAVAILABLE.contains(&service) => {
                Some(Self::Unavailable)
            }
            ["arn", _, "apigateway", _, "", path] => {
                match path.split('/').collect::<Vec<_>>()[..] {
                    ["", "restapis" | "apis", api, "stages", stage] => {
                        Some(Self::RollBack(api, stage))
                    }
                    _ => None,
                }
            }
            _ => None,
        };
        action.ok_or_else(|| {
            Error::Invalid("An action must be an SNS topic ARN, a stage ARN or a URL.".to_owned())
        })
    }

    /// An action as logs and histories name it: of a webhook only the host.
    pub fn shown(text: &'a str) -> &'a str {
        match Self::parse(text) {
            Ok(Self::Webhook(url)) => url
                .split(['/', '?'])
                .nth(2)
                .and_then(|host| host.rsplit('@').next())
                .unwrap_or_default(),
            _ => text,
        }
    }
}

/// An action that is still to be carried out.
#[derive(Serialize, Deserialize)]
pub struct Notification {
    pub(super) id: String,
    pub(super) action: String,
    /// The alarm's name.
    pub alarm: String,
    pub(super) alarm_type: String,
    /// When its state has changed, in seconds since 1970.
    pub(super) time: i64,
    /// What CloudWatch publishes to a topic.
    pub message: Value,
}

impl Document for Notification {}

/// Why an action was not carried out.
pub struct Failure {
    /// For the alarm's history.
    pub why: String,
    /// Whether another attempt may succeed.
    pub may_pass: bool,
}

/// Carries out actions, each within a timeout.
pub trait Notifier {
    /// Carries out one.
    fn notify<'a>(
        &'a self,
        action: Action<'a>,
        notification: &'a Notification,
    ) -> LocalBoxFuture<'a, Result<(), Failure>>;
}

/// The waiting actions by their targets, oldest first.
pub(super) fn waiting(catalog: &Catalog) -> BTreeMap<String, Vec<Notification>> {
    let mut by_target: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let all = catalog
        .read(|documents| documents.piece(&keys::alarm_actions::<Notification>(), None, MAX_SEEN));
    for one in all.iter().filter_map(|one| one.read().ok()) {
        by_target.entry(one.action.clone()).or_default().push(one);
    }
    by_target
}

/// Carries out an action, and writes what became of it. Returns whether it waits no more.
pub(super) async fn carry_out(
    one: &Notification,
    notifier: &dyn Notifier,
    catalog: &Catalog,
    clock: &Clock,
) -> Result<bool, Error> {
    // A node that has lost its leadership must not repeat what the next one has done.
    catalog.fresh().await?;
    let key = keys::alarm_actions::<Notification>().key(&one.id);
    if !catalog.read(|documents| documents.exists(&key)) {
        return Ok(true);
    }
    let target = Action::shown(&one.action);
    let (summary, state) = match notifier.notify(Action::parse(&one.action)?, one).await {
        Ok(()) => (format!("Successfully executed action {target}"), "Succeeded"),
        Err(Failure { why, may_pass }) => {
            tracing::warn!(alarm = one.alarm, action = target, why, "an alarm action failed");
            if may_pass && clock.seconds() < one.time + PATIENCE {
                return Ok(false);
            }
            (format!("Failed to execute action {target}. Received error: {why:?}"), "Failed")
        }
    };
    let data = json!({"actionState": state, "notificationResource": target});
    let item =
        history::add((&one.alarm, &one.alarm_type), "Action", summary, &data, clock.since_epoch());
    catalog.commit(item.require(&key).discard(&key)).await?;
    Ok(true)
}
