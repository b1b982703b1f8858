//! The parameter mapping of HTTP APIs: `append:header.name` gets `${request.path.id}-${context.stage}`.
//!
//! Source: "Transform API requests and responses for HTTP APIs" in the developer guide.

use super::jsonpath::Path;
use turnpike_model::rest::Strings;
use turnpike_model::text::is_alphanumeric_or;

/// Headers that can't be mapped, in lower case; those that end in a hyphen are prefixes.
const RESERVED: [&str; 22] = [
    "access-control-",
    "apigw-",
    "authorization",
    "connection",
    "content-encoding",
    "content-length",
    "content-location",
    "forwarded",
    "keep-alive",
    "origin",
    "proxy-authenticate",
    "proxy-authorization",
    "te",
    "trailers",
    "transfer-encoding",
    "upgrade",
    "via",
    "x-amz-",
    "x-amzn-",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
];

/// The message that a mapping changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    /// The request to the integration.
    Request,
    /// The response to the caller.
    Response,
}

/// What a mapping does to a header or a query parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Adds a value to those that it has.
    Append,
    /// Replaces its values.
    Overwrite,
    /// Removes it.
    Remove,
}

/// What a mapping changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A header.
    Header(Action, String),
    /// A query parameter of the request.
    Query(Action, String),
    /// The path of the request.
    Path,
    /// The status of the response.
    Status,
}

/// A piece of a mapped value.
#[derive(Clone, Debug, PartialEq)]
pub enum Piece {
    /// Literal text, or a stage variable.
    Text(String),
    /// All values of a header of the message, with commas between them.
    Header(String),
    /// All values of a query parameter, with commas between them.
    Query(String),
    /// The message's body, or the result of a path in it.
    Body(Option<Path>),
    /// The request's path without the stage.
    Path,
    /// A variable of the route's path.
    PathParameter(String),
    /// A `$context` variable.
    Context(String),
}

/// Why a mapping is refused, in AWS's words.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    /// Its key or value is no expression.
    #[error("Invalid mapping expression specified: {0}")]
    Expression(String),
    /// It changes a reserved header.
    #[error("Operations on header {0} are restricted")]
    Reserved(String),
}

impl Change {
    /// Reads the key of a mapping.
    pub fn parse(key: &str, direction: Direction) -> Result<Self, Invalid> {
        let invalid = || Invalid::Expression(key.to_owned());
        let (action, place) = match (key.split_once(':'), direction) {
            (Some(("overwrite", "path")), Direction::Request) => return Ok(Self::Path),
            (Some(("overwrite", "statuscode")), Direction::Response) => return Ok(Self::Status),
            (Some(("append", place)), _) => (Action::Append, place),
            (Some(("overwrite", place)), _) => (Action::Overwrite, place),
            (Some(("remove", place)), _) => (Action::Remove, place),
            _ => return Err(invalid()),
        };
        match (place.split_once('.').filter(|(_, name)| is_name(name)), direction) {
            (Some(("header", name)), _) if is_reserved(name) => {
                Err(Invalid::Reserved(name.to_ascii_lowercase()))
            }
            (Some(("header", name)), _) => Ok(Self::Header(action, name.to_owned())),
            (Some(("querystring", name)), Direction::Request) => {
                Ok(Self::Query(action, name.to_owned()))
            }
            _ => Err(invalid()),
        }
    }
}

/// Whether a mapping expression can name this header, parameter or variable.
pub fn is_name(name: &str) -> bool {
    !name.is_empty() && is_alphanumeric_or(name, "-_.$")
}

/// Whether AWS reserves this header, so that no mapping or routing rule may name it.
pub fn is_reserved(header: &str) -> bool {
    let header = header.to_ascii_lowercase();
    RESERVED.iter().any(|name| header == *name || (name.ends_with('-') && header.starts_with(name)))
}

