//! Reads the keys of `routes`.

pub(crate) use turnpike_model::access::RoutePattern;
use turnpike_model::rest::{PathPart, Verb};
use turnpike_model::text::is_alphanumeric_or;

/// Maximum length of a key.
const MAX_KEY: usize = 512;

/// Reads a key of `routes`.
pub(crate) fn parse(text: &str) -> Result<RoutePattern, String> {
    if text.len() > MAX_KEY {
        return Err(format!("a route can have at most {MAX_KEY} characters"));
    }
    let (verb, path) = match text.split_whitespace().collect::<Vec<_>>()[..] {
        [path] => (Some(Verb::Any), path),
        [verb, path] => (Verb::parse(&verb.to_ascii_uppercase()), path),
        _ => (None, ""),
    };
    let verb = verb.filter(|_| path.starts_with('/'));
    let verb = verb.ok_or("expected a method or ANY, and a path, such as GET /pets/{id}")?;
    let mut parts = path.split('/').skip(1).filter(|_| path != "/").peekable();
    while let Some(part) = parts.next() {
        let problem = match PathPart::parse(part) {
            PathPart::Greedy(_) if parts.peek().is_some() => "only the last one can be {name+}",
            _ if part.contains('*') => "for a path and all below it, end it with /{rest+}",
            PathPart::Variable(name) | PathPart::Greedy(name) => {
                if !name.is_empty() && is_alphanumeric_or(name, "-._") {
                    continue;
                }
                "a variable's name can have letters, digits and - . _"
            }
            _ if let Some((name, suffix)) = PathPart::suffixed(part)
                && !name.is_empty()
                && is_alphanumeric_or(name, "-._")
                && is_alphanumeric_or(suffix, "-._~:@") =>
            {
                continue;
            }
            _ if part.is_empty() => "remove the extra slash",
            _ if part.starts_with(':') => "write a variable as {name}",
            _ if is_alphanumeric_or(part, "-._~!$&'()+,;=:@") && !part.starts_with("..") => {
                continue;
            }
            PathPart::Literal(_) => {
                "expected a name, a {variable} or a {variable}:suffix, without a query"
            }
        };
        return Err(format!("invalid segment of the path: {problem}"));
    }
    Ok(RoutePattern { verb, path: path.to_owned() })
}
