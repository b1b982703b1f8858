//! Builds the `paths` of a description from the deployed methods and their annotations.

use std::collections::{HashMap, HashSet};

use serde_json::{Map, Value, json};

use super::methods;
use super::parts::Parts;
use super::security::Security;
use super::source::Source;
use crate::openapi::annotations::fields::{PATH_TEXTS, pick};
use crate::openapi::annotations::{Converter, concrete};
use crate::openapi::dialect::operation_key;
use turnpike_model::annotations::AnnotatedOperation;
use turnpike_model::cost::{Cost, Costs};
use turnpike_model::http::RouteKey;
use turnpike_model::json::take;
use turnpike_model::rest::{LocationType, Method, Verb};

/// The member of an operation with its path at the gateway, if the document shows another path.
pub(crate) const GATEWAY_PATH: &str = "x-turnpike-gateway-path";
/// The member of an operation with its fixed `units`, or with the `reserve` of a reported cost.
const COST: &str = "x-turnpike-cost";

/// Describes all methods: imported ones in their document's order, then the others by path.
pub(super) fn describe(
    source: &Source,
    parts: &Parts<'_>,
    converter: &mut Converter<'_>,
    security: &mut Security<'_>,
) -> Map<String, Value> {
    let validators = source.view.request_validators.iter().filter(|it| it.validate_body);
    let validators: HashSet<&str> = validators.map(|validator| validator.id.as_str()).collect();
    let gateway_paths: HashSet<&str> = source.view.resources.iter().map(|it| &*it.path).collect();
    let (mut paths, mut ids) = (Map::new(), HashSet::new());
    let costs = Costs::of(&source.view.api.tags);
    for (path, method, imported) in methods(source) {
        let key = operation_key(method.verb);
        let is_free = |original: &&str| {
            !gateway_paths.contains(original)
                && paths.get(*original).is_none_or(|item: &Value| item.get(&key).is_none())
        };
        let original = imported.and_then(|it| it.original_path.as_deref()).filter(is_free);
        let shown = original.unwrap_or(path);
        let mut operation = methods::describe(shown, method, imported, converter);
        parts.document(path, method.verb, &mut operation);
        methods::complete_responses(&mut operation);
        // Validation rejects an empty body. An HTTP API validates every body that has a model.
        let validator = method.request_validator_id.as_deref().unwrap_or_default();
        if (source.v2.is_some() || validators.contains(validator))
            && method.request_models.keys().any(|it| concrete(it) == "application/json")
            && let Some(body) = operation.get_mut("requestBody")
        {
            body["required"] = true.into();
        }
        if let Some(name) = &method.operation_name {
            let mut id = name.clone();
            while !ids.insert(id.clone()) {
                id += &format!("_{}", ids.len() + 1);
            }
            operation["operationId"] = id.into();
        }
        let backend = imported.map_or(&Value::Null, |it| &it.operation["security"]);
        let requirements = security.requirements(method, backend);
        if !requirements.is_empty() {
            operation["security"] = requirements.into();
        }
        match costs.get(method.verb, path).filter(|_| method.api_key_required) {
            Some(Cost::Fixed(units)) => operation[COST] = json!({"units": units}),
            Some(Cost::Reported { reserve, .. }) => operation[COST] = json!({"reserve": reserve}),
            None => drop(take(&mut operation, COST)),
        }
        if original.is_some() {
            operation[GATEWAY_PATH] = path.into();
        }
        if let Value::Object(item) = paths.entry(shown).or_insert_with(|| json!({})) {
            item.extend(imported.map(|it| it.path_item.clone()).unwrap_or_default());
            item.extend(pick(parts.about(LocationType::Resource, path, ""), PATH_TEXTS));
            item.insert(key, operation);
        }
    }
    paths
}

/// The deployed methods with their paths and annotations.
fn methods(source: &Source) -> Vec<(&str, &Method, Option<&AnnotatedOperation>)> {
    let annotated = source.annotations.operations.iter().enumerate();
    let annotated: HashMap<_, _> = annotated
        .map(|(at, it)| ((it.owner.as_str(), it.path.as_str(), it.verb), (at, it)))
        .collect();
    let routes = source.v2.iter().flat_map(|snapshot| &snapshot.routes).map(|found| &found.route);
    let routes: HashMap<(Verb, &str), &str> = routes
        .filter_map(|it| Some((RouteKey::parse(&it.key)?.as_method(), it.id.as_str())))
        .collect();
    let mut all = Vec::new();
    for resource in &source.view.resources {
        let path = resource.path.as_str();
        for method in &resource.methods {
            let owner = routes.get(&(method.verb, path)).copied().unwrap_or(resource.id.as_str());
            all.push((path, method, annotated.get(&(owner, path, method.verb)).copied()));
        }
    }
    all.sort_by_key(|(.., found)| found.map_or(usize::MAX, |(at, _)| at));
    all.into_iter().map(|(path, method, found)| (path, method, found.map(|(_, it)| it))).collect()
}
