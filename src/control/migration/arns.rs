//! Finds the ARNs in a definition, and replaces those of the resources that have moved.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};

use serde_json::Value;

/// Maximum length of an ARN, in bytes.
const MAX_LENGTH: usize = 2048;

/// The source's ARNs, or their beginnings, with those in the cluster.
#[derive(Default)]
pub(crate) struct Renames(RefCell<HashMap<String, String>>);

impl Renames {
    /// Replaces `source` wherever an ARN starts with it and does not continue its last name.
    pub(crate) fn add(&self, source: impl Into<String>, target: impl Into<String>) {
        self.0.borrow_mut().insert(source.into(), target.into());
    }

    /// Replaces the ARNs in all strings of a value.
    pub(crate) fn apply(&self, value: &mut Value) {
        match value {
            Value::String(text) if text.contains("arn:") => *text = self.applied(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.apply(item)),
            Value::Object(members) => members.values_mut().for_each(|member| self.apply(member)),
            _ => {}
        }
    }

    /// A text with its ARNs replaced. The longest known beginning of an ARN applies.
    pub(crate) fn applied(&self, mut text: &str) -> String {
        let (known, mut result) = (self.0.borrow(), String::new());
        while let Some(start) = text.find("arn:") {
            result += &text[..start];
            let arn = token(&text[start..]);
            let ends = arn.rmatch_indices([':', '/']).map(|(end, _)| end);
            let renamed = [arn.len()]
                .into_iter()
                .chain(ends)
                .find_map(|end| Some((end, known.get(&arn[..end])?)));
            let (length, replacement) = renamed.map_or((4, "arn:"), |(end, it)| (end, it.as_str()));
            result += replacement;
            text = &text[start + length..];
        }
        result + text
    }
}

/// The ARNs in a text, including those within other ARNs. Each extends as far as its characters go,
/// so the ARN of a function in an integration's URI ends with `/invocations`.
pub(crate) fn find(text: &str) -> BTreeSet<String> {
    text.match_indices("arn:").map(|(start, _)| token(&text[start..]).to_owned()).collect()
}

fn token(text: &str) -> &str {
    let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b":/_-+=.@$*?{}".contains(byte);
    &text[..text.bytes().take(MAX_LENGTH).take_while(is_part).count()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_names_are_replaced() {
        let renames = Renames::default();
        renames.add("arn:aws:lambda:r:1:function:f", "F");
        renames.add("arn:aws:execute-api:r:1", "E");
        for (text, expected) in [
            (
                "arn:aws:apigateway:r:lambda:path/arn:aws:lambda:r:1:function:f/x",
                "arn:aws:apigateway:r:lambda:path/F/x",
            ),
            ("arn:aws:lambda:r:1:function:f:live é", "F:live é"),
            ("arn:aws:lambda:r:1:function:f-2", "arn:aws:lambda:r:1:function:f-2"),
            (
                r#"["arn:aws:execute-api:r:1:a/*","arn:aws:execute-api:r:12:a"]"#,
                r#"["E:a/*","arn:aws:execute-api:r:12:a"]"#,
            ),
        ] {
            assert_eq!(renames.applied(text), expected);
        }
    }
}
