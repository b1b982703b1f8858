//! The section `Globals`: properties that all resources of a type inherit.

use serde_json::Value;

use crate::error::{Fault, Result, refuse};
use crate::expansion::Expansion;
use crate::json::Json;
use crate::resource::{Resource, unknown};
use crate::{python, tables};

/// Refuses sections and properties that can't be global.
pub(crate) fn check(globals: &Value) -> Result {
    let invalid = |text: &str| Err(Fault::Placed(format!("'Globals' section is invalid. {text}")));
    let choice = "Must be one of the following values -";
    if !globals.is_object() && !globals.is_null() {
        return invalid("It must be a non-empty dictionary");
    }
    for (kind, section) in globals.members() {
        let Some((_, names)) = tables::global_properties().find(|row| row.0 == kind) else {
            let kinds = python::list(tables::global_properties().map(|row| row.0));
            return invalid(&format!("'{kind}' is not supported. {choice} {kinds}"));
        };
        if !section.is_object() {
            return invalid(&format!("Value of {kind} must be a dictionary"));
        }
        if let Some(name) = unknown(section, names) {
            let names = python::list(names.split(' '));
            let text =
                format!("'{name}' is not a supported property of '{kind}'. {choice} {names}");
            return invalid(&text);
        }
    }
    Ok(())
}

/// Gives a resource what it inherits, but for what its `IgnoreGlobals` names.
pub(crate) fn apply(globals: &Value, resource: &mut Resource, out: &Expansion) -> Result {
    let section = &globals[&resource.kind];
    let ignored = &resource.attributes["IgnoreGlobals"];
    if ignored == "*" {
        return Ok(());
    }
    if let Some(name) = ignored.items().iter().find(|name| section.get(name.text()).is_none()) {
        refuse!(
            "IgnoreGlobals must be \"*\" or a list of global properties; {name} is not a global \
             property."
        );
    }
    out.spend(section.size())?;
    for (name, global) in section.members() {
        if ignored.items().iter().any(|it| it == name) {
            continue;
        }
        let merged = match resource.properties.get_mut(name) {
            // A function has one architecture.
            Some(_) if name == "Architectures" => continue,
            Some(own) => merge(global.clone(), own.take()),
            None => global.clone(),
        };
        *resource.properties.at(name) = merged;
    }
    Ok(())
}

/// Maps are merged, lists are joined, and of anything else the resource's own value wins.
fn merge(global: Value, own: Value) -> Value {
    match (global, own) {
        (global, own) if global.is_function() || own.is_function() => own,
        (Value::Array(global), Value::Array(own)) => global.into_iter().chain(own).collect(),
        (mut merged @ Value::Object(_), Value::Object(own)) => {
            for (key, value) in own {
                let member = merged.at(&key);
                *member = merge(member.take(), value);
            }
            merged
        }
        (_, own) => own,
    }
}
