//! The transform from end to end: the owners of events first, then their APIs, then connectors.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::error::{Error, Fault, Result, refuse};
use crate::event::{self, Event};
use crate::expansion::{Expansion, Scope, shared_policies};
use crate::json::Json;
use crate::resource::{PREFIX, Resource};
use crate::{
    connector, function, globals, http, layer, permission, python, references, rest, simple,
    sources, state_machine, websocket,
};

const TRANSFORM: &str = "AWS::Serverless-2016-10-31";
/// Levels of maps and lists in a template, which bounds every recursion of this crate.
const MAX_DEPTH: usize = 128;
/// Resources and events of a template: four times the resources that a stack may have.
const MAX_PARTS: usize = 2000;

/// Turns a SAM template into plain CloudFormation. Functions are in their long form, `Fn::Sub`.
///
/// `Globals` and SAM's entry in `Transform` are removed; other sections and resources are kept.
///
/// # Errors
///
/// If the template is invalid, is beyond a limit, or has a type or event that is not supported.
pub fn transform(mut template: Value, scope: &Scope<'_>) -> std::result::Result<Value, Error> {
    check(&template).map_err(|fault| Error::new(vec![fault.sentence("")]))?;
    let out = Expansion::new(&template, scope);
    let revision = python::suffix(&json!([template, out.parameters]));
    let mut run = Run { out, revision, globals: template.remove("Globals"), faults: Vec::new() };
    let resources = run.read(template.at("Resources").take());
    run.expand(&resources);
    let Run { out, faults, .. } = run;
    if !faults.is_empty() {
        return Err(Error::new(faults));
    }
    template.put("Resources", out.resources);
    for (name, condition) in out.conditions.members() {
        template.at("Conditions").put(name, condition.clone());
    }
    for other in template.remove("Transform").items().iter().filter(|name| *name != TRANSFORM) {
        template.at("Transform").push(other.clone());
    }
    references::rename(&mut template, &out.names);
    Ok(template)
}

fn check(template: &Value) -> Result {
    let resources = &template["Resources"];
    let parts = |(_, it): (_, &Value)| {
        1 + it["Properties"]["Events"].members().count() + it["Connectors"].members().count()
    };
    let fault = if !fits(template, MAX_DEPTH) {
        &format!("The template is nested more than {MAX_DEPTH} levels deep.")
    } else if resources.members().next().is_none() {
        "'Resources' section is required"
    } else if resources.members().any(|(_, resource)| !resource.is_object()) {
        "All 'Resources' must be Objects. If you're using YAML, this may be an indentation issue."
    } else if resources.members().map(parts).sum::<usize>() > MAX_PARTS {
        &format!("The template has more than {MAX_PARTS} resources and events.")
    } else {
        return globals::check(&template["Globals"]);
    };
    Err(Fault::structure(fault))
}

fn fits(value: &Value, depth: usize) -> bool {
    let items = value.as_array().into_iter().flatten();
    items.chain(value.members().map(|it| it.1)).all(|child| depth > 0 && fits(child, depth - 1))
}

struct Run {
    out: Expansion,
    globals: Value,
    /// Changes with the template and with its parameters.
    revision: String,
    faults: Vec<String>,
}

impl Run {
    /// Runs a step for the resource `id`, and notes its fault. None runs beyond the size limit.
    fn step<T>(&mut self, id: &str, step: impl FnOnce(&mut Self) -> Result<T>) -> Option<T> {
        self.out.spend(0).ok()?;
        step(self).map_err(|fault| self.faults.push(fault.sentence(id))).ok()
    }

    /// Passes plain resources on, and returns those of SAM in the order that AWS expands them in.
    fn read(&mut self, mut all: Value) -> Vec<Resource> {
        let legacy = all.members().any(|(_, resource)| has_legacy_order(resource));
        let mut ids: Vec<String> = all.members().map(|(id, _)| id.clone()).collect();
        if legacy {
            // AWS orders them together with the implicit APIs, of which the REST API comes first.
            let implicit = event::IMPLICIT.map(|(_, id)| id);
            self.out.path_order =
                python::order_with(&ids, &implicit[..1]).into_iter().zip(0..).collect();
            ids = python::order_with(&ids, &implicit);
        }
        let mut resources = Vec::new();
        for id in &ids {
            let given = all.at(id);
            let embedded = given.remove("Connectors");
            resources
                .extend(self.step(id, |_| connector::embedded(id, &embedded)).unwrap_or_default());
            let Some(kind) = given["Type"].text().strip_prefix(PREFIX).map(str::to_owned) else {
                continue;
            };
            resources.extend(self.step(id, |run| {
                let mut resource = Resource::new(id, &kind, given.take())?;
                if legacy && kind == "HttpApi" {
                    http::reorder_tags(&mut resource);
                }
                globals::apply(&run.globals, &mut resource, &run.out)?;
                Ok(resource)
            }));
        }
        // Those of SAM are null now, and keep their places for what they become.
        self.out.resources = all;
        resources
    }

