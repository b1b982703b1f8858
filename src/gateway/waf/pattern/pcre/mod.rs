//! Parses the syntax of libpcre 8 into the structures of `regex`, whose engine runs in linear time.
//! `tests/scenarios/web_acls/test_pcre_patterns.py` compares the result with libpcre.

mod classes;
mod piece;

use regex_syntax::hir::{Hir, Look};

use self::Error::{Malformed, Unsupported};
use self::piece::Piece;

/// Maximum nesting of groups, as in PCRE.
const MAX_DEPTH: usize = 250;
/// Maximum count in a quantifier, as in PCRE.
const MAX_COUNT: u32 = 65_535;
/// The starts of the constructs that the engine lacks. AWS rejects most of them too.
const UNSUPPORTED: [(&str, &str); 9] = [
    ("(?= (?! (?<= (?<!", "lookahead and lookbehind"),
    (r"(?P= \g \k", "backreferences"),
    ("(?R (?& (?P> (?+ (?-1 (?-2 (?0 (?1 (?2 (?3 (?4 (?5 (?6 (?7 (?8 (?9", "subroutine calls"),
    ("(?>", "atomic groups"),
    ("(?(", "conditional groups"),
    ("(?C", "callouts"),
    ("(*", "verbs such as (*UTF8)"),
    ("[[:<:]] [[:>:]]", "the word boundaries [[:<:]] and [[:>:]]"),
    (r"\C \K \R \X", r"the escapes \C, \K, \R and \X"),
];

pub(super) enum Error {
    /// PCRE rejects the pattern too, for this reason.
    Malformed(&'static str),
    /// A construct of PCRE, in the plural.
    Unsupported(&'static str),
}

#[derive(Clone, Copy, Default)]
struct Flags {
    ignores_case: bool,
    is_multiline: bool,
    dot_matches_all: bool,
    is_extended: bool,
}

#[derive(Default)]
struct Parser<'p> {
    rest: &'p str,
    flags: Flags,
    /// Whether it is between `\Q` and `\E`.
    is_quoting: bool,
    groups: u32,
    is_utf: bool,
    /// Whether the pattern makes no sense for bytes, like `[äö]`.
    needs_utf: bool,
}

/// Returns the pattern's structure, and whether it was read in PCRE's UTF-8 mode.
pub(super) fn parse(pattern: &str) -> Result<(Hir, bool), Error> {
    let mut parser = Parser { rest: pattern, ..Parser::default() };
    let mut piece = parser.alternatives(0)?;
    if parser.needs_utf {
        parser = Parser { rest: pattern, is_utf: true, ..Parser::default() };
        piece = parser.alternatives(0)?;
    }
    Ok((piece.finish().map_err(Unsupported)?, parser.is_utf))
}

impl<'p> Parser<'p> {
    fn eat(&mut self, start: &str) -> bool {
        self.rest.strip_prefix(start).map(|rest| self.rest = rest).is_some()
    }

    fn next(&mut self) -> Result<char, Error> {
        let next =
            self.rest.chars().next().ok_or(Malformed("a group, class or escape is unclosed"))?;
        self.rest = &self.rest[next.len_utf8()..];
        Ok(next)
    }

    fn until(&mut self, end: char) -> Result<&'p str, Error> {
        let (text, rest) = self.rest.split_once(end).ok_or(Malformed("a bracket is unclosed"))?;
        self.rest = rest;
        Ok(text)
    }

    fn skip_quote_marks(&mut self) {
        loop {
            if self.eat(r"\E") {
                self.is_quoting = false;
            } else if !self.is_quoting && self.eat(r"\Q") {
                self.is_quoting = true;
            } else {
                return;
            }
        }
    }

    /// Skips comments, and white space in extended mode.
    fn skip_ignored(&mut self) -> Result<(), Error> {
        loop {
            self.skip_quote_marks();
            match self.rest.as_bytes() {
                _ if self.is_quoting => return Ok(()),
                [b'(', b'?', b'#', ..] => _ = self.until(')')?,
                [b' ' | b'\t'..=b'\r', ..] if self.flags.is_extended => _ = self.next()?,
                [b'#', ..] if self.flags.is_extended => {
                    self.rest = self.rest.split_once('\n').map_or("", |(_, rest)| rest);
                }
                _ => return Ok(()),
            }
        }
    }

    /// Reads up to the end of a group, or of the pattern at depth 0.
    fn alternatives(&mut self, depth: usize) -> Result<Piece, Error> {
        if depth > MAX_DEPTH {
            return Err(Malformed("groups are nested too deeply"));
        }
        let (mut branches, mut pieces) = (Vec::new(), Vec::new());
        loop {
            self.skip_ignored()?;
            let ends = if depth == 0 { self.rest.is_empty() } else { self.eat_sign(")") };
            if ends || self.eat_sign("|") {
                branches.push(Piece::sequence(std::mem::take(&mut pieces)));
                if ends {
                    return Ok(Piece::choice(branches));
                }
            } else if let Some(anchor) = self.anchor() {
                pieces.push(anchor);
            } else {
                let is_multibyte = self.rest.trim_start_matches('\\').starts_with(|it| it > '\x7f');
                if let Some(atom) = self.atom(depth)? {
                    pieces.push(self.quantified(atom, is_multibyte)?);
                }
            }
        }
    }

