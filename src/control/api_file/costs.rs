//! The costs of a file's routes, which become tags of the API (docs/units.md).

use std::collections::BTreeMap;

use crate::file::Environment;
use crate::pattern::RoutePattern;
use crate::routes::{RouteLayer, Routes};
use crate::settings::RouteCost;
use crate::tags::PlanLimits;
use crate::yaml::FileError;
use turnpike_control::tag_limits::{MAX_KEY, MAX_VALUE};
use turnpike_model::cost::{COST_TAG, Cost, CostSource};
use turnpike_model::rest::{Measure, Strings};

/// The costs that the entries of `routes` set.
pub(crate) struct FileCosts<'a> {
    file: &'a Environment,
    /// From the most general entry to the most specific one.
    entries: Vec<(&'a RouteLayer<'a>, Cost)>,
}

impl<'a> FileCosts<'a> {
    pub(crate) fn new(
        file: &'a Environment,
        layers: &'a [RouteLayer<'a>],
    ) -> Result<Self, FileError> {
        let mut entries = Vec::new();
        for layer in layers {
            if let Some(written) = layer.settings.and_then(|it| it.cost.as_deref()) {
                let error = |why| file.error(&["routes", layer.key, "cost"], why);
                entries.push((layer, cost(written).map_err(error)?));
            }
        }
        Ok(Self { file, entries })
    }

    /// One tag for each route that needs a key, and whose cost is not the default.
    pub(crate) fn tags(&self, routes: &Routes) -> Result<Strings, FileError> {
        let mut tags = Strings::new();
        for (pattern, _) in routes.iter().filter(|(_, route)| route.access.needs_key) {
            let deciding = self.entries.iter().rfind(|(layer, _)| layer.covers(pattern));
            self.check_overlaps(pattern, deciding)?;
            let Some((layer, cost)) = deciding.filter(|it| it.1 != *Cost::DEFAULT) else {
                continue;
            };
            let name = format!("{COST_TAG}{pattern}");
            if name.chars().count() > MAX_KEY {
                let limit = MAX_KEY - COST_TAG.len();
                let problem =
                    format!("a route with a cost can have at most {limit} characters: {pattern}");
                return Err(self.file.error(&["routes", layer.key, "cost"], problem));
            }
            tags.insert(name, cost.to_string());
        }
        Ok(tags)
    }

    /// Rejects a route that would serve some requests of a costlier entry. `deciding` has its own cost.
    fn check_overlaps(
        &self,
        route: &RoutePattern,
        deciding: Option<&(&RouteLayer<'_>, Cost)>,
    ) -> Result<(), FileError> {
        let (own, cost) = deciding.map_or((None, Cost::DEFAULT), |it| (it.0.pattern, &it.1));
        let is_bypassed = |(layer, other): &&(&RouteLayer<'_>, Cost)| {
            layer.loses_requests_to(route, own) && !cost.covers(other)
        };
        let Some((layer, _)) = self.entries.iter().find(is_bypassed) else { return Ok(()) };
        let problem = format!(
            "the route {route} takes some of these requests without this cost; give it its own cost"
        );
        Err(self.file.error(&["routes", layer.key], problem))
    }

    /// The costs that may not do what their author expects.
    pub(crate) fn warnings(
        &self,
        routes: &Routes,
        plans: &BTreeMap<String, PlanLimits>,
    ) -> Vec<String> {
        let in_units = || plans.iter().filter(|(_, plan)| plan.measure == Measure::Units);
        let warning = |(layer, cost): &(&RouteLayer<'_>, Cost)| {
            let too_small = in_units()
                .find(|(_, plan)| plan.quota.is_some_and(|it| u64::from(it.0) < cost.reserve()));
            let problem = if !routes
                .iter()
                .any(|(it, route)| layer.covers(it) && route.access.needs_key)
            {
                "this has no effect, because the route requires no key".to_owned()
            } else if in_units().next().is_none() {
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
        self.entries.iter().filter_map(warning).collect()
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
    let cost =
        Cost::Reported { source, reserve: written.reserve.as_ref().map_or(1, |it| it.0.into()) };
    if cost.to_string().len() > MAX_VALUE {
        return Err(format!("the cost takes more than {MAX_VALUE} characters; remove a path"));
    }
    Ok(cost)
}
