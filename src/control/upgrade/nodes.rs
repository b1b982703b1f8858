//! The settings of the upgraded nodes, and the changes that depend only on them.

use crate::findings::{Findings, Rule, Severity, Subject};
use crate::inventory::Inventory;
use crate::release::Release;
use crate::stopped::Outbound;

const ADDRESS_SHARE: Rule<'_> = Rule::notice(
    "address-share",
    "One address gets at most three quarters of the memory for callers and their bodies. Behind a \
     load balancer that does not report addresses, all callers have one, and further requests get 503.",
    "Add the load balancer to --trusted-proxies, and make it send X-Forwarded-For or the PROXY \
     protocol. Otherwise, raise --bodies-mib by a third.",
);
const CONTROL_BODIES: Rule<'_> = Rule::notice(
    "control-bodies",
    "On a node with less than 2 GiB, the default budget for control plane calls is a quarter of the \
     memory, so large uploads can get 503.",
    "To keep the previous budget, set --control-bodies-mib 512.",
);
const QUICKSTART_URLS: Rule<'_> = Rule::notice(
    "quickstart-urls",
    "A quickstart in a new directory gives APIs HTTPS addresses, whose certificate clients trust only \
     under `turnpike env`.",
    "In scripts and CI jobs, run `turnpike quickstart --urls path`, or set TURNPIKE_URLS=path.",
);
const EMULATOR_CALLS: Rule<'_> = Rule::notice(
    "emulator-calls",
    "With an emulator, `turnpike env` sends all calls through the cluster, which rejects some calls \
     without its credentials.",
    "To call the emulator directly, run `turnpike env --aws-endpoint URL`.",
);
const BUCKETS: Rule<'_> = Rule::notice(
    "emulator-buckets",
    "New buckets are created at the emulator, and are lost with its data. Existing buckets stay in \
     the cluster until they are created again.",
    "To create buckets in the cluster, start the nodes with --keep-buckets.",
);
const LOCAL_CALLS: Rule<'_> = Rule::notice(
    "quickstart-access",
    "A quickstart passes calls from its own machine to the emulator without credentials. That \
     includes everyone who reaches it through a TCP forwarder on that machine.",
    "If you forward a quickstart's port, set --public-url.",
);
const AUDIT_NAMES: Rule<'_> = Rule::notice(
    "audit-names",
    "The audit events of forwarded S3 calls have the operation's name, such as DeleteBucketCors \
     instead of PutBucketCORS.",
    "Add the new names to the queries and alerts that select such events.",
);
const FORMS: Rule<'_> = Rule::notice(
    "upload-forms",
    "An upload form for the emulator gets 400 if a field has two values, or if it has a key above 1,024 bytes \
     or more than 20 KB of fields.",
    "Send each field once, and shorten long keys and fields.",
);
const HELM: Rule<'_> = Rule::notice(
    "helm-upgrade",
    "If the cluster runs on Kubernetes, `helm upgrade` stops, because a finding needs action.",
    "Apply the remedies, or set upgradeCheck.acceptFindings=true for one upgrade.",
);

/// The settings that the upgraded nodes will have.
pub struct NodeSettings {
    /// The settings for the calls that the nodes make.
    pub outbound: Outbound,
    /// Whether `--public-url` has the scheme `https`, if that flag is set.
    pub is_public_url_secure: Option<bool>,
    /// Whether the cluster is known to have more than one member.
    pub has_several_members: bool,
    /// Whether `--tls-gateway` is set.
    pub has_tls: bool,
    /// Whether `--trusted-proxies` is set.
    pub has_trusted_proxies: bool,
    /// Whether `--proxy-protocol` is set.
    pub has_proxy_protocol: bool,
    /// Whether `--control-bodies-mib` is unset, and its default is lower than in 0.3.0.
    pub has_lower_control_budget: bool,
    /// The memory budget of the catalog.
    pub catalog_budget: CatalogBudget,
    /// Whether `--aws-endpoint` is set.
    pub has_emulator: bool,
    /// Whether `--keep-buckets` is set.
    pub keeps_buckets: bool,
    /// Each forwarded action with another action that some of its calls also need.
    pub further_actions: Vec<(String, String)>,
}

/// The memory budget of the catalog, in bytes.
#[derive(Clone, Copy)]
pub enum CatalogBudget {
    /// The budget follows from a flag.
    Stated(u64),
    /// The budget follows from the check's own memory, which may differ from that of the nodes.
    Assumed(u64),
}

/// Runs after all other checks, because one rule depends on their findings.
pub(crate) fn check(
    inventory: &Inventory,
    release: Release,
    nodes: &NodeSettings,
    findings: &mut Findings,
) {
    if release > Release::V0_4 {
        return;
    }
    let needs_action = findings.has(Severity::Access) || findings.has(Severity::Action);
    let is_before_0_4 = release < Release::V0_4;
    let moves_buckets = is_before_0_4 && nodes.has_emulator && !nodes.keeps_buckets;
    let forwarded_calls = !is_before_0_4 && nodes.has_emulator;
    // A trusted proxy may be a TCP load balancer that reports no addresses.
    let knows_addresses = nodes.has_trusted_proxies && nodes.has_proxy_protocol;
    for (rule, setting, applies) in [
        (ADDRESS_SHARE, "--bodies-mib", is_before_0_4 && !knows_addresses),
        (CONTROL_BODIES, "--control-bodies-mib", is_before_0_4 && nodes.has_lower_control_budget),
        // No document shows whether scripts use these two commands.
        (QUICKSTART_URLS, "quickstart --urls", is_before_0_4),
        (EMULATOR_CALLS, "env --aws-endpoint", is_before_0_4),
        (LOCAL_CALLS, "--public-url", nodes.has_emulator && nodes.is_public_url_secure.is_none()),
        (AUDIT_NAMES, "--aws-endpoint", forwarded_calls),
        (FORMS, "--aws-endpoint", forwarded_calls),
        (BUCKETS, "--aws-endpoint", moves_buckets),
        (HELM, "upgradeCheck.acceptFindings", needs_action),
    ] {
        if applies {
            findings.add(rule, Subject::new("setting", setting), []);
        }
    }
    if moves_buckets {
        for name in &inventory.buckets {
            findings.add(BUCKETS, Subject::new("bucket", name), []);
        }
    }
}
