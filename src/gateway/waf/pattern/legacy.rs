//! Parses the syntax of the crate `regex`, in which release 0.3.0 read all patterns.

use std::convert::Infallible;

use regex_syntax::ast::{self, Ast, ClassSetBinaryOp, ClassSetItem, Flag, Flags, GroupKind};
use regex_syntax::hir::Hir;
use regex_syntax::hir::translate::TranslatorBuilder;
use turnpike_model::work;

/// Number of characters in the widest class.
const WIDEST: usize = char::MAX as usize;

pub(super) fn parse(pattern: &str) -> Result<Hir, String> {
    // AWS reads `\<` and `\>` as the characters, but this library reads them as word boundaries.
    let parts = pattern.split(r"\\").map(|part| part.replace(r"\<", "<").replace(r"\>", ">"));
    let pattern = parts.collect::<Vec<_>>().join(r"\\");
    let ast = ast::parse::Parser::new().parse(&pattern).map_err(|it| it.kind().to_string())?;
    let translate = |is_unicode| {
        let Ok(folding) = ast::visit(&ast, Folding { is_unicode, ..Folding::default() });
        work::spend(folding).map_err(|it| it.to_string())?;
        let mut translator = TranslatorBuilder::new().unicode(is_unicode).utf8(false).build();
        translator.translate(&pattern, &ast).map_err(|it| it.kind().to_string())
    };
    translate(false).or_else(|_| translate(true))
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
