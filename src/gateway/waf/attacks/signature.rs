//! The description of one class of attack, and its comparison with values.

use std::sync::OnceLock;

use regex_automata::Input;
use regex_automata::dfa::{Automaton, StartKind, dense};
use regex_automata::nfa::thompson;
use regex_automata::util::syntax;
use serde::Deserialize;

use super::values::Values;
use super::{html, sql};
use crate::effort::Effort;

/// The effort of one automaton for one byte.
const EFFORT_PER_BYTE: usize = 12;
/// The effort of starting a search.
const EFFORT_PER_VALUE: usize = 80;
/// Number of patterns in one automaton, whose size grows faster than this number.
const PER_AUTOMATON: usize = 4;

/// `version-1.toml` describes the members.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Signature {
    text: Patterns,
    sql: Patterns,
    markup: Patterns,
    tokenize: Patterns,
    harmless: Patterns,
}

/// Alternatives in complete automata, which take the same time for every byte of any input.
#[derive(Default, Deserialize)]
#[serde(transparent)]
struct Patterns {
    sources: Vec<String>,
    #[serde(skip)]
    automata: OnceLock<Vec<dense::DFA<Vec<u32>>>>,
}

impl Patterns {
    fn automata(&self) -> &[dense::DFA<Vec<u32>>] {
        let build = |sources: &[String]| {
            let syntax = syntax::Config::new().unicode(false).utf8(false).case_insensitive(true);
            dense::Builder::new()
                .configure(dense::Config::new().start_kind(StartKind::Unanchored))
                .syntax(syntax.dot_matches_new_line(true))
                .thompson(thompson::Config::new().utf8(false))
                .build(&sources.join("|"))
                .expect("tested patterns")
        };
        self.automata.get_or_init(|| self.sources.chunks(PER_AUTOMATON).map(build).collect())
    }

    fn find(&self, value: &[u8], effort: &Effort) -> bool {
        self.automata().iter().any(|automaton| {
            effort.spend(EFFORT_PER_VALUE + EFFORT_PER_BYTE * value.len())
                && automaton.try_search_fwd(&Input::new(value).earliest(true)) != Ok(None)
        })
    }
}

impl Signature {
    pub(super) fn prepared(&self) -> &Self {
        for patterns in [&self.text, &self.sql, &self.markup, &self.tokenize, &self.harmless] {
            patterns.automata();
        }
        self
    }

    pub(crate) fn matches(&self, values: &Values, effort: &Effort) -> bool {
        values
            .iter()
            .take_while(|_| !effort.is_interrupted())
            .any(|it| effort.contain(|| self.is_in(it, effort)))
    }

    fn is_in(&self, value: &[u8], effort: &Effort) -> bool {
        #[cfg(test)]
        assert_ne!(value, b"a value that panics");
        let Self { text, sql, markup, tokenize, harmless } = self;
        text.find(value, effort)
            || sql.find(value, effort)
            || (!sql.sources.is_empty()
                && sql::without_comments(value).is_some_and(|it| sql.find(&it, effort)))
            || (tokenize.find(value, effort)
                && (harmless.sources.is_empty() || !sql::is_list(value))
                && sql::any_injection(value, effort, |shape| !harmless.find(shape, effort)))
            || (!markup.sources.is_empty()
                && html::any_token(value, effort, |token| markup.find(token, effort)))
    }
}
