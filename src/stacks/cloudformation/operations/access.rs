//! Which stack a call is about, and whether its caller may make it.

use std::collections::BTreeMap;

use super::Target;
use crate::change_set::ChangeSet;
use crate::client::SERVICE;
use crate::stack::{Stack, last_part};
use crate::store::Store;
use turnpike_catalog::{Stored, keys};
use turnpike_control::access::{Need, Needs};
use turnpike_control::wire::Error;
use turnpike_control::wire::query::Form;

/// The operations that are about no stack, whatever their forms say.
const ABOUT_ALL: [&str; 5] =
    ["DescribeAccountLimits", "ListExports", "ListImports", "ListStacks", "ValidateTemplate"];
/// Those that can name a stack by the ARN of a change set.
const BY_CHANGE_SET: [&str; 5] =
    ["DeleteChangeSet", "DescribeChangeSet", "DescribeEvents", "ExecuteChangeSet", "GetTemplate"];

/// The stack that a call names, by itself or by one of its parts.
pub(super) fn named_stack(
    store: &Store,
    form: &Form,
    region: &str,
) -> Result<Option<Stored<Stack>>, Error> {
    let search = |has: &dyn Fn(&Stack) -> Result<bool, Error>| {
        for stack in store.list(&keys::stacks())? {
            if has(&stack)? {
                return store.find(&stack.arn);
            }
        }
        Ok(None)
    };
    let (set, physical) = (form.text("ChangeSetName"), form.text("PhysicalResourceId"));
    match (form.text("Action"), form.get("StackName")) {
        (action, _) if ABOUT_ALL.contains(&action) => Ok(None),
        ("DescribeStackDriftDetectionStatus", _) => {
            store.get(&keys::stacks().key(form.text("StackDriftDetectionId")))
        }
        (_, Some(name)) => store.find(&store.stored_name(name, region)),
        (action, None) if BY_CHANGE_SET.contains(&action) => search(&|stack| {
            let found =
                store.get(&ChangeSet::all(stack).key(set.split('/').nth(1).unwrap_or_default()))?;
            Ok(found.is_some_and(|found| last_part(&found.value.arn) == last_part(set)))
        }),
        ("DescribeStackResources", None) if !physical.is_empty() => search(&|stack| {
            Ok(store.resources(stack)?.values().any(|resource| resource.id == physical))
        }),
        _ => Ok(None),
    }
}

impl Target<'_> {
    /// The operation's action on the stack that the call names.
    pub(super) fn named(&self) -> Needs {
        Ok(vec![self.need(self.context.operation())?])
    }

    /// An action on the call's stack.
    pub(super) fn need(&self, action: &str) -> Result<Need, Error> {
        let resource = match (
            &self.found,
            self.form.get("StackName").filter(|_| !ABOUT_ALL.contains(&action)),
        ) {
            (Some(found), _) => found.value.arn.clone(),
            (None, Some(arn)) if arn.starts_with("arn:") => arn.to_owned(),
            (None, Some(name)) => self.stacks.arn_in(
                &self.client.region,
                "cloudformation",
                &format!("stack/{name}/*"),
            ),
            (None, None) => "*".to_owned(),
        };
        let mut conditions = BTreeMap::new();
        let mut add = |key: String, value: &str| {
            conditions.entry(key.to_lowercase()).or_insert_with(Vec::new).push(value.to_owned())
        };
        for (key, value) in self.found.iter().flat_map(|found| &found.value.tags) {
            add(format!("aws:ResourceTag/{key}"), value);
        }
        // What an operation ignores must not decide about the permission for it.
        let read: &[&str] = match action {
            "CreateChangeSet" => &["ChangeSetName", "RoleARN", "TemplateURL"],
            "CreateStack" | "UpdateStack" => &["RoleARN", "StackPolicyURL", "TemplateURL"],
            "ContinueUpdateRollback" | "DeleteStack" | "RollbackStack" => &["RoleARN"],
            "DeleteChangeSet" | "DescribeChangeSet" | "ExecuteChangeSet" => &["ChangeSetName"],
            _ => &[],
        };
        for (name, value) in read.iter().filter_map(|name| Some((name, self.form.get(name)?))) {
            add(format!("cloudformation:{name}"), value);
        }
        for (key, value) in self.tags()?.filter(|_| read.contains(&"TemplateURL")).iter().flatten()
        {
            add(format!("aws:RequestTag/{key}"), value);
            add("aws:TagKeys".to_owned(), key);
        }
        if read.contains(&"TemplateURL") {
            let types = self.list("ResourceTypes")?.unwrap_or_default();
            conditions.insert("cloudformation:resourcetypes".to_owned(), types);
        }
        Ok(Need::new(format!("cloudformation:{action}"), resource)
            .also_in(&self.stacks.control.settings.region)
            .with(conditions))
    }

    /// The role that the call passes, or else that of the stack.
    pub(super) fn role(&self, stack: &Stack) -> Result<Option<String>, Error> {
        let passed = self.form.get("RoleARN");
        if let Some(arn) = passed {
            let need = Need::new("iam:PassRole", arn);
            need.with_key("iam:passedtoservice", [SERVICE.to_owned()])
                .check(&self.context.caller)?;
        }
        let role = passed.map(str::to_owned).or_else(|| stack.role.clone());
        self.client.with_role(role.as_ref()).caller().map(|_| role)
    }
}
