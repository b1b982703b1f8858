//! Removes secrets and request data from the record of a failure, and limits its length.
//!
//! Failures are recorded without a setting, so these rules are stricter than those of the execution
//! log: no part of a body, a query, a credential or a stage variable remains.

use std::borrow::Cow;

use crate::execute::state::{Context, secrets};
use crate::message::Refusal;
use crate::stage::{CompiledIntegration, Host, KEY_HEADER};
use turnpike_model::rest::GatewayResponseType as Type;

/// Maximum length of a path or a name, in bytes.
const MAX_NAME: usize = 200;
/// Maximum length of a reason, in bytes.
const MAX_REASON: usize = 500;
/// Minimum length of a value whose copies are removed, in bytes. Shorter ones occur by chance.
const MIN_SECRET: usize = 6;
/// The replacement of removed text.
const HIDDEN: &str = "***";
/// Phrases that are followed by a function's output.
const BEFORE_OUTPUT: [&str; 2] = ["customer function error", "function failed"];
/// The phrase that introduces an error of a template, which may contain any value of the request.
const TEMPLATE_ERROR: &str = "Unable to transform ";
/// The start of the only validation error that quotes the model and not the body.
const MISSING_PROPERTIES: &str = "[object has missing required properties ([";

/// A path or a name, truncated.
pub(super) fn short(text: &str) -> String {
    truncated(text, MAX_NAME)
}

/// A text of at most `limit` bytes, with an ellipsis if it was longer.
pub(super) fn truncated(text: &str, limit: usize) -> String {
    let kept = &text[..text.floor_char_boundary(limit)];
    if kept.len() < text.len() { [kept, "…"].concat() } else { kept.to_owned() }
}

/// A request's path without matrix parameters, which may hold a session ID, and without its key.
pub(super) fn path(path: &str, context: &Context) -> String {
    let path = path.split(';').next().unwrap_or_default();
    let key = context.key.as_ref().map(|key| key.value());
    match key.or_else(|| context.head().headers.last_text(KEY_HEADER)) {
        Some(key) if key.len() >= MIN_SECRET && path.contains(key) => {
            short(&path.replace(key, HIDDEN))
        }
        _ => short(path),
    }
}

/// The reason of a refusal, with the backend's address if the refusal has one.
pub(super) fn reason(refusal: &Refusal, context: &Context) -> Cow<'static, str> {
    let text = match (&refusal.reason, refusal.response, refusal.backend()) {
        (Cow::Borrowed(fixed), _, None) => return Cow::Borrowed(fixed),
        // These are the types of floods, and their reasons quote only the API's configuration.
        (
            text,
            Some(Type::Throttled | Type::QuotaExceeded | Type::Unauthorized | Type::WafFiltered),
            _,
        ) => {
            return truncated(text, MAX_REASON).into();
        }
        (_, Some(Type::BadRequestBody), _) => return invalid_body(refusal.validation.as_deref()),
        // The reason quotes parts of the `Authorization` header.
        _ if refusal.error_type == "IncompleteSignatureException" => {
            return "the request's signature is incomplete or malformed".into();
        }
        (text, _, None) => without_output(text),
        (text, _, Some(backend)) if has_mapped_host(context) => {
            let host = backend.rsplit_once(':').map_or(backend, |(host, _)| host);
            format!("{} (backend {backend})", without_output(text)).replace(host, HIDDEN)
        }
        (text, _, Some(backend)) => format!("{} (backend {backend})", without_output(text)),
    };
    let text = without_quotes(&without_values(text, context));
    let words: Vec<_> = text.split(' ').map(without_credentials).collect();
    truncated(&words.join(" "), MAX_REASON).into()
}

/// Whether values of the request are a part of the backend's host name.
fn has_mapped_host(context: &Context) -> bool {
    let integration = context.method().map(|method| &method.integration);
    matches!(integration, Some(CompiledIntegration::Http(http)) if http.host == Host::Dynamic)
}

fn invalid_body(problems: Option<&str>) -> Cow<'static, str> {
    let missing = problems.and_then(|it| it.strip_prefix(MISSING_PROPERTIES)?.split_once("])"));
    match missing {
        Some((names, _)) => {
            format!("the request body lacks required properties: {}", short(names)).into()
        }
        None => "the request body does not match its model; trace a request for the details".into(),
    }
}

