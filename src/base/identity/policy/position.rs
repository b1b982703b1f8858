//! Where the statements of a document stand in its text.

/// A place in a text, just behind a brace: so AWS counts in simulations
/// (docs/internals/aws/authorization.md#simulation).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Position {
    /// The line, from 1.
    pub line: usize,
    /// The column, from 1.
    pub column: usize,
}

/// The beginning and the end of each statement of a document, in their order. The text must be
/// valid JSON.
pub fn statement_positions(text: &str) -> Vec<(Position, Position)> {
    let (mut found, mut start) = (Vec::new(), Position::default());
    let mut place = Position { line: 1, column: 1 };
    // The last text outside of statements, and whether it is the name of what is being read.
    let (mut name, mut is_in_text, mut is_escaped) = (String::new(), false, false);
    let (mut depth, mut depth_of_statements) = (0_usize, None);
    for letter in text.chars() {
        place = match letter {
            '\n' => Position { line: place.line + 1, column: 1 },
            _ => Position { column: place.column + 1, ..place },
        };
        match letter {
            _ if is_escaped => is_escaped = false,
            '\\' if is_in_text => is_escaped = true,
            '"' => {
                is_in_text = !is_in_text;
                if is_in_text && depth == 1 {
                    name.clear();
                }
            }
            _ if is_in_text && depth == 1 => name.push(letter),
            _ if is_in_text => {}
            '{' | '[' => {
                if depth == 1 && name == "Statement" {
                    depth_of_statements = Some(if letter == '{' { 1 } else { 2 });
                }
                if depth_of_statements == Some(depth) {
                    start = place;
                }
                depth += 1;
            }
            '}' | ']' => {
                depth = depth.saturating_sub(1);
                if depth_of_statements == Some(depth) {
                    found.push((start, place));
                }
                if depth <= 1 {
                    depth_of_statements = None;
                }
            }
            _ => {}
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_have_the_positions_that_aws_reports() {
        // The first is an example of the AWS CLI's, with the positions in its output.
        let recorded = concat!(
            r#"{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"dynamodb:*","#,
            r#""Resource":"*","Condition":{"DateGreaterThan":"#,
            r#"{"aws:CurrentTime":"2018-08-16T12:00:00Z"}}}}"#,
        );
        for (text, expected) in [
            (recorded, vec![[1, 38, 1, 167]]),
            (
                "{\n  \"Statement\": [\n    {\"a\": [{}]},\n    {\n}],\n \"Id\": {\"b\": {}}}",
                vec![[3, 6, 3, 16], [4, 6, 5, 2]],
            ),
            (r#"{"Id":"\"Statement","Other":[{}],"Statement":{"a":"}"}}"#, vec![[1, 47, 1, 55]]),
            (r#"{"Statement":[]}"#, vec![]),
        ] {
            let found = statement_positions(text).into_iter();
            let found = found.map(|(start, end)| [start.line, start.column, end.line, end.column]);
            assert_eq!(found.collect::<Vec<_>>(), expected, "{text}");
        }
    }
}
