//! Fuzz target: no template makes its readers panic, and what was read can be read again as JSON.

use serde_json::Map;
use turnpike_fuzz::{Dice, Target};

use super::{Scope, extensions, members, parameters, parse, references, structure};

const WORDS: &[&str] =
    &["!Ref ", "!Sub ", "${", "}", "&a ", "*a", "<<: ", "[", "]", "\n  ", "ä", "{{resolve:", "."];
const NAMES: &[&str] = &[
    "Ref",
    "Condition",
    "Fn::Cidr",
    "Fn::Equals",
    "Fn::FindInMap",
    "Fn::ForEach::a",
    "Fn::GetAtt",
    "Fn::If",
    "Fn::Join",
    "Fn::Not",
    "Fn::Select",
    "Fn::Split",
    "Fn::Sub",
];

fn check(bytes: &[u8]) {
    let Ok(template) = parse(&String::from_utf8_lossy(bytes)) else { return };
    assert!(!template.is_object() || parse(&template.to_string()).is_ok());
    let _ = (structure::check(&template), references::dependencies(&template));
    let bound = parameters::bind(&template, &Default::default(), &[]).unwrap_or_default();
    let values = Map::from_iter(bound.iter().map(|it| (it.name.clone(), it.reference())));
    let scope = Scope::new(&template, values.clone(), &[]);
    let _ = scope.check_rules();
    let expanded = extensions::transform(&template, values).unwrap_or_default();
    for (_, resource) in members(&expanded["Resources"]) {
        let _ = scope.properties(resource);
    }
}

#[test]
fn stack_templates() {
    let grammar = |dice: &mut Dice| {
        let (condition, properties) = (dice.json(3, NAMES), dice.json(4, NAMES));
        format!("Conditions: {{a: {condition}}}\nResources: {{A: {{Type: T, Properties: {properties}}}}}").into_bytes()
    };
    Target { name: "stack-templates", cases: 1000, words: WORDS, grammar, check }.run();
}
