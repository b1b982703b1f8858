//! Converts the resources of stacks, and what their definitions evaluate to.
//!
//! These documents are sealed, so the stack engine converts them after it has opened them.
//!
//! - A resource of 0.2.0 does not record its secrets, and gets assumed ones.
//! - A resource records the tags that were last applied, and an update removes those that the new
//!   template lacks. The record must therefore have the names that the resource itself now has.
//! - A rollback applies the previous definition again, so its tags and labels need the current names too.
//!   Only a tag's value shows whether it is a setting, so a definition is converted after its evaluation.
//!
//! A definition in the current [`StackFormat`] is never converted. [`check_stack_tags`] rejects its
//! former tags instead.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use turnpike_model::json::{children, items, items_mut, members, scalar, text};
use turnpike_model::tags::TagHolder;

use super::tags::{BEHAVIOR_TAG, successor};
use super::{each_mut, web_acls};

/// The member with the value of a tag in an OpenAPI document, where SAM puts an HTTP API's tags.
const OPENAPI_VALUE: &str = "x-amazon-apigateway-tag-value";

/// The format of a stack's definition. Releases before 0.6.0 stored none, and get the default.
#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub struct StackFormat(u32);

impl StackFormat {
    /// The format of new definitions.
    pub const CURRENT: Self = Self(1);

    /// Converts the instance to which a resource of a definition in this format has been evaluated.
    pub fn convert<T>(self, kind: &str, instance: T) -> serde_json::Result<T>
    where
        T: Serialize + DeserializeOwned,
    {
        if self == Self::CURRENT {
            return Ok(instance);
        }
        let mut instance = serde_json::to_value(instance)?;
        convert_tags(kind, &mut instance);
        if kind.starts_with("AWS::WAFv2::") {
            web_acls::respell(&mut instance["properties"], &mut Vec::new());
        }
        serde_json::from_value(instance)
    }

    /// Converts the properties that a rollback restores from a definition in this format. An update that
    /// has added the response template `##` shows that the empty ones were meant to hide the body.
    pub fn convert_rollback(self, restored: &mut Value, replaced: &Value) {
        if self == Self::CURRENT {
            return;
        }
        let hiding = |all: &[&mut Value]| all.iter().filter(|it| text(it) == "##").count();
        let templates = response_templates(restored);
        if hiding(&response_templates(&mut replaced.clone())) > hiding(&templates) {
            for empty in templates.into_iter().filter(|it| *it == "") {
                *empty = "##".into();
            }
        }
    }
}

/// Converts the opened document of a stack's resource.
///
/// `definitions` returns the stack's current and previous definitions. It is called only for a
/// resource without recorded secrets, whose properties stay visible if no definition has a secret.
pub fn convert_stack_resource<'a>(resource: &mut Value, definitions: impl FnOnce() -> &'a [Value]) {
    if instances(resource).any(|instance| instance["secrets"].is_null()) {
        let all = definitions();
        assume_secrets(resource, all.is_empty() || all.iter().any(may_have_secrets));
    }
    let kind = text(&resource["kind"]).to_owned();
    for instance in instances(resource) {
        // A template that only switches to the new names would otherwise be rejected as unchanged, and
        // the stack would keep showing the old template. The forced update has nothing to change.
        if convert_tags(&kind, instance) && instance["attempted"].is_null() {
            instance["attempted"] = instance["properties"].clone();
        }
    }
}

