//! Limits what a line of the log shows: secrets are masked, and long lines are truncated.

use std::cell::RefCell;
use std::fmt::{self, Display, Write};
use std::rc::Rc;

use turnpike_model::text::clip;

/// Maximum length of a line, in bytes without its time; a longer one is truncated.
pub(super) const MAX_LINE: usize = 1024;
/// Ending of a truncated line.
pub(super) const TRUNCATED: &str = " [TRUNCATED]";
/// Maximum number of characters at the end of a secret that are shown; never more than half of it.
const VISIBLE_END: usize = 6;
/// Lowercase names of header fields whose values are secrets.
const SECRETS: [&str; 5] = [
    "authorization",
    "proxy-authorization",
    "x-amz-security-token",
    "x-api-key",
    "x-turnpike-explain",
];
/// Minimum length of a value whose copies are masked, in bytes. Shorter ones occur by chance.
const MIN_LENGTH: usize = 8;
/// Maximum number of values for one request. The first ones take precedence.
const MAX_VALUES: usize = 256;

/// Secret values, each with the text that replaces it. Clones share the values.
#[derive(Clone, Default)]
pub struct Secrets(Rc<RefCell<Vec<(String, String)>>>);

impl Secrets {
    /// Adds a secret, of which only the end may be shown.
    pub fn add(&self, secret: &str) {
        self.insert(secret, mask(secret));
    }

    /// Adds an output that may be computed from secrets. `control` is the output of the same
    /// computation with masked inputs: the part that differs depends on a secret, and is hidden.
    pub fn add_derived(&self, output: &str, control: &str) {
        let (shown, control) = (self.conceal(output), self.conceal(control));
        if shown == control {
            return;
        }
        let same = |(a, b): (char, char)| (a == b).then(|| a.len_utf8());
        let start: usize = shown.chars().zip(control.chars()).map_while(same).sum();
        let (rest, control) = (&shown[start..], &control[start..]);
        let end: usize = rest.chars().rev().zip(control.chars().rev()).map_while(same).sum();
        let hidden = "*".repeat(rest.len() - end);
        self.insert(output, [&shown[..start], &hidden, &rest[hidden.len()..]].concat());
        // A backend may return this part in another form of the text, such as a JSON string.
        self.insert(&rest[..hidden.len()], hidden);
    }

    fn insert(&self, value: &str, shown: String) {
        // A line never shows more of a value than this.
        let value = clip(value, MAX_LINE + 3);
        let mut all = self.0.borrow_mut();
        let is_new = all.iter().all(|(known, _)| known != value);
        if is_new && value.len() >= MIN_LENGTH && all.len() < MAX_VALUES {
            all.push((value.to_owned(), shown));
        }
    }

    /// Returns `true` if the request has no secrets.
    pub fn is_empty(&self) -> bool {
        self.0.borrow().is_empty()
    }

    /// Formats a line with all secrets masked, and truncates it.
    pub fn conceal(&self, line: impl Display) -> String {
        let (all, mut text) = (self.0.borrow(), Bounded(String::new()));
        // Fails only when the buffer is full.
        let _ = write!(text, "{line}");
        let Bounded(text) = text;
        if all.is_empty() {
            return truncated(text, false);
        }
        let (mut out, mut at) = (String::new(), 0);
        while let Some(next) = text[at..].chars().next().filter(|_| at < MAX_LINE) {
            let found = all.iter().filter(|(value, _)| text[at..].starts_with(value));
            let plain = &text[at..at + next.len_utf8()];
            let longest = found.max_by_key(|(value, _)| value.len());
            let (value, shown) = longest.map_or((plain, plain), |(value, shown)| (value, shown));
            out.push_str(shown);
            at += value.len();
        }
        truncated(out, at < text.len())
    }
}

/// Whether the values of a header field are secrets.
pub fn is_secret(name: &str) -> bool {
    SECRETS.iter().any(|secret| name.eq_ignore_ascii_case(secret))
}

/// Masks a secret, leaving only its end readable. Basic credentials end with the password, so nothing
/// of them is shown.
pub fn mask(secret: &str) -> String {
    let length = secret.chars().count();
    let is_basic = secret.trim_start().get(..6).is_some_and(|it| it.eq_ignore_ascii_case("basic "));
    let hidden = if is_basic { length } else { length - VISIBLE_END.min(length / 2) };
    secret
        .chars()
        .enumerate()
        .map(|(at, character)| if at < hidden { '*' } else { character })
        .collect()
}

/// Collects the start of a line, so that formatting a large body stops early. It has room for a
/// secret that starts in the visible part and ends after it.
struct Bounded(String);

impl Write for Bounded {
    fn write_str(&mut self, piece: &str) -> fmt::Result {
        let room = 3 * MAX_LINE - self.0.len();
        self.0.push_str(clip(piece, room));
        if piece.len() <= room { Ok(()) } else { Err(fmt::Error) }
    }
}

/// Cuts a line that is too long, and marks it if that or an earlier cut has removed text.
fn truncated(mut line: String, is_cut: bool) -> String {
    if is_cut || line.len() > MAX_LINE {
        line.truncate(line.floor_char_boundary(MAX_LINE - TRUNCATED.len()));
        line.push_str(TRUNCATED);
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_of_a_secret_shows_where_a_line_is_cut() {
        for length in [20, 5_000] {
            let (secrets, secret) = (Secrets::default(), "S".repeat(length) + "123456");
            secrets.add(&secret);
            for before in 0..MAX_LINE + 10 {
                let line = secrets.conceal(format_args!("{}{secret}", ".".repeat(before)));
                assert!(line.len() <= MAX_LINE && !line.contains('S'), "{line}");
            }
        }
    }
}
