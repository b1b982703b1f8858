//! Marks the strings, keys, numbers and keywords of JSON and of code samples.

use maud::{Markup, html};

const KEYWORDS: [&str; 13] = [
    "true", "false", "null", "True", "False", "None", "import", "from", "const", "await", "new",
    "with", "as",
];

/// The language of a code block.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Syntax {
    /// JSON, JavaScript or Python.
    Code,
    Shell,
    Plain,
}

/// Renders text as a code block, with highlighting if it is JSON.
pub fn text_block(text: &str, is_json: bool) -> Markup {
    code_block(text, if is_json { Syntax::Code } else { Syntax::Plain })
}

/// A code block. It can scroll, so it is focusable.
pub(crate) fn code_block(text: &str, syntax: Syntax) -> Markup {
    let mut rest = text;
    let tokens = std::iter::from_fn(|| {
        let (length, class) = token(rest, syntax)?;
        let token;
        (token, rest) = rest.split_at(length);
        Some((token, class))
    });
    html! {
        pre.ref-code tabindex="0" { code {
            @for (token, class) in tokens {
                @if let Some(class) = class { span class=(class) { (token) } } @else { (token) }
            }
        } }
    }
}

/// The length and the CSS class of the first token.
fn token(text: &str, syntax: Syntax) -> Option<(usize, Option<&'static str>)> {
    let first = text.chars().next()?;
    let in_word = |letter: char| letter.is_ascii_alphanumeric() || "_-.".contains(letter);
    Some(match first {
        _ if syntax == Syntax::Plain => (text.len(), None),
        '"' | '\'' => {
            let length = quoted(text, first, syntax == Syntax::Code || first == '"');
            (length, Some(if text[length..].starts_with(':') { "k" } else { "s" }))
        }
        '\\' => (text.chars().take(2).map(char::len_utf8).sum(), None),
        _ if in_word(first) => {
            let word = text.split(|letter| !in_word(letter)).next().unwrap_or(text);
            let class = match syntax {
                Syntax::Shell => (first == '-').then_some("k"),
                _ => (KEYWORDS.contains(&word) || word.parse::<f64>().is_ok()).then_some("n"),
            };
            (word.len(), class)
        }
        _ => (first.len_utf8(), None),
    })
}

/// The length of the string literal at the start of `text`.
fn quoted(text: &str, quote: char, has_escapes: bool) -> usize {
    let mut letters = text.char_indices().skip(1);
    while let Some((at, letter)) = letters.next() {
        if letter == quote {
            return at + 1;
        }
        if letter == '\\' && has_escapes {
            letters.next();
        }
    }
    text.len()
}
