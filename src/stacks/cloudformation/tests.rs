//! Runs the cases of the template language, which `tests/stacks/language/README.md` describes.

use std::collections::HashMap;
use std::path::Path;

use serde_json::{Map, Value, json};

use crate::definition::{self, Definition};
use crate::plan;
use crate::stack::Stack;
use crate::template::references::in_order;
use crate::template::{
    Lookup, MASK, Target, extensions, members, parameters, parse, structure, text,
};
use turnpike_control::wire::Error;

/// Takes a template through the steps of a deployment. Returns the results by section name.
fn evaluate(source: &str, given: &Value) -> Result<Value, Error> {
    let arn = "arn:aws:cloudformation:us-west-2:123456789012:stack/teststack/51af3dc0".to_owned();
    let stack = Stack { arn, name: "teststack".to_owned(), ..Stack::default() };
    let mut template = parse(source)?;
    if let Some(sections) = template.as_object_mut() {
        sections.entry("Resources").or_insert_with(|| json!({"Bucket": {"Type": "T"}}));
    }
    structure::check_outline(&template)?;
    let given = members(given).map(|(name, value)| (name.clone(), Some(text(value).to_owned())));
    let parameters = parameters::bind(&template, &given.collect(), &[])?;
    let found = vec![
        (Lookup::Export("teststack-Subnets".to_owned()), "subnet-1,subnet-2".to_owned()),
        (Lookup::Reference("ssm:name:2".to_owned()), "plain".to_owned()),
        (Lookup::Reference("ssm-secure:password".to_owned()), "secure".to_owned()),
    ];
    let mut definition = Definition { template, parameters, found, ..Definition::default() };
    if structure::transforms(&definition.template) == [extensions::NAME] {
        definition.template =
            extensions::transform(&definition.template, definition.values(&stack))?;
    }
    let expression = definition.template.as_object_mut().and_then(|all| all.shift_remove("Value"));
    structure::check(&definition.template)?;
    let scope = definition.scope(&stack);
    scope.check_rules()?;
    let (graph, mut resources) = (plan::graph(&scope)?, Map::new());
    for name in in_order(&graph) {
        let declared = &scope.template["Resources"][name]["Properties"];
        resources.insert(name.to_owned(), scope.properties(declared)?.0);
        let attribute = |it: &str| (it.to_owned(), json!(format!("{it} of {name}")));
        let attributes = ["Arn", "Endpoint.Port", "Secret"].into_iter().map(attribute).collect();
        let secrets = ["Secret".to_owned()].into();
        scope.add(name, Target { id: format!("ID of {name}"), attributes, secrets });
    }
    let (value, secrets) = scope.properties(&expression.unwrap_or_default())?;
    let outputs = definition::outputs(&scope)?.into_iter();
    Ok(json!({
        "masked": secrets.replace(&value, MASK),
        "value": value,
        "order": in_order(&graph),
        "resources": resources,
        "outputs": outputs.map(|it| (it.output_key, it.output_value)).collect::<Value>(),
    }))
}

/// Runs a case and describes the mismatch, if there is one.
fn fault(case: &str) -> Option<String> {
    let mut parts = case.split("\n---- ").map(|part| part.split_once('\n').expect("a heading"));
    let (title, template) = parts.next().expect("a template");
    let mut parts: HashMap<_, _> = parts.collect();
    let json = |text: &str| serde_json::from_str::<Value>(text).expect(title);
    let given = parts.remove("parameters").map(json).unwrap_or_default();
    assert!(!parts.is_empty(), "{title} expects nothing");
    let result = evaluate(template, &given);
    let is_expected = parts.iter().all(|(name, expected)| match &result {
        Ok(results) => results.get(name).is_some_and(|actual| *actual == json(expected)),
        Err(error) => *name == "error" && error.to_string().contains(expected.trim()),
    });
    (!is_expected).then(|| format!("{title}: {:?}", result.map(|results| results.to_string())))
}

#[test]
fn template_language_cases() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/stacks/language");
    let files = folder.read_dir().expect("the folder").map(|file| file.expect("a file").path());
    let (mut faults, mut count) = (Vec::new(), 0);
    for file in files.filter(|file| file.extension().is_some_and(|it| it == "cases")) {
        let text = std::fs::read_to_string(&file).expect("a text file");
        let cases = text.strip_prefix("==== ").expect("a case").split("\n==== ");
        faults.extend(cases.inspect(|_| count += 1).filter_map(fault));
    }
    assert!(count > 0 && faults.is_empty(), "of {count} cases:\n{}", faults.join("\n"));
}