/// Rejects the evaluated properties of a stack's resource if they have a tag that no longer exists.
pub fn check_stack_tags(kind: &str, properties: &Value) -> Result<(), String> {
    let Some(mut tags) = StackTags::of(kind, properties) else { return Ok(()) };
    tags.convert_properties(&mut properties.clone());
    let (key, advice) = match tags.changes.first() {
        None => return Ok(()),
        Some((key, TagFate::Renamed(name))) => (key, format!("is now named {name}. Use that name")),
        Some((key, TagFate::Removed)) => (key, "no longer exists. Remove it".to_owned()),
    };
    Err(format!("The tag {key} {advice}, in the template or in the stack's own tags."))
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

/// Converts the tags of an instance. Returns whether its properties have changed.
fn convert_tags(kind: &str, instance: &mut Value) -> bool {
    let Some(mut tags) = StackTags::of(kind, &instance["properties"]) else { return false };
    for name in ["properties", "attempted"] {
        if let Some(properties) = instance.get_mut(name) {
            tags.convert_properties(properties);
        }
    }
    let has_changed = !tags.changes.is_empty();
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
    has_changed
}

/// The response templates at any depth. The JSON parser limits the depth of this recursion.
fn response_templates(properties: &mut Value) -> Vec<&mut Value> {
    match properties {
        Value::Array(all) => all.iter_mut().flat_map(response_templates).collect(),
        Value::Object(all) => {
            let below = all.iter_mut().flat_map(|(name, member)| {
                match name.eq_ignore_ascii_case("responseTemplates") {
                    true => each_mut(Some(member)),
                    false => response_templates(member),
                }
            });
            below.collect()
        }
        _ => Vec::new(),
    }
}

/// What becomes of a tag that no longer exists under its name.
#[derive(Clone, Copy)]
enum TagFate {
    Renamed(&'static str),
    Removed,
}

/// Converts the evaluated tags of one resource.
struct StackTags {
    /// The kinds of resources that it may be. A stage of V2 does not name its API's protocol.
    holders: &'static [TagHolder],
    has_behavior: bool,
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
        Some(Self { holders, has_behavior, changes: Vec::new() })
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
        if let Value::Array(all) = tags {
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
            tag.accepts(&scalar(value)?).then_some(TagFate::Renamed(tag.name))?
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

    const PLAN: &str = "AWS::ApiGateway::UsagePlan";
    const HTTP_API: &str = "AWS::ApiGatewayV2::Api";

    /// Converts a resource, and checks that a second conversion changes nothing.
    fn converted(mut resource: Value) -> Value {
        convert_stack_resource(&mut resource, || &[]);
        let mut again = resource.clone();
        convert_stack_resource(&mut again, || &[]);
        assert_eq!(again, resource);
        resource
    }

    /// The properties that a definition in this format wants, if it evaluates to these.
    fn wanted(format: StackFormat, kind: &str, properties: &Value) -> Value {
        format.convert(kind, json!({"properties": properties})).expect(kind)["properties"].take()
    }

    fn listed(tags: &[(&str, &str)]) -> Value {
        let all = tags.iter().map(|(key, value)| json!({"Key": key, "Value": value}));
        json!({"Tags": all.collect::<Value>()})
    }

    fn resource(kind: &str, properties: &Value, attempted: Option<&Value>) -> Value {
        let instance = json!({"properties": properties, "attempted": attempted, "secrets": false});
        json!({"kind": kind, "current": instance, "replaced": null, "obsolete": [instance]})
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
            assert_eq!(converted(resource(kind, &old, None)), expected);
            assert_eq!(converted(resource(kind, &old, Some(&old))), expected);
            assert_eq!(wanted(StackFormat::default(), kind, &old), new);
            assert_eq!(wanted(StackFormat::CURRENT, kind, &old), old);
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
            let resource = resource(kind, &properties, None);
            assert_eq!(converted(resource.clone()), resource);
            assert_eq!(wanted(StackFormat::default(), kind, &properties), properties);
            assert_eq!(check_stack_tags(kind, &properties), Ok(()));
        }
    }

    #[test]
    fn only_a_rollback_to_an_old_definition_keeps_a_template_that_hides_the_body() {
        let responses = |a, b, c| json!({"Responses": [{"ResponseTemplates": {"a": a, "b": b, "c": c}, "Other": ""}]});
        let moved = json!({"Moved": responses("##", "##", "##")});
        for (format, replaced, expected) in [
            (StackFormat::default(), responses("##", "##", "x"), "##"),
            (StackFormat::default(), moved.clone(), "##"),
            (StackFormat::default(), responses("y", "##", "x"), ""),
            (StackFormat::CURRENT, moved, ""),
        ] {
            let mut restored = responses("", "##", "x");
            format.convert_rollback(&mut restored, &replaced);
            assert_eq!(restored, responses(expected, "##", "x"), "{replaced}");
        }
    }

    #[test]
    fn secrets_and_remembered_stages_follow_the_names() {
        let stage = json!({"kind": "AWS::ApiGatewayV2::Stage", "current": {
            "properties": {"Tags": {"websocket-resume": "on"}},
            "secrets": {"Tags": {"websocket-resume": true}},
        }});
        let secrets = &converted(stage)["current"]["secrets"];
        assert_eq!(secrets["Tags"]["turnpike:websocket-resume"], true);
        let deployment = |name: &str| {
            let before = json!({"Before": {"tags": {name: "on"}}});
            let current = json!({"attributes": before, "secrets": false});
            json!({"kind": "AWS::ApiGateway::Deployment", "current": current})
        };
        let found = converted(deployment("websocket-passthrough"));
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
            assert_eq!(converted(with(json!({"attributes": attributes}))), with(new));
            let recorded = with(json!({"attributes": attributes, "secrets": {}}));
            assert_eq!(converted(recorded.clone()), recorded);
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
            (vec![json!({"template": {"Resources": {"Own": {"Type": "Custom::Any"}}}})], true),
        ];
        for (definitions, is_secret) in rows {
            let mut resource = json!({"kind": PLAN, "current": {"secrets": null}});
            convert_stack_resource(&mut resource, || &definitions);
            assert_eq!(resource["current"]["secrets"], is_secret, "{definitions:?}");
        }
    }
}
