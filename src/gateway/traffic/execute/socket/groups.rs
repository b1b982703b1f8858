//! The groups that a connection joins or leaves, which integrations set in their response headers.

use http::HeaderName;

use crate::execute::state::{Connection, Grants};
use crate::stage::CompiledStage;
use turnpike_http::Headers;

/// Groups to join, separated by commas.
const JOIN: HeaderName = HeaderName::from_static("turnpike-join");
/// Groups to leave, separated by commas.
const LEAVE: HeaderName = HeaderName::from_static("turnpike-leave");
/// Groups that a resumable client may join and leave: a header, or a key of the authorizer's context.
const ALLOW_JOIN: HeaderName = HeaderName::from_static("turnpike-allow-join");
/// Groups that a resumable client may send to.
const ALLOW_SEND: HeaderName = HeaderName::from_static("turnpike-allow-send");
/// Maximum length of a group's name, in bytes. Longer ones are ignored.
const MAX_NAME: usize = 128;
/// Maximum number of groups in one header. Further ones are ignored.
const MAX_NAMES: usize = 100;

/// The groups in a response.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Groups {
    pub(super) join: Vec<Box<str>>,
    pub(super) leave: Vec<Box<str>>,
}

/// Removes the groups from a response's headers: clients don't see them.
pub(super) fn take(headers: &mut Headers) -> Groups {
    // Most responses to messages have no headers, and are spared four look-ups.
    if headers.lines().is_empty() {
        return Groups::default();
    }
    let groups = Groups { join: names(headers, &JOIN), leave: names(headers, &LEAVE) };
    headers.remove(&JOIN);
    headers.remove(&LEAVE);
    groups
}

/// Removes the grants from the headers of `$connect`, and adds the authorizer's grants.
pub(super) fn take_grants(
    stage: &CompiledStage,
    connection: &Connection,
    headers: &mut Headers,
) -> Grants {
    if !stage.is_resumable {
        return Grants::default();
    }
    let [join, send] = [ALLOW_JOIN, ALLOW_SEND].map(|field| {
        let context = connection.authorized.iter().flat_map(|it| &it.permission.context);
        let values =
            context.filter(|(name, _)| field == **name).filter_map(|(_, it)| it.as_deref());
        let granted = [names(headers, &field), split(values)].concat();
        headers.remove(&field);
        granted.into()
    });
    Grants { join, send }
}

fn names(headers: &Headers, field: &HeaderName) -> Vec<Box<str>> {
    let values =
        headers.all(field.as_str()).filter_map(|value| std::str::from_utf8(value.as_bytes()).ok());
    split(values)
}

fn split<'a>(values: impl Iterator<Item = &'a str>) -> Vec<Box<str>> {
    let names = values.flat_map(|value| value.split(',')).map(str::trim);
    names
        .filter(|name| !name.is_empty() && name.len() <= MAX_NAME)
        .take(MAX_NAMES)
        .map(Box::from)
        .collect()
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    #[test]
    fn groups_are_read_and_nobody_sees_them() {
        let long = "x".repeat(MAX_NAME + 1);
        for (fields, join, leave) in [
            (vec![("turnpike-join", "a, b,,c ")], vec!["a", "b", "c"], vec![]),
            (
                vec![("turnpike-join", "a"), ("turnpike-join", "b"), ("turnpike-leave", "c")],
                vec!["a", "b"],
                vec!["c"],
            ),
            (vec![("turnpike-join", long.as_str())], vec![], vec![]),
            (vec![("x-other", "a")], vec![], vec![]),
        ] {
            let mut headers = Headers::default();
            for (name, value) in &fields {
                let name = HeaderName::from_bytes(name.as_bytes()).expect("a name");
                headers.append(name, HeaderValue::from_str(value).expect("a value"));
            }
            let groups = take(&mut headers);
            let texts = |names: &[&str]| {
                names.iter().map(|name| Box::from(*name)).collect::<Vec<Box<str>>>()
            };
            assert_eq!(groups, Groups { join: texts(&join), leave: texts(&leave) }, "{fields:?}");
            assert_eq!(
                headers.iter().count(),
                fields.iter().filter(|(name, _)| *name == "x-other").count()
            );
        }
    }
}
