//! The rule of a composite alarm: `ALARM(errors) AND NOT OK("slow answers")`.

use super::state::State;
use crate::error::Error;
use crate::math::parser::Input;

/// Maximum length of a rule, in bytes: AWS's limit.
const MAX_LENGTH: usize = 10_240;
/// Maximum nesting of a rule.
const MAX_DEPTH: usize = 32;

/// A rule. `TRUE` is all of nothing, and `FALSE` any of nothing.
pub(crate) enum Rule {
    Is(State, String),
    Not(Box<Self>),
    All(Vec<Self>),
    Any(Vec<Self>),
}

impl Rule {
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        let mut input = Input(text);
        let rule = (text.len() <= MAX_LENGTH).then(|| Self::any(&mut input, 0)).flatten();
        rule.filter(|_| input.0.trim().is_empty()).ok_or_else(|| {
            Error::Invalid(format!(
                "Error in AlarmRule: the syntax is invalid at character {}, or the rule is too \
                 long.",
                text.len() - input.0.len() + 1
            ))
        })
    }

    fn any(input: &mut Input<'_>, depth: usize) -> Option<Self> {
        let mut any = Vec::new();
        while any.is_empty() || input.take("OR") {
            let mut all = Vec::new();
            while all.is_empty() || input.take("AND") {
                all.push(Self::one(input, depth + 1)?);
            }
            any.push(Self::All(all));
        }
        Some(Self::Any(any))
    }

    fn one(input: &mut Input<'_>, depth: usize) -> Option<Self> {
        match input.word() {
            _ if depth > MAX_DEPTH => None,
            "TRUE" => Some(Self::All(Vec::new())),
            "FALSE" => Some(Self::Any(Vec::new())),
            "NOT" => Some(Self::Not(Box::new(Self::one(input, depth + 1)?))),
            _ if !input.take("(") => None,
            "" => Self::any(input, depth).filter(|_| input.take(")")),
            word => {
                let state = [State::Ok, State::Alarm, State::InsufficientData]
                    .into_iter()
                    .find(|state| state.as_str() == word)?;
                let name = match ["\"", "'"].into_iter().find(|quote| input.take(quote)) {
                    Some(quote) => input.until(quote).filter(|_| input.take(")"))?,
                    None => input.until(")")?.trim(),
                };
                let in_arn = name.strip_prefix("arn:").and_then(|arn| arn.split_once(":alarm:"));
                Some(Self::Is(state, in_arn.map_or(name, |(_, name)| name).to_owned()))
            }
        }
    }

    /// The names of the alarms that it asks about.
    pub(crate) fn children(&self) -> Vec<String> {
        match self {
            Self::Is(_, name) => vec![name.clone()],
            Self::Not(rule) => rule.children(),
            Self::All(rules) | Self::Any(rules) => rules.iter().flat_map(Self::children).collect(),
        }
    }

    pub(crate) fn holds(&self, state_of: &dyn Fn(&str) -> Option<State>) -> bool {
        match self {
            Self::Is(state, name) => state_of(name) == Some(*state),
            Self::Not(rule) => !rule.holds(state_of),
            Self::All(rules) => rules.iter().all(|rule| rule.holds(state_of)),
            Self::Any(rules) => rules.iter().any(|rule| rule.holds(state_of)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rules() {
        let state_of = |name: &str| Some(if name == "a b" { State::Alarm } else { State::Ok });
        for (text, expected) in [
            ("ALARM(a b) AND NOT ALARM(c)", Some(true)),
            ("ALARM(\"arn:aws:cloudwatch:us-east-1:1:alarm:a b\")", Some(true)),
            ("TRUE OR OK(c) AND FALSE", Some(true)),
            ("(TRUE OR OK(c)) AND INSUFFICIENT_DATA('c')", Some(false)),
            ("ALARM(c", None),
            ("ALARM(c) AND", None),
            ("RINGS(c)", None),
        ] {
            assert_eq!(
                Rule::parse(text).ok().map(|rule| rule.holds(&state_of)),
                expected,
                "{text}"
            );
        }
    }
}
