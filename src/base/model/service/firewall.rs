//! A service's rules for addresses and attacks.

use std::collections::BTreeSet;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};

use super::AllowList;
use crate::access::FirewallRules;
use crate::id::{ApiId, DeploymentId};

/// The rules that apply before a request is routed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Firewall {
    /// The only addresses that may call; `None` allows all.
    pub allow: AllowList,
    /// The addresses that may not call.
    pub deny: BTreeSet<IpNet>,
    /// Each limit of an address, with its period in seconds.
    pub per_address: BTreeSet<(u32, u64)>,
    /// The managed rules against attacks.
    pub attacks: Option<AttackRules>,
}

/// How the managed rules against attacks are used.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AttackRules {
    /// Whether matches are blocked, and not only counted.
    pub blocks: bool,
    /// The rules that only count.
    pub except: BTreeSet<String>,
}

impl AttackRules {
    /// The rules that would block ordinary requests to a service, such as any upload.
    pub const TOO_STRICT: [&str; 5] = [
        "Host_localhost_HEADER",
        "NoUserAgent_HEADER",
        "PROPFIND_METHOD",
        "SizeRestrictions_BODY",
        "SizeRestrictions_QUERYSTRING",
    ];
}

impl Firewall {
    /// The name under which nodes count the matches of a deployment's rules, in the place of a web
    /// ACL's lock token.
    pub fn token(api: &ApiId, deployment: &DeploymentId) -> String {
        format!("{api}/{deployment}")
    }

    pub(super) fn rules(&self) -> FirewallRules {
        let Self { allow, deny, per_address, attacks } = self;
        FirewallRules {
            allow: allow.as_ref().map(|list| list.iter().copied().collect()),
            deny: deny.iter().copied().collect(),
            per_address: per_address.clone(),
            blocks_attacks_except: attacks
                .as_ref()
                .filter(|it| it.blocks)
                .map(|it| it.except.clone()),
        }
    }
}
