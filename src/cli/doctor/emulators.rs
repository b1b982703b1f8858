//! The emulators of AWS services: whether they respond, and which accounts they use.

use std::sync::Arc;

use super::Finding;
use turnpike_aws::client::{Aws, Environment};
use turnpike_http::client::Upstream;
use turnpike_node::Config;
use turnpike_observe::clock::Clock;

const CHECK: &str = "AWS emulator";

pub(super) async fn check(config: &Config) -> Vec<Finding> {
    let Ok(tls) = Upstream::of_this_machine() else { return Vec::new() };
    let environment = Environment::of_this_process().with_emulator(config.aws_endpoint.as_deref());
    let aws = Aws::new(environment, &config.region, Clock::system(), Arc::clone(tls.plain()));
    let mut findings = Vec::new();
    for endpoint in aws.emulators() {
        let (url, cluster) = (endpoint.url(), &config.account);
        findings.push(match aws.ask_account(&endpoint).await {
            Err(why) => Finding::warning(
                CHECK,
                format!("{url} does not respond: {why}"),
                "start the emulator, or correct its URL",
            ),
            Ok(None) => Finding::ok(CHECK, format!("{url} responds, and reports no account")),
            Ok(Some(account)) if account == *cluster => {
                Finding::ok(CHECK, format!("{url} uses the cluster's account"))
            }
            Ok(Some(account)) => Finding::ok(
                CHECK,
                format!(
                    "{url} uses the account {account}; the node translates the cluster's account \
                     {cluster} in ARNs and queue URLs, but not inside payloads"
                ),
            ),
        });
    }
    findings
}