/// Reads the value of a mapping: text with variables, each `${name}` or `$name`. One without braces
/// ends before the first character that names don't have.
pub fn parse_value(
    value: &str,
    direction: Direction,
    variables: &Strings,
) -> Result<Vec<Piece>, Invalid> {
    let invalid = || Invalid::Expression(value.to_owned());
    let (mut pieces, mut rest) = (Vec::new(), value);
    while let Some((before, behind)) = rest.split_once('$') {
        pieces.push(Piece::Text(before.to_owned()));
        let (name, after) = if let Some(braced) = behind.strip_prefix('{') {
            braced.split_once('}').ok_or_else(invalid)?
        } else if behind.starts_with(|first: char| first.is_ascii_alphabetic()) {
            let end =
                behind.find(|next: char| !next.is_alphanumeric() && !"-_.:[]'*".contains(next));
            behind.split_at(end.unwrap_or(behind.len()))
        } else {
            pieces.push(Piece::Text("$".to_owned()));
            rest = behind;
            continue;
        };
        pieces.push(variable(name, direction, variables).ok_or_else(invalid)?);
        rest = after;
    }
    pieces.push(Piece::Text(rest.to_owned()));
    pieces.retain(|piece| !matches!(piece, Piece::Text(text) if text.is_empty()));
    Ok(pieces)
}

fn variable(name: &str, direction: Direction, variables: &Strings) -> Option<Piece> {
    let (root, name) = name.split_once('.').filter(|(_, name)| !name.is_empty())?;
    match (root, direction) {
        ("context", _) => return Some(Piece::Context(name.to_owned())),
        ("stageVariables", _) => {
            return Some(Piece::Text(variables.get(name).cloned().unwrap_or_default()));
        }
        ("request", Direction::Request) | ("response", Direction::Response) => {}
        _ => return None,
    }
    let of_request = direction == Direction::Request;
    Some(match name.split_once('.') {
        None if name == "body" => Piece::Body(None),
        None if name == "path" && of_request => Piece::Path,
        Some((_, "")) => return None,
        Some(("body", path)) if !name.contains("..") && !path.contains("?(") => {
            Piece::Body(Some(Path::parse(path).ok()?))
        }
        Some(("header", name)) => Piece::Header(name.to_owned()),
        Some(("querystring", name)) if of_request => Piece::Query(name.to_owned()),
        Some(("path", name)) if of_request => Piece::PathParameter(name.to_owned()),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::Direction::{Request, Response};
    use super::*;

    #[test]
    fn keys_name_what_their_direction_has() {
        for (key, direction, expected) in [
            ("append:header.X-A", Response, Some(Change::Header(Action::Append, "X-A".to_owned()))),
            ("remove:querystring.a", Request, Some(Change::Query(Action::Remove, "a".to_owned()))),
            ("remove:querystring.a", Response, None),
            ("overwrite:path", Request, Some(Change::Path)),
            ("append:path", Request, None),
            ("overwrite:statuscode", Response, Some(Change::Status)),
            ("overwrite:statuscode", Request, None),
            ("overwrite:header.X-Amz-Date", Request, None),
            ("overwrite:header.a b", Request, None),
        ] {
            assert_eq!(Change::parse(key, direction).ok(), expected, "{key}");
        }
    }

    #[test]
    fn values_are_text_and_variables() {
        let variables = Strings::from([("v".to_owned(), "$request.path".to_owned())]);
        for (value, expected) in [
            ("$request.path", "Some([Path])"),
            ("/a/$request.path.id/b", r#"Some([Text("/a/"), PathParameter("id"), Text("/b")])"#),
            ("${request.header.a}${context.stage}", r#"Some([Header("a"), Context("stage")])"#),
            ("$stageVariables.v", r#"Some([Text("$request.path")])"#),
            ("$5", r#"Some([Text("$"), Text("5")])"#),
            ("$response.body", "None"),
            ("$request.body..a", "None"),
            ("${request.body", "None"),
        ] {
            assert_eq!(format!("{:?}", parse_value(value, Request, &variables).ok()), expected);
        }
    }
}
