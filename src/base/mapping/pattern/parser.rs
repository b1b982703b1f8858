//! The parser of Java's regular expressions, and of ECMA 262's, which differ in a few places.

use regex_syntax::hir::ClassUnicode;

use super::Error;
use super::classes::{self, Flags, folded, set};
use super::node::{Greed, Node, Place};

/// Maximum length of a regular expression, in characters.
pub(super) const MAX_LENGTH: usize = 65_536;
/// Maximum number of ranges in all character classes of an expression: 2 MB. `\p{L}` has about 700.
pub(super) const MAX_RANGES: usize = 250_000;
/// Maximum nesting depth of groups and character classes.
const MAX_NESTING: usize = 100;

/// A parsed expression.
pub(super) struct Parsed {
    pub(super) node: Node,
    /// Number of capturing groups.
    pub(super) groups: usize,
    /// The names of groups, and their numbers.
    pub(super) names: Vec<(String, usize)>,
    /// Number of ranges in all character classes.
    pub(super) ranges: usize,
}

/// A character of an expression.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Sign {
    /// One that may have a meaning.
    Open(char),
    /// One between `\Q` and `\E`, which stands for itself.
    Quoted(char),
}

pub(super) struct Parser {
    signs: Vec<Sign>,
    at: usize,
    nesting: usize,
    pub(super) flags: Flags,
    groups: usize,
    names: Vec<(String, usize)>,
    ranges: usize,
}

/// Parses an expression in Java's syntax.
pub(super) fn parse(pattern: &str) -> Result<Parsed, Error> {
    parse_with(pattern, Flags::default())
}

/// Parses an expression in the syntax of ECMA 262.
pub(super) fn parse_ecma(pattern: &str) -> Result<Parsed, Error> {
    parse_with(pattern, Flags { ecma: true, unicode_case: true, ..Flags::default() })
}

fn parse_with(pattern: &str, flags: Flags) -> Result<Parsed, Error> {
    if pattern.chars().nth(MAX_LENGTH).is_some() {
        return Err(Error::TooLong);
    }
    let signs = unquoted(pattern);
    let mut parser =
        Parser { signs, at: 0, nesting: 0, flags, groups: 0, names: Vec::new(), ranges: 0 };
    let node = parser.alternatives()?;
    if parser.peek().is_some() {
        return Err(parser.error("unmatched `)`"));
    }
    Ok(Parsed { node, groups: parser.groups, names: parser.names, ranges: parser.ranges })
}

/// Resolves `\Q` and `\E`.
fn unquoted(pattern: &str) -> Vec<Sign> {
    let mut signs = Vec::with_capacity(pattern.len());
    let mut rest = pattern;
    while let Some(sign) = rest.chars().next() {
        if let Some(quoted) = rest.strip_prefix("\\Q") {
            let (text, behind) = quoted.split_once("\\E").unwrap_or((quoted, ""));
            signs.extend(text.chars().map(Sign::Quoted));
            rest = behind;
            continue;
        }
        let length = if sign == '\\' { 2 } else { 1 };
        signs.extend(rest.chars().take(length).map(Sign::Open));
        rest = rest.char_indices().nth(length).map_or("", |(at, _)| &rest[at..]);
    }
    signs
}

impl Parser {
    pub(super) fn error(&self, message: &'static str) -> Error {
        Error::Syntax { message, at: self.at.min(self.signs.len()) + 1 }
    }

    /// The next character that means something.
    pub(super) fn peek(&mut self) -> Option<Sign> {
        while self.flags.comments
            && let Some(Sign::Open(sign)) = self.signs.get(self.at)
        {
            match sign {
                '#' => {
                    let ends = |sign: &Sign| *sign == Sign::Open('\n');
                    let length = self.signs[self.at..].iter().position(ends);
                    self.at = length.map_or(self.signs.len(), |length| self.at + length + 1);
                }
                sign if sign.is_ascii_whitespace() || *sign == '\u{b}' => self.at += 1,
                _ => break,
            }
        }
        self.signs.get(self.at).copied()
    }

    pub(super) fn take(&mut self) -> Option<Sign> {
        let sign = self.peek()?;
        self.at += 1;
        Some(sign)
    }

    pub(super) fn eat(&mut self, wanted: char) -> bool {
        let found = self.peek() == Some(Sign::Open(wanted));
        self.at += usize::from(found);
        found
    }

    /// The character behind a backslash, where blanks count.
    pub(super) fn escaped(&mut self) -> Result<char, Error> {
        let Some(Sign::Open(sign) | Sign::Quoted(sign)) = self.signs.get(self.at).copied() else {
            return Err(self.error("expected a character after `\\`"));
        };
        self.at += 1;
        Ok(sign)
    }

    /// Whether a character follows that is no meta character, without taking it.
    pub(super) fn follows(&self, ahead: usize, wanted: char) -> bool {
        self.signs.get(self.at + ahead) == Some(&Sign::Open(wanted))
    }

