//! The parser of templates: separates text, references and directives, and drops the white space
//! that Velocity drops.

use super::syntax::{At, Block, Macro, Node, Shown, Slot};
use super::{Error, MAX_NESTING, Template};
use std::collections::{HashMap, HashSet};
use std::sync::atomic::AtomicUsize;

/// Parses a template.
pub(super) fn parse(source: &str) -> Result<Template, Error> {
    let mut parser = Parser::new(source);
    let (body, end) = parser.block()?;
    if end != Terminator::Text {
        return Err(parser.error("this directive has no matching opening directive"));
    }
    let Parser { slots, macros, .. } = parser;
    let (foreach, velocity_count) =
        (slots.get("foreach").copied(), slots.get("velocityCount").copied());
    let mut names: Vec<_> = slots.into_iter().collect();
    names.sort_unstable_by_key(|(_, slot)| *slot);
    let names = names.into_iter().map(|(name, _)| name.to_owned()).collect();
    let capacity = AtomicUsize::new(0);
    Ok(Template {
        source: source.to_owned(),
        may_change_values: source.contains(['#', '(']),
        body,
        macros,
        names,
        foreach,
        velocity_count,
        capacity,
    })
}

/// The state of the parser.
pub(super) struct Parser<'s> {
    pub(super) source: &'s str,
    pub(super) at: At,
    /// End of the text that is being parsed; strings in templates are parsed as nested templates.
    pub(super) until: At,
    nesting: usize,
    slots: HashMap<&'s str, Slot>,
    pub(super) macros: HashMap<String, Macro>,
    /// The names of all macros, including those defined further down.
    pub(super) macro_names: HashSet<&'s str>,
}

/// What ended a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Terminator {
    /// The end of the text.
    Text,
    /// `#end`
    End,
    /// `#else`
    Else,
    /// `#elseif`, whose condition is next.
    ElseIf,
}

/// A block under construction.
#[derive(Default)]
struct Pieces {
    nodes: Block,
    /// Text that is not in a node yet.
    text: String,
}

impl Pieces {
    fn push(&mut self, node: Node) {
        self.flush();
        self.nodes.push(node);
    }

    /// Ends the current run of text.
    fn flush(&mut self) {
        if !self.text.is_empty() {
            self.nodes.push(Node::Text(std::mem::take(&mut self.text)));
        }
    }

    /// Drops the blanks before `#set`, unless they belong to a longer text. This follows from
    /// Velocity's tokens.
    fn eat_blanks(&mut self) {
        if self.text.bytes().all(|byte| matches!(byte, b' ' | b'\t')) {
            self.text.clear();
        }
    }

    fn finish(mut self) -> Block {
        self.flush();
        self.nodes
    }
}

impl<'s> Parser<'s> {
    fn new(source: &'s str) -> Self {
        Self {
            source,
            at: 0,
            until: source.len(),
            nesting: 0,
            slots: HashMap::new(),
            macros: HashMap::new(),
            macro_names: macro_names(source),
        }
    }

    pub(super) fn error(&self, message: impl Into<String>) -> Error {
        Error::at(self.source, self.at, message)
    }

