//! Members of JSON documents as the values of condition keys.

use std::collections::BTreeMap;

use serde_json::Value;

use turnpike_control::wire::{Op, Operation};

/// The texts at a path of members, `/endpointConfiguration/types`. Of a list, each item counts.
pub(crate) fn texts(document: &Value, path: &str) -> Vec<String> {
    match (document, path.trim_start_matches('/')) {
        (Value::Array(items), _) => items.iter().flat_map(|item| texts(item, path)).collect(),
        (Value::Object(members), rest) if !rest.is_empty() => {
            let (name, rest) = rest.split_once('/').unwrap_or((rest, ""));
            members.get(name).map(|member| texts(member, rest)).unwrap_or_default()
        }
        (Value::String(text), "") => vec![text.clone()],
        (Value::Bool(_) | Value::Number(_), "") => vec![document.to_string()],
        _ => Vec::new(),
    }
}

/// The texts that a patch sets at a path of members or below it, without those that it replaces later.
pub(super) fn patched(patch: &[Operation], path: &str) -> Vec<String> {
    let path: Vec<&str> = path.split('/').skip(1).collect();
    let mut last = BTreeMap::new();
    for (at, it) in patch.iter().enumerate().filter(|(_, it)| it.parts().starts_with(&path)) {
        // Each addition to a list counts.
        last.insert((&it.parts, (it.op == Op::Add).then_some(at)), it);
    }
    last.into_values().filter(|it| it.op != Op::Remove).filter_map(|it| it.value.clone()).collect()
}

/// The value of a map's entry, whose name is looked for in any case, as names of condition keys are.
pub(crate) fn entries(map: &Value, name: &str) -> Vec<String> {
    let members = map.as_object().into_iter().flatten();
    let named = members.filter(|(known, _)| known.eq_ignore_ascii_case(name));
    named.flat_map(|(_, value)| texts(value, "")).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn members_are_found_by_their_path() {
        let document = json!({
            "name": "pets",
            "disabled": true,
            "endpoint": {"types": ["EDGE", "REGIONAL"]},
            "configurations": [{"type": "a"}, {"type": "b"}, {}],
        });
        for (path, expected) in [
            ("/name", vec!["pets"]),
            ("/disabled", vec!["true"]),
            ("/endpoint/types", vec!["EDGE", "REGIONAL"]),
            ("/configurations/type", vec!["a", "b"]),
            ("/endpoint", vec![]),
            ("/name/more", vec![]),
            ("/nothing", vec![]),
        ] {
            assert_eq!(texts(&document, path), expected, "{path}");
        }
    }

    #[test]
    fn a_patch_has_the_values_that_it_sets() {
        let patch = json!({"patchOperations": [
            {"op": "replace", "path": "/name", "value": "decoy"},
            {"op": "replace", "path": "name", "value": "pets"},
            {"op": "replace", "path": "/endpoint/types/EDGE", "value": "REGIONAL"},
            {"op": "remove", "path": "/uri", "value": "x"},
            {"op": "add", "path": "/nameless", "value": "y"},
        ]});
        let body =
            turnpike_control::wire::Input::read(patch.to_string().as_bytes()).expect("a body");
        let patch = turnpike_control::wire::operations(&body, "").expect("a patch");
        for (path, expected) in [
            ("/name", vec!["pets"]),
            ("/endpoint/types", vec!["REGIONAL"]),
            ("/uri", vec![]),
            ("/other", vec![]),
        ] {
            assert_eq!(patched(&patch, path), expected, "{path}");
        }
    }
}