    fn expand(&mut self, resources: &[Resource]) {
        let of = |kind| resources.iter().filter(move |resource| resource.kind == kind);
        let mut events = Vec::new();
        for layer in of("LayerVersion") {
            self.out.layers.put(&layer.id, layer.properties.clone());
        }
        for owner in of("Function").chain(of("StateMachine")) {
            let found = self.step(&owner.id, |run| with_events(owner, &mut run.out));
            events.extend(found.unwrap_or_default());
        }
        let implicit: Vec<Resource> = event::IMPLICIT
            .into_iter()
            .filter_map(|(kind, id)| self.step(id, |run| run.implicit(kind, id, &events))?)
            .collect();
        let kept = resources.iter().filter(|it| implicit.iter().all(|api| api.id != it.id));
        let mut shared = rest::SharedPlan::default();
        for resource in kept.chain(&implicit) {
            let events: Vec<_> = events.iter().filter(|event| event.api == resource.id).collect();
            self.step(&resource.id, |Run { out, revision, .. }| match resource.kind.as_str() {
                "Function" | "StateMachine" | "Connector" => Ok(()),
                "Api" => rest::expand(resource, &events, revision, &mut shared, out),
                "HttpApi" => http::expand(resource, &events, out),
                "WebSocketApi" => websocket::expand(resource, out),
                "SimpleTable" => simple::table(resource, out),
                "Application" => simple::application(resource, out),
                "LayerVersion" => layer::expand(resource, out),
                other => refuse!(
                    "Turnpike does not support {PREFIX}{other}. It supports Function, Api, \
                     HttpApi, WebSocketApi, SimpleTable, StateMachine, LayerVersion, Application \
                     and Connector."
                ),
            });
        }
        self.step("ServerlessUsagePlan", |run| shared.expand(&mut run.out));
        // A connector would only repeat that a faulty resource is not there.
        if self.faults.is_empty() {
            for connector in of("Connector") {
                self.step(&connector.id, |run| connector::expand(connector, &mut run.out));
            }
        }
        if let Some(resources) = self.out.resources.as_object_mut() {
            resources.retain(|_, resource| !resource.is_null());
        }
    }

    /// The API of the events that name none, if there are any.
    fn implicit(&mut self, kind: &str, id: &str, events: &[Event<'_>]) -> Result<Option<Resource>> {
        let mut functions: Vec<_> =
            events.iter().filter(|event| event.api == id).map(|event| event.owner).collect();
        functions.dedup_by(|a, b| a.id == b.id);
        if functions.is_empty() {
            return Ok(None);
        }
        let mut api = Resource::new(id, kind, shared_policies(&functions))?;
        let conditions =
            BTreeSet::from_iter(functions.iter().map(|it| it.attributes["Condition"].text()));
        api.attributes.put("Condition", self.out.any_of(&format!("{id}Condition"), conditions));
        api.properties.put("StageName", (kind == "Api").then_some("Prod"));
        for function in functions.iter().filter(|it| it.properties["PropagateTags"].is_set()) {
            for (key, value) in function.properties["Tags"].members() {
                *api.properties.at("Tags").at(key) = value.clone();
                api.properties.put("PropagateTags", true);
            }
        }
        globals::apply(&self.globals, &mut api, &self.out)?;
        self.out.types.insert(id.into(), format!("{PREFIX}{kind}").into());
        Ok(Some(api))
    }
}

/// Expands a function or a state machine. Returns the events that SAM's APIs have to add.
fn with_events<'a>(owner: &'a Resource, out: &mut Expansion) -> Result<Vec<Event<'a>>> {
    let expand = if owner.is_function() { function::expand } else { state_machine::expand };
    let alias = expand(owner, out)?;
    let target = alias.as_deref().unwrap_or(&owner.id);
    let events = event::read(owner, target, out)?;
    sources::expand(owner, target, out)?;
    let (plain, others): (Vec<_>, _) = events.into_iter().partition(|event| {
        out.types.get(&event.api).is_some_and(|kind| !kind.text().starts_with(PREFIX))
    });
    // A plain API stays as it is, and only gets the permission.
    for event in &plain {
        let mut api = json!({});
        api.copy(&out.resources[&event.api]["Properties"], "StageName");
        out.spend(api.size())?;
        match event.kind {
            "Api" => permission::for_rest_event(event, &api, out)?,
            _ => permission::for_event(event, permission::PARTITION, "", out)?,
        }
    }
    Ok(others)
}

/// Whether a template with this resource is read in the order of Python 2.7.
fn has_legacy_order(resource: &Value) -> bool {
    let properties = &resource["Properties"];
    match resource["Type"].text().strip_prefix(PREFIX) {
        Some("Api") => true,
        Some("HttpApi") => properties["Auth"]["DefaultAuthorizer"].is_set(),
        _ => properties["Events"].members().any(|(_, event)| event["Type"] == "Api"),
    }
}
