//! Tests that `settings` in the Helm chart's schema describes exactly the flags of `turnpike serve`.

use std::any::TypeId;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{Arg, ArgAction, Command};
use serde_json::{Map, Value, json};

/// The largest integer that Helm, which reads numbers as floats, renders exactly.
const MAX_EXACT: u64 = (1 << 53) - 1;

#[test]
fn the_chart_accepts_exactly_the_flags_of_serve() {
    let committed = read("values.schema.json");
    let mut schema = committed.clone();
    schema["properties"]["settings"]["properties"] = settings().into();
    if std::env::var_os("TURNPIKE_WRITE_EXPECTED").is_some() {
        fs::write(path("values.schema.json"), format!("{schema:#}\n")).expect("a writable file");
        return;
    }
    assert!(
        schema == committed,
        "helm/values.schema.json is out of date: `TURNPIKE_WRITE_EXPECTED=1 tests/cargo test \
         -p turnpike-cli` regenerates it"
    );
}

fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../helm").join(name)
}

fn read(name: &str) -> Value {
    serde_json::from_slice(&fs::read(path(name)).expect("a readable file")).expect("valid JSON")
}

/// The schema of each flag, by its name.
fn settings() -> Map<String, Value> {
    let (mut flags, mut settings) = (super::settings::flags().disable_help_flag(true), Map::new());
    flags.build();
    let reserved = read("reserved-settings.json");
    for flag in flags.get_arguments() {
        let name = flag.get_long().expect("a flag");
        let schema = match reserved[name].as_str() {
            // The templates reject these, because an error from the schema cannot give advice.
            Some(advice) => json!({"description": format!("Reserved by the chart: {advice}.")}),
            None => schema(name, flag),
        };
        settings.insert(name.to_owned(), schema);
    }
    for name in reserved.as_object().expect("an object").keys() {
        assert!(settings.contains_key(name), "the chart reserves {name}, which is not a flag");
    }
    settings
}

fn schema(name: &str, flag: &Arg) -> Value {
    let variable = format!("TURNPIKE_{}", name.to_uppercase().replace('-', "_"));
    assert_eq!(flag.get_env(), Some(variable.as_ref()), "the chart sets --{name} by this variable");
    let kind = flag.get_value_parser().type_id();
    let integers =
        [TypeId::of::<u16>(), TypeId::of::<u32>(), TypeId::of::<u64>(), TypeId::of::<usize>()];
    let choices: Vec<_> =
        flag.get_possible_values().iter().map(|value| value.get_name().to_owned()).collect();
    let mut schema = if kind == TypeId::of::<bool>() {
        json!({"type": "boolean"})
    } else if matches!(flag.get_action(), ArgAction::Append) {
        list(name, flag)
    } else if integers.iter().any(|integer| kind == *integer) {
        let (minimum, maximum) = range(flag);
        json!({"type": "integer", "minimum": minimum, "maximum": maximum})
    } else if !choices.is_empty() {
        json!({"type": "string", "enum": choices})
    } else {
        string(name)
    };
    let help = flag.get_long_help().or_else(|| flag.get_help()).expect("a description").to_string();
    schema["description"] = help.split_whitespace().collect::<Vec<_>>().join(" ").into();
    schema
}

/// The schema of a string, with the rules that clap does not expose.
fn string(name: &str) -> Value {
    match name {
        "account" => json!({"type": "string", "pattern": "^[0-9]{12}$"}),
        "functions-credentials" => json!({"type": "string", "enum": ["none", "node", "role"]}),
        _ => json!({"type": "string"}),
    }
}

/// The schema of a flag that can be repeated: a list, or a string with commas.
fn list(name: &str, flag: &Arg) -> Value {
    assert_eq!(flag.get_value_delimiter(), Some(','), "the chart joins --{name} with commas");
    let item = json!({"type": "string", "minLength": 1});
    let mut schema = json!({"type": ["array", "string"], "items": item, "minLength": 1});
    // An empty list would select the default, which may be the opposite of "none".
    if !flag.get_default_values().is_empty() {
        schema["minItems"] = 1.into();
    }
    schema
}

/// The smallest and largest integer that a flag accepts. Clap does not expose them, so they are
/// found by bisection.
fn range(flag: &Arg) -> (u64, u64) {
    let value = Arg::new("value").value_parser(flag.get_value_parser().clone());
    let command = Command::new("probe").no_binary_name(true).arg(value);
    let accepts = |number: u64| command.clone().try_get_matches_from([number.to_string()]).is_ok();
    let inside = (0..53).map(|bits| 1 << bits).find(|number| accepts(*number));
    let inside = inside.expect("a range that contains a power of two");
    let edge = |mut outside: u64| {
        let mut inside: u64 = if accepts(outside) { outside } else { inside };
        while inside.abs_diff(outside) > 1 {
            let middle = inside.midpoint(outside);
            *(if accepts(middle) { &mut inside } else { &mut outside }) = middle;
        }
        inside
    };
    (edge(0), edge(MAX_EXACT))
}
