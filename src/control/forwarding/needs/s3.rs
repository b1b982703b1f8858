//! The permissions of a call to S3, which follow from its path, query, headers, form and document.

use super::{Forwarded, MAX_RESOURCES, NamedResource, Need};
use crate::routes;
use crate::table::{self, ANY, Names};
use crate::upload_form::{Form, boundary};
use turnpike_assets::s3::{self, Address};
use turnpike_aws::protocol::xml::{self, Element};
use turnpike_control::wire::{Call, Error};
use turnpike_mapping::query::Query;

/// Maximum length of a bucket's name, in bytes: the limit of S3's oldest buckets.
const MAX_BUCKET: usize = 255;

/// The name and the action of a call's operation.
pub(super) fn operation(call: &Call) -> Option<(&'static str, &'static str)> {
    if boundary(call).is_some() {
        return Some(("PostObject", "PutObject"));
    }
    // An emulator may ignore an empty parameter, or one whose name only spells a path of the table,
    // and then act on the object itself.
    let misleads = |(name, value): (&str, &str)| {
        name.contains(['&', ' '])
            || (value.is_empty() && matches!(name, "partNumber" | "uploadId" | "versionId"))
    };
    if Query::parse(&call.query).iter().any(misleads) {
        return None;
    }
    let table = table::of("s3");
    let path = s3::path_in_table(call, &Address::parse(&call.path, None).ok()?);
    let own = s3::SERVICE.operations.iter().find(|it| it.verb == call.method && it.path == path);
    let (name, action) = own.map(|row| (row.name, row.action)).or_else(|| {
        let name = table.routes.get(&format!("{} {path}", call.method))?;
        Some((name.as_str(), table.actions.get(name).map_or(ANY, String::as_str)))
    })?;
    let has_version = name != "DeleteObjects" && call.parameter("versionId").is_some();
    Some((name, table.versions.get(action).filter(|_| has_version).map_or(action, String::as_str)))
}

/// The headers of a call, or the fields of its form by the lowercase names of the equivalent headers.
pub(crate) fn settings(call: &Call) -> Vec<(String, String)> {
    let Some(form) = boundary(call).and_then(|it| Form::parse(&call.body, it)) else {
        return call.headers.clone();
    };
    let header = |field: &str| match field.to_ascii_lowercase() {
        name if name == "acl" || name == "tagging" => format!("x-amz-{name}"),
        name => name,
    };
    form.passed().map(|(name, value)| (header(name), value.to_owned())).collect()
}

/// Everything that a call needs.
pub(super) fn needs(operation: &Forwarded, call: &Call) -> Result<Vec<Need>, Error> {
    let Address { bucket, key, .. } = Address::parse(&call.path, None)?;
    if bucket.len() > MAX_BUCKET {
        return Err(Error::told(400, "InvalidBucketName", "The specified bucket is not valid."));
    }
    let name = operation.name.as_deref().unwrap_or_default();
    let settings = settings(call);
    let values = |name: &str| {
        Vec::from_iter(settings.iter().filter(|it| it.0 == name).map(|it| it.1.as_str()))
    };
    let object = |key: &str| Some(NamedResource::from(format!("{bucket}/{key}")));
    // The content of an object is no input.
    let root = if key.is_empty() { document(call) } else { Some(Element::default()) };
    let mut others = Vec::new();
    let resources = match name {
        "PostObject" => values("key").into_iter().map(object).collect(),
        "DeleteObjects" => {
            let deleted = root.as_ref().and_then(deleted_keys).unwrap_or(vec![(None, true)]);
            let versions = deleted.iter().filter(|(_, has_version)| *has_version);
            others.extend(
                versions
                    .map(|(key, _)| Need::new("s3", "DeleteObjectVersion", key.and_then(object))),
            );
            deleted.iter().map(|(key, _)| key.and_then(object)).collect()
        }
        _ if call.header("x-amz-rename-source").is_some() => vec![None],
        _ if bucket.is_empty() => vec![Some(ANY.to_owned().into())],
        _ if !key.is_empty() => vec![object(&key)],
        // An unknown operation on a bucket may concern its objects.
        _ if operation.action == ANY => vec![Some(bucket.clone().into()), object(ANY)],
        _ => vec![Some(bucket.clone().into())],
    };
    others.extend(copy_source(&values("x-amz-copy-source"))?);
    if operation.may_pass_roles("s3") && call.parameter("replication").is_some() {
        let roles = Vec::from_iter(root.iter().flat_map(|it| it.all("Role")));
        let role = if let [role] = roles[..] { Need::of_role(&role.text) } else { None };
        others.extend(
            (call.method == "PUT").then(|| role.unwrap_or(Need::new("iam", "PassRole", None))),
        );
    }
    let may_have = |input: &str, harmless: &Names| match input {
        "Tags" => root.as_ref().is_none_or(|it| it.all(input).any(|it| !it.children.is_empty())),
        _ => {
            values(input).iter().any(|it| !it.is_empty() && !harmless.has(&it.to_ascii_lowercase()))
        }
    };
    let mut needs = operation.on_each("s3", table::of("s3").further(name, may_have), resources);
    needs.extend(others);
    Ok(needs)
}

/// The root of a call's document, which is empty without a body. `None` if an emulator could read
/// another document.
fn document(call: &Call) -> Option<Element<'_>> {
    if call.body.is_empty() {
        return Some(Element::default());
    }
    let start = str::from_utf8(call.body.split(|byte| *byte == b'>').next()?).ok()?;
    let is_utf8 = !start.contains("encoding") || start.contains("UTF-8") || start.contains("utf-8");
    let is_chunked = routes::is_chunked(call);
    (is_utf8 && !is_chunked && !routes::is_encoded(call)).then(|| xml::read(&call.body))?
}

/// The keys in `DeleteObjects`, and whether each has a version. `None` if there are too many.
fn deleted_keys<'e>(root: &'e Element<'_>) -> Option<Vec<(Option<&'e str>, bool)>> {
    let read = |object: &'e Element<'_>| {
        // The node ignores namespace prefixes and keeps spaces, and an emulator may do the opposite.
        let key = object
            .text_of("Key")
            .filter(|key| key.trim() == *key && object.all("Key").count() == 1);
        (key, object.all("VersionId").any(|it| !it.text.is_empty()))
    };
    (root.all("Object").count() <= MAX_RESOURCES).then(|| root.all("Object").map(read).collect())
}

/// The permissions to read the object that the values of `x-amz-copy-source` name.
fn copy_source(values: &[&str]) -> Result<Vec<Need>, Error> {
    let Some(source) = values.first() else { return Ok(Vec::new()) };
    let (path, version) = source.split_once("?versionId=").unwrap_or((source, ""));
    let Address { bucket, key, .. } = Address::parse(path, None)?;
    // An emulator may join repeated headers, accept a URL or an ARN, and drop parts of a URL.
    if values.len() > 1
        || bucket.contains(':')
        || [path, version].iter().any(|part| part.contains(['?', '#', ';', '\t']))
        || version.contains('&')
    {
        return Ok(["GetObject", "GetObjectVersion"].map(|it| Need::new("s3", it, None)).into());
    }
    let action = if version.is_empty() { "GetObject" } else { "GetObjectVersion" };
    Ok(vec![Need::new("s3", action, Some(format!("{bucket}/{key}").into()))])
}
