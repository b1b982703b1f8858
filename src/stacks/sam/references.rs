//! Rewrites what `Ref`, `Fn::GetAtt` and `Fn::Sub` name.

use std::collections::HashMap;
use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde_json::{Value, json};

use crate::json::{Json, children};

/// Puts values in the place of the names that `find` knows.
pub(crate) fn fill<'a>(value: &mut Value, find: &impl Fn(&str) -> Option<&'a Value>) {
    if value.is_function() {
        if let Some(found) = value["Ref"].as_str().and_then(find) {
            *value = found.clone();
            return;
        }
        substitute(value, |name| find(name)?.as_str().map(str::to_owned));
    }
    children(value).for_each(|child| fill(child, find));
}

/// Replaces names such as `Api.Stage` by the logical IDs of the generated resources.
pub(crate) fn rename(value: &mut Value, ids: &HashMap<String, String>) {
    let find = |name: &str| {
        let end = name.match_indices('.').nth(1).map_or(name.len(), |(at, _)| at);
        let renamed = |end| ids.get(&name[..end]).map(|id| format!("{id}{}", &name[end..]));
        renamed(end).or_else(|| renamed(name.find('.')?))
    };
    if value.is_function() {
        value.put("Ref", ids.get(value["Ref"].text()).cloned());
        let parts: Option<Vec<_>> = value["Fn::GetAtt"].items().iter().map(Value::as_str).collect();
        let renamed = parts.and_then(|parts| find(&parts.join(".")));
        if let Some((id, name)) = renamed.as_ref().and_then(|name| name.split_once('.')) {
            value.put("Fn::GetAtt", json!([id, name]));
        }
        substitute(value, |name| find(name).map(|name| format!("${{{name}}}")));
    }
    if let Some(needed) = value.get_mut("DependsOn") {
        let rename = |it: &mut Value| ids.get(it.text()).map(|id| *it = id.as_str().into());
        rename(needed);
        children(needed).filter_map(rename).for_each(drop);
    }
    children(value).for_each(|child| rename(child, ids));
}

fn substitute(function: &mut Value, find: impl Fn(&str) -> Option<String>) {
    static VARIABLE: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\$\{([A-Za-z0-9.:]+)\}").expect("the pattern is valid"));
    let text = match function.get_mut("Fn::Sub") {
        Some(Value::Array(arguments)) => arguments.first_mut(),
        text => text,
    };
    if let Some(Value::String(text)) = text {
        let replace = |found: &Captures<'_>| find(&found[1]).unwrap_or_else(|| found[0].to_owned());
        *text = VARIABLE.replace_all(text, replace).into_owned();
    }
}
