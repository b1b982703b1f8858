//! Converts the resources and the definitions of stacks.
//!
//! Both kinds of documents are sealed, so the stack engine converts them after it has opened them.
//!
//! - A resource of 0.2.0 does not record its secrets, and gets assumed ones.
//! - A resource records the tags that were last applied, and an update removes those that the new
//!   template lacks. The record must therefore have the names that the resource itself now has.
//! - A rollback applies the previous definition again, so its tags and labels need the current names too.
//!   The template as it was written stays unchanged.
//!
//! [`check_stack_tags`] rejects the same tags in a new template, which is thus never converted.

use serde_json::{Value, json};
use turnpike_model::json::{children, items, items_mut, members, scalar, text};
use turnpike_model::tags::{PREFER_SERVING, TagHolder};

use super::tags::{BEHAVIOR_TAG, successor};
use super::web_acls;

/// The member with the value of a tag in an OpenAPI document, where SAM puts an HTTP API's tags.
const OPENAPI_VALUE: &str = "x-amazon-apigateway-tag-value";

/// The former names that users may have as labels of their own, each with the value that acts.
const AMBIGUOUS: [(&str, &str); 2] = [("availability", PREFER_SERVING), ("tracing", "active")];

/// Converts an opened document of a stack. `key` may lack the document's own name.
///
/// `definitions` returns the stack's current and previous definitions. It is called only for a
/// resource without recorded secrets, whose properties stay visible if no definition has a secret.
pub fn convert_stack_document<'a>(
    key: &str,
    document: &mut Value,
    definitions: impl FnOnce() -> &'a [Value],
) {
    match key.split('/').collect::<Vec<_>>()[..] {
        ["stacks", _, "sealed", "resources", _] => {
            if instances(document).any(|instance| instance["secrets"].is_null()) {
                let all = definitions();
                assume_secrets(document, all.is_empty() || all.iter().any(may_have_secrets));
            }
            let kind = text(&document["kind"]).to_owned();
            instances(document).for_each(|instance| convert_instance(&kind, instance));
        }
        ["stacks", _, "sealed", "definitions", _] => convert_definition(document),
        _ => {}
    }
}

/// Rejects the evaluated properties of a stack's resource if they have a tag that no longer exists.
pub fn check_stack_tags(kind: &str, properties: &Value) -> Result<(), String> {
    let Some(mut tags) = StackTags::of(kind, properties) else { return Ok(()) };
    tags.convert_properties(&mut properties.clone());
    match tags.changes.first() {
        None => Ok(()),
        Some((key, TagFate::Renamed(name))) => {
            Err(format!("The tag {key} is now named {name}. Use that name."))
        }
        Some((key, TagFate::Removed)) => Err(format!("The tag {key} no longer exists. Remove it.")),
    }
}

/// The current, replaced and obsolete instances of a resource.
fn instances(resource: &mut Value) -> impl Iterator<Item = &mut Value> {
    let all = resource.as_object_mut().into_iter().flatten();
    let instances = all.flat_map(|(name, member)| match name.as_str() {
        "current" | "replaced" => std::slice::from_mut(member),
        "obsolete" => items_mut(member),
        _ => &mut [],
    });
    instances.filter(|instance| instance.is_object())
}

/// Records the secrets of the instances that have no such record.
fn assume_secrets(resource: &mut Value, are_properties_secret: bool) {
    let secret = secret_attribute(text(&resource["kind"]));
    for instance in instances(resource).filter(|instance| instance["secrets"].is_null()) {
        instance["secrets"] = are_properties_secret.into();
        let recorded = items(&instance["secret_attributes"]);
        let names = members(&instance["attributes"]).map(|(name, _)| name.as_str());
        let hidden = names.filter(|name| {
            secret == Some("*") || secret == Some(name) || recorded.contains(&json!(name))
        });
        instance["secret_attributes"] = hidden.collect();
    }
}

/// The attribute of a resource type that could be secret by itself in 0.2.0; `*` if any could.
fn secret_attribute(kind: &str) -> Option<&'static str> {
    match kind {
        "AWS::IAM::AccessKey" => Some("SecretAccessKey"),
        "AWS::Cognito::UserPoolClient" => Some("ClientSecret"),
        "AWS::CloudFormation::CustomResource" => Some("*"),
        _ => kind.starts_with("Custom::").then_some("*"),
    }
}

