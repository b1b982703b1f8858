//! The costs of a file's routes (docs/units.md).

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::file::Environment;
use crate::options::PlanLimits;
use crate::pattern::RoutePattern;
use crate::routes::{Layers, RouteLayer};
use crate::settings::RouteCost;
use crate::yaml::FileError;
use turnpike_model::cost::{Cost, CostSource};

/// The costs that the entries of `routes` set.
pub(crate) struct FileCosts<'a> {
    file: &'a Environment,
    layers: &'a Layers<'a>,
    /// By the keys of the entries.
    entries: HashMap<&'a str, Cost>,
    /// The keys of the entries that cover a route which needs a key.
    used: BTreeSet<&'a str>,
}

impl<'a> FileCosts<'a> {
    pub(crate) fn new(file: &'a Environment, layers: &'a Layers<'a>) -> Result<Self, FileError> {
        let mut entries = HashMap::new();
        for layer in layers.all {
            if let Some(written) = layer.settings.and_then(|it| it.cost.as_deref()) {
                let error = |why| file.error(&["routes", layer.key, "cost"], why);
                entries.insert(layer.key, cost(written).map_err(error)?);
            }
        }
        Ok(Self { file, layers, entries, used: BTreeSet::new() })
    }

    /// The cost of a route that needs a key, unless it is the default. Rejects a route that would serve
    /// some requests of a costlier entry.
    pub(crate) fn of(&mut self, route: &RoutePattern) -> Result<Option<Cost>, FileError> {
        let overlapping = self.layers.overlapping(route).into_iter().filter(|it| !it.is_implied);
        let with_cost: Vec<_> =
            overlapping.filter_map(|it| Some((it, self.entries.get(it.key)?))).collect();
        let covering = || with_cost.iter().filter(|(layer, _)| layer.covers(route));
        self.used.extend(covering().map(|(layer, _)| layer.key));
        let deciding = covering().next_back();
        let (own, cost) =
            deciding.map_or((None, Cost::DEFAULT), |it| (it.0.pattern.as_ref(), it.1));
        let mut costlier = with_cost.iter().filter(|(_, other)| !cost.covers(other));
        let Some((layer, _)) = costlier.find(|(layer, _)| layer.loses_requests_to(route, own))
        else {
            return Ok(Some(cost.clone()).filter(|it| it != Cost::DEFAULT));
        };
        let problem = format!(
            "the route {route} takes some of these requests without this cost; give it its own cost"
        );
        Err(self.file.error(&["routes", layer.key], problem))
    }

    /// The costs that may not do what their author expects, after all routes have got theirs.
    pub(crate) fn warnings(&self, plans: &BTreeMap<String, PlanLimits>) -> Vec<String> {
        let in_units = || plans.iter().filter(|(_, plan)| plan.counts_units());
        let warning = |layer: &RouteLayer<'_>| {
            let cost = self.entries.get(layer.key).filter(|_| !layer.is_implied)?;
            let too_small =
                in_units().find(|(_, plan)| plan.quota.is_some_and(|it| it.0 < cost.reserve()));
            let problem = if !self.used.contains(layer.key) {
                "this has no effect, because the route requires no key".to_owned()
            } else if in_units().next().is_none() && self.file.shared_plans.is_empty() {
                "this has no effect, because no plan counts units; write a quota such as 1000 \
                 units/day"
                    .to_owned()
            } else if let Some((name, _)) = too_small {
                format!(
                    "the plan {name} cannot call the route, because its quota is below this amount"
                )
            } else if matches!(cost, Cost::Reported { source: CostSource::Json(_), reserve: 1 }) {
                "a response without this value costs only 1 unit; set reserve to the highest cost"
                    .to_owned()
            } else {
                return None;
            };
            Some(self.file.error(&["routes", layer.key, "cost"], problem).to_string())
        };
        self.layers.all.iter().filter_map(warning).collect()
    }
}

fn cost(written: &RouteCost) -> Result<Cost, String> {
    let source = match (&written.units, &written.header, &written.json) {
        (Some(units), None, None) if written.reserve.is_none() => {
            return Ok(Cost::Fixed(units.0.into()));
        }
        (Some(_), None, None) => return Err("a fixed cost needs no reserve; remove it".to_owned()),
        (None, Some(name), None) => CostSource::header(&name.0)?,
        (None, None, Some(paths)) => CostSource::json(paths.items.iter().map(|it| it.0.as_str()))?,
        _ => return Err("expected a number, or a mapping with either header or json".to_owned()),
    };
    Ok(Cost::Reported { source, reserve: written.reserve.as_ref().map_or(1, |it| it.0.into()) })
}