/// Removes the output of a function, and all of a template's error except its position.
fn without_output(text: &str) -> String {
    if let Some((before, error)) = text.split_once(TEMPLATE_ERROR)
        && !BEFORE_OUTPUT.iter().any(|phrase| before.contains(phrase))
    {
        let message = if error.starts_with("request") { "request" } else { "response" };
        let is_position = |it: &&str| it.replace(|c: char| c.is_ascii_digit(), "") == ", column )";
        let position = error.rsplit_once(" (line ").map(|it| it.1).filter(is_position);
        let position = position.map(|it| format!(" (line {it}")).unwrap_or_default();
        return format!(
            "{before}{TEMPLATE_ERROR}{message}{position}; trace a request for the details"
        );
    }
    let ends = BEFORE_OUTPUT.iter().filter_map(|phrase| Some(text.find(phrase)? + phrase.len()));
    match ends.min() {
        Some(end) => format!("{}; see the function's log", &text[..end]),
        None => text.lines().next().unwrap_or_default().to_owned(),
    }
}

/// Replaces the request's credentials and query values, and the values of stage variables.
fn without_values(mut text: String, context: &Context) -> String {
    let mut values = Vec::new();
    let mut add = |value: &str, name: Option<&str>| {
        if value.len() >= MIN_SECRET && text.contains(value) {
            let shown = name.map(|name| format!("${{stageVariables.{name}}}"));
            values.push((value.to_owned(), shown.unwrap_or_else(|| HIDDEN.to_owned())));
        }
    };
    secrets::all(context).iter().for_each(|secret| add(secret, None));
    if has_mapped_host(context) {
        let values = context.head().headers.iter().filter_map(|(_, value)| value.text());
        values.for_each(|value| add(value, None));
    }
    // A plain word, as in `?status=failed`, matches the reason's own text.
    let is_word = |value: &str| value.bytes().all(|byte| byte.is_ascii_alphabetic());
    context.query().iter().filter(|it| !is_word(it.1)).for_each(|(_, value)| add(value, None));
    for (name, value) in context.deployed().into_iter().flat_map(|it| &it.variables) {
        add(value, Some(name));
    }
    // A value may contain a shorter one.
    values.sort_by_key(|(value, _)| usize::MAX - value.len());
    for (value, shown) in values {
        text = text.replace(&value, &shown);
        // Replacements must not multiply the length.
        text.truncate(text.floor_char_boundary(64 * MAX_REASON));
    }
    text
}

/// Errors of parsers quote their input, which may contain quotes itself.
fn without_quotes(text: &str) -> String {
    let Some((before, rest)) = text.split_once('"') else { return text.to_owned() };
    let after = rest.rsplit_once('"').map_or("", |(_, after)| after);
    format!("{before}\"{HIDDEN}\"{after}")
}

/// Removes matrix parameters from a method's ARN, and the user information and query from a URI.
fn without_credentials(word: &str) -> Cow<'_, str> {
    if let Some((arn, rest)) = word.split_once(';').filter(|_| word.starts_with("arn:")) {
        return [arn, if rest.ends_with(',') { "," } else { "" }].concat().into();
    }
    let Some((scheme, rest)) = word.split_once("://") else { return word.into() };
    let (rest, query) = rest.split_once(['?', '#']).unwrap_or((rest, ""));
    // The `@` may be a part of the query, or end a password that contains `?` or `#`.
    let rest = if query.contains('@') { HIDDEN } else { rest };
    format!("{scheme}://{}", rest.rsplit('@').next().unwrap_or_default()).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_input_and_credentials_are_removed() {
        assert_eq!(without_quotes(r#"bad "a "b" c" (line 1)"#), r#"bad "***" (line 1)"#);
        assert_eq!(without_quotes(r#"bad "cut off"#), r#"bad "***""#);
        for (uri, expected) in [
            ("https://user:p@ss@host/path?key=1", "https://host/path"),
            ("http://host:80#token", "http://host:80"),
            ("https://user:pass#word@host/", "https://***"),
            ("arn:aws:execute-api:r:1:a/s/GET/x;id=1,", "arn:aws:execute-api:r:1:a/s/GET/x,"),
            ("failed;", "failed;"),
            ("why?", "why?"),
        ] {
            assert_eq!(without_credentials(uri), expected);
        }
    }
}
