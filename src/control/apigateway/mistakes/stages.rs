//! Finds a stage's backends that cannot be reached, and throttles that hardly limit.

use std::collections::BTreeSet;

use super::Flaw;
use turnpike_catalog::{Catalog, Error, Stored, keys};
use turnpike_control::Control;
use turnpike_model::balancer::name_in_host;
use turnpike_model::id::{ApiId, DeploymentId, StageName};
use turnpike_model::rest::{MethodSetting, Served, Strings};
use turnpike_model::spelling::likely;
use turnpike_model::tags::{self, TagHolder};
use turnpike_model::{http, rest};

const VARIABLE: &str = "${stageVariables.";
/// The default burst is a mistake if it holds the requests of more than this many seconds.
const MAX_BURST_SECONDS: f64 = 10.0;

/// The parts of a deployment's integration URIs that select a backend: the authority of each URL, and
/// each ARN that has a stage variable.
pub(super) type Backends = BTreeSet<String>;

/// Adds the mistakes of a stored stage to the call's warnings. The call has succeeded, so a document
/// that cannot be read only ends the search.
pub(crate) fn warn_of_stage(control: &Control, api: &ApiId, name: &StageName) {
    let catalog = &control.catalog;
    let find = || {
        let (served, mut flaws) = match catalog.get(&keys::stage(api, name))? {
            Some(Stored { value: stage, .. }) => {
                warn_of_rollout_tag(control, &stage.tags);
                (stage.served(), of_rest_throttles(&stage))
            }
            None => match catalog.get(&keys::api_stage(api, name))? {
                Some(Stored { value: stage, .. }) => {
                    warn_of_rollout_tag(control, &stage.tags);
                    (stage.served(), of_v2_throttles(&stage))
                }
                None => return Ok(Vec::new()),
            },
        };
        flaws.extend(of_backends(&served, &pools(catalog)?, |id| backends(catalog, api, id))?);
        Ok::<_, Error>(flaws)
    };
    for (problem, remedy) in find().unwrap_or_default() {
        control.warn_of_mistake(&format!("in the stage {name}, {problem}"), &remedy);
    }
}

/// Repeats the warning about a tag that was meant to start rollouts, because without that tag, a
/// deployment gets all requests at once.
fn warn_of_rollout_tag(control: &Control, stage_tags: &Strings) {
    // Every type of stage can have the tag.
    for mistake in tags::mistakes(TagHolder::RestStage, stage_tags) {
        if [&mistake.key, &mistake.remedy]
            .iter()
            .any(|it| it.contains(&rest::ROLLOUT_TAG[tags::PREFIX.len()..]))
        {
            control.warn_of_mistake(&mistake.problem, &mistake.remedy);
        }
    }
}

/// One warning for each missing pool among some URIs that resembles an existing one.
pub(crate) fn misspelled_pools(catalog: &Catalog, uris: &BTreeSet<String>) -> Vec<String> {
    let pools = pools(catalog).unwrap_or_default();
    let backends: Backends = uris.iter().filter_map(|uri| backend_of(uri)).collect();
    let flaws = backends.iter().filter_map(|it| of_backend(it, &Strings::new(), &pools));
    let near_misses = flaws.filter(|(_, remedy)| remedy.ends_with('?'));
    near_misses.map(|(problem, remedy)| format!("{problem}; {remedy}")).collect()
}

/// The names of all pools, as they are in host names.
pub(super) fn pools(catalog: &Catalog) -> Result<Vec<String>, Error> {
    let balancers = catalog.read(|documents| documents.list(&keys::load_balancers()))?;
    let names = balancers.iter().filter_map(|balancer| name_in_host(&balancer.value.dns_name));
    Ok(names.map(str::to_owned).collect())
}

pub(super) fn backends(
    catalog: &Catalog,
    api: &ApiId,
    id: &DeploymentId,
) -> Result<Backends, Error> {
    let (rest, v2) = catalog.read(|documents| {
        (documents.pick(&keys::snapshot(api, id)), documents.pick(&keys::api_snapshot(api, id)))
    });
    let mut uris = Vec::new();
    if let Some(snapshot) = rest {
        let methods = snapshot.read()?.resources.into_iter().flat_map(|it| it.methods);
        uris.extend(methods.filter_map(|method| method.integration?.uri));
    }
    if let Some(snapshot) = v2 {
        uris.extend(snapshot.read()?.integrations.into_iter().filter_map(|it| it.integration.uri));
    }
    Ok(uris.iter().filter_map(|uri| backend_of(uri)).collect())
}

