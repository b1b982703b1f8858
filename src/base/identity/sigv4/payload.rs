//! The hash of a body, which signatures cover.

use aws_lc_rs::digest::{Context, SHA256, digest};

/// The hash of a body as signatures cover it: SHA-256 in hexadecimal.
pub fn hex_sha256(bytes: &[u8]) -> String {
    hex_of(digest(&SHA256, bytes).as_ref())
}

/// A SHA-256 or a signature in hexadecimal.
pub(super) fn hex_of(hash: &[u8]) -> String {
    str::from_utf8(&digits_of(hash)).expect("digits are text").to_owned()
}

/// Its digits. Unlike the tables of `hex`, this is vectorized.
pub(super) fn digits_of(hash: &[u8]) -> [u8; 64] {
    let hash: &[u8; 32] = hash.try_into().expect("SHA-256 has 32 bytes");
    let digit = |half: u8| half + if half < 10 { b'0' } else { b'a' - 10 };
    let mut digits = [0; 64];
    for (pair, byte) in digits.as_chunks_mut().0.iter_mut().zip(hash) {
        *pair = [digit(byte >> 4), digit(byte & 15)];
    }
    digits
}

/// The same as [`hex_sha256`] of a body that comes in pieces.
pub struct BodyHash(Context);

impl Default for BodyHash {
    fn default() -> Self {
        Self(Context::new(&SHA256))
    }
}

impl BodyHash {
    /// Adds the next piece.
    pub fn update(&mut self, piece: &[u8]) {
        self.0.update(piece);
    }

    /// The hash of all pieces together, in hexadecimal.
    pub fn finish(self) -> String {
        hex_of(self.0.finish().as_ref())
    }
}
