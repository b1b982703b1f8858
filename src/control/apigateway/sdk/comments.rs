//! Turns an author's text into comments. No text can end a comment, or become a directive or a test.

use turnpike_model::text::escaped;

/// Maximum number of characters that a comment takes from a text.
const MAX_LENGTH: usize = 20_000;

/// Whether a character is invisible, or changes the direction of writing.
fn is_hidden(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}'
                | '\u{2060}'..='\u{2069}' | '\u{feff}' | '\u{e0000}'..='\u{e007f}'
        )
}

/// Splits a text into lines without hidden characters. One empty line separates paragraphs.
///
/// A line has no indentation or repeated spaces, which would make it a code block in Markdown.
pub(super) fn lines(text: &str) -> Vec<String> {
    let end = text.char_indices().nth(MAX_LENGTH).map_or(text.len(), |(at, _)| at);
    let mut lines: Vec<String> = Vec::new();
    for line in text[..end].lines() {
        let words = line.split(|it: char| it.is_whitespace() || is_hidden(it));
        let line = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
        if !line.is_empty() || lines.last().is_some_and(|last| !last.is_empty()) {
            lines.push(line);
        }
    }
    if lines.last().is_some_and(String::is_empty) {
        lines.pop();
    }
    lines
}

/// Returns a text as one line, which a block comment can contain.
pub(super) fn line(text: &str) -> String {
    let mut lines = lines(text);
    lines.retain(|line| !line.is_empty());
    in_block(&lines.join(" "))
}

/// Escapes the end of a block comment, and the end of a page's `<script>`.
fn in_block(line: &str) -> String {
    line.replace("*/", "*\\/").replace("</", "<\\/")
}

/// Returns lines for a JSDoc comment, in which `@` starts no tag.
pub(super) fn jsdoc_lines(text: &str) -> Vec<String> {
    let escape = |line: &String| {
        let mut out = String::new();
        for character in in_block(line).chars() {
            if character == '@' && !out.ends_with(char::is_alphanumeric) {
                out.push('\\');
            }
            out.push(character);
        }
        out
    };
    lines(text).iter().map(escape).collect()
}

/// Writes the result of [`jsdoc_lines`] as a comment.
pub(super) fn block(lines: &[String], indent: &str) -> String {
    match lines {
        [] => String::new(),
        [line] => format!("{indent}/** {line} */\n"),
        lines => {
            let line = |line| format!("{indent} * {line}").trim_end().to_owned() + "\n";
            format!("{indent}/**\n{}{indent} */\n", lines.iter().map(line).collect::<String>())
        }
    }
}

/// Writes the result of [`lines`] as a Python docstring, which contains no doctest.
pub(super) fn docstring(lines: &[String], indent: &str) -> String {
    let mut text = String::from("\"\"\"");
    for (number, line) in lines.iter().enumerate() {
        if number > 0 {
            text.push('\n');
            text.push_str(if line.is_empty() { "" } else { indent });
        }
        text.push_str(&line.replace('\\', "\\\\").replace('"', "\\\"").replace(">>>", "> > >"));
    }
    if lines.len() > 1 {
        text.push('\n');
        text.push_str(indent);
    }
    text + "\"\"\""
}

/// Returns lines for a Rust doc comment, without HTML, links or code blocks. Cargo would run a code
/// block as a test.
pub(super) fn rustdoc_lines(text: &str) -> Vec<String> {
    let escape = |line: &String| {
        let fence = line.contains("```") || line.contains("~~~");
        escaped(line, if fence { "\\<[]`~" } else { "\\<[]" })
    };
    lines(text).iter().map(escape).collect()
}

/// Returns a text as one line of Markdown without markup.
pub(super) fn markdown(text: &str) -> String {
    escaped(&lines(text).join(" "), "`*_[]#|\\!~").replace('&', "&amp;").replace('<', "&lt;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_keep_paragraphs_and_punctuation() {
        let text = "\n a — “b”。\r\n\n\n\tc\u{2028}d\re\u{202e}f\0\n\n";
        assert_eq!(lines(text), ["a — “b”。", "", "c d e f"]);
        assert_eq!(lines(&"é".repeat(2 * MAX_LENGTH)), ["é".repeat(MAX_LENGTH)]);
    }

    #[test]
    fn hostile_text_stays_text() {
        assert_eq!(line("a **/\n\n</script>"), r"a **\/ <\/script>");
        assert_eq!(jsdoc_lines("@ts-ignore a@b.c */"), [r"\@ts-ignore a@b.c *\/"]);
        assert_eq!(docstring(&lines(r#">>> """ \"#), ""), r#""""> > > \"\"\" \\""""#);
        assert_eq!(
            rustdoc_lines("```\n    a\n>     b\n- ~~~\n`c` <d> [e] \\"),
            [r"\`\`\`", "a", "> b", r"- \~\~\~", r"`c` \<d> \[e\] \\"]
        );
        assert_eq!(markdown("<b>`x`\n[y](z)"), r"&lt;b>\`x\` \[y\](z)");
    }
}
