//! Sets of characters: the predefined ones, properties, and case.

use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, HirKind};

use turnpike_model::text::is_alphanumeric_or;

/// The flags that are set at some place of an expression: `(?idmsuxU)`.
#[derive(Clone, Copy, Default)]
pub(super) struct Flags {
    pub(super) ignore_case: bool,
    pub(super) unix_lines: bool,
    pub(super) multi_line: bool,
    pub(super) dot_all: bool,
    pub(super) unicode_case: bool,
    pub(super) comments: bool,
    pub(super) unicode_classes: bool,
    /// Whether the syntax is ECMA 262's instead of Java's. No expression can change this.
    pub(super) ecma: bool,
}

/// The characters that end a line; `\r\n` counts as one terminator.
pub(super) const LINE_ENDS: [(char, char); 4] =
    [('\n', '\n'), ('\r', '\r'), ('\u{85}', '\u{85}'), ('\u{2028}', '\u{2029}')];

/// The characters that end a line in ECMA 262.
const ECMA_LINE_ENDS: [(char, char); 3] = [('\n', '\n'), ('\r', '\r'), ('\u{2028}', '\u{2029}')];

/// A set of ranges, which include their ends.
pub(super) fn set(ranges: &[(char, char)]) -> ClassUnicode {
    ClassUnicode::new(ranges.iter().map(|(first, last)| ClassUnicodeRange::new(*first, *last)))
}

/// What `.` matches.
pub(super) fn dot(flags: Flags) -> ClassUnicode {
    let mut excluded = match (flags.dot_all, flags.unix_lines) {
        (true, _) => ClassUnicode::empty(),
        (false, true) => set(&[('\n', '\n')]),
        (false, false) if flags.ecma => set(&ECMA_LINE_ENDS),
        (false, false) => set(&LINE_ENDS),
    };
    excluded.negate();
    excluded
}

/// The class that `\` and this letter stand for; capital letters stand for the other characters.
pub(super) fn predefined(letter: char, flags: Flags) -> Option<ClassUnicode> {
    let mut class = match (letter.to_ascii_lowercase(), flags.unicode_classes) {
        ('d', false) => set(&[('0', '9')]),
        ('s', _) if flags.ecma => parsed(r"[\t-\r\p{Zs}\u2028\u2029\uFEFF]")?,
        ('v', _) if flags.ecma => set(&[('\u{b}', '\u{b}')]),
        ('s', false) => set(&[('\t', '\r'), (' ', ' ')]),
        ('w', false) => set(&[('0', '9'), ('A', 'Z'), ('_', '_'), ('a', 'z')]),
        (letter @ ('d' | 's' | 'w'), true) => parsed(&format!("\\{letter}"))?,
        ('h', _) => set(&[
            ('\t', '\t'),
            (' ', ' '),
            ('\u{a0}', '\u{a0}'),
            ('\u{1680}', '\u{1680}'),
            ('\u{180e}', '\u{180e}'),
            ('\u{2000}', '\u{200a}'),
            ('\u{202f}', '\u{202f}'),
            ('\u{205f}', '\u{205f}'),
            ('\u{3000}', '\u{3000}'),
        ]),
        ('v', _) => set(&[('\n', '\r'), ('\u{85}', '\u{85}'), ('\u{2028}', '\u{2029}')]),
        _ => return None,
    };
    if letter.is_ascii_uppercase() {
        class.negate();
    }
    Some(class)
}

/// The characters with a property of Unicode or POSIX, by Java's names. Blocks (`InGreek`) are not
/// known.
pub(super) fn property(name: &str, flags: Flags) -> Option<ClassUnicode> {
    // In ECMA 262, names such as `Alpha` are Unicode's and not limited to ASCII.
    if flags.ecma
        && let Some(class) = parsed(&format!("\\p{{{name}}}"))
    {
        return Some(class);
    }
    let posix = [
        "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank",
        "Cntrl", "XDigit", "Space",
    ];
    if posix.contains(&name) {
        return parsed(&format!("[[:{}:]]", name.to_ascii_lowercase()));
    }
    let known = match name {
        "javaLowerCase" => "Lowercase",
        "javaUpperCase" => "Uppercase",
        "javaAlphabetic" => "Alphabetic",
        "javaLetter" => "L",
        "javaDigit" => "Nd",
        "javaLetterOrDigit" | "LD" => return parsed(r"[\p{L}\p{Nd}]"),
        "javaWhitespace" => "White_Space",
        "L1" => return Some(set(&[('\0', '\u{ff}')])),
        "all" => return Some(set(&[('\0', char::MAX)])),
        other => other.strip_prefix("Is").unwrap_or(other),
    };
    if known.is_empty() || !is_alphanumeric_or(known, "_-=") {
        return None;
    }
    parsed(&format!("\\p{{{known}}}"))
}

/// The class that the crate `regex` reads in a pattern.
fn parsed(pattern: &str) -> Option<ClassUnicode> {
    match regex_syntax::parse(pattern).ok()?.into_kind() {
        HirKind::Class(Class::Unicode(class)) => Some(class),
        // A property of a single character, such as `Zl`.
        HirKind::Literal(literal) => {
            let sign = str::from_utf8(&literal.0).ok()?.chars().next()?;
            Some(set(&[(sign, sign)]))
        }
        _ => None,
    }
}

/// Adds the other case of all characters if case is ignored: of ASCII letters, or of all letters if
/// Unicode's case counts.
pub(super) fn folded(mut class: ClassUnicode, flags: Flags) -> ClassUnicode {
    if flags.ignore_case && flags.unicode_case {
        class.case_fold_simple();
    } else if flags.ignore_case {
        let changed = |letters: (char, char), change: fn(&char) -> char| {
            let mut letters = set(&[letters]);
            letters.intersect(&class);
            let ranges = letters.iter().map(|range| (change(&range.start()), change(&range.end())));
            set(&ranges.collect::<Vec<_>>())
        };
        let upper = changed(('a', 'z'), char::to_ascii_uppercase);
        let lower = changed(('A', 'Z'), char::to_ascii_lowercase);
        class.union(&upper);
        class.union(&lower);
    }
    class
}