    /// Parses something that is nested in what is being parsed.
    pub(super) fn deeper<T>(
        &mut self,
        parse: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        if self.nesting == MAX_NESTING {
            return Err(self.error("nested too deeply"));
        }
        self.nesting += 1;
        let parsed = parse(self)?;
        self.nesting -= 1;
        Ok(parsed)
    }

    fn alternatives(&mut self) -> Result<Node, Error> {
        let first = self.sequence()?;
        let mut nodes = vec![first];
        while self.eat('|') {
            nodes.push(self.sequence()?);
        }
        Ok(if nodes.len() == 1 { nodes.remove(0) } else { Node::Any(nodes) })
    }

    fn sequence(&mut self) -> Result<Node, Error> {
        let mut nodes = Vec::new();
        while self.peek().is_some_and(|sign| !matches!(sign, Sign::Open('|' | ')'))) {
            let node = self.atom()?;
            if let Node::One(class) = &node {
                self.ranges += class.ranges().len();
                if self.ranges > MAX_RANGES {
                    return Err(Error::TooLarge);
                }
            }
            nodes.push(self.repeated(node)?);
        }
        Ok(Node::All(nodes))
    }

    fn atom(&mut self) -> Result<Node, Error> {
        let Flags { multi_line, unix_lines: unix, .. } = self.flags;
        Ok(match self.take() {
            None => Node::Empty,
            Some(Sign::Quoted(sign)) => self.literal(sign),
            Some(Sign::Open('(')) => self.group()?,
            Some(Sign::Open('[')) => Node::One(self.deeper(Self::class)?),
            Some(Sign::Open('\\')) => self.escape()?,
            Some(Sign::Open('.')) => Node::One(classes::dot(self.flags)),
            Some(Sign::Open('^')) if multi_line => Node::At(Place::LineStart { unix }),
            Some(Sign::Open('^')) => Node::At(Place::Start),
            Some(Sign::Open('$')) if multi_line => Node::At(Place::LineEnd { unix }),
            Some(Sign::Open('$')) if self.flags.ecma => Node::At(Place::End),
            Some(Sign::Open('$')) => Node::At(Place::LastLineEnd { unix }),
            Some(Sign::Open('*' | '+' | '?' | '{')) => {
                self.at -= 1;
                return Err(self.error("there is nothing to repeat"));
            }
            Some(Sign::Open(sign)) => self.literal(sign),
        })
    }

    fn literal(&self, sign: char) -> Node {
        Node::One(folded(set(&[(sign, sign)]), self.flags))
    }

    /// Parses the quantifier of a node, if there is one.
    fn repeated(&mut self, node: Node) -> Result<Node, Error> {
        let (least, most) = match self.peek() {
            Some(Sign::Open('*')) => (0, None),
            Some(Sign::Open('+')) => (1, None),
            Some(Sign::Open('?')) => (0, Some(1)),
            Some(Sign::Open('{')) => self.counts()?,
            _ => return Ok(node),
        };
        self.at += 1;
        let greed = if self.eat('?') {
            Greed::Lazy
        } else if self.eat('+') {
            Greed::Possessive
        } else {
            Greed::Greedy
        };
        Ok(Node::Repeat { node: Box::new(node), least, most, greed })
    }

    /// Parses `{2}`, `{2,}` or `{2,3}` up to the closing brace.
    fn counts(&mut self) -> Result<(u32, Option<u32>), Error> {
        let begin = self.at;
        self.at += 1;
        let least = self.number();
        let most = if self.eat(',') { self.number() } else { least };
        let is_open = self.follows(0, '}') && self.signs.get(self.at - 1) == Some(&Sign::Open(','));
        match (least, most) {
            (Some(least), _) if is_open => Ok((least, None)),
            (Some(least), Some(most)) if self.follows(0, '}') && least <= most => {
                Ok((least, Some(most)))
            }
            _ => {
                self.at = begin;
                Err(self.error("invalid repetition; write `\\{` for a literal brace"))
            }
        }
    }

    fn number(&mut self) -> Option<u32> {
        let mut number = None;
        while let Some(Sign::Open(digit)) = self.peek()
            && let Some(digit) = digit.to_digit(10)
        {
            self.at += 1;
            number = Some(number.unwrap_or(0_u32).saturating_mul(10).saturating_add(digit));
        }
        number
    }

    /// Parses a group behind its `(`.
    fn group(&mut self) -> Result<Node, Error> {
        if !self.eat('?') {
            self.groups += 1;
            let number = self.groups;
            return Ok(Node::Group(number, Box::new(self.inside()?)));
        }
        // `(?P<name>…)`, as schemas from Python have it.
        self.at += usize::from(self.flags.ecma && self.follows(0, 'P') && self.follows(1, '<'));
        let around = |ahead, holds, node| Node::Around { ahead, holds, node: Box::new(node) };
        match self.take() {
            Some(Sign::Open(':')) => self.inside(),
            Some(Sign::Open('>')) => Ok(Node::Atomic(Box::new(self.inside()?))),
            Some(Sign::Open(sign @ ('=' | '!'))) => Ok(around(true, sign == '=', self.inside()?)),
            Some(Sign::Open('<')) if self.follows(0, '=') || self.follows(0, '!') => {
                let holds = self.eat('=') || !self.eat('!');
                Ok(around(false, holds, self.inside()?))
            }
            Some(Sign::Open('<')) => {
                let name = self.name()?;
                if self.names.iter().any(|(known, _)| *known == name) {
                    return Err(self.error("duplicate group name"));
                }
                self.groups += 1;
                let number = self.groups;
                self.names.push((name, number));
                Ok(Node::Group(number, Box::new(self.inside()?)))
            }
            _ => {
                self.at -= 1;
                self.flags()
            }
        }
    }

