//! Compresses requests to a collector, and decompresses its responses.

use std::io::{self, Read, Write};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

use super::collector::MAX_ANSWER;

/// Uses the fastest level, because all exporters share one thread.
pub(super) fn compress(message: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(message)?;
    encoder.finish()
}

/// Returns an empty message if the response is damaged. Its status has already decided the result.
pub(super) fn decompress(response: &[u8]) -> Vec<u8> {
    let mut message = Vec::new();
    let read = GzDecoder::new(response).take(MAX_ANSWER as u64).read_to_end(&mut message);
    read.map(|_| message).unwrap_or_default()
}
