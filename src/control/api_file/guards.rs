//! The protections that are no part of a deployment, and therefore change for all callers at once.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::difference::{SettingValues, words};
use crate::pattern::RoutePattern;
use crate::pools::digest;
use crate::stage_guard::StageGuard;
use turnpike_model::access::{AccessTable, ApiOpening, FirewallRules, RateHolder, RateLimit};
use turnpike_waf::Version;

/// The managed rule groups of `attacks`.
const GROUPS: [&str; 3] = [
    "AWSManagedRulesCommonRuleSet",
    "AWSManagedRulesKnownBadInputsRuleSet",
    "AWSManagedRulesSQLiRuleSet",
];
/// The rules that would block ordinary requests to a transparent API, such as any upload.
const TOO_STRICT: [&str; 5] = [
    "Host_localhost_HEADER",
    "NoUserAgent_HEADER",
    "PROPFIND_METHOD",
    "SizeRestrictions_BODY",
    "SizeRestrictions_QUERYSTRING",
];

/// The settings of the web ACL, and the throttles.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct StageGuards {
    /// CIDR blocks; `None` allows all addresses.
    pub(crate) allow: Option<BTreeSet<String>>,
    pub(crate) deny: BTreeSet<String>,
    /// Each limit of an address, with its period in seconds.
    pub(crate) per_address: BTreeSet<(u32, u64)>,
    pub(crate) attacks: Option<AttackRules>,
    /// The throttle of routes without their own.
    pub(crate) rate: Option<TokenRate>,
    pub(crate) route_rates: BTreeMap<String, TokenRate>,
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct AttackRules {
    pub(crate) blocks: bool,
    /// The rules that only count.
    pub(crate) except: BTreeSet<String>,
}

/// The settings of a token bucket.
#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) struct TokenRate {
    /// The number of requests, and its period in seconds.
    pub(crate) rate: (u32, u64),
    pub(crate) burst: u32,
}

impl TokenRate {
    /// The requests per second. The value is rounded, so that JSON carries it unchanged.
    pub(crate) fn per_second(self) -> f64 {
        (f64::from(self.rate.0) / self.rate.1 as f64 * 1e9).round() / 1e9
    }

    fn limit(self) -> RateLimit {
        RateLimit { per_second: self.per_second(), burst: self.burst.into() }
    }

    fn lower(one: Option<Self>, other: Option<Self>) -> Option<Self> {
        let Some((one, other)) = one.zip(other) else { return one.or(other) };
        let rate = if one.per_second() <= other.per_second() { one.rate } else { other.rate };
        Some(Self { rate, burst: one.burst.min(other.burst) })
    }
}

/// The names of the rules that `attacks` can exempt.
pub(crate) fn attack_rules() -> impl Iterator<Item = &'static str> {
    GROUPS.into_iter().flat_map(rules_of)
}

fn rules_of(group: &str) -> impl Iterator<Item = &'static str> {
    let found = Version::numbered(Version::LATEST).groups.get(group);
    found.into_iter().flat_map(|group| &group.rules).map(|rule| rule.name.as_str())
}

fn blocks(list: &BTreeSet<String>) -> impl Iterator<Item = IpNet> {
    list.iter().filter_map(|it| it.parse().ok())
}

fn intersection(one: &BTreeSet<String>, other: &BTreeSet<String>) -> BTreeSet<String> {
    let within = |list, other| {
        let other: Vec<_> = blocks(other).collect();
        blocks(list).filter(move |block| other.iter().any(|it| it.contains(block)))
    };
    within(one, other).chain(within(other, one)).map(|it| it.to_string()).collect()
}

impl StageGuards {
    fn firewall(&self) -> FirewallRules {
        let Self { allow, deny, per_address, attacks, rate: _, route_rates: _ } = self;
        FirewallRules {
            allow: allow.as_ref().map(|list| blocks(list).collect()),
            deny: blocks(deny).collect(),
            per_address: per_address.clone(),
            blocks_attacks_except: attacks
                .as_ref()
                .filter(|it| it.blocks)
                .map(|it| it.except.clone()),
        }
    }

