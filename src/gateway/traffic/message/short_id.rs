//! The text of an ID in AWS's short form.

/// The characters of base64.
pub(super) const BASE64: &[u8; 64] =
    b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
/// Those of its variant for URLs.
pub(super) const URL_SAFE: &[u8; 64] =
    b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// An ID of the short form in base64. Every response has one, for which the crate `base64` takes
/// twice the instructions.
#[inline]
pub(super) fn text(id: [u8; 11], characters: &[u8; 64]) -> [u8; 16] {
    let mut padded = [0; 16];
    padded[..id.len()].copy_from_slice(&id);
    let bits = u128::from_be_bytes(padded);
    let mut text = [b'='; 16];
    for (at, character) in text[..15].iter_mut().enumerate() {
        *character = characters[(bits >> (122 - 6 * at)) as usize % 64];
    }
    text
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose as theirs;

    use super::*;

    proptest::proptest! {
        #[test]
        fn short_ids_are_written_in_base64(id: [u8; 11]) {
            for (characters, engine) in [(BASE64, theirs::STANDARD), (URL_SAFE, theirs::URL_SAFE)] {
                assert_eq!(text(id, characters), engine.encode(id).as_bytes());
            }
        }
    }
}
