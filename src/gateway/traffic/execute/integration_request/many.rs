//! The maps of events in which a name can have several values.

use std::ops::Range;

use serde::{Serialize, Serializer};
use smallvec::SmallVec;

/// Room for names and values at first, in bytes and in names.
const USUAL: (usize, usize) = (1024, 16);

/// The positions of a name and of its values.
type Entry = (Range<usize>, SmallVec<Range<usize>, 1>);

/// Names with all their values, in order of their first appearance.
#[derive(Default)]
pub(crate) struct Many {
    /// All names and values, so that none needs its own allocation.
    text: String,
    entries: Vec<Entry>,
}

impl Many {
    /// Adds a value to a name.
    pub(crate) fn add(&mut self, name: &str, value: &str) {
        if self.entries.is_empty() {
            self.text.reserve(USUAL.0);
            self.entries.reserve(USUAL.1);
        }
        let value = self.push(value);
        let is_same =
            |(known, _): &&mut Entry| self.text.as_bytes()[known.clone()] == *name.as_bytes();
        if let Some((_, values)) = self.entries.iter_mut().find(is_same) {
            return values.push(value);
        }
        let name = self.push(name);
        self.entries.push((name, [value].into()));
    }

    /// Sorts by name without regard to case, as AWS does.
    pub(super) fn sort(&mut self) {
        let lowercase =
            |(name, _): &Entry| self.text[name.clone()].bytes().map(|it| it.to_ascii_lowercase());
        self.entries.sort_by(|one, other| lowercase(one).cmp(lowercase(other)));
    }

    /// `None` if it is empty: AWS writes empty maps as `null`.
    pub(crate) fn some(&self) -> Option<&Self> {
        (!self.entries.is_empty()).then_some(self)
    }

    fn push(&mut self, text: &str) -> Range<usize> {
        self.text.push_str(text);
        self.text.len() - text.len()..self.text.len()
    }

    fn at(&self, position: &Range<usize>) -> &str {
        &self.text[position.clone()]
    }

    fn by_name(&self) -> impl Iterator<Item = (&str, &[Range<usize>])> {
        self.entries.iter().map(|(name, values)| (self.at(name), &**values))
    }
}

impl Serialize for Many {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.by_name().map(|(name, values)| (name, Values(self, values))))
    }
}

struct Values<'a>(&'a Many, &'a [Range<usize>]);

impl Serialize for Values<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.1.iter().map(|value| self.0.at(value)))
    }
}

/// Serializes the last value of each name only.
pub(crate) struct Last<'a>(pub(crate) &'a Many);

impl Serialize for Last<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let last = |values: &[Range<usize>]| values.last().map(|value| self.0.at(value));
        serializer.collect_map(self.0.by_name().map(|(name, values)| (name, last(values))))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::to_string;

    use super::*;

    #[test]
    fn the_values_of_each_spelling_stay_together_and_in_order() {
        let mut many = Many::default();
        for (name, value) in [("b", "1"), ("", ""), ("B", "2"), ("a", "é"), ("b", "3"), ("", "4")]
        {
            many.add(name, value);
        }
        assert_eq!(to_string(&many).unwrap(), r#"{"b":["1","3"],"":["","4"],"B":["2"],"a":["é"]}"#);
        many.sort();
        assert_eq!(to_string(&Last(&many)).unwrap(), r#"{"":"4","a":"é","b":"3","B":"2"}"#);
    }
}