    /// Adds these guards to a deployment's table.
    pub(crate) fn around(&self, mut table: AccessTable, stage: &str) -> AccessTable {
        table.api.firewall = self.firewall();
        for (pattern, route) in &mut table.routes {
            let rate = self.own_rate(pattern).or(self.rate);
            route.rates.extend(rate.map(|it| (RateHolder::Stage(stage.to_owned()), it.limit())));
        }
        table
    }

    /// The guards that may admit a request that `before` rejects.
    pub(crate) fn looser_than(&self, before: &Self) -> Vec<StageGuard> {
        let routes = self.route_rates.keys().chain(before.route_rates.keys()).cloned();
        let lifted = routes.map(Some).chain([None]).filter(|route| {
            let [new, old] = [self, before].map(|guards| {
                route.as_ref().map_or(guards.rate, |it| guards.rate_of(it)).map(TokenRate::limit)
            });
            RateLimit::is_lifted(new.as_ref(), old.as_ref())
        });
        let of_firewall = self.firewall().openings(&before.firewall());
        of_firewall
            .into_iter()
            .map(StageGuard::Firewall)
            .chain(lifted.map(StageGuard::Rate))
            .collect()
    }

    /// A route's own throttle, under any names of its variables.
    pub(crate) fn own_rate(&self, route: &RoutePattern) -> Option<TokenRate> {
        let renamed =
            || self.route_rates.iter().find(|(key, _)| RoutePattern::of_key(key).is_same(route));
        self.route_rates.get(&route.to_string()).or_else(|| Some(renamed()?.1)).copied()
    }

    fn rate_of(&self, route: &str) -> Option<TokenRate> {
        self.route_rates.get(route).copied().or(self.rate)
    }

    /// The guards that admit nothing that `before` rejects, and otherwise are these. If `is_strict`
    /// is set, they also admit no address that these reject, even if that leaves none.
    pub(crate) fn keeping(&self, before: &Self, is_strict: bool, routes: &[String]) -> Self {
        let looser = self.looser_than(before);
        let is_looser = |setting| looser.contains(&StageGuard::Firewall(setting));
        let mut kept = self.clone();
        if is_looser(ApiOpening::Allow) {
            kept.allow = match self.allow.as_ref().zip(before.allow.as_ref()) {
                Some((new, old)) => {
                    let both = intersection(new, old);
                    Some(if both.is_empty() && !is_strict { old.clone() } else { both })
                }
                None => before.allow.clone(),
            };
        }
        if is_looser(ApiOpening::Deny) {
            kept.deny.extend(before.deny.iter().cloned());
        }
        if is_looser(ApiOpening::PerAddress) {
            kept.per_address.extend(&before.per_address);
        }
        if let Some(old) = before.attacks.as_ref().filter(|_| is_looser(ApiOpening::Attacks)) {
            let new = self.attacks.as_ref().filter(|new| new.blocks).unwrap_or(old);
            kept.attacks = Some(AttackRules { blocks: true, except: &old.except & &new.except });
        }
        kept.keep_rates(before, routes);
        kept
    }

    /// Lowers the default rate, and those of these routes, to the earlier ones.
    pub(crate) fn keep_rates(&mut self, before: &Self, routes: &[String]) {
        let has_own = |it: &&String| {
            self.route_rates.contains_key(*it) || before.route_rates.contains_key(*it)
        };
        let lowered = routes.iter().filter(has_own).filter_map(|route| {
            Some((route.clone(), TokenRate::lower(self.rate_of(route), before.rate_of(route))?))
        });
        let lowered: Vec<_> = lowered.collect();
        self.rate = TokenRate::lower(self.rate, before.rate);
        for (route, rate) in lowered {
            if self.rate_of(&route) != Some(rate) {
                self.route_rates.insert(route, rate);
            }
        }
    }

    /// The settings of the web ACL in the file's terms.
    pub(crate) fn describe(&self) -> SettingValues {
        let rates = self.per_address.iter().map(|(limit, seconds)| match seconds / 60 {
            1 => format!("{limit}/minute"),
            minutes => format!("{limit}/{minutes}m"),
        });
        let rates = rates.collect::<Vec<_>>().join(" and ");
        let attacks = self.attacks.as_ref().map(|AttackRules { blocks, except }| {
            let action = if *blocks { "block" } else { "count" };
            match except.is_empty() {
                true => action.to_owned(),
                false => format!("{action}, except {}", words(&json!(except))),
            }
        });
        let all = [
            ("allow", self.allow.as_ref().map(|list| words(&json!(list)))),
            ("deny", (!self.deny.is_empty()).then(|| words(&json!(self.deny)))),
            ("limits.per-address", Some(rates).filter(|it| !it.is_empty())),
            ("attacks", attacks),
        ];
        all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
    }

