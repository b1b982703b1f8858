//! Reports violations together, in AWS's grammar. The frame checks the service model's constraints.
//! The checks here are for narrower limits, and for values from patches and OpenAPI documents.

use std::ops::RangeInclusive;

use super::Error;

/// What was found so far.
#[derive(Debug, Default)]
pub struct Violations(Vec<String>);

impl From<Vec<String>> for Violations {
    fn from(messages: Vec<String>) -> Self {
        Self(messages)
    }
}

impl Violations {
    /// None yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// A value must be one of these.
    pub fn one_of(&mut self, value: &str, position: &str, allowed: &[&str]) {
        let constraint = format!("Member must satisfy enum value set: [{}]", allowed.join(", "));
        self.holds(allowed.contains(&value), value, position, &constraint);
    }

    /// Like [`Violations::one_of`], for a member that may be absent.
    pub fn optional_of(&mut self, value: Option<&str>, position: &str, allowed: &[&str]) {
        if let Some(value) = value {
            self.one_of(value, position, allowed);
        }
    }

    /// Like [`Violations::one_of`], for a member that must be present.
    pub fn required_of(&mut self, value: Option<&str>, position: &str, allowed: &[&str]) {
        if value.is_none() {
            self.0.push(format!(
                "Value null at '{position}' failed to satisfy constraint: Member must not be null"
            ));
        }
        self.optional_of(value, position, allowed);
    }

    /// The member must have at most `most` characters.
    pub fn max_length(&mut self, value: &str, position: &str, most: usize) {
        let constraint = format!("Member must have length less than or equal to {most}");
        self.holds(value.chars().count() <= most, value, position, &constraint);
    }

    /// A value must be what a constraint says, in AWS's words.
    fn holds(
        &mut self,
        holds: bool,
        value: impl std::fmt::Display,
        position: &str,
        constraint: &str,
    ) {
        if !holds {
            self.0.push(format!(
                "Value '{value}' at '{position}' failed to satisfy constraint: {constraint}"
            ));
        }
    }

    /// A number must be within a range.
    pub fn in_range<T: PartialOrd + std::fmt::Display>(
        &mut self,
        value: T,
        position: &str,
        range: RangeInclusive<T>,
    ) {
        let (side, bound) =
            if value < *range.start() { ("greater", range.start()) } else { ("less", range.end()) };
        let constraint = format!("Member must have value {side} than or equal to {bound}");
        self.holds(range.contains(&value), value, position, &constraint);
    }

    /// A status code has three digits.
    pub fn status_code(&mut self, value: &str) {
        let is_valid = matches!(value.as_bytes(), [b'1'..=b'5', b'0'..=b'9', b'0'..=b'9']);
        let constraint = r"Member must satisfy regular expression pattern: [1-5]\d\d";
        self.holds(is_valid, value, "statusCode", constraint);
    }

    /// All in order, or the refusal.
    pub fn check(self) -> Result<(), Error> {
        match self.0.len() {
            0 => Ok(()),
            1 => Err(Error::validation(format!("1 validation error detected: {}", self.0[0]))),
            count => Err(Error::validation(format!(
                "{count} validation errors detected: {}",
                self.0.join("; ")
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn violations_are_told_together() {
        let mut violations = Violations::new();
        violations.one_of("HTTPS", "putIntegrationInput.type", &["HTTP", "MOCK"]);
        violations.status_code("2000");
        let expected = Error::validation(
            "2 validation errors detected: Value 'HTTPS' at 'putIntegrationInput.type' failed to satisfy constraint: \
             Member must satisfy enum value set: [HTTP, MOCK]; Value '2000' at 'statusCode' failed to satisfy \
             constraint: Member must satisfy regular expression pattern: [1-5]\\d\\d",
        );
        assert_eq!(violations.check(), Err(expected));
        let mut fine = Violations::new();
        fine.status_code("404");
        assert_eq!(fine.check(), Ok(()));
    }
}
