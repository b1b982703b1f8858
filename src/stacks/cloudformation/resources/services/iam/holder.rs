//! What users, groups and roles have in common.

use serde_json::{Value, json};

use super::{call, document, get};
use crate::client::Request;
use crate::handler::Step;
use crate::resources::services::calls::{Part, listed_tags};
use crate::resources::services::properties::{item_with, merged, pick, shown, written};
use crate::template::{items, text};
use turnpike_control::wire::Error;

/// A user, a group or a role.
#[derive(Debug, PartialEq)]
pub(super) struct Holder {
    /// As in the names of operations.
    kind: &'static str,
    pub(super) name: String,
}

const KINDS: [&str; 3] = ["Group", "Role", "User"];

impl Holder {
    /// The step's own resource.
    pub(super) fn of(step: &Step<'_>) -> Self {
        Self {
            kind: KINDS.into_iter().find(|kind| step.kind.ends_with(kind)).unwrap_or_default(),
            name: step.id(),
        }
    }

    /// Those that a policy's properties name, such as `Roles` or `RoleName`.
    pub(super) fn named_in(properties: &Value) -> Vec<Self> {
        let of_kind = |kind| {
            let names =
                properties.get(format!("{kind}s")).unwrap_or(&properties[format!("{kind}Name")]);
            items(names).iter().map(move |name| Self { kind, name: text(name).to_owned() })
        };
        KINDS.into_iter().flat_map(of_kind).collect()
    }

    /// Creates the step's resource, with what all kinds have beside `input`.
    pub(super) async fn create(step: &Step<'_>, name: String, input: Value) -> Result<(), Error> {
        let holder = Self { name, ..Self::of(step) };
        let input = merged(input, &pick(&step.properties, "Path PermissionsBoundary Tags"));
        step.change(holder.call("Create*", input)).await?;
        step.made(holder.name);
        Self::set_arn(step);
        Ok(())
    }

    pub(super) fn set_arn(step: &Step<'_>) {
        let Self { kind, name } = Self::of(step);
        let iam = &step.context.stacks.control.iam;
        step.set("Arn", iam.arn(&kind.to_lowercase(), path(&step.properties), &name));
    }

    /// A call about it. A star in the action stands for its kind.
    pub(super) fn call(&self, action: &str, mut input: Value) -> Request {
        input[format!("{}Name", self.kind)] = self.name.as_str().into();
        call(&action.replace('*', self.kind), &input)
    }

    pub(super) fn attachment(&self, arn: &str) -> Part {
        let about = |action| self.call(action, json!({"PolicyArn": arn}));
        Part::new(about("Attach*Policy"), about("Detach*Policy"))
    }

    /// `policy` has a `PolicyName` and a `PolicyDocument`.
    pub(super) fn inline(&self, policy: &Value) -> Part {
        let named = pick(policy, "PolicyName");
        let document = written(&policy["PolicyDocument"]);
        let whole = merged(json!({"PolicyDocument": document}), &named);
        Part::new(self.call("Put*Policy", whole), self.call("Delete*Policy", named))
    }

    /// The document that it has by the name of such a policy.
    pub(super) async fn read_inline(
        &self,
        step: &Step<'_>,
        policy: &Value,
    ) -> Result<Value, Error> {
        let found = get(step, self.call("Get*Policy", pick(policy, "PolicyName"))).await?;
        Ok(document(&found["PolicyDocument"], &policy["PolicyDocument"]))
    }

    /// `Policies` and `ManagedPolicyArns` of the step's resource.
    pub(super) fn policies(step: &Step<'_>, properties: &Value) -> Vec<Part> {
        let holder = Self::of(step);
        let inline = items(&properties["Policies"]).iter().map(|policy| holder.inline(policy));
        let arns = items(&properties["ManagedPolicyArns"]).iter();
        inline.chain(arns.map(|arn| holder.attachment(text(arn)))).collect()
    }

    /// `Tags`, `PermissionsBoundary` and `Path`.
    pub(super) fn settings(&self, properties: &Value) -> Vec<Part> {
        let of_resource = |action: &str, input| self.call(action, input).into();
        let mut parts = listed_tags(properties, ["Tag*", "Untag*"], &of_resource);
        if !text(&properties["PermissionsBoundary"]).is_empty() {
            let put = self.call("Put*PermissionsBoundary", pick(properties, "PermissionsBoundary"));
            parts.push(Part::new(put, self.call("Delete*PermissionsBoundary", json!({}))));
        }
        parts.push(Part::always(self.call("Update*", json!({"NewPath": path(properties)}))));
        parts
    }

    /// The properties that it has now, without policies that are resources of the stack themselves.
    pub(super) async fn read(&self, step: &Step<'_>) -> Result<Value, Error> {
        let ask = |action| get(step, self.call(action, json!({"MaxItems": 1000})));
        let found = ask("Get*").await?[self.kind].take();
        let resources = step.context.stacks.store.resources(&step.context.stack)?;
        let others: Vec<_> = (resources.into_values().filter_map(|it| it.current))
            .filter(|it| Self::named_in(&it.properties).contains(self))
            .collect();
        let mut policies = Vec::new();
        for name in items(&ask("List*Policies").await?["PolicyNames"]) {
            if others.iter().all(|it| it.properties["PolicyName"] != *name) {
                let declared = item_with(&step.properties["Policies"], "PolicyName", text(name));
                let mut policy = declared.unwrap_or_else(|_| json!({"PolicyName": name}));
                policy["PolicyDocument"] = self.read_inline(step, &policy).await?;
                policies.push(policy);
            }
        }
        let attached = ask("ListAttached*Policies").await?;
        let arns = items(&attached["AttachedPolicies"]).iter().map(|it| text(&it["PolicyArn"]));
        let trust = "AssumeRolePolicyDocument";
        let actual = json!({
            trust: document(&found[trust], &step.properties[trust]),
            "ManagedPolicyArns": arns.filter(|arn| others.iter().all(|it| it.id != *arn)).collect::<Value>(),
            "PermissionsBoundary": found["PermissionsBoundary"]["PermissionsBoundaryArn"],
            "Policies": policies,
        });
        Ok(merged(actual, &shown(&found, "Description MaxSessionDuration Path Tags")))
    }
}

/// The property `Path`, or its default.
pub(super) fn path(properties: &Value) -> &str {
    properties["Path"].as_str().filter(|path| !path.is_empty()).unwrap_or("/")
}
