//! `turnpike keys`: creates, lists, rotates and revokes API keys.

use std::collections::HashMap;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::endpoint::Admin;
use super::items::{api_key, choose, table};
use super::output::{self, Outcome, Output, Progress};
use super::remote::Remote;
use turnpike_import::all;
use turnpike_model::duration;
use turnpike_model::json::{items, text};
use turnpike_model::rest::{EXPIRES_TAG, parse_expiry};
use turnpike_observe::clock::{Clock, rfc3339};

/// Maximum number of plans that an error names.
const MAX_NAMED: usize = 20;

/// Create, list, rotate and revoke API keys.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, global = true, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Subcommand)]
enum Command {
    /// Create a key in a usage plan, and print its value.
    Create {
        /// Name of the key, such as the name of its customer.
        name: String,
        /// Usage plan ID, or plan name if it is unique [default: the only plan].
        #[arg(long)]
        plan: Option<String>,
        /// End the key's access after a duration such as 90d, at the start of a day in UTC such as
        /// 2027-06-30, or at a time such as 2027-06-30T12:00:00Z [default: never].
        #[arg(long, value_name = "WHEN", value_parser = expiry)]
        expires: Option<i64>,
    },
    /// List keys with their usage plans. A portal customer's own keys use that customer's plans.
    List {
        /// Show only the keys in this usage plan: its ID, or its name if it is unique.
        #[arg(long)]
        plan: Option<String>,
        /// Also print the secret values.
        #[arg(long)]
        show_values: bool,
    },
    /// Give a key a new value, and print it. Both values share the key's quota, rate and usage.
    Rotate {
        /// Key ID, or key name if it is unique.
        key: String,
        /// How long the old value continues to work, up to 90d. With 0, it stops at once.
        #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = grace)]
        grace: u64,
    },
    /// Disable a key on all nodes. Usage reports still include it.
    Revoke {
        /// Key ID, or key name if it is unique.
        key: String,
        /// Keep the key and its current value, and end only the grace period of its old values.
        #[arg(long)]
        former_values: bool,
    },
}

impl Arguments {
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        let remote = &self.admin.remote()?;
        let (json, text) = match &self.command {
            Command::Create { name, plan, expires } => {
                create(remote, name, plan.as_deref(), *expires).await
            }
            Command::List { plan, show_values } => {
                list(remote, plan.as_deref(), *show_values).await
            }
            Command::Rotate { key, grace } => rotate(remote, key, *grace).await,
            Command::Revoke { key, former_values: true } => end_grace(remote, key).await,
            Command::Revoke { key, former_values: false } => revoke(remote, key).await,
        }?;
        self.output.print(&json, text)
    }
}

/// Reads a duration in seconds. A plain number could be meant as hours or days, so it must be zero.
fn grace(text: &str) -> Result<u64, String> {
    let seconds =
        duration::seconds(text).filter(|_| text == "0" || text.ends_with(char::is_alphabetic));
    seconds.ok_or_else(|| "expected 0, or a duration such as 30m, 24h or 7d".to_owned())
}

/// Reads a future time, in seconds since 1970.
fn expiry(text: &str) -> Result<i64, String> {
    let now = Clock::system().seconds();
    let after = grace(text).ok().and_then(|seconds| now.checked_add_unsigned(seconds));
    let time =
        after.or_else(|| parse_expiry(text)).or_else(|| parse_expiry(&format!("{text}T00:00:00Z")));
    // A time after the year 9999 cannot be written.
    match time.filter(|time| parse_expiry(&rfc3339(*time)) == Some(*time)) {
        Some(time) if time > now => Ok(time),
        Some(time) => Err(format!("expected a time in the future, but this is {}", rfc3339(time))),
        None => {
            Err("expected a duration such as 90d, a date such as 2027-06-30, or a time such as \
                     2027-06-30T12:00:00Z"
                .to_owned())
        }
    }
}

/// The ID of the named plan, or of the only plan.
pub(super) fn choose_plan(plans: &[Value], wanted: Option<&str>) -> anyhow::Result<String> {
    let found = match (wanted, plans) {
        (_, []) => bail!("there is no usage plan; create one with `turnpike import --quota`"),
        (Some(wanted), _) => choose("usage plan", plans, ["/id", "/name"], wanted)?,
        (None, [only]) => Some(text(&only["id"]).to_owned()),
        (None, _) => None,
    };
    found.with_context(|| {
        let label = |plan: &Value| format!("'{}' ({})", text(&plan["name"]), text(&plan["id"]));
        let names: Vec<_> = plans.iter().take(MAX_NAMED).map(label).collect();
        format!("--plan must be the name or ID of a usage plan, such as {}", names.join(" or "))
    })
}

