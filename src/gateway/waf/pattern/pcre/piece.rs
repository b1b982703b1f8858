//! A part of a pattern, with what decides whether its anchors have PCRE's meaning.
//!
//! PCRE's `$` also matches before a final newline. The engine cannot look ahead, so `$` consumes that
//! newline. This is exact if the rest of the pattern matches there always or never. PCRE's multiline
//! `^` does not match after a final newline, which is irrelevant if a character must follow.

use regex_syntax::hir::{Capture, Hir, Look, Repetition};

/// Whether a part matches just before or after a final newline.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum AtEnd {
    Never,
    Depends,
    Always,
}

pub(super) struct Piece {
    hir: Hir,
    at_end: AtEnd,
    /// The same for what follows its `$` signs. `None` if none of them can be near a match's end.
    after_dollar: Option<AtEnd>,
    /// Whether a multiline `^` may be followed by no character.
    ends_with_caret: bool,
}

impl Piece {
    fn new(hir: Hir, at_end: AtEnd) -> Self {
        Self { hir, at_end, after_dollar: None, ends_with_caret: false }
    }

    pub(super) fn character(hir: Hir, may_be_newline: bool) -> Self {
        Self::new(hir, if may_be_newline { AtEnd::Depends } else { AtEnd::Never })
    }

    pub(super) fn look(look: Look) -> Self {
        let at_end = if look == Look::EndLF { AtEnd::Always } else { AtEnd::Depends };
        Self { ends_with_caret: look == Look::StartLF, ..Self::new(Hir::look(look), at_end) }
    }

    pub(super) fn dollar() -> Self {
        let newline = Self::character(Hir::literal(*b"\n"), true).repeated(0, Some(1), true);
        let hir = Hir::concat(vec![newline.hir, Hir::look(Look::End)]);
        Self { after_dollar: Some(AtEnd::Always), ..Self::new(hir, AtEnd::Always) }
    }

    pub(super) fn sequence(pieces: Vec<Self>) -> Self {
        let mut all = Self::new(Hir::empty(), AtEnd::Always);
        for next in &pieces {
            let earlier = all.after_dollar.map(|it| it.min(next.at_end));
            let earlier = earlier.filter(|it| *it != AtEnd::Never);
            all.after_dollar = earlier.into_iter().chain(next.after_dollar).min();
            all.ends_with_caret &= next.hir.properties().minimum_len().unwrap_or(0) == 0;
            all.ends_with_caret |= next.ends_with_caret;
            all.at_end = all.at_end.min(next.at_end);
        }
        Self { hir: Hir::concat(pieces.into_iter().map(|it| it.hir).collect()), ..all }
    }

    pub(super) fn choice(branches: Vec<Self>) -> Self {
        Self {
            at_end: branches.iter().map(|it| it.at_end).max().unwrap_or(AtEnd::Never),
            after_dollar: branches.iter().filter_map(|it| it.after_dollar).min(),
            ends_with_caret: branches.iter().any(|it| it.ends_with_caret),
            hir: Hir::alternation(branches.into_iter().map(|it| it.hir).collect()),
        }
    }

    pub(super) fn repeated(self, min: u32, max: Option<u32>, greedy: bool) -> Self {
        let follows_itself = min > 1 && self.at_end == AtEnd::Depends;
        Self {
            hir: Hir::repetition(Repetition { min, max, greedy, sub: self.hir.into() }),
            at_end: if min == 0 { AtEnd::Always } else { self.at_end },
            after_dollar: self.after_dollar.map(|it| if follows_itself { self.at_end } else { it }),
            ..self
        }
    }

    pub(super) fn captured(self, index: u32) -> Self {
        Self { hir: Hir::capture(Capture { index, name: None, sub: self.hir.into() }), ..self }
    }

    /// Fails with the name of a construct that would have another meaning.
    pub(super) fn finish(self) -> Result<Hir, &'static str> {
        if self.after_dollar == Some(AtEnd::Depends) {
            return Err(r"newlines and assertions after $ (but not after \z)");
        }
        if self.ends_with_caret {
            return Err("multiline anchors ^ that no character has to follow");
        }
        Ok(self.hir)
    }
}
