//! Finds the policy statements whose effect depends on how a path is read.

use serde_json::Value;

use turnpike_identity::policy::Wildcards;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::json::{items, text};
use turnpike_model::rest::Verb;

/// The position of the path in `API/STAGE/VERB/PATH`.
const PATH: usize = 3;

/// How a statement's resource names paths.
#[derive(Clone, Copy)]
pub(crate) enum PathUse {
    /// It takes access to a path away.
    Denial,
    /// It grants `pets/*`, and its statement does not grant `pets`.
    Folder,
    /// It grants a path with text after a wildcard, such as `*.pdf`, or with `;` or `//`.
    Pattern,
    /// Its only text may be a path or another stage, as in `*/admin/*`.
    Uncertain,
}

/// The uses of a stage's paths in a policy, each with its statement's number.
pub(crate) fn path_uses(policy: &Value, api: &ApiId, stage: &StageName) -> Vec<(PathUse, usize)> {
    let mut found = Vec::new();
    for (statement, number) in items(&policy["Statement"]).iter().zip(1..) {
        let (actions, is_listed) = listed(statement, "Action");
        if actions.iter().any(|it| matches(text(it), "execute-api:Invoke")) != is_listed {
            continue;
        }
        let (resources, is_listed) = listed(statement, "Resource");
        let grants = (statement["Effect"] == "Allow") == is_listed;
        let places: Vec<_> = resources.iter().filter_map(|it| place(text(it), api)).collect();
        for place in &places {
            let uses = uses_of(place, &places, grants, stage.as_str());
            found.extend(uses.into_iter().map(|it| (it, number)));
        }
    }
    found
}

/// The values of an element and `true`, or those of its negation and `false`.
fn listed<'a>(statement: &'a Value, name: &str) -> (&'a [Value], bool) {
    match statement.get(name) {
        Some(values) => (items(values), true),
        None => (items(&statement[format!("Not{name}")]), false),
    }
}

fn matches(pattern: &str, text: &str) -> bool {
    Wildcards::new(pattern).matches(text)
}

/// The last part of a resource's ARN, if it may name the API.
fn place(resource: &str, api: &ApiId) -> Option<String> {
    if let Some(rest) = resource.strip_prefix("execute-api:/") {
        return Some(format!("{api}/{rest}"));
    }
    let parts: Vec<_> = resource.splitn(6, ':').collect();
    let [_, _, service, _, _, place] = parts[..] else { return None };
    let id_start = place.split(['/', '*', '?', '$']).next()?;
    (matches(service, "execute-api") && api.as_str().starts_with(id_start))
        .then(|| place.to_owned())
}

fn uses_of(place: &str, listed: &[String], grants: bool, stage: &str) -> Vec<PathUse> {
    let parts: Vec<_> = place.split('/').collect();
    let may_be_stage = parts.get(1).is_some_and(|it| !it.starts_with('*'))
        && (parts.len() > 2 || place.ends_with('*'));
    let is_folder =
        place.strip_suffix("/*").is_some_and(|parent| !listed.iter().any(|it| matches(it, parent)));
    let is_path = |at: &usize| may_be_path(&parts, *at) && !(*at == 1 && may_be_stage);
    let Some(start) = (0..parts.len()).find(is_path) else {
        let is_uncertain = may_be_stage && may_be_path(&parts, 1) && !matches(parts[1], stage);
        let applies = is_uncertain && (!grants || is_folder && parts.len() == PATH);
        return Vec::from_iter(applies.then_some(PathUse::Uncertain));
    };
    if !grants {
        return vec![PathUse::Denial];
    }
    let path = parts[start.min(PATH)..].join("/");
    let is_pattern = path.trim_end_matches('*').contains(['*', ';']) || path.contains("//");
    let uses = [is_folder.then_some(PathUse::Folder), is_pattern.then_some(PathUse::Pattern)];
    uses.into_iter().flatten().collect()
}

/// Whether a part has text that may match a path. A wildcard spans slashes, so a path may start early.
fn may_be_path(parts: &[&str], at: usize) -> bool {
    let text = if at >= PATH || parts[..at].iter().any(|it| it.contains('*')) {
        parts[at]
    } else {
        parts[at].split_once('*').unwrap_or_default().1
    };
    let text = text.trim_matches('*');
    !text.is_empty() && (at >= PATH || Verb::parse(text).is_none())
}
