//! Records what an HTTP API's document declares, and keeps the rest for `turnpike import`.

use std::collections::{HashMap, HashSet};

use serde_json::{Value, json};

use crate::openapi::import::Stated;
use crate::retention::{
    AUTHORIZER, CommandParameters, Declared, Keeper, Keeping, MODEL, Outline, Preview, to_json,
};
use turnpike_control::wire::Error;
use turnpike_model::access::AccessTable;
use turnpike_model::annotations::Annotations;
use turnpike_model::http::{
    Authorizer, Cors, IntegrationResponse, Route, Snapshot, SnapshotIntegration, SnapshotRoute,
};
use turnpike_model::id::IntegrationId;
use turnpike_model::json::{children, take};
use turnpike_model::tags::{PREFLIGHTS_OPEN, PREFLIGHTS_TAG};

/// The kind of an integration that no route uses. Its name is its ID.
const UNUSED: &str = "integration";

/// Changes the parts that a document describes to the API after the import, and returns the new record.
pub(super) fn keep(
    before: &Snapshot,
    after: &mut Snapshot,
    (annotations, stated): (&Annotations, &Stated),
    command: Option<&CommandParameters>,
) -> Result<(Declared, Option<Preview>), Error> {
    let mut merged = outline(after);
    let mut record = Declared::by(&merged);
    let Some(command) = command else { return Ok((record, None)) };
    let (current, mut described) = (outline(before), command.is_previewed.then(|| merged.clone()));
    let mut inherited = Vec::new();
    if command.keeping != Keeping::Nothing {
        let declared = &Declared::recorded(annotations, Outline::default());
        if !annotations.declared.is_empty() {
            record = record.without_own(declared, &current);
        }
        separate_integrations(&current, declared, &mut merged);
        inherited = Keeper { current: &current, declared, stated }.keep(&mut merged);
        restore(after, &merged)?;
    }
    if let Some(origins) = &command.cors {
        let wanted = Cors::for_origins(origins.split_whitespace());
        let cors = after.api.cors.get_or_insert_with(|| wanted.clone());
        cors.allow_origins = wanted.allow_origins;
        described.iter_mut().for_each(|it| it.settings["cors"] = to_json(cors));
        // With the tag, the gateway also answers the preflight requests that a route would take.
        after.api.tags.entry(PREFLIGHTS_TAG.to_owned()).or_insert(PREFLIGHTS_OPEN.to_owned());
    }
    let preview = described.map(|described| {
        let apis = [&before.api, &after.api].map(|it| Preview::api(it, &it.tags));
        let access = AccessTable::of_v2(after);
        Preview::new(
            [&current, &described, &outline(after)],
            "route ",
            apis,
            inherited,
            access,
            stated,
        )
    });
    Ok((record, preview))
}

/// Gives a route that the document takes over its own integration, if another route of the operator
/// still needs the old one.
fn separate_integrations(current: &Outline, declared: &Declared, new: &mut Outline) {
    let others = current.routes.iter().filter(|(key, _)| !new.routes.contains_key(*key));
    let needed: HashSet<_> =
        others.filter_map(|(_, it)| it["integration"]["id"].as_str()).collect();
    for (_, route) in new.routes.iter_mut().filter(|(key, _)| !declared.has_route(key)) {
        if route["integration"]["id"].as_str().is_some_and(|id| needed.contains(id)) {
            route["integration"]["id"] = IntegrationId::random().as_str().into();
        }
    }
}

fn outline(snapshot: &Snapshot) -> Outline {
    let api = &snapshot.api;
    let settings =
        json!({"cors": api.cors, "description": api.description, "version": api.version});
    let mut outline = Outline { settings, ..Outline::default() };
    let names: HashMap<_, _> = snapshot.authorizers.iter().map(|it| (&it.id, &it.name)).collect();
    let all: HashMap<_, _> =
        snapshot.integrations.iter().map(|it| (&it.integration.id, it)).collect();
    let mut unused = all.clone();
    for SnapshotRoute { route, .. } in &snapshot.routes {
        let mut part = to_json(route);
        take(&mut part, "target");
        part["authorizer"] = json!(route.authorizer.as_ref().and_then(|id| names.get(id)));
        let integration = route.target.as_ref().and_then(|id| all.get(id));
        part["integration"] = integration.map_or(Value::Null, |it| integration_part(it));
        if let Some(id) = &route.target {
            unused.remove(id);
        }
        outline.routes.insert(route.key.clone(), part);
    }
    outline.add(UNUSED, unused.into_iter().map(|(id, it)| (id, integration_part(it))));
    outline.add(AUTHORIZER, snapshot.authorizers.iter().map(|it| (&it.name, it)));
    outline.add(MODEL, snapshot.models.iter().map(|it| (&it.name, it)));
    outline
}

fn integration_part(found: &SnapshotIntegration) -> Value {
    let mut part = to_json(&found.integration);
    part["responses"] = found.responses.iter().map(|it| (it.key.clone(), to_json(it))).collect();
    part
}

fn restore(after: &mut Snapshot, outline: &Outline) -> Result<(), Error> {
    after.api.cors = Outline::decode(&outline.settings["cors"])?;
    after.api.description = Outline::decode(&outline.settings["description"])?;
    after.api.version = Outline::decode(&outline.settings["version"])?;
    after.authorizers = outline.parts(AUTHORIZER)?.into_iter().map(|(_, it)| it).collect();
    after.models = outline.parts(MODEL)?.into_iter().map(|(_, it)| it).collect();
    let described: Vec<String> = after.routes.drain(..).map(|found| found.route.key).collect();
    let mut routes: Vec<_> = outline.routes.iter().collect();
    // A kept route that shares a described integration gets the document's version of it.
    routes.sort_by_key(|(key, _)| !described.contains(key));
    after.integrations.clear();
    for (_, part) in routes {
        let mut route: Route = Outline::decode(part)?;
        let is_named = |it: &&Authorizer| part["authorizer"] == it.name;
        route.authorizer = after.authorizers.iter().find(is_named).map(|it| it.id.clone());
        if part["integration"].is_object() {
            route.target = Some(Outline::decode(&part["integration"]["id"])?);
            add_integration(after, &part["integration"])?;
        }
        after.routes.push(SnapshotRoute { route, responses: Vec::new() });
    }
    outline.parts(UNUSED)?.iter().try_for_each(|(_, part)| add_integration(after, part))
}

fn add_integration(after: &mut Snapshot, part: &Value) -> Result<(), Error> {
    if after.integrations.iter().all(|known| part["id"] != known.integration.id.as_str()) {
        let responses = children(&part["responses"]).map(Outline::decode::<IntegrationResponse>);
        let responses = responses.collect::<Result<_, _>>()?;
        after
            .integrations
            .push(SnapshotIntegration { integration: Outline::decode(part)?, responses });
    }
    Ok(())
}
