//! The conditions of routing rules, as calls and answers have them
//! (docs/internals/aws/requests.md#routing-rules).

use http::HeaderName;
use serde_json::{Value, json};

use crate::apigateway::mappings;
use turnpike_control::wire::{Error, Input, Members};
use turnpike_model::rest::{HeaderMatch, RoutingCondition};

/// Maximum number of headers in a rule's conditions.
const MAX_HEADERS: usize = 2;
/// Maximum length of a header's name, and of a glob with two wildcards, in bytes.
const MAX_SHORT: usize = 39;
/// Maximum length of other globs and of a base path, in bytes.
const MAX_LONG: usize = 127;
/// Headers that no rule may ask for, in addition to those that no mapping may name.
const RESTRICTED: [&str; 2] = ["x-apigw-api-id", "x-restapi"];

/// Reads the `conditions` of a call.
pub(super) fn read(body: &Input) -> Result<Vec<RoutingCondition>, Error> {
    // A rule for all requests is asked for by an empty list, never by a mistake.
    if !body.has("conditions") {
        return Err(Error::bad_request("Conditions must be specified"));
    }
    let all = body.objects("conditions")?.iter().map(condition).collect::<Result<Vec<_>, _>>()?;
    let headers = all.iter().filter(|one| one.header.is_some()).count();
    let base_paths = all.iter().filter(|one| one.base_path.is_some()).count();
    if headers > MAX_HEADERS || base_paths > 1 {
        return Err(Error::bad_request(format!(
            "A routing rule may have at most {MAX_HEADERS} matchHeaders conditions and one matchBasePaths condition"
        )));
    }
    Ok(all)
}

/// A condition as answers have it.
pub(super) fn show(condition: &RoutingCondition) -> Value {
    let header = |it: &HeaderMatch| json!({"anyOf": [{"header": it.name, "valueGlob": it.glob}]});
    Members::new()
        .some("matchBasePaths", condition.base_path.as_ref().map(|path| json!({"anyOf": [path]})))
        .some("matchHeaders", condition.header.as_ref().map(header))
        .into()
}

/// The element of a list that must have exactly one.
pub(super) fn only<T>(list: Vec<T>, name: &str) -> Result<T, Error> {
    let [one] = <[T; 1]>::try_from(list)
        .map_err(|_| Error::bad_request(format!("{name} must have exactly one element")))?;
    Ok(one)
}

fn condition(given: &Input) -> Result<RoutingCondition, Error> {
    let header = given.object("matchHeaders")?.as_ref().map(header).transpose()?;
    let base_path = given.object("matchBasePaths")?.as_ref().map(base_path).transpose()?;
    if header.is_none() && base_path.is_none() {
        return Err(Error::bad_request("A condition must have matchHeaders or matchBasePaths"));
    }
    Ok(RoutingCondition { header, base_path })
}

fn header(given: &Input) -> Result<HeaderMatch, Error> {
    let given = only(given.objects("anyOf")?, "matchHeaders.anyOf")?;
    let header = HeaderMatch {
        name: given.required("header", "Header must be specified")?,
        glob: given.required("valueGlob", "ValueGlob must be specified")?,
    };
    let name = header.name.to_ascii_lowercase();
    if name.len() > MAX_SHORT || name.contains('*') || HeaderName::try_from(&name).is_err() {
        return Err(Error::bad_request(format!(
            "Invalid header specified: the name must have at most {MAX_SHORT} characters and no \
             wildcard"
        )));
    }
    if RESTRICTED.contains(&name.as_str()) || turnpike_mapping::http_parameters::is_reserved(&name)
    {
        return Err(Error::bad_request(format!("The header {name} can't be used in a condition")));
    }
    let (any_start, text, any_end) = header.parts();
    let longest = if any_start && any_end { MAX_SHORT } else { MAX_LONG };
    let is_plain = text.bytes().all(|byte| matches!(byte, b' '..=b'~') && byte != b'*');
    if header.glob.len() > longest || !is_plain {
        return Err(Error::bad_request(format!(
            "Invalid valueGlob specified: expected at most {longest} ASCII characters, with * only \
             at the start or end"
        )));
    }
    Ok(header)
}

fn base_path(given: &Input) -> Result<String, Error> {
    let path = only(given.texts("anyOf")?.unwrap_or_default(), "matchBasePaths.anyOf")?;
    if path.len() > MAX_LONG || !mappings::is_path(&path) || path.split('/').any(str::is_empty) {
        return Err(Error::bad_request(format!(
            "Invalid base path specified: at most {MAX_LONG} characters of a-zA-Z0-9$-_.+!*'() are \
             allowed, with / between segments"
        )));
    }
    Ok(path)
}
