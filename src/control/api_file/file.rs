//! Reads a file, and merges an environment into its top-level settings.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::{Value, json};
use serde_path_to_error::Segment;

use crate::forms::{AnyForm, Several};
use crate::schema::{NEVER_OFF, SHARED, WITH_ENTRIES};
use crate::settings::{Portal, Settings, Unlisted};
use crate::values::{flag, suggestion};
use crate::yaml::{self, FileError, Lines, Path};
use turnpike_model::json::{children, members, take};
use turnpike_model::service::{MAX_ROUTES, ServiceAddress};

const ENVIRONMENTS: &str = "environments";
/// The start of the error for a document that is known to be no API file.
const OTHER_KIND: &str = "expected a name and a backend, but this is ";
/// Maximum number of plans.
pub(crate) const MAX_PLANS: usize = 50;
/// Maximum number of entries of each long setting.
const LIMITS: [(&str, usize); 6] = [
    ("allow", 10_000),
    ("deny", 10_000),
    (ENVIRONMENTS, 100),
    ("plans", MAX_PLANS),
    ("routes", MAX_ROUTES),
    ("tests", 2500),
];

/// A file whose keys and values are valid.
pub struct ApiFile {
    root: Value,
    lines: Lines,
    /// Empty if the file has what services share.
    name: String,
}

/// The settings of one environment, or those at the top level.
pub struct Environment {
    /// The file's `name`.
    pub base_name: String,
    /// The environment's name.
    pub label: Option<String>,
    pub(crate) settings: Settings,
    /// The names of the shared plans, which `settings` lacks.
    pub shared_plans: Vec<String>,
    /// The keys of `routes` as they are written.
    pub(crate) route_keys: Vec<String>,
    /// Whether the top level or the environment has plans, even if the environment turns them off.
    pub(crate) has_plans: bool,
    /// The settings and entries that the top level or the environment turns `off`.
    pub(crate) switched_off: Vec<Path>,
    lines: Lines,
}

impl ApiFile {
    /// Reads YAML or JSON.
    pub fn parse(bytes: &[u8]) -> Result<Self, FileError> {
        let (mut root, lines) = yaml::read(bytes)?;
        if root.is_null() {
            return Err(FileError("the file is empty; it needs a name and a backend".to_owned()));
        }
        if let Some(kind) = other_kind(&root) {
            return Err(FileError(format!("{OTHER_KIND}{kind}")));
        }
        check_counts(&root, &lines)?;
        fill_blanks(&mut root, &mut Vec::new(), &lines)?;
        // Each environment is checked as it is written, so that an error has the right line.
        let mut written = without_switched_off(root.clone());
        let environments = written.get_mut(ENVIRONMENTS).and_then(Value::as_object_mut);
        for (_, environment) in environments.into_iter().flatten() {
            *environment = without_switched_off(environment.take());
            take_shared(environment);
        }
        take_shared(&mut written);
        let settings = deserialize(written).map_err(|(path, why)| lines.error(&path, why))?;
        for (label, environment) in members(&root[ENVIRONMENTS]) {
            check_environment(environment, &root, &lines, label)?;
        }
        let has_only =
            |it: &Value, keys: &[&str]| members(it).all(|(key, _)| keys.contains(&key.as_str()));
        let is_shared = has_only(&root, &["plans", "portal", ENVIRONMENTS])
            && members(&root[ENVIRONMENTS]).all(|(_, it)| has_only(it, &["plans", "portal"]));
        let name = settings.name.map(|it| it.0).or(is_shared.then(String::new)).ok_or_else(|| {
            FileError("add a name, such as `name: shop`; a file without one has only shared plans and their portal".into())
        })?;
        Ok(Self { root, lines, name })
    }

    /// The file's `name`, unless it has what services share.
    pub fn name(&self) -> Option<&str> {
        Some(self.name.as_str()).filter(|it| !it.is_empty())
    }

    /// The settings that an apply of an environment takes, unless the file has only other environments.
    /// A file without environments is the same in all.
    pub fn choose(&self, label: Option<&str>) -> Result<Option<Environment>, FileError> {
        let own = label.filter(|label| self.environments().any(|it| it == *label));
        let is_for_all = self.name.is_empty() || self.environments().next().is_none();
        let is_chosen = is_for_all || own.is_some() || label.is_none() && self.has_backend();
        is_chosen.then(|| self.select(own)).transpose()
    }