    fn eat_sign(&mut self, sign: &str) -> bool {
        !self.is_quoting && self.eat(sign)
    }

    fn anchor(&mut self) -> Option<Piece> {
        let signs = ["^", "$", r"\A", r"\G", r"\Z", r"\z", r"\b", r"\B"];
        Some(Piece::look(match signs.into_iter().find(|sign| self.eat_sign(sign))? {
            "^" if self.flags.is_multiline => Look::StartLF,
            "$" if self.flags.is_multiline => Look::EndLF,
            "$" | r"\Z" => return Some(Piece::dollar()),
            r"\z" => Look::End,
            r"\b" => Look::WordAscii,
            r"\B" => Look::WordAsciiNegate,
            _ => Look::Start,
        }))
    }

    /// Returns `None` for a change of flags.
    fn atom(&mut self, depth: usize) -> Result<Option<Piece>, Error> {
        if !self.is_quoting {
            let is_next = |starts: &str| starts.split(' ').any(|it| self.rest.starts_with(it));
            let is_special = self.rest.starts_with(['(', '[', '\\']);
            if let Some((_, what)) = UNSUPPORTED.iter().find(|it| is_special && is_next(it.0)) {
                return Err(Unsupported(what));
            } else if self.counts()?.is_some() {
                return Err(Malformed("a quantifier has nothing to repeat"));
            } else if self.eat(")") {
                return Err(Malformed("a parenthesis closes no group"));
            } else if self.eat("(") {
                return self.group(depth + 1);
            }
        }
        self.character().map(Some)
    }

    fn group(&mut self, depth: usize) -> Result<Option<Piece>, Error> {
        let (outer, mut is_capture) = (self.flags, true);
        let namings = [("?<", '>'), ("?P<", '>'), ("?'", '\'')];
        if let Some((_, end)) = namings.into_iter().find(|(start, _)| self.eat(start)) {
            let name = self.until(end)?;
            if name.is_empty() || name.contains(|it: char| !it.is_ascii_alphanumeric() && it != '_')
            {
                return Err(Malformed(
                    "a group's name may have only letters, digits and underscores",
                ));
            }
        } else if self.eat("?") {
            is_capture = false;
            if !self.eat("|") && self.set_flags()? == ')' {
                return Ok(None);
            }
        }
        self.groups += u32::from(is_capture);
        let (index, piece) = (self.groups, self.alternatives(depth)?);
        self.flags = outer;
        Ok(Some(if is_capture { piece.captured(index) } else { piece }))
    }

    /// Returns the character that ends the flags.
    fn set_flags(&mut self) -> Result<char, Error> {
        let mut is_on = true;
        loop {
            match self.next()? {
                end @ (':' | ')') => return Ok(end),
                '-' => is_on = false,
                'i' => self.flags.ignores_case = is_on,
                'm' => self.flags.is_multiline = is_on,
                's' => self.flags.dot_matches_all = is_on,
                'x' => self.flags.is_extended = is_on,
                // These do not change whether a value matches.
                'J' | 'U' | 'X' => {}
                _ => return Err(Malformed("a flag is unknown; expected i, m, s or x")),
            }
        }
    }

    fn quantified(&mut self, atom: Piece, is_multibyte: bool) -> Result<Piece, Error> {
        self.skip_ignored()?;
        let Some((min, max)) = self.counts()? else { return Ok(atom) };
        self.needs_utf |= is_multibyte;
        if self.eat("+") {
            return Err(Unsupported("possessive quantifiers"));
        }
        let is_greedy = !self.eat("?");
        self.skip_ignored()?;
        if self.counts()?.is_some() {
            return Err(Unsupported("consecutive quantifiers"));
        }
        Ok(atom.repeated(min, max, is_greedy))
    }

    /// Reads a quantifier. A brace that starts none is an ordinary character.
    fn counts(&mut self) -> Result<Option<(u32, Option<u32>)>, Error> {
        let signs = [("*", (0, None)), ("+", (1, None)), ("?", (0, Some(1)))];
        if let Some((_, counts)) = signs.into_iter().find(|(sign, _)| self.eat_sign(sign)) {
            return Ok(Some(counts));
        }
        let braced = self.rest.strip_prefix('{').and_then(|it| it.split_once('}'));
        let Some((counts, rest)) = braced.filter(|_| !self.is_quoting) else { return Ok(None) };
        let (min, max) = counts.split_once(',').unwrap_or((counts, counts));
        if min.is_empty() || !min.bytes().chain(max.bytes()).all(|it| it.is_ascii_digit()) {
            return Ok(None);
        }
        let number = |text: &str| text.parse().unwrap_or(u32::MAX);
        let (min, max) = (number(min), (!max.is_empty()).then(|| number(max)));
        if !(min..=MAX_COUNT).contains(&max.unwrap_or(min)) {
            return Err(Malformed("a quantifier's counts are too large or out of order"));
        }
        self.rest = rest;
        Ok(Some((min, max)))
    }
}
