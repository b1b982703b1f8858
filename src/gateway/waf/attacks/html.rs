//! Lists the tags and attributes that a value would add to a page, with libinjection's tokenizer.
//!
//! The library's own verdict is not used, because it blocks every XML declaration, `style` attribute
//! and embedded image.

use libinjectionrs::xss::{Html5Flags, Html5State, TokenType};
use memchr::memchr3;

use crate::effort::Effort;
use crate::transform::html_decoded;

/// The effort of all readings for one byte.
const EFFORT_PER_BYTE: usize = 300;
/// Maximum length of a tag's name in a token. Each of its attributes repeats it.
const MAX_TAG: usize = 16;

/// Returns whether `test` accepts a token: `<tag`, or `<tag name=value` with the value as a browser
/// reads it. The tag is empty if the page supplies it. The whole value is also tested as a link.
pub(super) fn any_token(value: &[u8], effort: &Effort, test: impl Fn(&[u8]) -> bool) -> bool {
    if memchr3(b'<', b'=', b':', value).is_none() && !value.contains(&b'&') {
        return false;
    }
    if !effort.spend(EFFORT_PER_BYTE * value.len()) {
        return false;
    }
    // The tokenizer takes 0xff for the end of its input.
    let bytes = value.iter().filter(|it| **it != 0);
    let value: Vec<u8> = bytes.map(|it| (*it).min(0xfe)).collect();
    let contexts = [
        (b'<', Html5Flags::DataState),
        (b'=', Html5Flags::ValueNoQuote),
        (b'\'', Html5Flags::ValueSingleQuote),
        (b'"', Html5Flags::ValueDoubleQuote),
        (b'`', Html5Flags::ValueBackQuote),
    ];
    // Browsers end comments and raw text in places where the tokenizer does not.
    let mut tags = value.chunk_by(|_, next| *next != b'<').skip(1);
    test(&attribute(b"", b"", &value))
        || contexts.into_iter().any(|(sign, it)| value.contains(&sign) && read(&value, it, &test))
        || tags.any(|tag| read(tag, Html5Flags::DataState, &test))
}

fn read(value: &[u8], context: Html5Flags, test: &impl Fn(&[u8]) -> bool) -> bool {
    let (mut tokens, mut tag, mut name) = (Html5State::new(value, context), &b""[..], None);
    while tokens.next() {
        let text = tokens.token_start.get(..tokens.token_len).unwrap_or_default();
        let token = match (tokens.token_type, name.take()) {
            (TokenType::TagNameOpen, _) => {
                tag = &text[text.len().saturating_sub(MAX_TAG)..];
                [b"<", tag].concat()
            }
            (TokenType::AttrValue, Some(name)) => attribute(tag, name, text),
            (kind, _) => {
                name = (kind == TokenType::AttrName).then_some(text);
                continue;
            }
        };
        if test(&token) {
            return true;
        }
    }
    false
}

/// Browsers decode entities in a value, and ignore tabs and line breaks in a URL.
fn attribute(tag: &[u8], name: &[u8], value: &[u8]) -> Vec<u8> {
    let mut value = html_decoded(value);
    value.retain(|byte| *byte >= b' ');
    [b"<", tag, b" ", name, b"=", value.trim_ascii_start()].concat()
}