    /// The names of the file's environments.
    pub fn environments(&self) -> impl Iterator<Item = &str> {
        members(&self.root[ENVIRONMENTS]).map(|(name, _)| name.as_str())
    }

    /// Whether the top-level settings describe an API without an environment.
    pub fn has_backend(&self) -> bool {
        self.root.get("backend").is_some()
            || members(&self.root[ENVIRONMENTS]).all(|it| it.1.get("backend").is_none())
    }

    /// The settings of an environment, or else those at the top level.
    pub fn select(&self, label: Option<&str>) -> Result<Environment, FileError> {
        let mut merged = without_switched_off(self.root.clone());
        let mut environments = take(&mut merged, ENVIRONMENTS);
        // An empty `plans` requires keys too, because Helm drops the entries without a value.
        let inherits_plans = merged.get("plans").is_some();
        let mut switched_off = paths_of_off(&self.root);
        if let Some(label) = label {
            let own = take(&mut environments, label);
            if own.is_null() {
                let advice = suggestion(label, self.environments());
                return Err(FileError(format!("there is no environment {label}; {advice}")));
            }
            switched_off.extend(paths_of_off(&own));
            for (key, value) in members(&own) {
                let depth = match key.as_str() {
                    "plans" | "routes" | "headers" => 2,
                    "limits" => 1,
                    _ => 0,
                };
                merge(&mut merged[key], value, depth);
            }
        }
        let mut merged = without_switched_off(merged);
        let (has_plans, shared_plans) =
            (inherits_plans || merged.get("plans").is_some(), take_shared(&mut merged));
        let route_keys = members(&merged["routes"]).map(|(key, _)| key.clone()).collect();
        let mut settings =
            deserialize(merged).map_err(|(path, why)| self.lines.error(&path, why))?;
        settings.plans.retain(|name, _| !shared_plans.contains(&name.0));
        let (base_name, label, lines) =
            (self.name.clone(), label.map(str::to_owned), self.lines.clone());
        Ok(Environment {
            base_name,
            label,
            settings,
            shared_plans,
            route_keys,
            has_plans,
            switched_off,
            lines,
        })
    }
}

impl Environment {
    /// The name of the service.
    pub fn name(&self) -> String {
        let suffix = self.label.as_ref().map(|label| format!("-{label}"));
        self.base_name.clone() + &suffix.unwrap_or_default()
    }

    /// Whether the file turns off a setting, or one that contains it.
    pub fn is_off(&self, keys: &[&str]) -> bool {
        self.switched_off
            .iter()
            .any(|path| keys.get(..path.len()).is_some_and(|start| path[..] == *start))
    }

    /// The name of the stage.
    pub fn stage(&self) -> &str {
        self.settings.stage.as_ref().map_or("live", |it| &it.0)
    }

    /// The addresses at domain names.
    pub fn addresses(&self) -> impl Iterator<Item = &ServiceAddress> {
        Several::of(&self.settings.domain).iter().flat_map(|it| &it.name.items).map(|it| &it.0)
    }

    /// Whether the file itself has a plan with this name.
    pub fn names_plan(&self, name: &str) -> bool {
        self.settings.plans.keys().any(|it| it.0 == name)
    }

    /// The portal that shows the API.
    pub fn portal(&self) -> Option<&Portal> {
        self.settings.portal.as_deref()
    }

    /// Whether requests without a route reach the backend.
    pub(crate) fn forwards_unlisted(&self) -> bool {
        let by_default = self.settings.openapi.is_none() && self.settings.backend.is_some();
        self.settings.unlisted.map_or(by_default, |it| it == Unlisted::Forward)
    }

    /// An error about a setting, with the line on which the environment or the top level has it.
    pub fn error(&self, keys: &[&str], problem: impl fmt::Display) -> FileError {
        let path: Path = keys.iter().map(|key| (*key).to_owned()).collect();
        let Some(label) = &self.label else { return self.lines.error(&path, problem) };
        let own = [&[ENVIRONMENTS.to_owned(), label.clone()], &path[..]].concat();
        let is_inherited = !self.lines.has(&own) && self.lines.has(&path);
        self.lines.error(if is_inherited { &path } else { &own }, problem)
    }
}

impl FileError {
    /// Whether the file is a document of another kind, which may be in a folder of API files.
    pub fn is_of_other_kind(&self) -> bool {
        self.0.starts_with(OTHER_KIND)
    }
}

