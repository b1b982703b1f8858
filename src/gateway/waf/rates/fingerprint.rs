//! Reduces a caller's key to 64 bits with SipHash-1-3.
//!
//! All nodes and releases must compute the same value, which the standard library's hasher does
//! not promise. Without the secret, a caller can choose neither a fingerprint nor a table position.

/// Hashes `prefix`, in little-endian order, followed by `bytes`.
#[inline(always)]
pub(super) fn fingerprint(secret: [u64; 2], prefix: u64, bytes: &[u8]) -> u64 {
    let mut state = State([
        secret[0] ^ u64::from_be_bytes(*b"somepseu"),
        secret[1] ^ u64::from_be_bytes(*b"dorandom"),
        secret[0] ^ u64::from_be_bytes(*b"lygenera"),
        secret[1] ^ u64::from_be_bytes(*b"tedbytes"),
    ]);
    state.absorb(prefix);
    let (words, rest) = bytes.as_chunks();
    for word in words {
        state.absorb(u64::from_le_bytes(*word));
    }
    let last = rest.iter().rev().fold(0, |word, byte| word << 8 | u64::from(*byte));
    state.absorb(last | (bytes.len() as u64 + 8) << 56);
    state.0[2] ^= 0xff;
    for _ in 0..3 {
        state.round();
    }
    state.0.iter().fold(0, |hash, word| hash ^ word)
}

struct State([u64; 4]);

impl State {
    #[inline]
    fn absorb(&mut self, word: u64) {
        self.0[3] ^= word;
        self.round();
        self.0[0] ^= word;
    }

    #[inline]
    fn round(&mut self) {
        let [a, b, c, d] = &mut self.0;
        *a = a.wrapping_add(*b);
        *b = b.rotate_left(13) ^ *a;
        *a = a.rotate_left(32);
        *c = c.wrapping_add(*d);
        *d = d.rotate_left(16) ^ *c;
        *a = a.wrapping_add(*d);
        *d = d.rotate_left(21) ^ *a;
        *c = c.wrapping_add(*b);
        *b = b.rotate_left(17) ^ *c;
        *c = c.rotate_left(32);
    }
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
