//! Calls that several types make.

use serde_json::{Value, json};

use super::names::written;
use crate::client::{Request, segment};
use crate::handler::Step;
use crate::resources::tags;
use crate::template::{items, text};
use turnpike_control::text_file;
use turnpike_control::wire::{Error, MAX_BODY};
use turnpike_mapping::path;

/// Attributes with the ARN to tag, where it doesn't follow from the path.
const OWN_ARNS: [&str; 3] = ["DomainNameArn", "DomainNameAccessAssociationArn", "PortalProductArn"];

/// A pattern in which each `{Name}` is that property or attribute, as `write` has it.
pub(super) fn filled(step: &Step<'_>, pattern: &str, write: fn(&str) -> String) -> String {
    let part = |part: &str| {
        let Some((name, rest)) = part.split_once('}') else { return part.to_owned() };
        write(text(step.properties.get(name).unwrap_or(&step.attribute(name)))) + rest
    };
    pattern.split('{').map(part).collect()
}

/// The path of such a pattern. The ARN of a domain name stands for its last part.
pub(crate) fn path_of(step: &Step<'_>, pattern: &str) -> String {
    filled(step, pattern, |value| {
        segment(value.split_once(":/domainnames/").map_or(value, |(_, name)| name))
    })
}

/// Whether a deletion is the rollback of the resource's creation.
pub(crate) fn is_undone(step: &Step<'_>) -> bool {
    step.instance().made_by == step.context.stack.operation.id
}

/// For a call that would undo later ones of its step: the journal has it even if it changes nothing.
pub(crate) async fn call_once(step: &Step<'_>, request: Request) -> Result<(), Error> {
    let name = format!("{} {}", request.method, request.path);
    step.remember(&name, async || step.change(request).await.map(|()| json!(true))).await.map(drop)
}

/// The first item of a list whose member has this value.
pub(crate) async fn find(
    step: &Step<'_>,
    path: &str,
    member: &str,
    value: &Value,
) -> Result<Value, Error> {
    let (list, next) =
        if path.starts_with("/v2/") { ("items", "nextToken") } else { ("item", "position") };
    let mut page = Value::Null;
    loop {
        page = step.read(Request::new("GET", path).query(next, &page[next])).await?;
        if let Some(found) = items(&page[list]).iter().find(|item| item[member] == *value) {
            return Ok(found.clone());
        }
        if page[next].is_null() {
            return Err(Error::not_found(format!(
                "No item with {member} {value} was found in {path}."
            )));
        }
    }
}

/// Changes the `tags` of what is at a path, from those of old members to those of new ones.
pub(crate) async fn retag(
    step: &Step<'_>,
    path: &str,
    old: &Value,
    new: &Value,
) -> Result<(), Error> {
    let (removed, set) =
        tags::changes(&json!({"Tags": old["tags"]}), &json!({"Tags": new["tags"]}));
    let (verb, version) = if path.starts_with("/v2/") { ("POST", "/v2") } else { ("PUT", "") };
    let own = OWN_ARNS.iter().find_map(|name| step.attribute(name).as_str().map(str::to_owned));
    let arn = own.unwrap_or_else(|| {
        let control = &step.context.stacks.control;
        let path = path::decoded(&path[version.len()..]);
        format!("arn:{}:apigateway:{}::{path}", control.iam.partition(), control.settings.region)
    });
    let request = |verb| Request::new(verb, format!("{version}/tags/{}", segment(&arn)));
    if !removed.is_empty() {
        step.change(
            removed.iter().fold(request("DELETE"), |all, key| all.query("tagKeys", &json!(key))),
        )
        .await?;
    }
    if !set.is_empty() {
        step.change(request(verb).json(&json!({"tags": set}))).await?;
    }
    Ok(())
}

/// The OpenAPI document in `Body` or at `BodyS3Location`, if there is one.
pub(crate) async fn document(step: &Step<'_>) -> Result<Option<String>, Error> {
    match (&step.properties["Body"], &step.properties["BodyS3Location"]) {
        (Value::Null, Value::Null) => Ok(None),
        (body, Value::Null) => Ok(Some(written(body))),
        (_, place) => {
            let (bucket, key) = (text(&place["Bucket"]), text(&place["Key"]));
            let bytes = step.context.client.object(bucket, key, MAX_BODY).await?;
            let read = text_file::decode(&bytes).map(|read| Some(read.into()));
            read.map_err(|why| Error::validation(format!("s3://{bucket}/{key}: {why}")))
        }
    }
}
