//! Finds the deployed APIs that worked with 0.2.0 and that a closed security hole stops.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use futures_util::{StreamExt, stream};
use tokio::time::{sleep, timeout};

use crate::findings::{Findings, Rule, Severity, Subject};
use crate::inventory::Inventory;
use crate::roles::Roles;
use turnpike_http::client::{Destinations, Origin, Tunnel};

/// Maximum number of host names that are resolved at the same time.
const MAX_LOOKUPS: usize = 16;
/// Timeout for resolving one host name.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for resolving all host names.
const LOOKUPS_TIMEOUT: Duration = Duration::from_secs(60);
/// The starts of the paths that a node's internal listeners serve.
const NODE_PATHS: [&str; 4] = ["/health/live", "/health/ready", "/metrics", "/_turnpike/"];

const PRIVATE_APIS: Rule<'_> = Rule {
    check: "private-apis",
    severity: Severity::Action,
    message: "Private APIs reject calls from the cluster's own integrations, so these routes respond \
              with 403.",
    remedy: "Start the nodes with --integrations-reach-private-apis.",
};
const DESTINATIONS: Rule<'_> = Rule {
    check: "destinations",
    severity: Severity::Action,
    message: "Nodes do not connect to link-local addresses or to their own internal listeners, so \
              these routes respond with 500.",
    remedy: "Add each address with its port to --allowed-destinations, after the default \
             0.0.0.0/0,::/0.",
};
const PROXY: Rule<'_> = Rule {
    check: "https-proxy",
    severity: Severity::Action,
    message: "Nodes fetch the keys of these internal issuers through HTTPS_PROXY. If the proxy can't \
              reach an issuer, every token gets 500.",
    remedy: "Add the issuer's host to NO_PROXY.",
};
const PUBLIC_PROXY: Rule<'_> = Rule {
    severity: Severity::Notice,
    message: "Nodes fetch the keys of these issuers through HTTPS_PROXY.",
    remedy: "If the proxy can't reach an issuer, add its host to NO_PROXY.",
    ..PROXY
};

/// The settings that decide which calls the upgraded nodes make.
#[derive(Clone)]
pub struct Outbound {
    /// The allowed and denied destinations.
    pub destinations: Destinations,
    /// Whether integrations may call private APIs.
    pub reaches_private_apis: bool,
    /// The nodes' internal listeners, if `destinations` does not know them. The list may be
    /// incomplete, so a call of a node's own path on a node's host also counts as one.
    pub listeners: Option<Vec<SocketAddr>>,
}

/// A call that a deployment makes.
struct Call {
    subject: Subject,
    place: String,
    origin: Origin,
    has_node_path: bool,
    is_to_issuer: bool,
}

pub(crate) async fn check(
    inventory: &Inventory,
    outbound: &Outbound,
    findings: &mut Findings,
) -> io::Result<()> {
    let private = if outbound.reaches_private_apis {
        HashSet::new()
    } else {
        inventory.names(|it| it.is_private)?
    };
    let (roles, mut calls) = (Roles::of(inventory)?, Vec::new());
    inventory.each_served(|served| {
        roles.check(served, findings);
        let mut add = |place: String, uri: &str, is_to_issuer| {
            calls.extend(Origin::parse(uri).map(|(origin, path)| {
                let has_node_path = NODE_PATHS.iter().any(|start| path.starts_with(start));
                Call { subject: served.subject(), place, origin, has_node_path, is_to_issuer }
            }));
        };
        for route in &served.routes {
            for uri in &served.uris(route) {
                let place = served.place(&route.key);
                // A header can name the API instead of the URI.
                let headers = route.integration.request_parameters.values();
                if let Some(name) = headers.chain([uri]).find_map(|text| named_in(text, &private)) {
                    findings.add(PRIVATE_APIS, served.subject(), [format!("{place} calls {name}")]);
                }
                add(place, uri, false);
            }
        }
        for (authorizer, _) in &served.authorizers {
            for issuer in authorizer.jwt.iter().flat_map(|jwt| &jwt.issuers) {
                let place = served.place(format!("authorizer {}", authorizer.name));
                add(place, issuer.jwks_uri.as_deref().unwrap_or(&issuer.url), true);
            }
        }
    })?;
    check_calls(calls, outbound, findings).await;
    Ok(())
}