    /// The rest of the text.
    pub(super) fn rest(&self) -> &'s str {
        &self.source[self.at..self.until]
    }

    pub(super) fn peek(&self) -> Option<u8> {
        self.rest().bytes().next()
    }

    /// Consumes `text`, if it is next.
    pub(super) fn eat(&mut self, text: &str) -> bool {
        let found = self.rest().starts_with(text);
        if found {
            self.at += text.len();
        }
        found
    }

    pub(super) fn expect(&mut self, text: &str) -> Result<(), Error> {
        if self.eat(text) { Ok(()) } else { Err(self.error(format!("expected `{text}`"))) }
    }

    pub(super) fn skip_blanks(&mut self) {
        let rest = self.rest();
        self.at += rest.len() - rest.trim_start_matches([' ', '\t', '\n', '\r']).len();
    }

    /// Consumes blanks and a line break, if nothing else precedes the line break.
    pub(super) fn eat_line_end(&mut self) {
        let rest = self.rest().trim_start_matches([' ', '\t']);
        for end in ["\r\n", "\n", "\r"] {
            if let Some(rest) = rest.strip_prefix(end) {
                self.at = self.until - rest.len();
                return;
            }
        }
    }

    pub(super) fn slot(&mut self, name: &'s str) -> Slot {
        let next = self.slots.len();
        *self.slots.entry(name).or_insert(next)
    }

    /// Runs `read` one nesting level deeper.
    pub(super) fn nested<T>(
        &mut self,
        read: impl FnOnce(&mut Self) -> Result<T, Error>,
    ) -> Result<T, Error> {
        if self.nesting == MAX_NESTING {
            return Err(self.error(format!("nested deeper than {MAX_NESTING} levels")));
        }
        self.nesting += 1;
        let result = read(self);
        self.nesting -= 1;
        result
    }

    /// Parses the source up to `until` as a nested template.
    pub(super) fn within(&mut self, until: At) -> Result<Block, Error> {
        let outer = std::mem::replace(&mut self.until, until);
        let (block, end) = self.block()?;
        if end != Terminator::Text {
            return Err(self.error("this directive has no matching opening directive"));
        }
        self.until = outer;
        Ok(block)
    }

    /// Parses up to the end of the text, or to a directive that ends the block.
    pub(super) fn block(&mut self) -> Result<(Block, Terminator), Error> {
        self.nested(|parser| {
            let mut pieces = Pieces::default();
            loop {
                let rest = parser.rest();
                let plain = rest.find(['$', '#', '\\']).unwrap_or(rest.len());
                pieces.text.push_str(&rest[..plain]);
                parser.at += plain;
                match parser.peek() {
                    None => return Ok((pieces.finish(), Terminator::Text)),
                    Some(b'\\') => parser.backslashes(&mut pieces)?,
                    Some(b'$') => match parser.reference()? {
                        Some(reference) => {
                            pieces.push(Node::Reference(Shown { escapes: 0, ..reference }))
                        }
                        None => {
                            parser.at += 1;
                            pieces.text.push('$');
                        }
                    },
                    Some(_) => {
                        if let Some(end) = parser.hash(&mut pieces)? {
                            return Ok((pieces.finish(), end));
                        }
                    }
                }
            }
        })
    }

    /// Parses backslashes, which have a meaning only before a reference or a directive.
    fn backslashes(&mut self, pieces: &mut Pieces) -> Result<(), Error> {
        let rest = self.rest();
        let count = rest.len() - rest.trim_start_matches('\\').len();
        let start = self.at;
        self.at += count;
        match self.peek() {
            Some(b'$') => {
                if let Some(reference) = self.reference()? {
                    pieces.push(Node::Reference(Shown { escapes: count, ..reference }));
                    return Ok(());
                }
            }
            Some(b'#') => {
                if let Some((word, length)) =
                    self.word().filter(|(word, _)| self.is_directive(word))
                {
                    // Before `#set` two backslashes stay two.
                    let left =
                        if count.is_multiple_of(2) && word == "set" { count } else { count / 2 };
                    pieces.text.push_str(&"\\".repeat(left));
                    if count % 2 == 1 {
                        pieces.text.push_str(&self.rest()[..length]);
                        self.at += length;
                    }
                    return Ok(());
                }
            }
            _ => {}
        }
        pieces.text.push_str(&self.source[start..start + count]);
        self.at = start + count;
        Ok(())
    }

    fn is_directive(&self, word: &str) -> bool {
        matches!(
            word,
            "set"
                | "if"
                | "elseif"
                | "else"
                | "end"
                | "foreach"
                | "break"
                | "stop"
                | "define"
                | "macro"
        ) || self.macro_names.contains(word)
    }

    /// The name of the directive that starts here, `#word` or `#{word}`, and its length including
    /// the punctuation.
    fn word(&self) -> Option<(&'s str, usize)> {
        let rest = self.rest().strip_prefix('#')?;
        let letters = |text: &str| {
            text.len()
                - text.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_').len()
        };
        let starts = |text: &str| text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
        match rest.strip_prefix('{') {
            Some(inner) => {
                let length = letters(inner);
                (starts(inner) && inner[length..].starts_with('}'))
                    .then(|| (&inner[..length], length + 3))
            }
            None => starts(rest).then(|| (&rest[..letters(rest)], letters(rest) + 1)),
        }
    }

    /// Parses what starts with `#`; returns the directive if it ends the block.
    fn hash(&mut self, pieces: &mut Pieces) -> Result<Option<Terminator>, Error> {
        if self.comment_or_raw_text(pieces)? {
            return Ok(None);
        }
        let Some((word, length)) = self.word() else {
            self.at += 1;
            pieces.text.push('#');
            return Ok(None);
        };
        let start = self.at;
        self.at += length;
        match word {
            "end" => {
                self.eat_line_end();
                return Ok(Some(Terminator::End));
            }
            "else" => {
                self.eat_line_end();
                return Ok(Some(Terminator::Else));
            }
            "elseif" => return Ok(Some(Terminator::ElseIf)),
            "break" => pieces.push(Node::Break),
            "stop" => pieces.push(Node::Stop),
            "if" => pieces.push(self.conditional()?),
            "foreach" => pieces.push(self.foreach(start)?),
            "set" if self.rest().trim_start_matches([' ', '\t']).starts_with('(') => {
                pieces.eat_blanks();
                pieces.push(self.set()?);
            }
            "define" => pieces.push(self.define()?),
            "macro" => {
                self.define_macro()?;
                pieces.flush();
            }
            name => match self.call(start, name)? {
                Some(node) => pieces.push(node),
                None => {
                    pieces.text.push_str(&self.source[start..start + length]);
                    self.at = start + length;
                }
            },
        }
        Ok(None)
    }

    /// Parses a comment (`##`, `#*…*#`) or raw text (`#[[…]]#`), if one starts here.
    fn comment_or_raw_text(&mut self, pieces: &mut Pieces) -> Result<bool, Error> {
        let rest = self.rest();
        if rest.starts_with("##") {
            self.at += rest.find(['\n', '\r']).unwrap_or(rest.len());
            self.eat_line_end();
            pieces.flush();
        } else if rest.starts_with("#*") {
            let end = rest.find("*#").ok_or_else(|| self.error("unterminated comment"))?;
            self.at += end + 2;
            pieces.flush();
        } else if rest.starts_with("#[[") {
            let end = rest
                .find("]]#")
                .ok_or_else(|| self.error("unterminated literal block: `]]#` is missing"))?;
            pieces.push(Node::Text(rest[3..end].to_owned()));
            self.at += end + 3;
        } else {
            return Ok(false);
        }
        Ok(true)
    }
}

/// Collects the names of all macros that a template defines.
fn macro_names(source: &str) -> HashSet<&str> {
    let name = |text: &'_ str| -> usize {
        text.len()
            - text
                .trim_start_matches(|c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'))
                .len()
    };
    let openings = ["#macro", "#{macro}"].into_iter().flat_map(|word| source.split(word).skip(1));
    let opened = openings.filter_map(|rest| rest.trim_start_matches([' ', '\t']).strip_prefix('('));
    opened.map(str::trim_start).map(|rest| &rest[..name(rest)]).collect()
}
