//! The part of JSONPath that can be evaluated while a body passes, without keeping any of the body.

use std::fmt;

use crate::text::is_alphanumeric_or;

/// The place of one number in a JSON value.
#[derive(Clone, Debug, PartialEq)]
pub struct CostPath {
    /// Whether the steps may start at any depth, as in `$..usage.tokens`.
    pub is_anywhere: bool,
    /// The steps. The last one is a member.
    pub steps: Vec<CostStep>,
}

/// One step of a [`CostPath`].
#[derive(Clone, Debug, PartialEq)]
pub enum CostStep {
    /// The member of an object with this name.
    Member(String),
    /// The item of an array with this index.
    Item(u32),
}

impl CostPath {
    /// Maximum number of steps.
    pub const MAX_STEPS: usize = 7;
    /// Maximum length of a member's name, in bytes.
    pub const MAX_NAME: usize = 64;

    /// Reads a path. The leading `$.` is optional.
    pub fn parse(text: &str) -> Result<Self, String> {
        Self::read(text).ok_or_else(|| {
            format!(
                "expected a path such as $.usage.total_tokens, $.results[0].cost or $..tokens, with \
                 up to {} steps and without wildcards or filters",
                Self::MAX_STEPS
            )
        })
    }

    fn read(text: &str) -> Option<Self> {
        let rooted = text.strip_prefix('$').map_or_else(|| format!(".{text}"), str::to_owned);
        let is_anywhere = rooted.starts_with("..");
        let (mut rest, mut steps) = (&rooted[usize::from(is_anywhere)..], Vec::new());
        while !rest.is_empty() {
            let (step, after) = if let Some(member) = rest.strip_prefix('.') {
                let (name, after) =
                    member.split_at(member.find(['.', '[']).unwrap_or(member.len()));
                (Self::member(name)?, after)
            } else {
                let (inner, after) = rest.strip_prefix('[')?.split_once(']')?;
                let quoted =
                    ['\'', '"'].iter().find_map(|it| inner.strip_prefix(*it)?.strip_suffix(*it));
                (
                    quoted.map_or_else(|| inner.parse().ok().map(CostStep::Item), Self::member)?,
                    after,
                )
            };
            steps.push(step);
            rest = after;
        }
        let is_valid =
            matches!(steps.last(), Some(CostStep::Member(_))) && steps.len() <= Self::MAX_STEPS;
        is_valid.then_some(Self { is_anywhere, steps })
    }

    /// Names are compared as bytes, so they have only characters that no JSON encoder escapes.
    fn member(name: &str) -> Option<CostStep> {
        let is_valid =
            (1..=Self::MAX_NAME).contains(&name.len()) && is_alphanumeric_or(name, "_-@:$");
        is_valid.then(|| CostStep::Member(name.to_owned()))
    }
}

impl fmt::Display for CostPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_anywhere { "$." } else { "$" })?;
        self.steps.iter().try_for_each(|step| match step {
            CostStep::Member(name) => write!(f, ".{name}"),
            CostStep::Item(index) => write!(f, "[{index}]"),
        })
    }
}
