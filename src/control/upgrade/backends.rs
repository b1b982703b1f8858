//! Finds the pools and the calls between APIs that behave differently from 0.4.0 on.

use std::collections::HashSet;
use std::io;
use std::net::IpAddr;

use crate::findings::{Findings, Rule, Severity, Subject};
use crate::inventory::Inventory;
use crate::nodes::NodeSettings;
use crate::stopped::named_in;
use turnpike_catalog::keys;
use turnpike_http::client::Origin;
use turnpike_model::balancer::PoolSettings;
use turnpike_model::rest::Integration;

const FROZEN_TARGETS: Rule<'_> = Rule {
    check: "frozen-targets",
    severity: Severity::Action,
    message: "These pools no longer repeat a GET at another target after five seconds of silence, so \
              requests to a frozen target time out.",
    remedy: "Before the upgrade, set the target group's tag turnpike:pool:hedge-seconds to 5, or to \
             half of a timeout below ten seconds. Set it to 0 if slow requests must not run twice.",
};
const FROZEN_ADDRESSES: Rule<'_> = Rule {
    severity: Severity::Notice,
    message: "If one of these host names has several addresses, a GET to a frozen one now times out.",
    remedy: "To repeat such requests, make the name the target of a pool with the tag \
             turnpike:pool:hedge-seconds=5.",
    ..FROZEN_TARGETS
};
const MAPPED_ADDRESSES: Rule<'_> = Rule {
    check: "mapped-addresses",
    severity: Severity::Action,
    message: "These routes set X-Forwarded-For for another API of the cluster. If their calls arrive \
              from a trusted proxy, they get 403.",
    remedy: "Add the CDN's networks to --trusted-proxies and map context.identity.sourceIp, or pass \
             the address in another header. Then deploy the API.",
};
const FORWARDED_FOR: &str = "x-forwarded-for";

pub(crate) fn check(
    inventory: &Inventory,
    nodes: &NodeSettings,
    findings: &mut Findings,
) -> io::Result<()> {
    check_pools(inventory, findings)?;
    let balancers = inventory.list(&keys::load_balancers())?;
    let names = if nodes.has_trusted_proxies { inventory.names(|_| true)? } else { HashSet::new() };
    inventory.each_served(|served| {
        for route in &served.routes {
            for uri in served.uris(route) {
                let is_declared =
                    |host| balancers.iter().any(|it| it.dns_name.eq_ignore_ascii_case(host));
                if let Some((Origin { host, .. }, _)) = &Origin::parse(&uri)
                    && is_name(host)
                    && !is_declared(host)
                {
                    findings.add(FROZEN_ADDRESSES, served.subject(), [served.place(host)]);
                }
                // A header can name the API instead of the URI.
                let mut texts = route.integration.request_parameters.values().chain([&uri]);
                if maps_address(&route.integration)
                    && let Some(name) = texts.find_map(|text| named_in(text, &names))
                {
                    let place = served.place(format!("{} calls {name}", route.key));
                    findings.add(MAPPED_ADDRESSES, served.subject(), [place]);
                }
            }
        }
    })
}

fn check_pools(inventory: &Inventory, findings: &mut Findings) -> io::Result<()> {
    for group in inventory.list(&keys::target_groups())? {
        let tags = inventory.get(&keys::balancer_tags(&group.arn))?.unwrap_or_default();
        let settings = PoolSettings::of_tags(&tags).unwrap_or_default();
        if settings.hedge_seconds.is_some() || settings.retries == Some(0) {
            continue;
        }
        let subject = Subject::new("pool", &group.name);
        let targets = Vec::from_iter(group.targets.iter().filter(|it| it.draining_since.is_none()));
        match targets[..] {
            [_, _, ..] => findings.add(FROZEN_TARGETS, subject, []),
            [only] if is_name(&only.id) => {
                findings.add(FROZEN_ADDRESSES, subject, [only.id.clone()])
            }
            _ => {}
        }
    }
    Ok(())
}

fn is_name(host: &str) -> bool {
    host != "localhost" && host.trim_matches(['[', ']']).parse::<IpAddr>().is_err()
}

/// Whether an integration may send another address than its caller's in `X-Forwarded-For`.
fn maps_address(integration: &Integration) -> bool {
    let is_mapped = integration.request_parameters.iter().any(|(target, source)| {
        let header = target.strip_prefix("integration.request.header.").unwrap_or_default();
        header.eq_ignore_ascii_case(FORWARDED_FOR) && source != "context.identity.sourceIp"
    });
    let mut templates = integration.request_templates.iter().flat_map(|all| all.values().flatten());
    let overrides = |template: &String| {
        template.contains("requestOverride")
            && template.to_ascii_lowercase().contains(FORWARDED_FOR)
    };
    is_mapped || templates.any(overrides)
}
