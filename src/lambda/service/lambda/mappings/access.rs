//! The permissions for event source mappings (docs/events.md#permissions).

use std::sync::Arc;

use crate::lambda::Target;
use turnpike_catalog::keys;
use turnpike_control::access::{Need, Needs};
use turnpike_control::wire::Error;
use turnpike_events::mapping::{Execution, Mapping};
use turnpike_events::permissions;
use turnpike_functions::Reference;
use turnpike_model::rest::Strings;

const FUNCTION_KEY: &str = "lambda:functionarn";

impl Target<'_> {
    pub(in crate::lambda) fn new_mapping(&self) -> Needs {
        let tags = self.body.strings("Tags")?.unwrap_or_default();
        let with_tags = |need: Need| need.with_tags(&Strings::new(), &tags, &[]);
        let own = self.context.need("*").with_key(FUNCTION_KEY, self.requested_function()?);
        let tagging = Need::new("lambda:TagResource", self.context.arn("event-source-mapping:*"));
        let needs = [own].into_iter().chain((!tags.is_empty()).then_some(tagging));
        Ok(needs.map(with_tags).collect())
    }

    /// The mapping whose UUID or ARN is in the path. An update that replaces the function must be
    /// allowed for both functions.
    pub(in crate::lambda) fn mapping(&self) -> Needs {
        let uuid = Mapping::uuid_in(self.context.first()).unwrap_or(self.context.first());
        let key = keys::event_sources::<Mapping>().key(uuid);
        let found = self.control.catalog.get(&key)?;
        let (arn, function, tags) = match found.map(|found| found.value) {
            Some(mapping) => (mapping.arn, Some(mapping.function.arn), mapping.tags),
            None => {
                (self.context.arn(&format!("event-source-mapping:{uuid}")), None, Strings::new())
            }
        };
        let is_update = self.context.operation() == "UpdateEventSourceMapping";
        let next = if is_update { self.requested_function()? } else { None };
        let need = self.context.need(arn).also_in(&self.control.settings.region);
        let need = need.with_tag_change(&tags, &self.tag_changes()?);
        let functions = [function].into_iter().chain(next.map(Some));
        Ok(functions.map(|function| need.clone().with_key(FUNCTION_KEY, function)).collect())
    }

    fn requested_function(&self) -> Result<Option<String>, Error> {
        let Some(text) = self.body.text("FunctionName")? else { return Ok(None) };
        self.check_region(&text)?;
        let named = self.functions.arn_scope().parse(&text, None)?;
        Ok(Some(self.arn(&named.name, named.qualifier.as_deref())))
    }

    /// Keeps a caller from reading a source with the node's credentials. Either the function's role
    /// allows the mapping, as at AWS, or the caller could do the same by hand. Returns `true` in the
    /// first case.
    pub(super) fn authorize_delivery(
        &self,
        mapping: &Mapping,
        execution: &Execution,
    ) -> Result<bool, Error> {
        let Err(reason) = permissions::check_role(&self.control.iam, &execution.role, mapping)
        else {
            return Ok(true);
        };
        let (name, qualifier) = (mapping.function.name.clone(), mapping.function.qualifier.clone());
        let invocation =
            self.need(&Reference { name, qualifier })?.for_action("lambda:InvokeFunction");
        let delegation = permissions::delegation(mapping).map(Arc::new);
        let needs = permissions::needed(mapping).into_iter().map(|(action, resource)| {
            let mut need = Need::new(action, resource);
            need.policy.clone_from(&delegation);
            need
        });
        for need in needs.chain([invocation]) {
            need.check(&self.context.caller).map_err(|denial| {
                Error::access_denied(format!(
                    "{denial}. The caller needs this permission because {reason}."
                ))
            })?;
        }
        Ok(false)
    }
}
