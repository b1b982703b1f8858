//! The versions of the managed rule groups and their signatures.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::Deserialize;

use super::inspection::{Check, Part, Test};
use super::signature::Signature;

/// A released file must not change, because stored web ACLs refer to it. Add another one.
pub(super) const FILES: [&str; 1] = [include_str!("version-1.toml")];

static VERSIONS: LazyLock<[Version; FILES.len()]> =
    LazyLock::new(|| FILES.map(|it| toml::from_str(it).expect("a tested file")));

/// One version of all groups and signatures.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Version {
    /// The name by which a statement selects it.
    pub name: String,
    /// The groups of the vendor `AWS`, by name.
    pub groups: BTreeMap<String, ManagedGroup>,
    pub(super) signatures: BTreeMap<String, Signature>,
}

/// A group with AWS's names and Turnpike's patterns.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ManagedGroup {
    /// A summary of its rules.
    pub description: String,
    /// Its capacity units, as at AWS.
    pub capacity: u64,
    /// The start of its labels.
    pub namespace: String,
    /// The rules in the order in which they run. All of them block.
    pub rules: Vec<ManagedRule>,
}

/// A rule of a managed group.
#[derive(Deserialize)]
pub struct ManagedRule {
    /// The name that overrides use.
    pub name: String,
    /// The label, without the group's namespace.
    pub label: String,
    part: Part,
    test: Test<String>,
}

/// The managed groups that a service's `attacks` uses.
pub const ATTACK_GROUPS: [&str; 3] = [
    "AWSManagedRulesCommonRuleSet",
    "AWSManagedRulesKnownBadInputsRuleSet",
    "AWSManagedRulesSQLiRuleSet",
];

/// The names of the rules in the latest version of a managed group.
pub fn attack_rules(group: &str) -> impl Iterator<Item = &'static str> {
    let found = Version::numbered(Version::LATEST).groups.get(group);
    found.into_iter().flat_map(|group| &group.rules).map(|rule| rule.name.as_str())
}

impl Version {
    /// The number of the version that a definition gets when it is saved.
    pub const LATEST: usize = FILES.len();

    /// All versions, oldest first.
    pub fn all() -> &'static [Self] {
        &*VERSIONS
    }

    /// After a downgrade, the latest version stands in for an unknown number.
    pub fn numbered(number: usize) -> &'static Self {
        &VERSIONS[number.clamp(1, Self::LATEST) - 1]
    }

    /// A template that names one of AWS's versions wants no changes, so it gets the first version.
    pub fn named(name: &str) -> Option<&'static Self> {
        VERSIONS.iter().find(|it| it.name == name || name.starts_with("Version_"))
    }

    /// Compiles the signature if necessary, so that no request has to.
    pub(crate) fn signature(&'static self, name: &str) -> &'static Signature {
        self.signatures[name].prepared()
    }

    pub(crate) fn check(&'static self, rule: &ManagedRule) -> Check {
        let test = match &rule.test {
            Test::Absent => Test::Absent,
            Test::Over(size) => Test::Over(*size),
            Test::Has(name) => Test::Has(self.signature(name)),
        };
        Check { part: rule.part, test }
    }
}
