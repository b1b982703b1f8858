//! Texts with the variables `$context.…`, `$stageVariables.…` and `$method.request.…`: the
//! templates of gateway responses, which are not Velocity.
//!
//! Source: "Gateway responses in API Gateway" in the developer guide
//! (docs/internals/aws/responses.md#templates-of-gateway-responses).

use super::parameters::Source;
use turnpike_model::rest::Strings;

/// A compiled text: a sequence of text and variables.
#[derive(Debug, PartialEq)]
pub struct Substitution(Vec<Part>);

#[derive(Debug, PartialEq)]
enum Part {
    Literal(String),
    Variable(Source),
}

impl Substitution {
    /// Compiles a text. Any text is valid; what is not a variable stays as it is.
    pub fn compile(text: &str, variables: &Strings) -> Self {
        let mut parts = Vec::new();
        let mut literal = String::new();
        let mut rest = text;
        while let Some(at) = rest.find('$') {
            literal.push_str(&rest[..at]);
            rest = &rest[at..];
            let length = variable(&rest[1..]);
            if length == 0 {
                literal.push('$');
                rest = &rest[1..];
                continue;
            }
            // A variable that is unknown or has no value is replaced by nothing.
            match Source::parse(&rest[1..=length], variables) {
                Some(Source::Constant(value)) => literal.push_str(&value),
                Some(source) => {
                    parts.push(Part::Literal(std::mem::take(&mut literal)));
                    parts.push(Part::Variable(source));
                }
                None => {}
            }
            rest = &rest[1 + length..];
        }
        literal.push_str(rest);
        parts.push(Part::Literal(literal));
        Self(parts)
    }

    /// Substitutes the variables; `value` looks them up, and unknown ones are replaced by nothing.
    pub fn render(&self, mut value: impl FnMut(&Source) -> Option<String>) -> String {
        let mut out = String::new();
        for part in &self.0 {
            match part {
                Part::Literal(text) => out.push_str(text),
                Part::Variable(source) => out.push_str(&value(source).unwrap_or_default()),
            }
        }
        out
    }
}

/// Length of a variable's name behind a `$`, in bytes. Names of headers and parameters may contain
/// `-`.
fn variable(text: &str) -> usize {
    let (start, dashes) = match text {
        text if text.starts_with("context.") => ("context.", false),
        text if text.starts_with("stageVariables.") => ("stageVariables.", false),
        text if text.starts_with("method.request.") => ("method.request.", true),
        _ => return 0,
    };
    let name = &text[start.len()..];
    let is_part =
        |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.') || (c == '-' && dashes);
    let end = name.find(|c: char| !is_part(c)).unwrap_or(name.len());
    // A full stop behind a variable belongs to the text.
    let name = name[..end].trim_end_matches('.');
    if name.is_empty() { 0 } else { start.len() + name.len() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_put_into_texts() {
        let variables = Strings::from([("v".to_owned(), "1".to_owned())]);
        for (text, expected) in [
            ("{\"message\":$context.error.messageString}", "{\"message\":<error.messageString>}"),
            ("$context.requestId-x", "<requestId>-x"),
            ("See $context.requestId.", "See <requestId>."),
            ("$stageVariables.v/$stageVariables.none/", "1//"),
            (
                "$method.request.header.X-A, $method.request.querystring.q",
                "<header X-A>, <query q>",
            ),
            ("$method.request.path.id", "<path id>"),
            ("5$, $other.x, $context, $context., $", "5$, $other.x, $context, $context., $"),
            ("$context.é", "$context.é"),
            ("", ""),
        ] {
            let rendered = Substitution::compile(text, &variables).render(|source| match source {
                Source::Context(name) => Some(format!("<{name}>")),
                Source::Header(name) => Some(format!("<header {name}>")),
                Source::Query(name) => Some(format!("<query {name}>")),
                Source::Path(name) => Some(format!("<path {name}>")),
                _ => None,
            });
            assert_eq!(rendered, expected, "{text}");
        }
    }
}
