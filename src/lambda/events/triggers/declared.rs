//! Targets as EventBridge's API and templates declare them, and their form with a bridge's queue.

use serde_json::{Value, json};

use super::input::Input;
use super::trigger::Target;
use crate::source::{Kind, Resource};
use turnpike_model::json::{members, scalar, take, text};

/// Prefix of the names of the queues that triggers consume.
pub const QUEUE_PREFIX: &str = "turnpike-bridge-";
/// The members of a target that the cluster applies, and the outside service must not.
const APPLIED: [&str; 4] = ["Input", "InputPath", "InputTransformer", "RoleArn"];

/// Returns `true` if a string contains the ARN of a bridge's queue.
pub fn is_bridge(arn: &str) -> bool {
    arn.contains(":sqs:") && arn.contains(QUEUE_PREFIX)
}

impl Target {
    /// Reads a target that is added at `since`. The result is not validated, and has no queue.
    pub fn from_declared(declared: &Value, since: i64) -> Self {
        Self {
            id: text(&declared["Id"]).to_owned(),
            function: text(&declared["Arn"]).to_owned(),
            input: input(declared),
            role: scalar(&declared["RoleArn"]),
            dead_letters: scalar(&declared["DeadLetterConfig"]["Arn"]),
            max_age: declared["RetryPolicy"]["MaximumEventAgeInSeconds"].as_i64(),
            since,
            ..Self::default()
        }
    }

    /// Returns `false` if dead letters go to anything but an SQS queue. The node would also publish
    /// to a topic, which needs another permission.
    pub fn has_valid_dead_letters(&self) -> bool {
        let is_queue = |arn| Resource::parse(arn).is_some_and(|it| it.kind == Kind::Queue);
        self.dead_letters.as_deref().is_none_or(is_queue)
    }

    /// Gives the target a queue, and rewrites its declaration to send unchanged events there.
    pub fn redirect(&mut self, declared: &mut Value, queue: String) {
        for name in APPLIED {
            take(declared, name);
        }
        declared["Arn"] = json!(queue);
        self.queue = Some(queue);
    }

    /// Restores the members that [`Target::redirect`] has removed or replaced.
    pub fn restore(self, shown: &mut Value) {
        shown["Arn"] = self.function.into();
        if let Some(role) = self.role {
            shown["RoleArn"] = role.into();
        }
        match self.input {
            Input::Event => {}
            Input::Constant(constant) => shown["Input"] = constant.into(),
            Input::Path(path) => shown["InputPath"] = path.into(),
            Input::Template(template, paths) => {
                shown["InputTransformer"] =
                    json!({"InputPathsMap": paths, "InputTemplate": template});
            }
        }
    }
}

fn input(target: &Value) -> Input {
    let transformer = &target["InputTransformer"];
    if !transformer.is_null() {
        let paths = members(&transformer["InputPathsMap"]);
        let paths = paths.map(|(name, path)| (name.clone(), text(path).to_owned())).collect();
        return Input::Template(text(&transformer["InputTemplate"]).to_owned(), paths);
    }
    match (text(&target["Input"]), text(&target["InputPath"])) {
        ("", "") => Input::Event,
        ("", path) => Input::Path(path.to_owned()),
        (constant, _) => Input::Constant(constant.to_owned()),
    }
}
