//! The text of an ID in AWS's short form.

/// The characters of base64 for URLs.
const URL_SAFE: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// An ID of the short form in base64. Every response has one, for which the crate `base64` takes
/// twice the instructions.
#[inline]
pub(super) fn text(id: [u8; 11]) -> [u8; 16] {
    let mut padded = [0; 16];
    padded[..id.len()].copy_from_slice(&id);
    let bits = u128::from_be_bytes(padded);
    let mut text = [b'='; 16];
    for (at, character) in text[..15].iter_mut().enumerate() {
        *character = URL_SAFE[(bits >> (122 - 6 * at)) as usize % 64];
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
            assert_eq!(text(id), theirs::URL_SAFE.encode(id).as_bytes());
        }
    }
}
