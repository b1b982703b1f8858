//! Applies a template's transforms: included files, macros, the language extensions and SAM.

use std::cmp::Reverse;

use serde_json::{Map, Value, json};

use crate::client::{Client, is_passing};
use crate::definition::Definition;
use crate::stack::Stack;
use crate::template::{
    MASK, Secrets, UNKNOWN, check_size, extensions, format_error, has_unknown, items, members,
    parameters, parse, scalar, text,
};
use crate::{Stacks, macros};
use turnpike_control::wire::Error;
use turnpike_model::json::pointer_segment;
use turnpike_model::work;

const SAM: &str = "AWS::Serverless-2016-10-31";
const INCLUDE: &str = "AWS::Include";
/// Maximum number of a template's transforms, including its files.
const MAX_CALLS: usize = 50;

/// The calls of a template's transforms in their order, each with the JSON pointer of its place.
pub(crate) struct Calls {
    all: Vec<(String, Value)>,
    /// Whether they need `CAPABILITY_AUTO_EXPAND`, as all but included snippets do.
    pub(crate) expand: bool,
}

impl Calls {
    /// Takes the calls out of a template. Inner calls come first, and the section `Transform` last.
    pub(crate) fn take(template: &mut Value) -> Result<Self, Error> {
        let section = template.as_object_mut().and_then(|all| all.shift_remove("Transform"));
        let mut calls = Vec::new();
        take_transforms(template, &mut String::new(), &mut calls);
        calls.sort_by_key(|(pointer, _)| Reverse(pointer.matches('/').count()));
        let mut global: Vec<_> = section.iter().flat_map(items).take(MAX_CALLS + 1).collect();
        // Included files may have what the other transforms expand.
        global.sort_by_key(|call| name_of(call) != Some(INCLUDE));
        for call in global {
            let call = (String::new(), call.clone());
            if !calls.contains(&call) {
                calls.push(call);
            }
        }
        if calls.len() > MAX_CALLS {
            return Err(format_error(format!(
                "a template may have at most {MAX_CALLS} transforms and included files."
            )));
        } else if calls.iter().any(|(_, call)| name_of(call).is_none()) {
            return Err(Error::validation("Key Name of transform definition must be a string."));
        }
        let expand = section.iter().any(|it| !items(it).is_empty())
            || calls.iter().any(|(_, call)| name_of(call) != Some(INCLUDE));
        Ok(Self { all: calls, expand })
    }
}

fn name_of(call: &Value) -> Option<&str> {
    call.get("Name").unwrap_or(call).as_str()
}

/// Applies the transforms of one stack, with the permissions of `client`.
pub(crate) struct Transformer<'a> {
    pub(crate) stacks: &'a Stacks,
    pub(crate) stack: &'a Stack,
    pub(crate) client: &'a Client<'a>,
    /// When the macros' time started, in milliseconds since 1970.
    pub(crate) began: i64,
}

