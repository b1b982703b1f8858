//! Warnings as status reasons, the only free text that CloudFormation's clients display.

use serde_json::Value;

use crate::handler::Context;
use crate::notifications;
use crate::stack::Resource;
use crate::template::listed;
use crate::template::structure::{UNUSUAL_MAPPINGS, check_mappings};
use turnpike_control::AWS_REJECTS;

/// The start of a status reason that is a warning. The console looks for it.
const PREFIX: &str = "Warning: ";
/// Maximum length of such a reason, in characters.
const MAX_LENGTH: usize = 4096;

/// Joins warnings into a status reason. Returns `None` if there are none.
pub(crate) fn reason(warnings: &[String]) -> Option<String> {
    (!warnings.is_empty()).then(|| format!("{PREFIX}{:.MAX_LENGTH$}", warnings.join(" ")))
}

/// The status reason of a resource whose latest step has succeeded.
pub(crate) fn of_resource(resource: &Resource) -> Option<String> {
    reason(&resource.current.as_ref()?.warnings)
}

/// The status reason of a stack whose operation has succeeded.
pub(crate) fn of_stack<'a>(
    context: &Context<'_>,
    template: &Value,
    resources: impl Iterator<Item = &'a Resource>,
) -> Option<String> {
    let names: Vec<_> =
        resources.filter(|it| of_resource(it).is_some()).map(|it| &it.name).collect();
    let pointer = (!names.is_empty())
        .then(|| format!("See the status reasons of these resources: {}.", listed(names)));
    let own = notifications::warning(context.stacks, &context.stack);
    reason(&pointer.into_iter().chain(own).chain(of_template(template)).collect::<Vec<_>>())
}

/// The warning about a template that only Turnpike accepts.
pub(crate) fn of_template(template: &Value) -> Option<String> {
    check_mappings(template).err().map(|_| format!("{AWS_REJECTS}{UNUSUAL_MAPPINGS}."))
}
