//! The templates that CloudFormation rejects before it creates a stack.

use serde_json::{Map, Value, json};

use crate::plane::{Plane, Rejected, Service};

const CLOUDFORMATION: Service = Service::Query { name: "cloudformation", version: "2010-05-15" };
const HANDLE: &str = "Type: AWS::CloudFormation::WaitConditionHandle";
/// A valid template.
const ONE: &str = "Resources: {A: {Type: AWS::CloudFormation::WaitConditionHandle}}\n";

/// A part of the error's message, and the template.
type Case = (&'static str, String);

/// Checks that each template is rejected and leaves no stack behind.
async fn check(cases: Vec<Case>) {
    let capabilities = ["CAPABILITY_NAMED_IAM", "CAPABILITY_AUTO_EXPAND"];
    let calls = cases.into_iter().flat_map(|(words, template)| {
        let input =
            json!({"StackName": "s", "TemplateBody": template, "Capabilities": capabilities});
        let absent = "Stack with id s does not exist";
        [
            Rejected::new("CreateStack", input, "ValidationError", words),
            Rejected::new("DescribeStacks", json!({"StackName": "s"}), "ValidationError", absent),
        ]
    });
    Plane::start(CLOUDFORMATION).await.assert_rejects(calls).await;
}

fn with(sections: &str) -> String {
    format!("{ONE}{sections}")
}

fn attribute(attribute: &str) -> String {
    ONE.replace("Type", &format!("{attribute}, Type"))
}

fn output(value: &str) -> String {
    with(&format!("Outputs:\n  O:\n    Value: {value}"))
}

fn parameter(declared: &str) -> String {
    with(&format!("Parameters: {{P: {{{declared}}}}}"))
}

fn api(properties: &str) -> String {
    format!("Resources: {{A: {{Type: AWS::ApiGateway::RestApi, Properties: {{{properties}}}}}}}")
}

#[actix::test]
async fn malformed_files() {
    check(vec![
        ("JSON not well-formed. (line 1, column 15)", r#"{"Resources": ]"#.into()),
        ("(line 1, column 9): key must be a string", r#"{"a": 1,,}"#.into()),
        ("JSON not well-formed. (line 1, column 1)", "// books\n{}".into()),
        ("YAML not well-formed. (line 2,", "a: b\n c: d".into()),
        ("tabs", "Resources:\n\tA: {}".into()),
        ("line 2 has a no-break space", "a: b\nc:\u{a0}d\ne: f".into()),
        ("Template format error: unsupported structure.", "words".into()),
        ("more than one YAML document", format!("{ONE}---\n{ONE}")),
    ])
    .await;
}

#[actix::test]
async fn invalid_sections() {
    check(vec![
        ("At least one Resources member must be defined.", "Resources: {}".into()),
        ("Any Resources member must be an object.", "Resources: words".into()),
        (
            "[/Resources/A] Every Resources object must contain a Type member.",
            "Resources: {A: {}}".into(),
        ),
        ("Resource name my-id is non alphanumeric.", ONE.replace("A:", "my-id:")),
        ("Invalid template property or properties [Output]", with("Output: {}")),
        ("Invalid template resource property 'Name'", attribute("Name: n")),
        (
            "Unrecognized resource types: [No::Such::Thing]",
            "Resources: {A: {Type: No::Such::Thing}}".into(),
        ),
        ("Unrecognized DeletionPolicy", attribute("DeletionPolicy: Keep")),
        ("resource A with message: #: extraneous key [Nam] is not permitted", api("Nam: n")),
        ("#/FailOnWarnings: expected type: Boolean, found: String", api("FailOnWarnings: maybe")),
        ("#/Tags/0: required key [Key] not found", api("Tags: [Value: v]")),
        ("Every Outputs member must contain a Value object", with("Outputs: {O: {}}")),
        ("[/Outputs/O/Value] 'null' values are not allowed in templates", output("null")),
        ("No transform named 000000000000::Mine found.", with("Transform: Mine")),
        ("Key Name of transform definition must be a string.", with("Transform: [Name: !Ref P]")),
        ("Every Mappings member a must be a map", with("Mappings: {M: {a: b}}")),
        (
            "Every Mappings attribute must be a String or a List.",
            with("Mappings: {M: {a: {b: {c: d}}}}"),
        ),
    ])
    .await;
}

#[actix::test]
async fn invalid_references_and_functions() {
    let circle =
        format!("Resources: {{A: {{{HANDLE}, DependsOn: B}}, B: {{{HANDLE}, DependsOn: [A]}}}}");
    let excluded =
        attribute("Condition: C") + "Outputs: {O: {Value: !Ref A}}\nConditions: {C: false}";
    check(vec![
        ("Unresolved resource dependencies [X] in the Resources block", api("Name: !Ref X ")),
        ("Unresolved resource dependencies [X] in the Outputs block", output("!Sub ${X.Arn}")),
        ("Unresolved resource dependencies [A] in the Outputs", excluded),
        ("Circular dependency between resources: [A, B]", circle),
        ("Circular dependency between conditions", with("Conditions: {C: !Not [!Condition C]}")),
        ("resource A does not support attribute type Arn", output("!GetAtt A.Arn")),
        ("every Fn::GetAtt object requires two non-empty parameters", output("!GetAtt A")),
        ("Fn::Select requires a list argument with two elements", output("!Select [a, [b]]")),
        ("cannot select nonexistent value at index 1", output("!Select [1, [b]]")),
        ("Unable to get mapping for M::a::b", output("!FindInMap [M, a, b]")),
        ("unresolved condition dependency C in Fn::If", output("!If [C, a, b]")),
        ("Encountered unsupported function: Fn::Reff", output("!Reff A")),
        ("No export named nothing found.", output("!ImportValue nothing")),
        ("Unable to fetch parameters [none]", api("Name: '{{resolve:ssm:none}}'")),
        ("supports only ssm, ssm-secure and secretsmanager", api("Name: '{{resolve:vault:s}}'")),
    ])
    .await;
}

#[actix::test]
async fn invalid_parameters() {
    let described = "Type: String, Default: x, MinLength: 2, ConstraintDescription: longer";
    check(vec![
        ("Parameters: [P] must have values", parameter("Type: String")),
        ("Parameter 'P' must be a number.", parameter("Type: Number, Default: x")),
        ("must be one of AllowedValues", parameter("Type: String, Default: x, AllowedValues: [y]")),
        ("must match pattern a|b", parameter("Type: String, Default: ab, AllowedPattern: a|b")),
        ("must be a number not greater than 2", parameter("Type: Number, Default: 3, MaxValue: 2")),
        ("Parameter P failed to satisfy constraint: longer", parameter(described)),
        ("assertion error: R", with("Rules: {R: {Assertions: [Assert: !Equals [a, b]]}}")),
    ])
    .await;
}

#[actix::test]
async fn templates_beyond_a_limit() {
    let too_large = "too large after its aliases, loops and functions are expanded";
    let nested =
        |open: &str, inner, close: &str, depth| open.repeat(depth) + inner + &close.repeat(depth);
    let resources: Map<String, Value> = (0..501).map(|n| (format!("R{n}"), json!({}))).collect();
    let chain: String = (0..500).map(|n| format!("  C{n}: !Condition C{}\n", n + 1)).collect();
    let aliases: String =
        (0..40).map(|n| format!("a{0}: &a{0} [*a{n}, *a{n}, *a{n}]\n", n + 1)).collect();
    let functions = nested("!Sub ['${x}${x}${x}${x}${x}${x}', {x: ", "x", "}]", 20);
    let for_each = format!("{{Fn::ForEach::L: [{}, [a, b, c, d], ", "n".repeat(1000));
    let loops = nested(&for_each, "{}", "]}", 20);
    check(vec![
        ("Template may not exceed 1000000 bytes in size.", with("#") + &"x".repeat(1_000_000)),
        (
            "Number of resources, 501, is greater than maximum allowed, 500",
            json!({"Resources": resources}).to_string(),
        ),
        (
            "the template is nested more than 100 levels deep",
            format!("a: {}", nested("[", "", "]", 120)),
        ),
        ("functions and conditions are nested more than", with("Conditions:\n") + &chain),
        (too_large, format!("a0: &a0 {}\n{aliases}", "x".repeat(1000))),
        (too_large, output(&functions)),
        (too_large, with("Transform: AWS::LanguageExtensions\nMetadata: ") + &loops),
    ])
    .await;
}