/// Whether a definition has a dynamic reference, a secret parameter or a secret attribute.
fn may_have_secrets(definition: &Value) -> bool {
    let mut resources = children(&definition["template"]["Resources"]);
    items(&definition["found"]).iter().any(|found| found[0].get("Export").is_none())
        || items(&definition["parameters"]).iter().any(|parameter| parameter["is_secret"] == true)
        || resources.any(|resource| secret_attribute(text(&resource["Type"])).is_some())
}

fn convert_instance(kind: &str, instance: &mut Value) {
    let Some(mut tags) = StackTags::of(kind, &instance["properties"]) else { return };
    for name in ["properties", "attempted"] {
        if let Some(properties) = instance.get_mut(name) {
            tags.convert_properties(properties);
        }
    }
    // A template that only switches to the new names would otherwise be rejected as unchanged, and
    // the stack would keep showing the old template. The forced update has nothing to change.
    if !tags.changes.is_empty() && instance["attempted"].is_null() {
        instance["attempted"] = instance["properties"].clone();
    }
    if let Some(Value::Object(secrets)) = instance.pointer_mut("/secrets/Tags") {
        for (key, fate) in &tags.changes {
            if let TagFate::Renamed(name) = fate
                && secrets.contains_key(key)
            {
                secrets.insert((*name).to_owned(), true.into());
            }
        }
    }
    // The deletion of a deployment can restore the tags that its stage had before.
    if let Some(before) = instance.pointer_mut("/attributes/Before/tags") {
        tags.convert(before);
    }
}

fn convert_definition(definition: &mut Value) {
    let is_mentioned = |word: &str| {
        let mut given = items(&definition["parameters"]).iter().flat_map(children);
        text(&definition["original"]).contains(word) || given.any(|value| value == word)
    };
    let labels = AMBIGUOUS.iter().filter(|(_, acting)| !is_mentioned(acting));
    let labels: Vec<&str> = labels.map(|(name, _)| *name).collect();
    let mut stack_tags = definition["tags"].clone();
    let Some(Value::Object(resources)) = definition.pointer_mut("/template/Resources") else {
        return;
    };
    for resource in resources.values_mut() {
        if text(&resource["Type"]).starts_with("AWS::WAFv2::") {
            web_acls::respell(resource, &mut Vec::new());
        }
        let kind = text(&resource["Type"]);
        let Some(mut tags) = StackTags::of(kind, &resource["Properties"]) else { continue };
        // The stack gives its own tags to every resource that has the property `Tags`.
        if kind != "AWS::ApiGateway::Deployment" {
            tags.convert(&mut stack_tags);
        }
        tags.labels.clone_from(&labels);
        if let Some(properties) = resource.get_mut("Properties") {
            tags.convert_properties(properties);
        }
    }
    if stack_tags.is_object() {
        definition["tags"] = stack_tags;
    }
}

/// What becomes of a tag that no longer exists under its name.
#[derive(Clone, Copy)]
enum TagFate {
    Renamed(&'static str),
    Removed,
}

/// Converts the tags of one resource, whether they are evaluated or still have expressions.
struct StackTags {
    /// The kinds of resources that it may be. A stage of V2 does not name its API's protocol.
    holders: &'static [TagHolder],
    has_behavior: bool,
    /// The [`AMBIGUOUS`] names whose acting value occurs nowhere in the definition.
    labels: Vec<&'static str>,
    /// The keys that were found so far.
    changes: Vec<(String, TagFate)>,
}

impl StackTags {
    /// Returns `None` for a resource type whose tags are unaffected.
    fn of(kind: &str, properties: &Value) -> Option<Self> {
        let (holders, has_behavior): (&[_], _) = match kind {
            "AWS::ApiGateway::RestApi" => (&[TagHolder::RestApi], true),
            "AWS::ApiGatewayV2::Api" if properties["ProtocolType"] == "WEBSOCKET" => {
                (&[TagHolder::WebSocketApi], true)
            }
            "AWS::ApiGatewayV2::Api" => (&[TagHolder::HttpApi], true),
            "AWS::Lambda::Function" => (&[], true),
            "AWS::ApiGateway::Stage" | "AWS::ApiGateway::Deployment" => {
                (&[TagHolder::RestStage], false)
            }
            "AWS::ApiGatewayV2::Stage" => {
                (&[TagHolder::HttpStage, TagHolder::WebSocketStage], false)
            }
            "AWS::ApiGateway::UsagePlan" => (&[TagHolder::UsagePlan], false),
            "AWS::ApiGatewayV2::PortalProduct" => (&[TagHolder::Product], false),
            _ => return None,
        };
        Some(Self { holders, has_behavior, labels: Vec::new(), changes: Vec::new() })
    }