    /// Returns the web ACL's rules, and adds the IP sets that they use to a template's resources.
    pub(crate) fn rules(&self, api: &str, resources: &mut Map<String, Value>) -> Vec<Value> {
        let mut rules = Vec::new();
        let mut add = |name: &str, action: (&str, Value), statement: Value| {
            rules.push(json!({
                "Name": name,
                "Priority": rules.len(),
                action.0: action.1,
                "Statement": statement,
                "VisibilityConfig": visibility(name),
            }));
        };
        let block = || ("Action", json!({"Block": {}}));
        if !self.deny.is_empty() {
            add("deny", block(), listed(api, "Deny", &self.deny, resources));
        }
        if let Some(allow) = &self.allow {
            let statement = listed(api, "Allow", allow, resources);
            add("allow", block(), json!({"NotStatement": {"Statement": statement}}));
        }
        for (limit, window) in &self.per_address {
            let action = json!({"Block": {"CustomResponse": {"ResponseCode": 429}}});
            let rate =
                json!({"Limit": limit, "EvaluationWindowSec": window, "AggregateKeyType": "IP"});
            let name = format!("per-address-{limit}-{window}");
            add(&name, ("Action", action), json!({"RateBasedStatement": rate}));
        }
        let Some(attacks) = &self.attacks else { return rules };
        for group in GROUPS {
            let counts = |rule: &&str| TOO_STRICT.contains(rule) || attacks.except.contains(*rule);
            let overrides = rules_of(group).filter(counts);
            let overrides = overrides.map(|it| json!({"Name": it, "ActionToUse": {"Count": {}}}));
            let mut statement = json!({"VendorName": "AWS", "Name": group});
            if let Some(overrides) = Some(overrides.collect::<Vec<_>>()).filter(|it| !it.is_empty())
            {
                statement["RuleActionOverrides"] = overrides.into();
            }
            let action = json!({if attacks.blocks { "None" } else { "Count" }: {}});
            let name = format!("attacks-{}", group.trim_start_matches("AWSManagedRules"));
            add(&name, ("OverrideAction", action), json!({"ManagedRuleGroupStatement": statement}));
        }
        rules
    }
}

/// The `VisibilityConfig` of a web ACL or a rule.
pub(crate) fn visibility(name: &str) -> Value {
    json!({"SampledRequestsEnabled": true, "CloudWatchMetricsEnabled": true, "MetricName": name})
}

/// A statement that matches a list's addresses. Another list gets other IP sets, so that one update
/// of the web ACL switches all rules at once.
fn listed(api: &str, kind: &str, list: &BTreeSet<String>, all: &mut Map<String, Value>) -> Value {
    let (v6, v4): (Vec<_>, Vec<_>) =
        blocks(list).partition(|it| matches!(it.addr(), IpAddr::V6(_)));
    let versions = [("IPV4", v4), ("IPV6", v6)].into_iter();
    let versions =
        versions.filter(|(name, it)| !it.is_empty() || (list.is_empty() && *name == "IPV4"));
    let statements = versions.map(|(version, blocks)| {
        let addresses: Vec<_> = blocks.iter().map(IpNet::to_string).collect();
        let id = format!("{kind}{}", digest(&addresses, 10));
        let properties = json!({
            "Name": format!("{api}-{}", id.to_ascii_lowercase()),
            "Scope": "REGIONAL",
            "IPAddressVersion": version,
            "Addresses": addresses,
        });
        all.insert(id.clone(), json!({"Type": "AWS::WAFv2::IPSet", "Properties": properties}));
        json!({"IPSetReferenceStatement": {"Arn": {"Fn::GetAtt": [id, "Arn"]}}})
    });
    match <[Value; 1]>::try_from(statements.collect::<Vec<_>>()) {
        Ok([only]) => only,
        Err(both) => json!({"OrStatement": {"Statements": both}}),
    }
}