fn backend_of(uri: &str) -> Option<String> {
    match uri.split_once("://") {
        Some((_, rest)) => rest.split(['/', '?']).next().map(str::to_owned),
        None => uri.contains(VARIABLE).then(|| uri.to_owned()),
    }
}

/// The flaws of both sides of a stage.
pub(super) fn of_backends(
    served: &Served,
    pools: &[String],
    mut backends: impl FnMut(&DeploymentId) -> Result<Backends, Error>,
) -> Result<BTreeSet<Flaw>, Error> {
    let mut flaws = BTreeSet::new();
    let variables = served.variable_sets();
    let sides = [variables.first(), variables.last()].into_iter().flatten();
    for (deployment, variables) in served.deployments().zip(sides) {
        let all = backends(deployment)?;
        flaws.extend(all.iter().filter_map(|backend| of_backend(backend, variables, pools)));
    }
    Ok(flaws)
}

/// A message never quotes a whole authority, which may contain a password.
fn of_backend(backend: &str, variables: &Strings, pools: &[String]) -> Option<Flaw> {
    let mut pieces = backend.split(VARIABLE);
    let mut authority = pieces.next()?.to_owned();
    for piece in pieces {
        let (name, rest) = piece.split_once('}')?;
        let Some(value) = variables.get(name) else {
            let remedy = match likely(name, variables.keys().map(String::as_str)) {
                Some(other) => format!("did you mean {other}?"),
                None => "set it in the stage".to_owned(),
            };
            return Some((
                format!("a backend needs the variable {name}, which is not set"),
                remedy,
            ));
        };
        authority.extend([value, rest]);
    }
    let host = authority.split('/').next()?.rsplit('@').next()?.split(':').next()?;
    let pool = name_in_host(host).filter(|it| !it.contains('{'))?.to_ascii_lowercase();
    if pools.contains(&pool) {
        return None;
    }
    let remedy = match likely(&pool, pools.iter().map(String::as_str)) {
        Some(other) => format!("did you mean {other}?"),
        None => "create it with `turnpike backends add`".to_owned(),
    };
    Some((format!("a backend is the pool {pool}, which does not exist"), remedy))
}

pub(super) fn of_rest_throttles(stage: &rest::Stage) -> Vec<Flaw> {
    let default = MethodSetting::default().throttling_burst_limit;
    let settings = stage.method_settings.iter();
    let settings = settings.filter(|(_, setting)| setting.throttling_burst_limit == default);
    settings.filter_map(|(key, setting)| of_rate(key, setting.throttling_rate_limit)).collect()
}

pub(super) fn of_v2_throttles(stage: &http::Stage) -> Vec<Flaw> {
    let all = &stage.default_route_settings;
    let own = stage.route_settings.iter().map(|(key, settings)| (key.as_str(), settings));
    own.chain([("all routes", all)])
        .filter(|(_, it)| it.throttling_burst_limit.or(all.throttling_burst_limit).is_none())
        .filter_map(|(key, settings)| of_rate(key, settings.throttling_rate_limit?))
        .collect()
}

/// The flaw of a throttle that has the default burst.
fn of_rate(scope: &str, rate: f64) -> Option<Flaw> {
    let burst = MethodSetting::default().throttling_burst_limit;
    (rate > 0.0 && rate * MAX_BURST_SECONDS < burst as f64).then(|| {
        (
            format!(
                "the throttle of {scope} has the rate {rate} but the default burst, so {burst} \
                 requests pass at once"
            ),
            "set its burst limit too".to_owned(),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backends_that_cannot_be_reached_are_named() {
        let variables = Strings::from([("pool".to_owned(), "shpo".to_owned())]);
        for (backend, expected) in [
            ("shop.elb.turnpike.internal:80", ""),
            ("SHOP.elb.turnpike.internal", ""),
            ("example.com", ""),
            ("{tenant}.elb.turnpike.internal", ""),
            ("u:secret@shpo.elb.turnpike.internal", "did you mean shop?"),
            ("${stageVariables.pool}.elb.turnpike.internal", "did you mean shop?"),
            ("orders.elb.turnpike.internal", "create it with `turnpike backends add`"),
            ("${stageVariables.pol}", "did you mean pool?"),
            ("arn:aws:lambda:function:${stageVariables.function}", "set it in the stage"),
        ] {
            let (problem, remedy) =
                of_backend(backend, &variables, &["shop".to_owned()]).unwrap_or_default();
            assert_eq!(remedy, expected, "{backend}");
            assert!(!problem.contains("secret"), "{problem}");
        }
    }
}
