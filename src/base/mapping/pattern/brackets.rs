//! Character classes, and the escape sequences that they share with the rest of an expression.

use regex_syntax::hir::ClassUnicode;

use super::Error;
use super::classes::{folded, predefined, property, set};
use super::parser::{Parser, Sign};

impl Parser {
    /// Parses a character class behind its `[`.
    pub(super) fn class(&mut self) -> Result<ClassUnicode, Error> {
        let negated = self.eat('^');
        let mut class = self.union(!self.flags.ecma)?;
        while !self.eat(']') {
            // The only other end of a union is `&&`.
            self.eat('&');
            self.eat('&');
            class.intersect(&self.union(false)?);
        }
        if negated {
            class.negate();
        }
        Ok(class)
    }

    /// Parses the members of a class up to `]` or `&&`. In Java, a `]` that comes first is a
    /// member. ECMA 262 has neither intersections nor nested classes.
    fn union(&mut self, begins: bool) -> Result<ClassUnicode, Error> {
        let mut class = ClassUnicode::empty();
        let mut is_first = begins;
        loop {
            match self.peek() {
                None => return Err(self.error("`]` is missing")),
                Some(Sign::Open(']')) if !is_first => break,
                Some(_) if self.flags.ecma => class.union(&self.member()?),
                Some(Sign::Open('&')) if self.follows(1, '&') => break,
                Some(Sign::Open('[')) => {
                    self.eat('[');
                    class.union(&self.deeper(Self::class)?);
                }
                Some(_) => class.union(&self.member()?),
            }
            is_first = false;
        }
        Ok(class)
    }

    /// Parses a character, a range or a predefined class.
    fn member(&mut self) -> Result<ClassUnicode, Error> {
        let first = match self.take() {
            Some(Sign::Open('\\')) => {
                let sign = self.escaped()?;
                match self.named(sign)? {
                    Some(class) => return Ok(folded(class, self.flags)),
                    None => self.character(sign)?,
                }
            }
            Some(Sign::Open(sign) | Sign::Quoted(sign)) => sign,
            None => return Err(self.error("`]` is missing")),
        };
        let is_range = self.peek() == Some(Sign::Open('-'))
            && !self.follows(1, ']')
            && (self.flags.ecma || !self.follows(1, '['));
        if !is_range {
            return Ok(folded(set(&[(first, first)]), self.flags));
        }
        self.eat('-');
        let last = match self.take() {
            Some(Sign::Open('\\')) => {
                let sign = self.escaped()?;
                self.character(sign)?
            }
            Some(Sign::Open(sign) | Sign::Quoted(sign)) => sign,
            None => return Err(self.error("`]` is missing")),
        };
        if last < first {
            return Err(self.error("the character range is out of order"));
        }
        Ok(folded(set(&[(first, last)]), self.flags))
    }

    /// The class that a letter behind a backslash names: `\d`, `\p{Lower}`.
    pub(super) fn named(&mut self, letter: char) -> Result<Option<ClassUnicode>, Error> {
        if !matches!(letter, 'p' | 'P') {
            return Ok(predefined(letter, self.flags));
        }
        let mut name = String::from(self.escaped()?);
        if name == "{" {
            name.clear();
            loop {
                match self.escaped()? {
                    '}' => break,
                    sign => name.push(sign),
                }
            }
        }
        let found = property(&name, self.flags);
        let mut class = found.ok_or_else(|| self.error("unsupported character property"))?;
        if letter == 'P' {
            class.negate();
        }
        Ok(Some(class))
    }

    /// The character that an escape sequence stands for.
    pub(super) fn character(&mut self, sign: char) -> Result<char, Error> {
        Ok(match sign {
            't' => '\t',
            'n' => '\n',
            'r' => '\r',
            'f' => '\u{c}',
            'a' => '\u{7}',
            'e' => '\u{1b}',
            'b' if self.flags.ecma => '\u{8}',
            'v' if self.flags.ecma => '\u{b}',
            '0' if self.flags.ecma => self.octal().unwrap_or('\0'),
            '0' => self.octal()?,
            'c' => {
                let sign = self.escaped()?;
                let sign = if self.flags.ecma { sign.to_ascii_uppercase() } else { sign };
                char::from_u32(u32::from(sign) ^ 64)
                    .ok_or_else(|| self.error("invalid character code or name"))?
            }
            'x' | 'u' if (sign == 'x' || self.flags.ecma) && self.eat('{') => {
                let mut code = 0_u32;
                loop {
                    match self.escaped()? {
                        '}' => break,
                        digit => code = code.saturating_mul(16).saturating_add(self.hex(digit)?),
                    }
                }
                char::from_u32(code).ok_or_else(|| self.error("invalid character code or name"))?
            }
            'x' => {
                let code = self.digits(2)?;
                char::from_u32(code).ok_or_else(|| self.error("invalid character code or name"))?
            }
            'u' => self.utf16()?,
            sign if sign.is_ascii_alphanumeric() => {
                return Err(self.error("unsupported escape sequence"));
            }
            sign => sign,
        })
    }

    /// One to three octal digits, up to 377.
    fn octal(&mut self) -> Result<char, Error> {
        let mut code = 0;
        let mut count = 0;
        while count < 3
            && let Some(digit) = (0..8).find(|digit| self.follows(0, char::from(b'0' + *digit)))
            && code * 8 + u32::from(digit) <= 0o377
        {
            code = code * 8 + u32::from(digit);
            count += 1;
            self.escaped()?;
        }
        let found = char::from_u32(code).filter(|_| count > 0);
        found.ok_or_else(|| self.error("`\\0` needs octal digits"))
    }

    /// The character of `\u`, which may need a second `\u` for its other half.
    fn utf16(&mut self) -> Result<char, Error> {
        let mut units = vec![self.digits(4)? as u16];
        if (0xd800..0xdc00).contains(&units[0]) && self.follows(0, '\\') && self.follows(1, 'u') {
            self.escaped()?;
            self.escaped()?;
            units.push(self.digits(4)? as u16);
        }
        let text = String::from_utf16(&units).ok();
        let sign = text.and_then(|text| text.chars().next());
        sign.ok_or_else(|| self.error("invalid character code or name"))
    }

    fn digits(&mut self, count: usize) -> Result<u32, Error> {
        (0..count).try_fold(0, |code, _| {
            let digit = self.escaped()?;
            Ok(code * 16 + self.hex(digit)?)
        })
    }

    fn hex(&self, digit: char) -> Result<u32, Error> {
        digit.to_digit(16).ok_or_else(|| self.error("a hexadecimal digit is missing"))
    }
}