/// Tests the limits of a file's lists and mappings, before any work on their entries.
fn check_counts(root: &Value, lines: &Lines) -> Result<(), FileError> {
    let environments =
        members(&root[ENVIRONMENTS]).map(|(label, it)| (vec![ENVIRONMENTS, label], it));
    for (start, settings) in [(Vec::new(), root)].into_iter().chain(environments) {
        for (name, limit) in LIMITS {
            let count = children(&settings[name]).count();
            if count > limit {
                let path: Path = start.iter().chain([&name]).map(|it| (*it).to_owned()).collect();
                return Err(lines
                    .error(&path, format!("there are {count} entries, but the limit is {limit}")));
            }
        }
    }
    Ok(())
}

/// What a file is, if it is one of those that people may mistake for an API file.
fn other_kind(root: &Value) -> Option<&'static str> {
    if root.get("paths").is_some() && root.get("info").is_some() {
        Some("an OpenAPI document; name it in the key openapi, or use `turnpike import`")
    } else if root.get("$schema").is_some() && root.get("properties").is_some() {
        Some("a JSON Schema")
    } else {
        root.get("Resources").map(|_| "a template; use `aws cloudformation deploy`")
    }
}

/// Gives an entry without a value its defaults. Any other key without a value is an error, because
/// an `allow` whose items are all commented out must not let everyone in.
fn fill_blanks(value: &mut Value, path: &mut Path, lines: &Lines) -> Result<(), FileError> {
    let keys: Vec<_> = path.iter().map(String::as_str).collect();
    if let [.., "headers", "request" | "response"] = keys[..] {
        let mut seen = BTreeSet::new();
        if let Some((name, _)) = members(value).find(|it| !seen.insert(it.0.to_ascii_lowercase())) {
            path.push(name.clone());
            return Err(lines.error(path, "the header is already listed in another case"));
        }
    }
    let children: Vec<(String, &mut Value)> = match value {
        Value::Object(all) => all.iter_mut().map(|(key, it)| (key.clone(), it)).collect(),
        Value::Array(all) => {
            all.iter_mut().enumerate().map(|(at, it)| (at.to_string(), it)).collect()
        }
        Value::Null => {
            let problem = match keys[..] {
                [.., "headers", "request" | "response", _] if lines.spells_null(path) => {
                    return Ok(());
                }
                [.., "plans" | "routes" | "offers" | ENVIRONMENTS, _] => {
                    *value = json!({});
                    return Ok(());
                }
                [.., key] if key.contains(':') => "add a space after the colon",
                [.., key]
                    if key.starts_with(char::is_numeric)
                        && !key.bytes().all(|it| it.is_ascii_digit()) =>
                {
                    "write numbers without commas"
                }
                [.., "headers", "request" | "response", _] => {
                    "the value is missing; add one, or write null to remove the header"
                }
                _ => "the value is missing; add one, or remove the key",
            };
            return Err(lines.error(path, problem));
        }
        _ => return Ok(()),
    };
    for (key, child) in children {
        path.push(key);
        fill_blanks(child, path, lines)?;
        path.pop();
    }
    Ok(())
}

fn is_off(value: &Value) -> bool {
    value.as_str().is_some_and(|text| flag(text) == Ok(false))
}

/// The keys that lead to each `off` in a mapping. The parser has limited the depth.
fn paths_of_off(settings: &Value) -> Vec<Path> {
    let paths = members(settings).flat_map(|(key, value)| {
        let below = if is_off(value) { vec![Path::new()] } else { paths_of_off(value) };
        below.into_iter().map(|rest| [vec![key.clone()], rest].concat())
    });
    paths.collect()
}

/// Removes the settings and entries that are `off`. An unknown key stays, so that it is reported.
fn without_switched_off(mut settings: Value) -> Value {
    let is_known =
        |probe: Value| deserialize(probe).err().is_none_or(|it| !it.1.starts_with("unknown key"));
    let Some(all) = settings.as_object_mut() else { return settings };
    all.retain(|key, it| {
        !is_off(it) || NEVER_OFF.contains(&key.as_str()) || !is_known(json!({key: it}))
    });
    for name in WITH_ENTRIES {
        if let Some(Value::Object(entries)) = all.get_mut(name) {
            entries.retain(|key, it| !is_off(it) || !is_known(json!({name: {key: it}})));
            for entry in entries.values_mut().filter_map(Value::as_object_mut) {
                entry.retain(|key, it| !(is_off(it) && ["quota", "rate"].contains(&key.as_str())));
            }
        }
    }
    settings
}

