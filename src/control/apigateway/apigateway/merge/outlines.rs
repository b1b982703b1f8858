//! A REST API and its document as [`Outline`]s, for the import that keeps the operator's settings.

use std::collections::{BTreeMap, HashMap};

use serde_json::{Value, json};

use super::super::api::Tree;
use super::Before;
use crate::openapi::annotations::part_fingerprint;
use crate::openapi::import::Description;
use crate::retention::{
    AUTHORIZER, DOCUMENTATION, Declared, MODEL, Outline, RESPONSE, VALIDATOR, to_json,
};
use turnpike_control::wire::Error;
use turnpike_model::annotations::Annotations;
use turnpike_model::rest::{ApiKeySource, GatewayResponse, Location, Method};
use turnpike_model::tags::CORS_TAG;

/// The kind of a resource that has neither methods nor children.
const PATH: &str = "path";

/// The API as it is.
pub(super) fn current(before: &Before) -> Outline {
    let api = &before.api;
    let settings = json!({
        "api_key_source": Some(api.api_key_source).filter(|it| *it != ApiKeySource::Header),
        "binary_media_types": api.binary_media_types,
        "cors": api.tags.get(CORS_TAG),
        "description": api.description,
        "minimum_compression_size": api.minimum_compression_size,
        "policy": api.policy,
        "version": api.version,
    });
    let mut outline = Outline { settings, ..Outline::default() };
    let authorizers = before.authorizers.iter().map(|(name, it)| (it.id.as_str(), name));
    let validators = before.request_validators.iter().map(|(name, it)| (it.id.as_str(), name));
    let [authorizers, validators]: [HashMap<_, _>; 2] =
        [authorizers.collect(), validators.collect()];
    let name = |names: &HashMap<&str, &String>, id: &Option<String>| {
        names.get(id.as_deref()?).map(|name| (*name).clone())
    };
    let tree = Tree::of(&before.resources);
    let mut leaves: BTreeMap<_, _> = tree.iter().map(|it| (&it.id, tree.path(it))).collect();
    for resource in tree.iter() {
        leaves.remove(resource.parent.as_ref().unwrap_or(&resource.id));
        for method in before.methods.get(&resource.id).into_iter().flat_map(BTreeMap::values) {
            leaves.remove(&resource.id);
            let mut method = Method {
                authorizer_id: name(&authorizers, &method.authorizer_id),
                request_validator_id: name(&validators, &method.request_validator_id),
                ..method.clone()
            };
            if let Some(integration) = &mut method.integration
                && integration.cache_namespace == resource.id.as_str()
            {
                integration.cache_namespace.clear();
            }
            outline
                .routes
                .insert(format!("{} {}", method.verb, tree.path(resource)), to_json(&method));
        }
    }
    outline.add(PATH, leaves.into_values().map(|path| (path, json!({}))));
    outline.add(MODEL, &before.models);
    outline.add(AUTHORIZER, &before.authorizers);
    outline.add(VALIDATOR, &before.request_validators);
    outline.add(RESPONSE, &before.gateway_responses);
    let parts = before.documentation.values();
    outline.add(DOCUMENTATION, parts.map(|it| documentation(&it.location, &it.properties)));
    outline
}

/// The API as its document describes it.
pub(super) fn described(description: &Description) -> Outline {
    let settings = json!({
        "api_key_source": description.api_key_source,
        "binary_media_types": description.binary_media_types,
        "description": description.description,
        "minimum_compression_size": description.minimum_compression_size,
        "policy": description.policy,
        "version": description.version,
    });
    let mut outline = Outline { settings, ..Outline::default() };
    for (path, methods) in &description.paths {
        outline.add(PATH, methods.is_empty().then(|| (path, json!({}))));
        let route = |method: &Method| (format!("{} {path}", method.verb), to_json(method));
        outline.routes.extend(methods.values().map(route));
    }
    outline.add(MODEL, &description.models);
    outline.add(AUTHORIZER, &description.authorizers);
    outline.add(VALIDATOR, &description.request_validators);
    outline.add(RESPONSE, &description.gateway_responses);
    let parts = description.documentation.iter();
    outline.add(DOCUMENTATION, parts.map(|(at, properties)| documentation(at, properties)));
    outline
}

fn documentation(location: &Location, properties: &str) -> (String, Value) {
    let location = location.completed();
    (location.spelled(), json!({"properties": properties}))
}

/// What earlier documents have declared.
pub(super) fn declared(before: &Before, annotations: &Annotations) -> Declared {
    let mut earlier = Outline::default();
    let parts = before.documentation.values().filter(|part| {
        annotations.imported_parts.contains(&part_fingerprint(&part.location, &part.properties))
    });
    earlier.add(DOCUMENTATION, parts.map(|it| documentation(&it.location, &it.properties)));
    Declared::recorded(annotations, earlier)
}

/// Adds to a description what its outline has kept.
pub(super) fn restore(
    description: &mut Description,
    outline: &Outline,
    before: &Before,
) -> Result<(), Error> {
    let settings = &outline.settings;
    description.api_key_source = Outline::decode(&settings["api_key_source"])?;
    description.binary_media_types = Outline::decode(&settings["binary_media_types"])?;
    description.description = Outline::decode(&settings["description"])?;
    description.minimum_compression_size = Outline::decode(&settings["minimum_compression_size"])?;
    description.policy = Outline::decode(&settings["policy"])?;
    description.version = Outline::decode(&settings["version"])?;
    for (key, route) in &outline.routes {
        let method: Method = Outline::decode(route)?;
        let path = key.split_once(' ').map_or("", |(_, path)| path).to_owned();
        let verb = method.verb;
        if description.paths.entry(path.clone()).or_default().insert(verb, method).is_none() {
            description.kept_methods.insert((path, verb));
        }
    }
    for (path, _) in outline.parts::<Value>(PATH)? {
        description.paths.entry(path).or_default();
    }
    description.models = outline.parts(MODEL)?.into_iter().collect();
    description.authorizers = outline.parts(AUTHORIZER)?.into_iter().collect();
    description.request_validators = outline.parts(VALIDATOR)?.into_iter().collect();
    let responses = outline.parts::<GatewayResponse>(RESPONSE)?.into_iter();
    description.gateway_responses = responses.map(|(_, it)| (it.kind, it)).collect();
    let described: std::collections::HashSet<_> =
        description.documentation.keys().map(Location::completed).collect();
    for (location, part) in &before.documentation {
        if !described.contains(location)
            && outline.named.contains_key(&(DOCUMENTATION, location.spelled()))
        {
            description.documentation.insert(part.location.clone(), part.properties.clone());
        }
    }
    Ok(())
}
