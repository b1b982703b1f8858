//! Values of header fields.

use http::HeaderValue;

/// The value of a header field. It has no control characters but tabs, so it can't end its line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FieldValue<'v>(&'v [u8]);

impl<'v> FieldValue<'v> {
    /// `application/json`.
    pub const JSON: Self = Self(b"application/json");

    /// A value of these bytes; `None` if one of them is not allowed (RFC 9110, 5.5).
    #[inline]
    pub fn new(value: &'v (impl AsRef<[u8]> + ?Sized)) -> Option<Self> {
        let value = value.as_ref();
        // Without an early exit, so that many bytes are looked at in one step.
        value.iter().fold(true, |all, byte| all & Self::allows(*byte)).then_some(Self(value))
    }

    /// A value that a parser of HTTP has checked, or that has nothing from outside in it.
    #[inline]
    pub fn trusted(value: &'v (impl AsRef<[u8]> + ?Sized)) -> Self {
        debug_assert!(Self::new(value).is_some());
        Self(value.as_ref())
    }

    /// Whether a byte may occur in a value.
    #[inline]
    pub fn allows(byte: u8) -> bool {
        (byte == b'\t') | ((byte >= b' ') & (byte != 0x7f))
    }

    /// Its bytes.
    #[inline]
    pub fn as_bytes(self) -> &'v [u8] {
        self.0
    }

    /// Its text, if it is all ASCII.
    #[inline]
    pub fn text(self) -> Option<&'v str> {
        simdutf8::basic::from_utf8(self.0).ok().filter(|text| text.is_ascii())
    }

    /// The number that it is, if it has nothing but digits.
    #[inline]
    pub fn number(self) -> Option<u64> {
        self.0.first()?;
        self.0.iter().try_fold(0_u64, |number, byte| {
            number.checked_mul(10)?.checked_add(char::from(*byte).to_digit(10)?.into())
        })
    }

    /// Whether it is a list with this word, in any case of letters (RFC 9110, 5.6.1).
    pub fn lists(self, word: &str) -> bool {
        let mut items = self.0.split(|byte| *byte == b',');
        items.any(|item| item.trim_ascii().eq_ignore_ascii_case(word.as_bytes()))
    }
}

/// What can be the value of a field.
pub trait AsFieldValue {
    /// The value.
    fn as_field_value(&self) -> FieldValue<'_>;
}

impl AsFieldValue for FieldValue<'_> {
    #[inline]
    fn as_field_value(&self) -> FieldValue<'_> {
        *self
    }
}

impl AsFieldValue for HeaderValue {
    #[inline]
    fn as_field_value(&self) -> FieldValue<'_> {
        FieldValue(self.as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_allow_what_the_http_crate_allows() {
        for byte in 0..=u8::MAX {
            let bytes = [b'a', byte, b'b'];
            let (ours, theirs) = (FieldValue::new(&bytes), HeaderValue::from_bytes(&bytes).ok());
            let text = theirs.as_ref().map(|value| value.to_str().ok());
            assert_eq!(ours.map(FieldValue::text), text, "{byte}");
        }
    }
}
