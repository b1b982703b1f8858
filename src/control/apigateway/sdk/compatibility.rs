//! Keeps the clients of GetSdk compatible with existing programs.
//!
//! Those programs were written against clients that knew only the deployment: its methods, its
//! untyped parameters and all of its models. The document may add types and optional arguments, but
//! it cannot rename or remove anything.

use std::collections::BTreeMap;

use super::interface::{Body, Interface, JSON, Operation, Parameter, Place};
use super::types::{Type, Types};
use turnpike_model::rest::{Method, Snapshot, Strings, Verb};

impl Interface {
    /// Restores the names and signatures that `snapshot` alone would give to a client.
    pub(crate) fn keep_compatible(&mut self, snapshot: &Snapshot) {
        let models = Types::read(&snapshot.models);
        let described = self.operations.drain(..).map(|it| {
            let path = it.gateway_path.as_ref().unwrap_or(&it.path).clone();
            ((path, it.verb), it)
        });
        let mut described: BTreeMap<_, _> = described.collect();
        // The order decides which of two equal names gets a number.
        let mut pairs = Vec::new();
        for resource in &snapshot.resources {
            for method in resource.methods.iter().filter(|method| method.verb != Verb::Any) {
                let own = described.remove(&(resource.path.clone(), method.verb));
                pairs.push((deployed(&resource.path, method, &models), own));
            }
        }
        let mut bodies = Vec::new();
        for (deployed, own) in &pairs {
            let Some(own) = own else { continue };
            let mut pair = |model: &Type, value: &Type, word: &str| {
                let mut value = value.clone();
                // A model that allows any value needs a readable name too.
                if *model != Type::Any && value == Type::Any {
                    value = self.types.declare_any([own.words(), vec![word.to_owned()]].concat());
                }
                bodies.push((model.clone(), value));
            };
            pair(&deployed.answer, &own.answer, "response");
            if let (Body::Model { value: model, .. }, Body::Model { value, .. }) =
                (&deployed.body, &own.body)
            {
                pair(model, value, "request");
            }
        }
        let positions = self.types.merge(&models, &bodies);
        for (mut deployed, own) in pairs {
            deployed.answer = positions.convert(&deployed.answer);
            if let Body::Model { value, .. } = &mut deployed.body {
                *value = positions.convert(value);
            }
            self.operations.push(match own {
                Some(own) => merge(deployed, own),
                None => deployed,
            });
        }
    }
}

/// Reads an operation from a deployment's method.
fn deployed(path: &str, method: &Method, models: &Types) -> Operation {
    let mut operation = Operation::new(method.verb, path, method.operation_name.as_deref());
    for (parameter, required) in &method.request_parameters {
        if let Some(name) = parameter.strip_prefix("method.request.querystring.") {
            operation.add(Parameter::new(name, Place::Query, *required));
        } else if let Some(name) = parameter.strip_prefix("method.request.header.") {
            operation.add(Parameter::new(name, Place::Header, *required));
        }
    }
    if let Some((content_type, value)) = model(&method.request_models, models) {
        operation.body = Body::Model { content_type: content_type.clone(), value, required: true };
    }
    let success = method.responses.iter().find(|(status, _)| status.starts_with('2'));
    let answers = success.and_then(|(_, response)| response.models.as_ref());
    if let Some((_, answer)) = answers.and_then(|answers| model(answers, models)) {
        operation.answer = answer;
    }
    operation
}

/// Chooses JSON if it has a model, otherwise the first media type. `Empty` describes nothing.
fn model<'a>(names: &'a Strings, models: &Types) -> Option<(&'a String, Type)> {
    let (content_type, name) = names.get_key_value(JSON).or_else(|| names.iter().next())?;
    let is_typed = content_type.contains("json") && name != "Empty";
    Some((content_type, if is_typed { models.model(name) } else { Type::Any }))
}

/// Adds the texts and types of `described` to `deployed`.
fn merge(deployed: Operation, described: Operation) -> Operation {
    let untyped = Operation {
        summary: described.summary,
        description: described.description,
        deprecated: described.deprecated,
        needs: described.needs,
        ..deployed
    };
    let mut typed = untyped.clone();
    for mut parameter in described.parameters {
        // The variables of another path have other values: `7` instead of `7.csv`.
        if described.gateway_path.is_some() && parameter.style(Place::Path).is_some() {
            continue;
        }
        if untyped.conflicts_with(&parameter) {
            continue;
        }
        // Existing programs write the prefix of these styles themselves.
        for (_, style) in &mut parameter.places {
            if matches!(style.name, "label" | "matrix") {
                style.name = "simple";
            }
        }
        let known = untyped.parameters.iter().find(|known| known.name == parameter.name);
        if parameter.required && known.is_none_or(|known| !known.required) {
            let description = parameter.description.as_deref().unwrap_or_default();
            parameter.description = Some(format!("Required by the API. {description}"));
        }
        typed.add(Parameter { required: false, added: true, ..parameter });
    }
    if let (Body::Optional, Body::Model { content_type, value, .. }) = (&typed.body, described.body)
        && content_type.contains("json")
    {
        // Existing programs send this content type, even if the document has a more specific one.
        typed.body = Body::Model { content_type: JSON.to_owned(), value, required: false };
    }
    if typed.answer == Type::Any {
        typed.answer = described.answer;
    }
    let has_typed_body =
        |it: &Operation| matches!(it.body, Body::Model { value: Type::Named(_), .. });
    if typed.parameters.iter().any(|it| it.added || it.value != Type::Text)
        || has_typed_body(&typed) != has_typed_body(&untyped)
        || typed.answer != untyped.answer
    {
        typed.untyped = Some(Box::new(untyped));
    }
    typed
}
