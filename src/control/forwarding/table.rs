//! The tables of forwarded operations. An operation that they lack needs the action with its name on
//! all resources, and the audit trail records it.

use std::collections::HashMap;
use std::sync::LazyLock;

use serde::Deserialize;

/// The action of a call whose operation is not known.
pub(crate) const ANY: &str = "*";

static TABLES: LazyLock<HashMap<String, ServiceTable>> = LazyLock::new(|| {
    let mut tables: HashMap<String, ServiceTable> =
        toml::from_str(include_str!("operations.toml")).expect("a test reads this table");
    let reads: HashMap<String, Names> =
        toml::from_str(include_str!("reads.toml")).expect("a test reads this table");
    for (service, names) in reads {
        tables.entry(service).or_default().reads = names;
    }
    tables
});

/// A list of exact names.
#[derive(Default, Deserialize)]
pub(crate) struct Names(Vec<String>);

impl Names {
    /// Whether the list has this name.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.iter().any(|known| known == name)
    }

    /// The names in the list.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }
}

/// The operations of one service.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ServiceTable {
    /// The operations that change nothing. They are not recorded.
    pub(crate) reads: Names,
    /// The operations that carry an application's data. They are not recorded.
    pub(crate) data: Names,
    /// For a service of the cluster, the operations that the emulator serves.
    pub(crate) forwarded: Names,
    /// For a service of the emulator, the operations that the cluster serves.
    pub(crate) kept: Names,
    /// The reads of functions that go to the emulator if the cluster has no result.
    pub(crate) fall_back: Names,
    /// The operations that may need the cluster's functions.
    pub(crate) concern_cluster: Names,
    /// The operations that need `iam:PassRole` for each role in their input.
    pub(crate) pass_roles: Names,
    /// Actions by operation. The default is the operation's name, except in S3.
    pub(crate) actions: HashMap<String, String>,
    /// For an action of S3, the action that replaces it if the call names a version.
    pub(crate) versions: HashMap<String, String>,
    /// The operations of S3 that the cluster's own table lacks, by their method and path.
    pub(crate) routes: HashMap<String, String>,
    pub(crate) resources: Vec<ResourceRule>,
    further: Vec<FurtherRule>,
}

/// The inputs that name resources. An emulator ignores them in other operations, so they must not
/// count there.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ResourceRule {
    pub(crate) operations: Names,
    pub(crate) inputs: Names,
    /// The part of the resource's ARN between the account and the name.
    pub(crate) start: String,
    /// The input that makes one of the resource's indexes the resource.
    pub(crate) index: Option<String>,
    /// The inputs with which a call concerns other resources.
    pub(crate) unknown_with: Names,
}

/// Further actions that operations need on their resources.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct FurtherRule {
    operations: Names,
    /// The members or headers of which a call must have one. By default, the rule always applies.
    inputs: Option<Names>,
    /// The lowercase values with which an input asks for nothing.
    unless: Names,
    actions: Names,
}

/// The table of the service with this name in signatures. It is empty for an unknown service.
pub(crate) fn of(signing: &str) -> &'static ServiceTable {
    static EMPTY: LazyLock<ServiceTable> = LazyLock::new(ServiceTable::default);
    TABLES.get(signing).unwrap_or(&EMPTY)
}

impl ServiceTable {
    /// The further actions of a call. `may_have` tests for an input with a value that is not listed.
    pub(crate) fn further(
        &self,
        operation: &str,
        may_have: impl Fn(&str, &Names) -> bool,
    ) -> Vec<&str> {
        let applies = |rule: &&FurtherRule| {
            let is_given = |inputs: &Names| inputs.iter().any(|name| may_have(name, &rule.unless));
            rule.operations.has(operation) && rule.inputs.as_ref().is_none_or(is_given)
        };
        self.further.iter().filter(applies).flat_map(|rule| rule.actions.iter()).collect()
    }
}
