//! Facts of AWS: policy templates, connector profiles, and where managed policies are.
//!
//! `tests/sam/generate.py` writes the tables. A line is a key, a space and a value.

use std::collections::HashMap;
use std::sync::LazyLock;

use serde_json::Value;

const CONNECTORS: &str = include_str!("tables/connectors.txt");

/// `[parameters, statements]`, in which a parameter stands as a `Ref`. Null for an unknown name.
pub(crate) fn policy_template(name: &str) -> Value {
    find(include_str!("tables/policy_templates.txt"), name)
}

/// How two types are connected, or null: the `kind` of policy, which end is its `holder`, what
/// `waits` for it, the `grants` of each permission, and which permissions only go `together`.
pub(crate) fn connector_profile(source: &str, destination: &str) -> Value {
    find(CONNECTORS, &format!("{source}>{destination}"))
}

/// How a type tells its `Arn`, `Name`, `Url`, `Id` and `Qualifier`, and its property for a `Role`.
pub(crate) fn connector_end(kind: &str) -> Value {
    find(CONNECTORS, kind)
}

/// The ARN of one of AWS's managed policies; any other name as it is.
pub(crate) fn managed_policy(partition: &str, name: &str) -> String {
    static PATHS: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
        rows(include_str!("tables/managed_policies.txt"))
            .flat_map(|(path, names)| names.split(' ').map(move |name| (name, path)))
            .collect()
    });
    let arn = |path| format!("arn:{partition}:iam::aws:policy{path}{name}");
    PATHS.get(name).map_or_else(|| name.to_owned(), arn)
}

/// The sections of `Globals`, each with its properties apart by spaces.
pub(crate) fn global_properties() -> impl Iterator<Item = (&'static str, &'static str)> {
    rows(include_str!("tables/global_properties.txt"))
}

fn rows(table: &str) -> impl Iterator<Item = (&str, &str)> {
    table.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(' '))
}

fn find(table: &str, key: &str) -> Value {
    let row = rows(table).find(|row| row.0 == key);
    row.and_then(|row| serde_json::from_str(row.1).ok()).unwrap_or_default()
}
