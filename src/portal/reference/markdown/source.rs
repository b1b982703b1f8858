//! Removes the parts of a Markdown file that its author does not mean readers to see.

/// Returns the text after a byte-order mark and after front matter in YAML or TOML.
///
/// The parser's own option would also remove text between two rules in the middle of a page.
pub fn without_front_matter(text: &str) -> &str {
    let text = text.trim_start_matches('\u{feff}');
    let license = text.strip_prefix("<!--").and_then(|rest| rest.split_once("-->"));
    let start = license.map_or(text, |(_, rest)| rest).trim_start_matches(['\r', '\n']);
    let mut lines = start.split_inclusive('\n');
    let first = lines.next().unwrap_or_default();
    let (separator, ends) = match first.trim_end() {
        "---" => (':', ["---", "..."]),
        "+++" => ('=', ["+++"; 2]),
        _ => return text,
    };
    let mut length = first.len();
    let mut has_field = false;
    for line in lines {
        length += line.len();
        if ends.contains(&line.trim_end()) {
            let is_empty = length == first.len() + line.len();
            return if has_field || is_empty { &start[length..] } else { text };
        }
        let is_field = line
            .split_once(separator)
            .is_some_and(|(name, _)| has_field || !name.trim().contains(' '));
        has_field |= is_field;
        let continues = has_field && !line.starts_with(char::is_alphabetic);
        if !(is_field || continues || line.trim().is_empty() || line.starts_with('#')) {
            break;
        }
    }
    text
}

/// Removes the comments from raw HTML. A comment that is not closed takes the rest.
pub(super) fn without_comments(mut html: &str) -> String {
    let mut kept = String::new();
    while let Some(start) = html.find("<!--") {
        kept.push_str(&html[..start]);
        // `<!-->` is a complete comment.
        html = html[start + 2..].split_once("-->").map_or("", |(_, rest)| rest);
    }
    kept + html
}