async fn create(remote: &Remote, name: &str, plan: Option<&str>, expires: Option<i64>) -> Outcome {
    let plan = choose_plan(&all(remote, "/usageplans?", "item").await?, plan)?;
    let mut body = json!({"name": name, "enabled": true});
    if let Some(expires) = expires {
        remote.require_supported_release().await?;
        body["tags"] = json!({EXPIRES_TAG: rfc3339(expires)});
    }
    let mut key = remote.call("POST", "/apikeys", Some(body)).await?;
    let id = text(&key["id"]);
    let member = json!({"keyId": id, "keyType": "API_KEY"});
    let joined = remote.call("POST", &format!("/usageplans/{plan}/keys"), Some(member)).await;
    if let Err(error) = joined {
        // A key without a plan is of no use. The first error is the one to report.
        let _ = remote.call("DELETE", &format!("/apikeys/{id}"), None).await;
        return Err(error.context(format!("can't add a key to the usage plan {plan}")));
    }
    output::mention(format!("created the key {id} in usage plan {plan}; send it in x-api-key"));
    if let Some(expires) = expires {
        output::mention(format!("it expires at {}", rfc3339(expires)));
    }
    key["usagePlanIds"] = json!([plan]);
    let value = text(&key["value"]).to_owned();
    Ok((key, value))
}

async fn list(remote: &Remote, plan: Option<&str>, shows_values: bool) -> Outcome {
    let progress = Progress::new();
    progress.show("reading the keys");
    let plans = all(remote, "/usageplans?", "item").await?;
    let wanted = plan.map(|plan| choose_plan(&plans, Some(plan))).transpose()?;
    let mut plans_of: HashMap<String, Vec<&Value>> = HashMap::new();
    for plan in &plans {
        for key in all(remote, &format!("/usageplans/{}/keys?", text(&plan["id"])), "item").await? {
            plans_of.entry(text(&key["id"]).to_owned()).or_default().push(plan);
        }
    }
    let mut keys = all(remote, &format!("/apikeys?includeValues={shows_values}&"), "item").await?;
    for key in &mut keys {
        let own = plans_of.remove(text(&key["id"])).unwrap_or_default();
        key["usagePlanIds"] = own.iter().map(|plan| plan["id"].clone()).collect();
        let names: Vec<_> = own.iter().map(|plan| text(&plan["name"])).collect();
        key["usagePlanNames"] = json!((!names.is_empty()).then(|| names.join(", ")));
    }
    if let Some(wanted) = wanted {
        keys.retain(|key| items(&key["usagePlanIds"]).iter().any(|id| *id == wanted));
    }
    keys.sort_by_cached_key(|key| text(&key["name"]).to_lowercase());
    let mut columns = vec![
        ("ID", "/id"),
        ("NAME", "/name"),
        ("ENABLED", "/enabled"),
        ("PLANS", "/usagePlanNames"),
        ("CUSTOMER", "/customerId"),
        ("CREATED", "/createdDate"),
    ];
    for column in [("EXPIRES", "/expirationDate"), ("OLD VALUE UNTIL", "/graceEndDate")] {
        columns.extend(keys.iter().any(|key| key.pointer(column.1).is_some()).then_some(column));
    }
    columns.extend(shows_values.then_some(("VALUE", "/value")));
    let text = table(&columns, &keys, "no keys; create one with `turnpike keys create NAME`");
    Ok((json!({"keys": keys}), text))
}

async fn rotate(remote: &Remote, key: &str, grace: u64) -> Outcome {
    let id = api_key(remote, key).await?;
    let (path, body) = (format!("/_turnpike/keys/{id}/rotation"), json!({"graceSeconds": grace}));
    let key = remote.call("POST", &path, Some(body)).await?;
    output::mention(match key["graceEndDate"].as_i64() {
        Some(end) => format!("rotated the key {id}; the old value works until {}", rfc3339(end)),
        None => format!("rotated the key {id}; the old value no longer works"),
    });
    if key["enabled"] == false {
        output::mention(format!(
            "the key is disabled; to enable it, run `aws apigateway update-api-key --api-key {id} \
             --patch-operations op=replace,path=/enabled,value=true`"
        ));
    }
    let value = text(&key["value"]).to_owned();
    Ok((key, value))
}

async fn end_grace(remote: &Remote, key: &str) -> Outcome {
    let id = api_key(remote, key).await?;
    let key = remote.call("DELETE", &format!("/_turnpike/keys/{id}/rotation"), None).await?;
    Ok((key, format!("only the current value of the key {id} works")))
}

async fn revoke(remote: &Remote, key: &str) -> Outcome {
    let id = api_key(remote, key).await?;
    let body =
        json!({"patchOperations": [{"op": "replace", "path": "/enabled", "value": "false"}]});
    let key =
        remote.call("PATCH", &format!("/apikeys/{id}?turnpike-revoke=true"), Some(body)).await?;
    if key["enabled"] == true {
        output::mention("the key's ID still holds the subscriptions of its portal customer");
    }
    Ok((key, format!("revoked the key {id}")))
}
