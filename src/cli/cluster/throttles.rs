//! `turnpike cluster throttles`: shows and changes the cluster's throttle settings.

use clap::Args;
use serde_json::{Value, json};

use crate::remote::Remote;

/// The admin route of the settings.
pub(crate) const PATH: &str = "/_turnpike/cluster/throttles";

/// The changes to make.
#[derive(Args)]
#[group(skip)]
pub(crate) struct Arguments {
    /// Apply throttles and reserved concurrency to all nodes together (cluster), or to each node
    /// separately (node).
    #[arg(long, value_parser = ["cluster", "node"])]
    scope: Option<String>,
    /// Limit the requests per second to all APIs together.
    #[arg(long, value_name = "N", requires = "account_burst", value_parser = rate)]
    account_rate: Option<f64>,
    /// Burst size of the account's limit.
    #[arg(long, value_name = "N", requires = "account_rate",
        value_parser = clap::value_parser!(u32).range(1..))]
    account_burst: Option<u32>,
    /// Remove the account's limit.
    #[arg(long, conflicts_with_all = ["account_rate", "account_burst"])]
    no_account_limit: bool,
}

fn rate(text: &str) -> Result<f64, &'static str> {
    let rate = text.parse::<f64>().ok().filter(|rate| rate.is_finite() && *rate > 0.0);
    rate.ok_or("expected a number greater than 0")
}

/// Makes the changes, if there are any. Returns the settings.
pub(crate) async fn run(remote: &Remote, arguments: &Arguments) -> anyhow::Result<Value> {
    let Arguments { scope, account_rate, account_burst, no_account_limit } = arguments;
    if scope.is_none() && account_rate.is_none() && !no_account_limit {
        return remote.get(PATH).await;
    }
    let account = account_rate.map(|rate| json!({"rateLimit": rate, "burstLimit": account_burst}));
    let change = json!({"scope": scope, "account": account, "removeAccount": no_account_limit});
    remote.call("POST", PATH, Some(change)).await
}

/// Describes the settings in one line.
pub(crate) fn describe(settings: &Value) -> String {
    let scope = match settings["scope"].as_str() {
        Some("cluster") => "throttles apply to all nodes together",
        _ => "throttles apply to each node separately",
    };
    let account = &settings["account"];
    match account["rateLimit"].as_f64() {
        Some(rate) => format!(
            "{scope}; the account allows {rate} requests per second with a burst of {}",
            account["burstLimit"]
        ),
        None => format!("{scope}; the account has no limit"),
    }
}
