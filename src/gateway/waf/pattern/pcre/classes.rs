//! Reads the parts of a pattern that match one character: literals, escapes and classes.

use regex_syntax::hir::{
    Class, ClassBytes, ClassBytesRange, ClassUnicode, ClassUnicodeRange, Hir, HirKind,
};
use turnpike_model::work;

use super::Error::{Malformed, Unsupported};
use super::piece::Piece;
use super::{Error, Parser};

/// The classes of `\h` and `\v`. Each pair of characters is a range.
const HORIZONTAL: &str = "\t\t  \u{a0}\u{a0}\u{1680}\u{1680}\u{180e}\u{180e}\u{2000}\u{200a}\
                          \u{202f}\u{202f}\u{205f}\u{205f}\u{3000}\u{3000}";
const VERTICAL: &str = "\n\r\u{85}\u{85}\u{2028}\u{2029}";
/// The steps of a call's budget for a class that has a name, and up to a thousand ranges.
const STEPS_PER_NAME: usize = 2000;

enum Item {
    /// A character of the pattern's text.
    Written(char),
    /// A numbered byte, or a character in UTF-8 mode.
    Code(char),
    /// A class that ignoring case does not change.
    Set(ClassUnicode),
}

fn range(first: char, last: char) -> ClassUnicode {
    ClassUnicode::new([ClassUnicodeRange::new(first, last)])
}

fn ranges(pairs: &str) -> ClassUnicode {
    let pairs = pairs.chars().zip(pairs.chars().skip(1)).step_by(2);
    ClassUnicode::new(pairs.map(|(first, last)| ClassUnicodeRange::new(first, last)))
}

fn negated_if(is_negated: bool, mut set: ClassUnicode) -> ClassUnicode {
    if is_negated {
        set.negate();
    }
    set
}

/// The class that `regex` has for this text.
fn look_up(text: &str) -> Option<ClassUnicode> {
    work::spend(STEPS_PER_NAME).ok()?;
    match regex_syntax::parse(text).ok()?.into_kind() {
        HirKind::Class(Class::Unicode(set)) => Some(set),
        HirKind::Literal(one) => Some(ranges(&str::from_utf8(&one.0).ok()?.repeat(2))),
        _ => None,
    }
}

impl<'p> Parser<'p> {
    pub(super) fn character(&mut self) -> Result<Piece, Error> {
        let set = if self.flags.dot_matches_all && self.eat_sign(".") {
            range('\0', char::MAX)
        } else if self.eat_sign(".") || self.eat_sign(r"\N") {
            negated_if(true, range('\n', '\n'))
        } else if self.posix_name().is_some() {
            return Err(Malformed("a POSIX class needs two brackets, as in [[:alpha:]]"));
        } else if self.eat_sign("[") {
            self.class()?
        } else {
            match self.item(false)? {
                Item::Written(it) if !it.is_ascii() && !self.is_utf => {
                    return Ok(Piece::character(Hir::literal(it.to_string().into_bytes()), false));
                }
                Item::Written(it) | Item::Code(it) => self.with_cases(it, it)?,
                Item::Set(set) => set,
            }
        };
        let has_newline = set.iter().any(|it| (it.start()..=it.end()).contains(&'\n'));
        let byte = |character| u8::try_from(character).ok();
        let bytes = set.iter().map_while(|it| {
            Some(ClassBytesRange::new(byte(it.start())?, byte(it.end()).unwrap_or(u8::MAX)))
        });
        let class =
            if self.is_utf { Class::Unicode(set) } else { Class::Bytes(ClassBytes::new(bytes)) };
        Ok(Piece::character(Hir::class(class), has_newline))
    }

    /// A range, in both cases if case is ignored. Only ASCII has cases outside UTF-8 mode.
    fn with_cases(&self, first: char, last: char) -> Result<ClassUnicode, Error> {
        let mut set = range(first, last);
        if self.flags.ignores_case && (self.is_utf || first.is_ascii()) {
            let last = if self.is_utf { last } else { last.min('\x7f') };
            work::spend(last as usize - first as usize).map_err(|_| Unsupported("wide ranges"))?;
            let mut cases = range(first, last);
            cases.case_fold_simple();
            set.union(&cases);
        }
        Ok(set)
    }

    /// Reads a class after its bracket. A first `]`, and a `-` that forms no range, are literal.
    fn class(&mut self) -> Result<ClassUnicode, Error> {
        self.skip_quote_marks();
        let (is_negated, mut set) = (self.eat_sign("^"), ClassUnicode::empty());
        self.skip_quote_marks();
        loop {
            set.union(&match self.class_item()? {
                Item::Set(named) => named,
                Item::Written(first) | Item::Code(first) => self.range_from(first)?,
            });
            if self.eat_sign("]") {
                return Ok(negated_if(is_negated, set));
            }
        }
    }