    fn convert_properties(&mut self, properties: &mut Value) {
        // The import of a REST API ignores the tags in its document.
        let in_document = self.holders.contains(&TagHolder::HttpApi).then_some("/Body/tags");
        for place in ["/Tags", "/StageDescription/Tags"].into_iter().chain(in_document) {
            if let Some(tags) = properties.pointer_mut(place) {
                self.convert(tags);
            }
        }
    }

    /// Converts a list or a map of tags. The current name overrides the former one.
    fn convert(&mut self, tags: &mut Value) {
        if let Some(condition) = tags.get_mut("Fn::If") {
            items_mut(condition).iter_mut().skip(1).for_each(|branch| self.convert(branch));
        } else if let Value::Array(all) = tags {
            let keys: Vec<Value> = all.iter().map(|tag| tag[key_member(tag)].clone()).collect();
            all.retain_mut(|tag| self.convert_item(tag, &keys));
        } else if let Value::Object(all) = tags {
            let fates = all.iter().filter_map(|(key, it)| Some((key.clone(), self.fate(key, it)?)));
            for (key, fate) in fates.collect::<Vec<_>>() {
                if let (Some(value), TagFate::Renamed(name)) = (all.shift_remove(&key), fate) {
                    all.entry(name).or_insert(value);
                }
            }
        }
    }

    /// Converts an item of a list that has these `keys`. Returns whether the item stays.
    fn convert_item(&mut self, tag: &mut Value, keys: &[Value]) -> bool {
        if let Some(condition) = tag.get_mut("Fn::If") {
            for branch in items_mut(condition).iter_mut().skip(1) {
                if !self.convert_item(branch, keys) {
                    *branch = json!({"Ref": "AWS::NoValue"});
                }
            }
            return true;
        }
        let member = key_member(tag);
        let Some(value) = tag.get("Value").or(tag.get(OPENAPI_VALUE)) else { return true };
        match self.fate(text(&tag[member]), value) {
            None => true,
            Some(TagFate::Renamed(name)) if !keys.iter().any(|key| key == name) => {
                tag[member] = name.into();
                true
            }
            Some(_) => false,
        }
    }

    /// Decides and records what becomes of a tag. With an invalid value, a former name is only a label.
    fn fate(&mut self, key: &str, value: &Value) -> Option<TagFate> {
        let fate = if self.has_behavior && key == BEHAVIOR_TAG {
            TagFate::Removed
        } else {
            let tag = self.holders.iter().find_map(|holder| successor(*holder, key))?;
            let is_valid = match scalar(value).filter(|it| !it.contains("{{resolve:")) {
                Some(value) => tag.accepts(&value),
                None => !self.labels.contains(&key),
            };
            is_valid.then_some(TagFate::Renamed(tag.name))?
        };
        self.changes.push((key.to_owned(), fate));
        Some(fate)
    }
}

/// The member that names an item of a list of tags.
fn key_member(tag: &Value) -> &'static str {
    if tag.get(OPENAPI_VALUE).is_some() { "name" } else { "Key" }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RESOURCE: &str = "stacks/a/sealed/resources/Own";
    const DEFINITION: &str = "stacks/a/sealed/definitions/d";
    const PLAN: &str = "AWS::ApiGateway::UsagePlan";
    const HTTP_API: &str = "AWS::ApiGatewayV2::Api";

    /// Converts a document, and checks that a second conversion changes nothing.
    fn converted(key: &str, mut document: Value) -> Value {
        convert_stack_document(key, &mut document, || &[]);
        let mut again = document.clone();
        convert_stack_document(key, &mut again, || &[]);
        assert_eq!(again, document);
        document
    }

