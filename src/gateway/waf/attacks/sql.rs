//! Finds SQL injection with libinjection, which compares the first tokens of a value with the token
//! sequences of known attacks.

use libinjectionrs::{SqliFlags, SqliState};
use memchr::memmem;

use crate::effort::Effort;

/// Maximum length of a word for the tokenizer, whose time is quadratic in it. No keyword is as long.
const MAX_WORD: usize = 40;
/// The bytes at which the tokenizer ends a word.
const SEPARATORS: &[u8] = b" []{}<>:\\?=@!#~+-*/&|^%(),';\t\n\x0b\x0c\r\"\xa0\0";
/// The effort of one pass for one byte, in the worst case and within a long token.
const WORST_EFFORT: usize = 800;
const EFFORT_PER_BYTE: usize = 24;
/// The effort of reading and folding one token.
const EFFORT_PER_TOKEN: usize = 2000;

/// Reads a value as SQL, and as the rest of a quoted string. Returns whether a reading is a known
/// attack whose fingerprint, with one letter for each token, is accepted by `test`.
pub(super) fn any_injection(value: &[u8], effort: &Effort, test: impl Fn(&[u8]) -> bool) -> bool {
    // The library exports these bits only in a type that cannot combine them.
    let [unquoted, single, double, ansi, mysql] = [1, 2, 4, 8, 16];
    let value = with_short_words(value);
    let has = |part: &[u8]| memmem::find(&value, part).is_some();
    let (has_quote, has_comment) = (has(b"'"), has(b"#") || has(b"--"));
    let readings = [
        (true, unquoted | ansi),
        (has_comment, unquoted | mysql),
        (has_quote, single | ansi),
        (has_quote && has_comment, single | mysql),
        (has(b"\""), double | mysql),
    ];
    let worst = WORST_EFFORT * value.len();
    readings.into_iter().any(|(applies, flags)| {
        if !applies || !effort.spend(worst) {
            return false;
        }
        let mut state = SqliState::new(&value, SqliFlags::new(flags));
        let is_known = state.is_sqli();
        // In ordinary text, the tokenizer stops after a few words.
        let used = EFFORT_PER_TOKEN * state.stats_tokens + EFFORT_PER_BYTE * value.len();
        effort.refund(worst.saturating_sub(used));
        is_known && test(state.fingerprint_string().as_bytes())
    })
}

/// Whether a value is a list of IDs such as `4711||4712||4713`, which the tokenizer reads as a
/// condition. Its items have no spaces, quotes, comparisons, calls or comments.
pub(super) fn is_list(value: &[u8]) -> bool {
    let is_of_id = |byte: &u8| byte.is_ascii_alphanumeric() || b"_-.,:".contains(byte);
    value.contains(&b'|')
        && memmem::find(value, b"--").is_none()
        && value.split(|byte| *byte == b'|').all(|item| item.trim_ascii().iter().all(is_of_id))
}

/// Removes the middle of each long word.
pub(super) fn with_short_words(value: &[u8]) -> Vec<u8> {
    let mut short = Vec::with_capacity(value.len());
    for word in value.split_inclusive(|it| !it.is_ascii_alphanumeric() && SEPARATORS.contains(it)) {
        let (start, rest) = word.split_at(word.len().min(MAX_WORD / 2));
        short.extend_from_slice(start);
        short.extend_from_slice(&rest[rest.len().saturating_sub(MAX_WORD / 2)..]);
    }
    short
}

/// Replaces block comments with spaces, if there are any. MySQL runs the code in `/*!50000 … */`.
pub(super) fn without_comments(mut value: &[u8]) -> Option<Vec<u8>> {
    let find = |text: &[u8], pair: &[u8; 2]| text.windows(2).position(|it| it == pair);
    let mut plain = Vec::new();
    while let Some(start) = find(value, b"/*") {
        plain.extend(value[..start].iter().chain(b" "));
        let rest = &value[start + 2..];
        let (comment, rest) = rest.split_at(find(rest, b"*/").unwrap_or(rest.len()));
        if let Some(code) = comment.strip_prefix(b"!") {
            plain.extend(code.iter().skip_while(|it| it.is_ascii_digit()).chain(b" "));
        }
        value = rest.get(2..).unwrap_or_default();
    }
    (!plain.is_empty()).then(|| [&plain, value].concat())
}
