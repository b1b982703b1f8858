//! Explains syntax errors in JSON that people write by hand, such as policies.

use serde_json::Value;

/// Parses a document. The error has the line, the column and the cause.
pub fn parse(text: &str) -> Result<Value, String> {
    serde_json::from_str(text).map_err(|error| {
        format!("line {}, column {}: {}", error.line(), error.column(), cause(text, &error))
    })
}

/// The cause of a syntax error in `text`, without its position.
pub fn cause(text: &str, error: &serde_json::Error) -> String {
    let line = text.split('\n').nth(error.line().saturating_sub(1)).unwrap_or_default();
    let rest = line.get(error.column().saturating_sub(1)..).unwrap_or_default();
    let message = error.to_string();
    let message = message.split(" at line ").next().unwrap_or_default();
    match rest.chars().next() {
        _ if error.is_eof() => "the document ends unexpectedly",
        Some('/' | '#') => "JSON does not allow comments",
        Some('\u{feff}') => "found a byte-order mark; save the file as UTF-8 without one",
        Some('\u{a0}') => "found a no-break space; replace it with a regular space",
        Some('\'' | '“' | '”' | '„') => "JSON strings need straight double quotes",
        _ => message,
    }
    .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_position_and_the_cause() {
        for (text, expected) in [
            ("{\n \"a\": 1,\n}", "line 3, column 1: trailing comma"),
            ("// mine\n{}", "line 1, column 1: JSON does not allow comments"),
            ("{\r\n \"a\": 1 /* b */}", "line 2, column 9: JSON does not allow comments"),
            ("\u{feff}{}", "line 1, column 1: found a byte-order mark"),
            ("{'a': 1}", "line 1, column 2: JSON strings need straight double quotes"),
            ("{\"a\": “b”}", "line 1, column 7: JSON strings need straight double quotes"),
            ("{", "line 1, column 1: the document ends unexpectedly"),
        ] {
            let found = parse(text).expect_err(text);
            assert!(found.starts_with(expected), "{found}");
        }
    }
}