/// The first of `names` that is a host name, a label or a path segment in a text.
pub(crate) fn named_in<'n>(text: &str, names: &'n HashSet<String>) -> Option<&'n String> {
    let words = text.split(|sign: char| !(sign.is_ascii_alphanumeric() || ".-".contains(sign)));
    let by_wildcard = |host: &str| names.get(&format!("*.{}", host.split_once('.')?.1));
    let mut words = words.flat_map(|word| word.split(['.', '-']).chain([word]));
    words.find_map(|word| names.get(word).or_else(|| by_wildcard(word)))
}

async fn check_calls(calls: Vec<Call>, outbound: &Outbound, findings: &mut Findings) {
    let hosts = resolve(calls.iter().map(|call| call.origin.host.clone()).collect()).await;
    let addresses = |origin: &Origin| -> Vec<SocketAddr> {
        hosts.get(&origin.host).into_iter().flatten().map(|ip| (*ip, origin.port).into()).collect()
    };
    let destinations = &outbound.destinations;
    if let Some(known) = &outbound.listeners {
        destinations.set_own(known.clone());
        let likely =
            calls.iter().filter(|it| it.has_node_path).flat_map(|it| addresses(&it.origin));
        let likely = likely.filter(|address| destinations.is_node(address.ip()));
        destinations.set_own(known.iter().copied().chain(likely).collect());
    }
    for Call { subject, place, origin, is_to_issuer, .. } in calls {
        let (addresses, detail) =
            (addresses(&origin), [format!("{place} calls {}", origin.authority)]);
        if is_to_issuer && Tunnel::for_origin(&origin).is_some() {
            let is_near = |it: &SocketAddr| is_internal(it.ip()) || destinations.is_node(it.ip());
            let rule = if addresses.iter().any(is_near) { PROXY } else { PUBLIC_PROXY };
            findings.add(rule, subject, detail);
        } else if !addresses.is_empty()
            && addresses.iter().all(|it| destinations.check(*it).is_err())
        {
            findings.add(DESTINATIONS, subject, detail);
        }
    }
}

/// The addresses of the hosts that can be resolved in time. Addresses come first, because they need
/// no lookup.
async fn resolve(hosts: BTreeSet<String>) -> HashMap<String, Vec<IpAddr>> {
    let literal = |host: &str| host.trim_matches(['[', ']']).parse::<IpAddr>().ok();
    let (literals, names): (Vec<_>, Vec<_>) =
        hosts.into_iter().partition(|it| literal(it).is_some());
    let lookups = stream::iter(literals.into_iter().chain(names)).map(|host| async move {
        if let Some(ip) = literal(&host) {
            return (host, vec![ip]);
        }
        let found = timeout(LOOKUP_TIMEOUT, tokio::net::lookup_host((host.clone(), 0))).await;
        (host, found.into_iter().flatten().flatten().map(|address| address.ip()).collect())
    });
    lookups.buffer_unordered(MAX_LOOKUPS).take_until(sleep(LOOKUPS_TIMEOUT)).collect().await
}

fn is_internal(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(ip) => {
            let is_shared = matches!(ip.octets(), [100, 64..=127, ..]);
            is_shared || ip.is_private() || ip.is_loopback() || ip.is_link_local()
        }
        IpAddr::V6(ip) => ip.is_unique_local() || ip.is_loopback() || ip.is_unicast_link_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_api_is_found_in_every_form_of_its_address() {
        let names = HashSet::from(["abc123", "in.example.com", "*.lan.test"].map(str::to_owned));
        for (text, expected) in [
            ("http://10.0.0.1:8080/_aws/execute-api/abc123/prod/", Some("abc123")),
            ("https://abc123.execute-api.localhost/prod", Some("abc123")),
            ("https://abc123-vpce-01.execute-api.us-east-1.amazonaws.com/", Some("abc123")),
            ("'abc123'", Some("abc123")),
            ("https://in.example.com:8443/", Some("in.example.com")),
            ("https://a.lan.test/", Some("*.lan.test")),
            ("https://login.example.com/abc1234", None),
        ] {
            assert_eq!(named_in(text, &names).map(String::as_str), expected, "{text}");
        }
    }
}