    fn listed(tags: &[(&str, &str)]) -> Value {
        let all = tags.iter().map(|(key, value)| json!({"Key": key, "Value": value}));
        json!({"Tags": all.collect::<Value>()})
    }

    fn resource(kind: &str, properties: &Value, attempted: Option<&Value>) -> Value {
        let instance = json!({"properties": properties, "attempted": attempted, "secrets": false});
        json!({"kind": kind, "current": instance, "replaced": null, "obsolete": [instance]})
    }

    fn definition(kind: &str, properties: &Value) -> Value {
        json!({"template": {"Resources": {"Own": {"Type": kind, "Properties": properties}}}})
    }

    #[test]
    fn only_resources_and_definitions_are_convertible() {
        let properties = listed(&[("token-holders", "5")]);
        let documents = [
            (RESOURCE, resource(PLAN, &properties, None)),
            (DEFINITION, definition(PLAN, &properties)),
        ];
        for (own_key, old) in documents {
            assert_ne!(converted(own_key, old.clone()), old);
            for key in ["stacks/a/sealed/own/outputs", "stacks/a/changesets/resources", "apis/a"] {
                assert_eq!(converted(key, old.clone()), old, "{key}");
            }
        }
    }

    #[test]
    fn records_and_templates_get_the_current_names() {
        let holders = listed(&[("turnpike:token-holders", "5")]);
        let in_body = |name| json!({"Body": {"tags": [{"name": name, OPENAPI_VALUE: "api-keys"}]}});
        let described = |name| json!({"StageDescription": listed(&[(name, "on")])});
        let rows = [
            (PLAN, listed(&[("token-holders", "5")]), holders.clone()),
            (PLAN, listed(&[("token-holders", "9"), ("turnpike:token-holders", "5")]), holders),
            (
                "AWS::ApiGatewayV2::Stage",
                json!({"Tags": {"websocket-resume": "on", "team": "a"}}),
                json!({"Tags": {"turnpike:websocket-resume": "on", "team": "a"}}),
            ),
            (HTTP_API, in_body("rest-features"), in_body("turnpike:rest-features")),
            (HTTP_API, json!({"Tags": {BEHAVIOR_TAG: "0.3"}}), json!({"Tags": {}})),
            ("AWS::Lambda::Function", listed(&[(BEHAVIOR_TAG, "0.4")]), listed(&[])),
            (
                "AWS::ApiGateway::Deployment",
                described("websocket-passthrough"),
                described("turnpike:websocket-passthrough"),
            ),
        ];
        for (kind, old, new) in rows {
            let expected = resource(kind, &new, Some(&new));
            assert_eq!(converted(RESOURCE, resource(kind, &old, None)), expected);
            assert_eq!(converted(RESOURCE, resource(kind, &old, Some(&old))), expected);
            assert_eq!(converted(DEFINITION, definition(kind, &old)), definition(kind, &new));
            assert!(check_stack_tags(kind, &old).is_err(), "{old}");
            assert_eq!(check_stack_tags(kind, &new), Ok(()));
        }
        let problem = check_stack_tags(PLAN, &listed(&[("token-holders", "5")])).unwrap_err();
        assert!(problem.contains("turnpike:token-holders"), "{problem}");
    }

    #[test]
    fn current_names_and_labels_stay() {
        let rows = [
            (PLAN, listed(&[("turnpike:rate-limit-headers", "on"), ("availability", "high")])),
            (PLAN, listed(&[("websocket-resume", "on"), (BEHAVIOR_TAG, "0.3")])),
            ("AWS::SQS::Queue", listed(&[("token-holders", "5")])),
            (HTTP_API, json!({"Body": {"tags": [{"name": "rest-features"}]}})),
            (HTTP_API, json!({"ProtocolType": "WEBSOCKET", "Tags": {"rest-features": "api-keys"}})),
            (HTTP_API, Value::Null),
        ];
        for (kind, properties) in rows {
            let (resource, definition) =
                (resource(kind, &properties, None), definition(kind, &properties));
            assert_eq!(converted(RESOURCE, resource.clone()), resource);
            assert_eq!(converted(DEFINITION, definition.clone()), definition);
            assert_eq!(check_stack_tags(kind, &properties), Ok(()));
        }
    }