impl Transformer<'_> {
    /// Replaces the place of each call in the definition's template with the call's result.
    pub(crate) async fn apply(
        &self,
        definition: &mut Definition,
        calls: Calls,
    ) -> Result<(), Error> {
        // A transform can remove `NoEcho`, so the declarations count as they were submitted.
        let declared = definition.template["Parameters"].clone();
        for (pointer, call) in calls.all {
            let Some(fragment) = definition.template.pointer(&pointer) else { continue };
            let result = match name_of(&call).unwrap_or_default() {
                INCLUDE => self.included(definition, &call, fragment).await?,
                name @ (SAM | extensions::NAME) if pointer.is_empty() => {
                    self.built_in(definition, &declared, name)?
                }
                name if name.starts_with("AWS::") => {
                    return Err(Error::validation(format!(
                        "No transform named {name} found. Turnpike supports macros and {INCLUDE}, \
                         and in the section Transform also {SAM} and {}.",
                        extensions::NAME
                    )));
                }
                name => {
                    let event = self.event(definition, &call, fragment)?;
                    let secrets = secrets_at(definition, &declared, &pointer);
                    macros::run(self.stacks, self.client, name, (event, secrets), self.began)
                        .await?
                }
            };
            if let Some(place) = definition.template.pointer_mut(&pointer) {
                *place = result;
            }
            check_size(&definition.template)?;
        }
        let is_bound = |name: &String| definition.parameters.iter().any(|it| it.name == *name);
        let added = members(&definition.template["Parameters"]).find(|(name, _)| !is_bound(name));
        if let Some((name, _)) = added {
            return Err(format_error(format!(
                "a transform added the parameter {name}. Declare it in the template itself."
            )));
        }
        if let Some(sections) = definition.template.as_object_mut() {
            sections.shift_remove("Transform");
        }
        Ok(())
    }

    /// The fragment with the members of an included file, or that file if the fragment is empty.
    async fn included(
        &self,
        definition: &Definition,
        call: &Value,
        fragment: &Value,
    ) -> Result<Value, Error> {
        let (location, secrets) =
            definition.scope(self.stack).traced(&call["Parameters"]["Location"])?;
        let document = self.client.document(text(&location)).await;
        let document =
            secrets.withhold(INCLUDE, document).map_err(|error| match is_passing(&error) {
                true => error,
                false => Error::validation(format!("Transform {INCLUDE} failed with: {error}")),
            });
        let included = parse(&document?)?;
        if members(fragment).next().is_none() {
            return Ok(included);
        }
        Ok(members(fragment)
            .chain(members(&included))
            .map(|(name, it)| (name, it.clone()))
            .collect())
    }

    /// The members of a macro's event that come from the template. Secrets are masked, because
    /// anybody who may read the processed template sees what the macro puts into it.
    fn event(
        &self,
        definition: &Definition,
        call: &Value,
        fragment: &Value,
    ) -> Result<Value, Error> {
        let scope = definition.scope(self.stack);
        // A value that needs a resource is passed as it is written.
        let value = |expression: &Value| match scope.traced(expression) {
            Ok((value, secrets)) if !has_unknown(&value) => secrets.replace(&value, MASK),
            _ => expression.clone(),
        };
        let given: Map<_, _> =
            members(&call["Parameters"]).map(|(name, it)| (name.clone(), value(it))).collect();
        let values = definition.parameters.iter();
        let values: Map<_, _> =
            values.map(|it| (it.name.clone(), value(&json!({"Ref": it.name})))).collect();
        work::check()?;
        Ok(json!({"fragment": fragment, "params": given, "templateParameterValues": values}))
    }

    /// The template after the SAM transform or the language extensions.
    fn built_in(
        &self,
        definition: &Definition,
        declared: &Value,
        name: &str,
    ) -> Result<Value, Error> {
        // Anybody who may read the template sees what transforms put into it. A parent's secret is
        // withheld only if this template declares it, because a transform may need its value.
        let (secret, open): (Vec<_>, Vec<_>) =
            definition.parameters.iter().partition(|it| parameters::is_secret(&declared[&it.name]));
        match name {
            extensions::NAME => {
                let mut values = definition.values(self.stack);
                values.extend(secret.iter().map(|it| (it.name.clone(), UNKNOWN.into())));
                extensions::transform(&definition.template, values)
            }
            _ => {
                let mut parameters: Map<_, _> =
                    open.iter().map(|it| (it.name.clone(), it.reference())).collect();
                // Without a value SAM would take the default.
                parameters
                    .extend(secret.iter().map(|it| (it.name.clone(), json!({"Ref": it.name}))));
                let control = &self.stacks.control;
                let scope = turnpike_sam::Scope {
                    partition: control.iam.partition(),
                    region: self.stack.region(),
                    parameters: &parameters,
                };
                turnpike_sam::transform(definition.template.clone(), &scope)
                    .map_err(|why| Error::validation(format!("Transform {SAM} failed with: {why}")))
            }
        }
    }
}

/// Whether the fragment at a pointer may have the value of a secret parameter: as its default, or
/// because a built-in transform was given a parent's secret that is not `declared` as one.
fn secrets_at(definition: &Definition, declared: &Value, pointer: &str) -> Secrets {
    let mut secrets =
        definition.parameters.iter().filter(|it| it.is_secret && !it.value.is_empty());
    let is_exposed = secrets.any(|it| {
        let own = &declared[&it.name];
        !parameters::is_secret(own) || scalar(&own["Default"]).as_ref() == Some(&it.value)
    });
    Secrets::Whole(is_exposed && (pointer.is_empty() || pointer.starts_with("/Parameters")))
}

/// Takes the calls of `Fn::Transform` out of a value, each with the JSON pointer of its place; one
/// more than there may be, at most.
fn take_transforms(value: &mut Value, pointer: &mut String, found: &mut Vec<(String, Value)>) {
    let inner: Vec<(String, &mut Value)> = match value {
        Value::Array(items) => {
            items.iter_mut().enumerate().map(|(at, item)| (at.to_string(), item)).collect()
        }
        Value::Object(all) => {
            let calls = all.shift_remove("Fn::Transform").unwrap_or_default();
            let room = (MAX_CALLS + 1).saturating_sub(found.len());
            found.extend(
                items(&calls).iter().take(room).map(|call| (pointer.clone(), call.clone())),
            );
            all.iter_mut().map(|(name, member)| (pointer_segment(name), member)).collect()
        }
        _ => return,
    };
    for (name, value) in inner {
        let length = pointer.len();
        pointer.extend(["/", &name]);
        take_transforms(value, pointer, found);
        pointer.truncate(length);
    }
}