    fn range_from(&mut self, first: char) -> Result<ClassUnicode, Error> {
        let before = (self.rest, self.is_quoting);
        let has_hyphen = self.eat_sign("-");
        self.skip_quote_marks();
        if has_hyphen && !self.eat_sign("]") {
            return match self.class_item()? {
                Item::Written(last) | Item::Code(last) if first <= last => {
                    self.with_cases(first, last)
                }
                _ => Err(Malformed("a range in a class is invalid or out of order")),
            };
        }
        (self.rest, self.is_quoting) = before;
        self.with_cases(first, first)
    }

    fn class_item(&mut self) -> Result<Item, Error> {
        let item = match self.posix_name() {
            Some(name) => Item::Set(self.posix_class(name)?),
            None => self.item(true)?,
        };
        self.needs_utf |= matches!(item, Item::Written(it) if !it.is_ascii());
        self.skip_quote_marks();
        Ok(item)
    }

    /// Reads `[:name:]`.
    fn posix_name(&mut self) -> Option<&'p str> {
        let (name, rest) = self.rest.strip_prefix("[:")?.split_once(']')?;
        let name = name.strip_suffix(':').filter(|it| !it.contains("[:") && !self.is_quoting)?;
        self.rest = rest;
        Some(name)
    }

    fn posix_class(&self, given: &str) -> Result<ClassUnicode, Error> {
        let name = match given.strip_prefix('^').unwrap_or(given) {
            "lower" | "upper" if self.flags.ignores_case => "alpha",
            name => name,
        };
        let set = regex_syntax::ast::ClassAsciiKind::from_name(name)
            .and_then(|_| look_up(&format!("[[:{name}:]]")))
            .ok_or(Malformed("a POSIX class is unknown"))?;
        Ok(negated_if(given.starts_with('^'), set))
    }

    fn item(&mut self, is_in_class: bool) -> Result<Item, Error> {
        if !self.eat_sign("\\") {
            return self.next().map(Item::Written);
        }
        let start = self.rest;
        let letter = self.next()?;
        let set = |set| Ok(Item::Set(negated_if(letter.is_ascii_uppercase(), set)));
        let code = match letter {
            'd' | 'D' => return set(ranges("09")),
            's' | 'S' => return set(ranges("\t\r  ")),
            'w' | 'W' => return set(ranges("09AZ__az")),
            'h' | 'H' => return set(ranges(HORIZONTAL)),
            'v' | 'V' => return set(ranges(VERTICAL)),
            'p' | 'P' => return set(self.property()?),
            'a' => 0x07,
            'b' => 0x08,
            't' => 0x09,
            'n' => 0x0a,
            'f' => 0x0c,
            'r' => 0x0d,
            'e' => 0x1b,
            'c' if self.rest.starts_with(|it: char| it.is_ascii()) => {
                u32::from(self.next()?.to_ascii_uppercase()) ^ 0x40
            }
            'x' | 'o' if self.eat("{") => {
                let radix = if letter == 'x' { 16 } else { 8 };
                u32::from_str_radix(self.until('}')?, radix).unwrap_or(u32::MAX)
            }
            'x' => self.digits(16, 2),
            '1'..='9' if !is_in_class && self.is_backreference(start) => {
                return Err(Unsupported("backreferences"));
            }
            '0'..='7' => {
                self.rest = start;
                self.digits(8, 3)
            }
            'c' | 'l' | 'L' | 'N' | 'o' | 'u' | 'U' => {
                return Err(Malformed("an escape is invalid"));
            }
            other => return Ok(Item::Written(other)),
        };
        self.needs_utf |= code > 0xff;
        char::from_u32(code).map(Item::Code).ok_or(Malformed("a character's number is invalid"))
    }

    fn is_backreference(&self, text: &str) -> bool {
        let digits = text.split(|it: char| !it.is_ascii_digit()).next().unwrap_or_default();
        digits.parse().is_ok_and(|number: u32| number <= self.groups.max(9))
    }

    fn digits(&mut self, radix: u32, most: usize) -> u32 {
        let length = self.rest.chars().take(most).take_while(|it| it.is_digit(radix)).count();
        let (digits, rest) = self.rest.split_at(length);
        self.rest = rest;
        u32::from_str_radix(digits, radix).unwrap_or(0)
    }

    /// Reads the name after `\p`.
    fn property(&mut self) -> Result<ClassUnicode, Error> {
        self.needs_utf = true;
        let given = if self.eat("{") { self.until('}')?.to_owned() } else { self.next()?.into() };
        let name = given.strip_prefix('^').unwrap_or(&given).replace("L&", "LC");
        if name.starts_with(char::is_lowercase) || name.contains(['=', ':']) {
            return Err(Malformed("a property is unknown"));
        }
        let set = look_up(&format!(r"\p{{{name}}}"))
            .ok_or(Unsupported("properties other than Unicode's categories and scripts"))?;
        Ok(negated_if(given.starts_with('^'), set))
    }
}
