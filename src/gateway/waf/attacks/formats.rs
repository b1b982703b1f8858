//! Finds the strings in JSON, XML and multipart data. Unlike parsers, these functions stop at no error.

use memchr::{memchr, memchr_iter, memchr2, memchr3, memmem};

use crate::transform::html_decoded;

/// The text before and after a mark. Without the mark, all of it comes before.
pub(super) fn split_once<'t>(text: &'t [u8], mark: &[u8]) -> (&'t [u8], &'t [u8]) {
    let at = text.windows(mark.len()).position(|it| it.eq_ignore_ascii_case(mark));
    at.map_or((text, &[]), |at| (&text[..at], &text[at + mark.len()..]))
}

/// Visits the headers and the content of each part. Returns `false` if the text has no parts.
pub(super) fn multipart(
    text: &[u8],
    content_type: &[u8],
    mut visit: impl FnMut(&[u8], &[u8]),
) -> bool {
    let parameters = content_type.split(|byte| *byte == b';').map(|it| split_once(it, b"="));
    let mut boundaries =
        parameters.filter(|(name, _)| name.trim_ascii().eq_ignore_ascii_case(b"boundary"));
    let boundary = match boundaries.next().map(|(_, value)| value.trim_ascii()) {
        Some([b'"', boundary @ .., b'"'] | boundary) => boundary,
        None => return false,
    };
    let mark = [b"\n--", boundary].concat();
    let is_declared =
        content_type.get(..10).is_some_and(|it| it.eq_ignore_ascii_case(b"multipart/"));
    if !is_declared || !(text.starts_with(&mark[1..]) || memmem::find(text, &mark).is_some()) {
        return false;
    }
    let mut start = 0;
    let is_delimiter = |at: &usize| {
        let rest = &text[at + mark.len()..];
        let mut rest = rest.strip_prefix(b"--").unwrap_or(rest).iter();
        rest.find(|it| !b" \t\r".contains(it)).is_none_or(|it| *it == b'\n')
    };
    for end in memmem::find_iter(text, &mark).filter(is_delimiter).chain([text.len()]) {
        let part = &text[std::mem::replace(&mut start, end)..end];
        let is_blank = |at: &usize| matches!(part[at + 1..], [b'\n', ..] | [b'\r', b'\n', ..]);
        let (head, content) = part.split_at(memchr_iter(b'\n', part).find(is_blank).unwrap_or(0));
        visit(head, content.trim_ascii());
    }
    true
}

/// Visits the attributes and the text of each element.
pub(super) fn xml_strings(mut text: &[u8], mut visit: impl FnMut(&[u8])) {
    let mut content = Vec::new();
    let mut piece;
    while !text.is_empty() {
        if let Some(rest) = text.strip_prefix(b"<![CDATA[") {
            (piece, text) = split_once(rest, b"]]>");
            content.extend_from_slice(piece);
        } else if text.starts_with(b"<!--") {
            text = split_once(text, b"-->").1;
        } else if text.starts_with(b"<?") {
            text = split_once(text, b"?>").1;
        } else if text.starts_with(b"<") {
            visit(std::mem::take(&mut content).trim_ascii());
            while let Some(at) = memchr3(b'"', b'\'', b'>', text).filter(|at| text[*at] != b'>') {
                (piece, text) = split_once(&text[at + 1..], &[text[at]]);
                visit(&html_decoded(piece));
            }
            text = split_once(text, b">").1;
        } else {
            (piece, text) = text.split_at(memchr(b'<', text).unwrap_or(text.len()));
            content.extend(html_decoded(piece));
        }
    }
    visit(content.trim_ascii());
}

/// Visits all keys and strings.
pub(super) fn json_strings(mut text: &[u8], mut visit: impl FnMut(&[u8])) {
    let mut string = Vec::new();
    while let [first, rest @ ..] = text {
        text = match (first, rest) {
            // Lenient parsers allow comments.
            (b'/', [b'*', comment @ ..]) => split_once(comment, b"*/").1,
            (b'/', [b'/', comment @ ..]) => split_once(comment, b"\n").1,
            _ => rest,
        };
        if *first != b'"' {
            continue;
        }
        string.clear();
        loop {
            let (plain, rest) = text.split_at(memchr2(b'"', b'\\', text).unwrap_or(text.len()));
            string.extend_from_slice(plain);
            text = rest.get(1..).unwrap_or_default();
            let [b'\\', letter, digits @ ..] = rest else { break };
            let digits = digits.get(..4).and_then(|it| str::from_utf8(it).ok());
            let (character, length) = match (letter, digits.map(|it| u32::from_str_radix(it, 16))) {
                (b'u', Some(Ok(code))) => (char::from_u32(code).unwrap_or('\u{fffd}'), 5),
                (b'n', _) => ('\n', 1),
                (b'r', _) => ('\r', 1),
                (b't', _) => ('\t', 1),
                (b'f', _) => ('\x0c', 1),
                (b'b', _) => ('\x08', 1),
                (other, _) => (char::from(*other), 1),
            };
            string.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
            text = &text[length..];
        }
        visit(&string);
    }
}
