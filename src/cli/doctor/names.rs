//! The names in `--join` and `--advertise`: whether they lead anywhere.

use std::time::Duration;

use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;
use turnpike_cluster::Start;

use super::Finding;
use turnpike_node::Config;

/// Timeout for a name's addresses, and for a connection to one of them.
const TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn check(config: &Config) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Some(address) = &config.advertise {
        let check = "--advertise";
        findings.push(match resolve(address).await {
            Ok(found) => Finding::ok(check, format!("{address} resolves to {found}")),
            Err(error) => Finding::error(
                check,
                error,
                "set --advertise to an address that other nodes can reach",
            ),
        });
    }
    if let Start::Join(addresses) = &config.start {
        for address in addresses {
            findings.push(member(address).await);
        }
    }
    findings
}

/// Whether a name has addresses; the first of them.
async fn resolve(address: &str) -> Result<String, String> {
    match timeout(TIMEOUT, lookup_host(address)).await {
        Err(_) => Err(format!("the DNS lookup of {address} timed out")),
        Ok(Err(error)) => Err(format!("can't resolve {address}: {error}")),
        Ok(Ok(mut found)) => match found.next() {
            Some(found) => Ok(found.to_string()),
            None => Err(format!("{address} does not resolve to any IP address")),
        },
    }
}

async fn member(address: &str) -> Finding {
    let check = "--join";
    if let Err(error) = resolve(address).await {
        return Finding::error(
            check,
            error,
            "specify a member as HOST:PORT, using its --cluster port",
        );
    }
    let advice = "start that node, or allow this host through the firewall";
    match timeout(TIMEOUT, TcpStream::connect(address)).await {
        Ok(Ok(_)) => Finding::ok(check, format!("{address} is reachable")),
        Ok(Err(error)) => Finding::warning(check, format!("{address}: {error}"), advice),
        Err(_) => Finding::warning(check, format!("{address} does not respond"), advice),
    }
}