    #[test]
    fn expressions_are_converted_without_evaluating_them() {
        let computed = |key| json!({"Key": key, "Value": {"Ref": "Given"}});
        let nothing = json!({"Ref": "AWS::NoValue"});
        let either = |value: Value| json!({"Fn::If": ["Wanted", value, nothing]});
        let rows = [
            (
                PLAN,
                either(json!([computed("token-holders")])),
                either(json!([computed("turnpike:token-holders")])),
            ),
            (PLAN, json!([computed("availability")]), json!([computed("availability")])),
            (
                "AWS::ApiGateway::RestApi",
                json!([either(computed(BEHAVIOR_TAG))]),
                json!([either(nothing.clone())]),
            ),
        ];
        for (kind, old, new) in rows {
            let found = converted(DEFINITION, definition(kind, &json!({"Tags": old})));
            assert_eq!(found, definition(kind, &json!({"Tags": new})));
        }
        let mut serving = definition(PLAN, &json!({"Tags": [computed("availability")]}));
        serving["parameters"] = json!([{"name": "Given", "value": PREFER_SERVING}]);
        assert!(converted(DEFINITION, serving).to_string().contains("turnpike:availability"));
    }

    #[test]
    fn a_tag_of_the_stack_is_renamed_only_if_it_acts_on_a_resource() {
        for (kind, name) in [(PLAN, "turnpike:token-holders"), (HTTP_API, "token-holders")] {
            let mut old = definition(kind, &Value::Null);
            old["tags"] = json!({"token-holders": "5"});
            assert_eq!(converted(DEFINITION, old)["tags"], json!({name: "5"}));
        }
    }

    #[test]
    fn secrets_and_remembered_stages_follow_the_names() {
        let stage = json!({"kind": "AWS::ApiGatewayV2::Stage", "current": {
            "properties": {"Tags": {"websocket-resume": "on"}},
            "secrets": {"Tags": {"websocket-resume": true}},
        }});
        let secrets = &converted(RESOURCE, stage)["current"]["secrets"];
        assert_eq!(secrets["Tags"]["turnpike:websocket-resume"], true);
        let deployment = |name: &str| {
            let before = json!({"Before": {"tags": {name: "on"}}});
            let current = json!({"attributes": before, "secrets": false});
            json!({"kind": "AWS::ApiGateway::Deployment", "current": current})
        };
        let found = converted(RESOURCE, deployment("websocket-passthrough"));
        assert_eq!(found, deployment("turnpike:websocket-passthrough"));
    }

    #[test]
    fn unrecorded_secrets_are_assumed() {
        let attributes = json!({"Id": "a", "SecretAccessKey": "b"});
        let rows = [
            ("AWS::IAM::AccessKey", json!(["SecretAccessKey"])),
            ("Custom::Any", json!(["Id", "SecretAccessKey"])),
            (PLAN, json!([])),
        ];
        for (kind, hidden) in rows {
            let with =
                |it: Value| json!({"kind": kind, "current": it, "replaced": it, "obsolete": [it]});
            let new =
                json!({"attributes": attributes, "secrets": true, "secret_attributes": hidden});
            assert_eq!(converted(RESOURCE, with(json!({"attributes": attributes}))), with(new));
            let recorded = with(json!({"attributes": attributes, "secrets": {}}));
            assert_eq!(converted(RESOURCE, recorded.clone()), recorded);
        }
    }

    #[test]
    fn properties_stay_visible_if_no_definition_has_a_secret() {
        let plain =
            json!({"found": [[{"Export": "a"}, "b"]], "parameters": [{"is_secret": false}]});
        let rows = [
            (vec![plain.clone()], false),
            (vec![], true),
            (vec![plain, json!({"parameters": [{"is_secret": true}]})], true),
            (vec![json!({"found": [[{"Reference": "ssm:a"}, "b"]]})], true),
            (vec![definition("Custom::Any", &Value::Null)], true),
        ];
        for (definitions, is_secret) in rows {
            let mut resource = json!({"kind": PLAN, "current": {"secrets": null}});
            convert_stack_document(RESOURCE, &mut resource, || &definitions);
            assert_eq!(resource["current"]["secrets"], is_secret, "{definitions:?}");
        }
    }
}
