//! `turnpike keys`: creates, lists and revokes API keys.

use std::collections::HashMap;

use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::endpoint::Admin;
use super::items::{api_key, choose, table};
use super::output::{self, Outcome, Output, Progress};
use super::remote::Remote;
use turnpike_import::all;
use turnpike_model::json::{items, text};

/// Maximum number of plans that an error names.
const MAX_NAMED: usize = 20;

/// Create, list and revoke API keys.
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
    /// Disable a key on all nodes. Usage reports still include it.
    Revoke {
        /// Key ID, or key name if it is unique.
        key: String,
    },
}

impl Arguments {
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        let remote = &self.admin.remote()?;
        let (json, text) = match &self.command {
            Command::Create { name, plan } => create(remote, name, plan.as_deref()).await,
            Command::List { plan, show_values } => {
                list(remote, plan.as_deref(), *show_values).await
            }
            Command::Revoke { key } => revoke(remote, key).await,
        }?;
        self.output.print(&json, text)
    }
}

/// The ID of the named plan, or of the only plan.
fn choose_plan(plans: &[Value], wanted: Option<&str>) -> anyhow::Result<String> {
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

async fn create(remote: &Remote, name: &str, plan: Option<&str>) -> Outcome {
    let plan = choose_plan(&all(remote, "/usageplans?", "item").await?, plan)?;
    let body = json!({"name": name, "enabled": true});
    let mut key = remote.call("POST", "/apikeys", Some(body)).await?;
    let id = text(&key["id"]);
    let member = json!({"keyId": id, "keyType": "API_KEY"});
    if let Err(error) = remote.call("POST", &format!("/usageplans/{plan}/keys"), Some(member)).await
    {
        // A key without a plan is of no use. The first error is the one to report.
        let _ = remote.call("DELETE", &format!("/apikeys/{id}"), None).await;
        return Err(error.context(format!("can't add a key to the usage plan {plan}")));
    }
    output::mention(format!("created the key {id} in usage plan {plan}; send it in x-api-key"));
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
    columns.extend(shows_values.then_some(("VALUE", "/value")));
    let text = table(&columns, &keys, "no keys; create one with `turnpike keys create NAME`");
    Ok((json!({"keys": keys}), text))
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
