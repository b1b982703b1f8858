//! Compiles regular expressions within the work budget of a call, and estimates their cost.

use std::convert::Infallible;

use regex_automata::meta::Regex;
use regex_automata::nfa::thompson::WhichCaptures;
use regex_syntax::ast::{self, Ast, ClassSetBinaryOp, ClassSetItem, Flag, Flags, GroupKind};
use regex_syntax::hir::translate::TranslatorBuilder;
use regex_syntax::hir::{Class, Hir, HirKind};
use serde_json::Value;
use turnpike_model::waf::Resource;
use turnpike_model::work;

use crate::definition::{Invalid, invalid, items, text};

/// Maximum number of patterns in a set, as at AWS.
const MAX_PATTERNS: usize = 10;
/// Maximum size of a compiled pattern, and of each thread's cache for it, in bytes.
const MAX_BYTES: usize = 256 * 1024;
/// The steps of a call's budget for each byte of a compiled pattern. The patterns of one call
/// therefore take at most 50 MB, which the control plane reserves.
const STEPS_PER_BYTE: usize = 2;
/// The steps for each byte of a pattern's text, which may stand for a class of a thousand ranges.
const STEPS_PER_CHARACTER: usize = 100;
/// The effort for one byte of a value and one position of a pattern. That many positions can be
/// active at once if the fast engine's cache overflows.
const EFFORT_PER_POSITION: usize = 20;
/// Number of characters in the widest class.
const WIDEST: usize = char::MAX as usize;

/// A compiled pattern. It matches bytes, so that invalid UTF-8 cannot evade `.` or a negated class.
#[derive(Clone)]
pub(crate) struct Pattern {
    regex: Regex,
    /// The worst effort for one byte of a value.
    pub(crate) weight: usize,
    /// Whether its text has a semicolon, a repeated slash, or a slash at its end.
    pub(crate) names_irregular_path: bool,
}

impl Pattern {
    /// Compiles the `RegexString` of a statement or of a set's entry.
    pub(crate) fn new(holder: &Value) -> Result<Self, Invalid> {
        let pattern = text(holder, "RegexString")?;
        // AWS reads `\<` and `\>` as the characters, but this library reads them as word boundaries.
        let parts = pattern.split(r"\\").map(|part| part.replace(r"\<", "<").replace(r"\>", ">"));
        let translated = parts.collect::<Vec<_>>().join(r"\\");
        let built = Self::build(&translated, false).or_else(|_| Self::build(&translated, true));
        work::check().map_err(|exhausted| Invalid::Limit(exhausted.to_string()))?;
        built.or_else(|cause| invalid(format!("the pattern {pattern:?} is invalid: {cause}")))
    }

    /// Compiles the patterns of a regex pattern set.
    pub(crate) fn set(resource: &Resource) -> Result<Vec<Self>, Invalid> {
        let patterns = resource.definition.get("RegularExpressionList").map_or(&[][..], items);
        if patterns.len() > MAX_PATTERNS {
            let count = patterns.len();
            return Err(Invalid::Limit(format!(
                "the set has {count} patterns, but at most {MAX_PATTERNS} are allowed; split it"
            )));
        }
        patterns.iter().map(Self::new).collect()
    }

    #[inline]
    pub(crate) fn is_match(&self, value: &[u8]) -> bool {
        self.regex.is_match(value)
    }

    fn build(pattern: &str, is_unicode: bool) -> Result<Self, String> {
        let ast = ast::parse::Parser::new().parse(pattern).map_err(|it| it.kind().to_string())?;
        let Ok(folding) = ast::visit(&ast, Folding { is_unicode, ..Folding::default() });
        work::spend(folding + STEPS_PER_CHARACTER * pattern.len()).map_err(|it| it.to_string())?;
        let mut translator = TranslatorBuilder::new().unicode(is_unicode).utf8(false).build();
        let hir = translator.translate(pattern, &ast).map_err(|it| it.kind().to_string())?;
        let config = Regex::config()
            .utf8_empty(false)
            // A complete automaton takes long to build, and is no faster than the lazy one.
            .dfa(false)
            .which_captures(WhichCaptures::Implicit)
            .nfa_size_limit(Some(MAX_BYTES))
            .hybrid_cache_capacity(MAX_BYTES);
        let regex = Regex::builder().configure(config).build_from_hir(&hir).map_err(|error| {
            work::charge(STEPS_PER_BYTE * MAX_BYTES);
            match error.size_limit() {
                Some(limit) => format!("Compiled regex exceeds size limit of {limit} bytes."),
                None => error.to_string(),
            }
        })?;
        work::charge(STEPS_PER_BYTE * regex.memory_usage());
        let plain = pattern.replace(r"\/", "/");
        let names_irregular_path =
            [";", "//", "/$", "/)", "/|"].iter().any(|part| plain.contains(part));
        Ok(Self {
            regex,
            weight: EFFORT_PER_POSITION * positions(&hir).max(1),
            names_irregular_path,
        })
    }
}

/// The number of places in a pattern at which a search can be. The parser limits this recursion, and
/// the compiled size limits the result.
fn positions(hir: &Hir) -> usize {
    match hir.kind() {
        HirKind::Literal(literal) => literal.0.len(),
        HirKind::Class(Class::Unicode(class)) => 1 + class.ranges().len().min(4),
        HirKind::Repetition(it) => {
            (it.max.unwrap_or(it.min).max(1) as usize).saturating_mul(positions(&it.sub))
        }
        HirKind::Capture(group) => positions(&group.sub),
        HirKind::Concat(all) | HirKind::Alternation(all) => all.iter().map(positions).sum(),
        HirKind::Empty | HirKind::Look(_) | HirKind::Class(Class::Bytes(_)) => 1,
    }
}

/// Counts the steps of ignoring case in Unicode classes, which visits each of their characters.
#[derive(Default)]
struct Folding {
    is_unicode: bool,
    ignores_case: bool,
    characters: usize,
}

impl Folding {
    fn note(&mut self, flags: &Flags) {
        self.is_unicode |= flags.flag_state(Flag::Unicode) == Some(true);
        self.ignores_case |= flags.flag_state(Flag::CaseInsensitive) == Some(true);
    }
}

impl ast::Visitor for Folding {
    type Output = usize;
    type Err = Infallible;

    fn finish(self) -> Result<usize, Infallible> {
        Ok(if self.is_unicode && self.ignores_case { self.characters / 2 } else { 0 })
    }

    fn visit_pre(&mut self, ast: &Ast) -> Result<(), Infallible> {
        match ast {
            Ast::Flags(set) => self.note(&set.flags),
            Ast::Group(group) => {
                if let GroupKind::NonCapturing(flags) = &group.kind {
                    self.note(flags);
                }
            }
            Ast::ClassUnicode(_) => self.characters += WIDEST,
            _ => {}
        }
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), Infallible> {
        self.characters += match item {
            ClassSetItem::Range(range) => (range.end.c as usize).abs_diff(range.start.c as usize),
            ClassSetItem::Unicode(_) | ClassSetItem::Bracketed(_) => 2 * WIDEST,
            ClassSetItem::Perl(class) if class.negated => WIDEST,
            ClassSetItem::Ascii(class) if class.negated => WIDEST,
            ClassSetItem::Perl(_) => WIDEST / 8,
            _ => 0,
        };
        Ok(())
    }

    fn visit_class_set_binary_op_pre(&mut self, _: &ClassSetBinaryOp) -> Result<(), Infallible> {
        self.characters += 2 * WIDEST;
        Ok(())
    }
}