    /// Parses what is in a group, and its end. Flags that are set in there end with it.
    fn inside(&mut self) -> Result<Node, Error> {
        let flags = self.flags;
        let node = self.deeper(Self::alternatives)?;
        if !self.eat(')') {
            return Err(self.error("`)` is missing"));
        }
        self.flags = flags;
        Ok(node)
    }

    /// Parses the flags of `(?i)`, which hold for the rest of the group, or `(?i:…)`.
    fn flags(&mut self) -> Result<Node, Error> {
        let before = self.flags;
        let mut on = true;
        loop {
            let mut flags = self.flags;
            let flag = match self.take() {
                Some(Sign::Open(')')) => return Ok(Node::Empty),
                Some(Sign::Open(':')) => {
                    let node = self.inside()?;
                    self.flags = before;
                    return Ok(node);
                }
                Some(Sign::Open('-')) if on => {
                    on = false;
                    continue;
                }
                Some(Sign::Open('i')) => &mut flags.ignore_case,
                Some(Sign::Open('d')) => &mut flags.unix_lines,
                Some(Sign::Open('m')) => &mut flags.multi_line,
                Some(Sign::Open('s')) => &mut flags.dot_all,
                Some(Sign::Open('u')) => &mut flags.unicode_case,
                Some(Sign::Open('x')) => &mut flags.comments,
                Some(Sign::Open('U')) => &mut flags.unicode_classes,
                _ => return Err(self.error("there is no such group")),
            };
            *flag = on;
            flags.unicode_case |= flags.unicode_classes;
            self.flags = flags;
        }
    }

    /// Parses the name of a group and the `>` behind it.
    fn name(&mut self) -> Result<String, Error> {
        let mut name = String::new();
        loop {
            match self.take() {
                Some(Sign::Open('>')) if !name.is_empty() => return Ok(name),
                Some(Sign::Open(sign))
                    if sign.is_ascii_alphabetic() || sign.is_ascii_digit() && !name.is_empty() =>
                {
                    name.push(sign);
                }
                Some(Sign::Open(sign))
                    if self.flags.ecma && (sign.is_alphabetic() || "_$".contains(sign)) =>
                {
                    name.push(sign);
                }
                _ => return Err(self.error("a group's name must consist of letters and digits")),
            }
        }
    }

    /// Parses an escape sequence outside a character class, behind its backslash.
    fn escape(&mut self) -> Result<Node, Error> {
        let unix = self.flags.unix_lines;
        let sign = self.escaped()?;
        Ok(match sign {
            'A' => Node::At(Place::Start),
            'B' => Node::At(Place::NoWordBoundary),
            'G' => Node::At(Place::LastMatch),
            'Z' => Node::At(Place::LastLineEnd { unix }),
            'z' => Node::At(Place::End),
            'b' if self.follows(0, '{') => {
                return Err(self.error("grapheme cluster boundaries are not supported"));
            }
            'b' => Node::At(Place::WordBoundary),
            'R' => {
                let one = |sign| Node::One(set(&[(sign, sign)]));
                let other = classes::predefined('v', self.flags).map_or(Node::Empty, Node::One);
                Node::Any(vec![Node::All(vec![one('\r'), one('\n')]), other])
            }
            'k' if self.eat('<') => {
                let name = self.name()?;
                let found = self.names.iter().find(|(known, _)| *known == name);
                let Some((_, group)) = found else {
                    return Err(self.error("no earlier group has this name"));
                };
                Node::Back { group: *group, folds: self.flags.ignore_case }
            }
            '1'..='9' => self.back(sign),
            _ => Node::One(self.one_of(sign)?),
        })
    }

    /// Parses the number of a group. Further digits belong to it as long as there is a group with
    /// it.
    fn back(&mut self, first: char) -> Node {
        let mut group = first.to_digit(10).unwrap_or(0) as usize;
        while let Some(Sign::Open(digit)) = self.signs.get(self.at)
            && let Some(digit) = digit.to_digit(10)
            && group * 10 + digit as usize <= self.groups
        {
            group = group * 10 + digit as usize;
            self.at += 1;
        }
        Node::Back { group, folds: self.flags.ignore_case }
    }

    /// The characters that an escape sequence stands for, with the other case if that is ignored.
    fn one_of(&mut self, sign: char) -> Result<ClassUnicode, Error> {
        let class = match self.named(sign)? {
            Some(class) => class,
            None => {
                let sign = self.character(sign)?;
                set(&[(sign, sign)])
            }
        };
        Ok(folded(class, self.flags))
    }
}
