//! The differences between the four types of resources.

use turnpike_model::waf::Kind;

/// All types.
pub(super) const KINDS: [Kind; 4] =
    [Kind::WebAcl, Kind::RuleGroup, Kind::IpSet, Kind::RegexPatternSet];

/// The members that only a creation sets.
pub(super) const IMMUTABLE: [&str; 2] = ["Capacity", "IPAddressVersion"];

/// The type's name in operations and responses.
pub(super) fn wire_name(kind: Kind) -> &'static str {
    match kind {
        Kind::WebAcl => "WebACL",
        Kind::RuleGroup => "RuleGroup",
        Kind::IpSet => "IPSet",
        Kind::RegexPatternSet => "RegexPatternSet",
    }
}

/// The type's name in messages.
pub(super) fn noun(kind: Kind) -> &'static str {
    match kind {
        Kind::WebAcl => "web ACL",
        Kind::RuleGroup => "rule group",
        Kind::IpSet => "IP set",
        Kind::RegexPatternSet => "regex pattern set",
    }
}

/// The type that an operation works on.
pub(super) fn of_operation(name: &str) -> Kind {
    match name {
        "CreateRuleGroup"
        | "UpdateRuleGroup"
        | "DeleteRuleGroup"
        | "GetRuleGroup"
        | "ListRuleGroups"
        | "DescribeManagedRuleGroup"
        | "ListAvailableManagedRuleGroups"
        | "ListAvailableManagedRuleGroupVersions" => Kind::RuleGroup,
        "CreateIPSet" | "UpdateIPSet" | "DeleteIPSet" | "GetIPSet" | "ListIPSets" => Kind::IpSet,
        "CreateRegexPatternSet"
        | "UpdateRegexPatternSet"
        | "DeleteRegexPatternSet"
        | "GetRegexPatternSet"
        | "ListRegexPatternSets" => Kind::RegexPatternSet,
        _ => Kind::WebAcl,
    }
}

/// The input members that make up a definition.
pub(super) fn members(kind: Kind) -> &'static [&'static str] {
    match kind {
        Kind::WebAcl => &[
            "Description",
            "DefaultAction",
            "Rules",
            "VisibilityConfig",
            "CustomResponseBodies",
            "AssociationConfig",
            "CaptchaConfig",
            "ChallengeConfig",
            "TokenDomains",
            "OnSourceDDoSProtectionConfig",
            "ApplicationConfig",
        ],
        Kind::RuleGroup => {
            &["Description", "Capacity", "Rules", "VisibilityConfig", "CustomResponseBodies"]
        }
        Kind::IpSet => &["Description", "IPAddressVersion", "Addresses"],
        Kind::RegexPatternSet => &["Description", "RegularExpressionList"],
    }
}