/// Returns the names of the shared plans, and gives each an empty entry, so that its name is checked.
fn take_shared(settings: &mut Value) -> Vec<String> {
    let Some(plans) = settings.get_mut("plans") else { return Vec::new() };
    let names: Option<Vec<String>> = match &*plans {
        Value::String(name) => Some(vec![name.clone()]),
        Value::Array(names) => names.iter().map(|it| it.as_str().map(str::to_owned)).collect(),
        all => Some(members(all).filter(|it| it.1 == SHARED).map(|it| it.0.clone()).collect()),
    };
    if names.is_some() && !plans.is_object() {
        *plans = json!({});
    }
    names.iter().flatten().for_each(|name| plans[name] = json!({}));
    names.unwrap_or_default()
}

fn check_environment(
    own: &Value,
    root: &Value,
    lines: &Lines,
    label: &str,
) -> Result<(), FileError> {
    let error = |keys: &[&str], problem: String| {
        let path: Path =
            [ENVIRONMENTS, label].iter().chain(keys).map(|it| (*it).to_owned()).collect();
        Err(lines.error(&path, problem))
    };
    if let Some(key) = ["name", ENVIRONMENTS].into_iter().find(|key| own.get(key).is_some()) {
        return error(&[key], "this key belongs at the top level".to_owned());
    }
    for name in ["plans", "routes"] {
        let mut removed = members(&own[name]).filter(|(_, it)| is_off(it)).map(|(key, _)| key);
        if let Some(key) = removed.find(|key| root[name].get(key).is_none()) {
            let advice = suggestion(key, members(&root[name]).map(|(known, _)| known.as_str()));
            return error(&[name, key], format!("there is no such entry to turn off; {advice}"));
        }
    }
    Ok(())
}

/// Merges the first `depth` levels of mappings, and replaces what is below them.
fn merge(base: &mut Value, own: &Value, depth: usize) {
    if depth == 0 || !base.is_object() || !own.is_object() {
        return base.clone_from(own);
    }
    for (key, value) in members(own) {
        // A route's headers and limits are merged like those of the API.
        let below = match key.as_str() {
            "headers" if value.is_object() => 2,
            "limits" if value.is_object() => 1,
            _ => depth - 1,
        };
        merge(&mut base[key], value, below);
    }
}

fn deserialize(settings: Value) -> Result<Settings, (Path, String)> {
    let read = serde_path_to_error::deserialize::<_, AnyForm<Settings>>(settings);
    read.map(|it| it.0).map_err(|error| {
        let keys = error.path().iter().filter_map(|segment| match segment {
            Segment::Seq { index } => Some(index.to_string()),
            Segment::Map { key } => Some(key.clone()),
            Segment::Enum { .. } | Segment::Unknown => None,
        });
        (keys.collect(), reword(&error.inner().to_string()))
    })
}

/// Puts one of serde's messages into the file's terms.
fn reword(message: &str) -> String {
    let mut quoted = message.split('`').skip(1).step_by(2);
    let first = quoted.next().unwrap_or_default();
    if message.starts_with("unknown field") {
        let is_top_level = message.contains("`environments`");
        let advice = match first {
            "rate" | "burst" | "body" | "timeout" | "per-address" if is_top_level => {
                "put it below the key limits".to_owned()
            }
            "body" | "timeout" | "per-address" if message.contains("`rewrite`") => {
                "put it below the key limits".to_owned()
            }
            "redirect" | "respond" | "rewrite" if is_top_level => {
                "put it into an entry of routes, such as /{rest+}".to_owned()
            }
            "verify" if message.contains("`ca`") => "put it beside the key tls".to_owned(),
            "quota" if is_top_level => "put it into a plan, below the key plans".to_owned(),
            "env" | "envs" if is_top_level => "did you mean environments?".to_owned(),
            _ => suggestion(first, quoted),
        };
        format!("unknown key {first:.100}; {advice}")
    } else if message.starts_with("unknown variant") {
        format!("unknown value {first:.100}; {}", suggestion(first, quoted))
    } else if message.starts_with("missing field") {
        format!("the key {first} is missing")
    } else if message.ends_with("expected a map") {
        "expected a mapping of names to their values".to_owned()
    } else if let Some((_, expected)) = message.rsplit_once(", expected ") {
        format!("expected {expected}")
    } else {
        message.to_owned()
    }
}
