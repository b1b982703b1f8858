//! Media types that an API treats as binary.

use super::templates::media_type;

/// Media types, with patterns like `image/*`.
#[derive(Debug, Default)]
pub struct BinaryTypes(Vec<String>);

impl BinaryTypes {
    pub(super) fn new(types: &[String]) -> Self {
        // AWS accepts a wildcard type with a subtype, such as `*/pdf`, but it matches nothing.
        let usable = types.iter().filter(|pattern| *pattern == "*/*" || !pattern.starts_with("*/"));
        Self(usable.map(|pattern| pattern.to_ascii_lowercase()).collect())
    }

    /// Whether some media types are binary and others are not.
    pub(crate) fn is_selective(&self) -> bool {
        !self.0.is_empty() && !self.0.iter().any(|pattern| pattern == "*/*")
    }

    /// Whether a `Content-Type`, or the first entry of an `Accept`, is binary. A missing header
    /// counts as `application/json`.
    pub fn has(&self, header: Option<&str>) -> bool {
        if self.0.is_empty() {
            return false;
        }
        let media_type = media_type(header);
        self.0.iter().any(|pattern| match pattern.strip_suffix('*') {
            Some("*/") => true,
            Some(start) if start.ends_with('/') => media_type.starts_with(start),
            _ => *pattern == media_type,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_are_matched_without_parameters() {
        let types = |types: &[&str]| {
            BinaryTypes::new(&types.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>())
        };
        for (patterns, header, expected) in [
            (&["image/png"][..], Some("image/png"), true),
            (&["image/png"], Some("Image/PNG; x=y"), true),
            (&["image/png"], Some("image/jpeg"), false),
            (&["image/*"], Some("image/jpeg"), true),
            (&["image/*"], Some("images/jpeg"), false),
            (&["image/*"], Some("text/plain, image/png"), false),
            (&["*/*"], Some("text/plain"), true),
            (&["*/*"], None, true),
            (&["*/pdf"], Some("*/pdf"), false),
            (&["*/pdf"], Some("text/pdf"), false),
            (&["application/json"], None, true),
            (&[], None, false),
        ] {
            assert_eq!(types(patterns).has(header), expected, "{patterns:?} {header:?}");
        }
    }
}
