//! Reduces a caller's key to 64 bits with SipHash-1-3.
//!
//! All nodes and releases must compute the same value, which the standard library's hasher does
//! not promise. Without the secret, a caller can choose neither a fingerprint nor a table position.

use std::hash::Hasher;

use siphasher::sip::SipHasher13;

/// Hashes `prefix`, in little-endian order, followed by `bytes`.
#[inline(always)]
pub(super) fn fingerprint(secret: [u64; 2], prefix: u64, bytes: &[u8]) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(secret[0], secret[1]);
    hasher.write(&prefix.to_le_bytes());
    hasher.write(bytes);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values are Python's `hash(b"a prefix" + key)` with `PYTHONHASHSEED=0`.
    #[test]
    fn fingerprints_are_siphash() {
        let prefix = u64::from_le_bytes(*b"a prefix");
        for (key, expected) in [
            ("", 0xa1c0_ad27_f492_5b3e),
            ("key", 0x0e22_be60_38ba_b414),
            ("a key of several words", 0x8494_ee10_6dd6_bda3),
        ] {
            assert_eq!(fingerprint([0, 0], prefix, key.as_bytes()), expected, "{key}");
            for secret in [[1, 0], [0, 1]] {
                assert_ne!(fingerprint(secret, prefix, key.as_bytes()), expected, "{key}");
            }
        }
    }
}
