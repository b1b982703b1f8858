//! Finds the costs of a stage's deployment that nobody is charged.

use std::collections::BTreeSet;

use super::Flaw;
use turnpike_catalog::{Catalog, Error, keys};
use turnpike_model::cost::{Costs, cost_tags};
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{Measure, Strings};

/// Whether an API's deployments need a search. Most APIs have no costs.
pub(super) fn has_costs(tags: &Strings) -> bool {
    cost_tags(tags).next().is_some()
}

/// The cost tags in a deployment that name none of its routes with a key.
pub(super) fn unmatched(
    catalog: &Catalog,
    api: &ApiId,
    id: &DeploymentId,
) -> Result<BTreeSet<String>, Error> {
    let (rest, v2) = catalog.read(|documents| {
        (documents.pick(&keys::snapshot(api, id)), documents.pick(&keys::api_snapshot(api, id)))
    });
    let snapshot = match (rest, v2) {
        (Some(snapshot), _) => snapshot.read()?,
        (None, Some(snapshot)) => snapshot.read()?.rest_view(),
        (None, None) => return Ok(BTreeSet::new()),
    };
    let keyed = snapshot.resources.iter().flat_map(|resource| {
        let methods = resource.methods.iter().filter(|method| method.api_key_required);
        methods.map(|method| (method.verb, resource.path.as_str()))
    });
    Ok(Costs::of(&snapshot.api.tags).unmatched(keyed).into_iter().collect())
}

/// The flaws of a stage whose API has costs, given its [`unmatched`] tags.
pub(super) fn flaws(
    catalog: &Catalog,
    (api, stage): (&ApiId, &StageName),
    unmatched: BTreeSet<String>,
) -> Result<Vec<Flaw>, Error> {
    let flaw = |tag| {
        let problem = format!("the tag {tag} names no deployed route that requires a key");
        (problem, "correct or remove the tag, and deploy the API".to_owned())
    };
    let mut flaws = Vec::from_iter(unmatched.into_iter().map(flaw));
    let mut measures = Vec::new();
    for plan in catalog.values(&keys::plans_of_stage(api, stage))? {
        measures.extend(catalog.get(&keys::usage_plan(&plan))?.map(|it| it.value.measure()));
    }
    if !measures.is_empty() && !measures.contains(&Measure::Units) {
        let problem = "the costs of routes have no effect, because no usage plan counts units";
        flaws.push((problem.to_owned(), "set the plan's tag turnpike:counts=units".to_owned()));
    }
    Ok(flaws)
}
