//! Who names whom in a template, whatever its parameters and conditions come to.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::functions::{Piece, pieces};
use super::{WEIGHT_PER_STEP, format_error, function, items, listed, members, text, weight};
use turnpike_control::wire::Error;
use turnpike_model::work;

/// For each name, those that have to come before it.
pub(crate) type Graph = BTreeMap<String, BTreeSet<String>>;

/// Parameters and resources, each with the attribute that is read, if any.
pub(crate) type Named<'a> = BTreeSet<(&'a str, Option<&'a str>)>;

const PSEUDO: [&str; 8] = [
    "AccountId",
    "NoValue",
    "NotificationARNs",
    "Partition",
    "Region",
    "StackId",
    "StackName",
    "URLSuffix",
];

/// The resources that each resource names. Refuses names of nothing, and circles.
pub(crate) fn dependencies(template: &Value) -> Result<Graph, Error> {
    let mut graph = Graph::new();
    for section in ["Resources", "Outputs"] {
        let mut missing = BTreeSet::new();
        for (name, entry) in members(&template[section]) {
            let mut read = Named::new();
            ["Properties", "Value", "Export"]
                .iter()
                .for_each(|part| collect(&entry[part], &mut read));
            let mut named: BTreeSet<_> = items(&entry["DependsOn"]).iter().map(text).collect();
            named.extend(read.into_iter().map(|(name, _)| name));
            named.retain(|name| !is_parameter(template, name));
            missing.extend(
                named.iter().copied().filter(|name| template["Resources"].get(name).is_none()),
            );
            if section == "Resources" {
                graph.insert(name.clone(), named.into_iter().map(str::to_owned).collect());
            }
        }
        if !missing.is_empty() {
            return Err(unresolved(&listed(missing), section));
        }
    }
    let free: BTreeSet<_> = in_order(&graph).into_iter().collect();
    if free.len() < graph.len() {
        let bound = listed(graph.keys().filter(|name| !free.contains(name.as_str())));
        return Err(Error::validation(format!("Circular dependency between resources: {bound}")));
    }
    Ok(graph)
}

/// The error for a list of names that name nothing.
pub(super) fn unresolved(names: &str, section: &str) -> Error {
    format_error(format!(
        "Unresolved resource dependencies {names} in the {section} block of the template"
    ))
}

fn is_parameter(template: &Value, name: &str) -> bool {
    template["Parameters"].get(name).is_some()
        || name.strip_prefix("AWS::").is_some_and(|name| PSEUDO.contains(&name))
}

/// Everything that an expression reads, in any of its branches.
pub(crate) fn named(expression: &Value) -> Result<Named<'_>, Error> {
    work::spend(weight(expression) / WEIGHT_PER_STEP)?;
    let mut named = Named::new();
    collect(expression, &mut named);
    Ok(named)
}

fn collect<'a>(value: &'a Value, named: &mut Named<'a>) {
    let split = |name: &'a str| name.split_once('.').map_or((name, None), |(a, b)| (a, Some(b)));
    match function(value).map(|(name, argument)| (name, items(argument))) {
        Some(("Ref", [Value::String(name)])) => named.extend([(name.as_str(), None)]),
        Some(("Fn::GetAtt", [Value::String(name), rest @ ..])) if !name.is_empty() => {
            let (name, attribute) = split(name);
            named.insert((name, attribute.or_else(|| rest.first().map(text))));
        }
        Some(("Fn::Sub", [Value::String(pattern), own @ ..])) => {
            named.extend(pieces(pattern).into_iter().filter_map(|piece| match piece {
                Piece::Variable(name) if own.first().is_none_or(|own| own.get(name).is_none()) => {
                    Some(split(name))
                }
                _ => None,
            }));
        }
        _ => {}
    }
    value.as_array().into_iter().flatten().for_each(|item| collect(item, named));
    members(value).for_each(|(_, member)| collect(member, named));
}

/// The same graph with its edges turned round.
pub(crate) fn reversed(graph: &Graph) -> Graph {
    let mut turned: Graph = graph.keys().map(|name| (name.clone(), BTreeSet::new())).collect();
    for (name, earlier) in graph {
        for earlier in earlier {
            if let Some(later) = turned.get_mut(earlier) {
                later.insert(name.clone());
            }
        }
    }
    turned
}

/// The names, each behind those that it needs. Those in or behind a circle are left out.
pub(crate) fn in_order(graph: &Graph) -> Vec<&str> {
    let mut order = Order::new(graph);
    std::iter::from_fn(|| order.take().inspect(|name| order.finish(name))).collect()
}

/// Hands out the names of a graph as those before them are finished.
pub(crate) struct Order<'a> {
    later: Graph,
    /// For how many each name still waits.
    waiting: BTreeMap<&'a str, usize>,
    ready: BTreeSet<&'a str>,
}

impl<'a> Order<'a> {
    /// Edges to names outside the graph don't count.
    pub(crate) fn new(graph: &'a Graph) -> Self {
        let count = |earlier: &BTreeSet<String>| {
            earlier.iter().filter(|name| graph.contains_key(*name)).count()
        };
        let counts = graph.iter().map(|(name, earlier)| (name.as_str(), count(earlier)));
        let (ready, waiting): (BTreeMap<_, _>, _) = counts.partition(|(_, count)| *count == 0);
        Self { later: reversed(graph), waiting, ready: ready.into_keys().collect() }
    }

    /// A name that waits for nothing.
    pub(crate) fn take(&mut self) -> Option<&'a str> {
        self.ready.pop_first()
    }

    /// A name that still waits: the way out of a circle.
    pub(crate) fn take_waiting(&mut self) -> Option<&'a str> {
        self.waiting.pop_first().map(|(name, _)| name)
    }

    /// Frees those that wait for a name.
    pub(crate) fn finish(&mut self, name: &str) {
        for later in self.later.remove(name).unwrap_or_default() {
            match self.waiting.remove_entry(later.as_str()) {
                Some((later, 1)) => drop(self.ready.insert(later)),
                Some((later, count)) => drop(self.waiting.insert(later, count - 1)),
                None => {}
            }
        }
    }
}
