//! Content types of templates, and how bodies are converted.

use std::collections::BTreeMap;

use crate::choices::option;
use turnpike_control::wire::Error;
use turnpike_model::rest::ContentHandling;

/// Reads a `contentHandling`; an empty one is none.
pub(crate) fn content_handling(text: Option<&str>) -> Result<Option<ContentHandling>, Error> {
    match text {
        None | Some("") => Ok(None),
        Some(text) => option("contentHandling", text, ContentHandling::NAMES).map(Some),
    }
}

/// Refuses templates or models for what is no media type; `$default` is allowed.
pub(crate) fn check_content_types<T>(templates: Option<&BTreeMap<String, T>>) -> Result<(), Error> {
    let is_type = |text: &str| {
        text == "$default"
            || text.split_once('/').is_some_and(|(kind, rest)| !kind.is_empty() && !rest.is_empty())
    };
    match templates.into_iter().flatten().find(|(content_type, _)| !is_type(content_type)) {
        Some((content_type, _)) => Err(Error::bad_request(format!(
            "Validation Result: warnings : [], errors : [Invalid content type specified: {content_type}]"
        ))),
        None => Ok(()),
    }
}
