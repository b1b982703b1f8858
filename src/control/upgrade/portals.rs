//! Finds the portals that are open to everyone, or that would redirect their visitors in a loop.

use std::io;

use serde::{Deserialize, Serialize};

use crate::findings::{Findings, Rule, Severity, Subject};
use crate::inventory::Inventory;
use crate::nodes::NodeSettings;
use crate::release::Release;
use turnpike_catalog::{Document, keys};
use turnpike_model::portal::Portal;
use turnpike_sales::Settings;

const OPEN: Rule<'_> = Rule {
    check: "open-portals",
    severity: Severity::Access,
    message: "Sign-up was open by default before 0.4.0, and these portals keep that setting. Anyone \
              with an account at a portal's OpenID provider can become a customer.",
    remedy: "Unless that is intended, run `turnpike portal settings ID --open-sign-up false`, and \
             review the portal's customers. To keep it open, pass --accept-findings.",
};
const POSSIBLY_OPEN: Rule<'_> = Rule {
    severity: Severity::Notice,
    message: "These portals have open sign-up, which was the default before 0.4.0. With an OpenID \
              provider, anyone who has an account there can become a customer.",
    ..OPEN
};
const REDIRECTS: Rule<'_> = Rule {
    check: "portal-redirects",
    severity: Severity::Action,
    message: "These portals redirect plain HTTP to HTTPS. If a proxy terminates TLS without sending \
              X-Forwarded-Proto, clients other than current browsers are redirected in a loop.",
    remedy: "If a proxy terminates TLS, set the portal's tag turnpike:tls=proxy before the upgrade. \
             0.4.0 ignores it, so stop all nodes and skip that release.",
};
const HARMLESS_REDIRECTS: Rule<'_> = Rule { severity: Severity::Notice, ..REDIRECTS };
const PROVIDERS: Rule<'_> = Rule::notice(
    "portal-providers",
    "`turnpike portal provider` fails if the provider is not reachable. Stored providers stay.",
    "If a script sets a provider before it is running, add --force.",
);

/// The part of a portal's sales document that the check reads.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct ShopSettings {
    settings: Settings,
}

impl Document for ShopSettings {}

pub(crate) fn check(
    inventory: &Inventory,
    release: Release,
    nodes: &NodeSettings,
    findings: &mut Findings,
) -> io::Result<()> {
    for portal in inventory.list(&keys::portals())? {
        let ShopSettings { settings } = inventory.get(&keys::shop(&portal.id))?.unwrap_or_default();
        let mut rules = Vec::from_iter(sign_up(&portal, &settings));
        // Earlier releases served no sites.
        if release == Release::V0_3 {
            rules.extend(redirects(&portal, nodes));
            rules.extend(settings.provider.map(|_| PROVIDERS));
        }
        let subject = Subject { name: Some(portal.name), ..Subject::new("portal", portal.id) };
        for rule in rules {
            findings.add(rule, subject.clone(), []);
        }
    }
    Ok(())
}

fn sign_up(portal: &Portal, settings: &Settings) -> Option<Rule<'static>> {
    match &settings.provider {
        _ if !settings.open_sign_up => None,
        // Only 0.3.0 stored a provider without this scope.
        Some(provider) if !provider.requests_profile => Some(OPEN),
        None if portal.user_pool.is_some() => None,
        _ => Some(POSSIBLY_OPEN),
    }
}

fn redirects(portal: &Portal, nodes: &NodeSettings) -> Option<Rule<'static>> {
    let is_secure = nodes.is_public_url_secure.unwrap_or(nodes.has_tls && portal.domain.is_some());
    if !is_secure || !portal.is_published || portal.has_tls_proxy() {
        return None;
    }
    // A trusted proxy without the PROXY protocol speaks HTTP, and has to report the scheme.
    let has_http_proxy = nodes.has_trusted_proxies && !nodes.has_proxy_protocol;
    Some(if nodes.has_tls || has_http_proxy { HARMLESS_REDIRECTS } else { REDIRECTS })
}
