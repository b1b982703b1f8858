//! Finds a member's value in a request, and gives it the form that it has in JSON.

use std::borrow::Cow;

use serde_json::{Map, Value};

use super::table::{Kind, Location, Member, Shape};
use crate::Context;
use crate::wire::query::Form;

/// The value of one of the input's members, and whether the request has it as a string.
pub(super) fn read<'c>(context: &'c Context, member: &Member) -> Option<(Cow<'c, Value>, bool)> {
    let (call, name, shape) = (&context.call, member.name.as_str(), member.shape.get());
    let value = match member.from {
        Location::Body => match context.input.members.typed().0.get(name) {
            Some(value) => return Some((Cow::Borrowed(value), false)),
            None => of_form(&context.input.form, name, shape)?,
        },
        Location::Querystring if shape.is_some_and(|shape| shape.kind == Kind::List) => {
            Some(call.parameters(name)).filter(|values| !values.is_empty())?.into()
        }
        Location::Querystring => call.parameter(name)?.into(),
        Location::Header => call.header(name)?.into(),
        Location::Path(at) => context.route.names.get(at)?.1.as_str().into(),
    };
    Some((Cow::Owned(value), true))
}

/// Reads a parameter with the methods that operations use, so that both see the same values. The
/// name is empty for the item of a list.
pub(super) fn of_form(form: &Form, name: &str, shape: Option<&Shape>) -> Option<Value> {
    let is_given = || name.is_empty() || form.has(name);
    match shape {
        Some(shape) if shape.kind == Kind::List => is_given().then(|| {
            let item = |item: &Form| of_form(item, "", shape.member.get()).unwrap_or("".into());
            form.structures(name).iter().map(item).collect()
        }),
        Some(shape) if shape.kind == Kind::Structure => is_given().then(|| {
            let members = shape.members.iter().filter_map(|member| {
                let path = format!("{name}.{}", member.name);
                let value = of_form(form, path.trim_start_matches('.'), member.shape.get())?;
                Some((member.name.clone(), value))
            });
            members.collect::<Map<_, _>>().into()
        }),
        Some(_) => form.get(name).map(Value::from),
        // Without a shape, only the presence matters.
        None => is_given().then(|| "".into()),
    }
}
