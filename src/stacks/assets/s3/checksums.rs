//! The checksums that clients send with bodies.

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA512, digest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::errors;
use super::records::Fields;
use turnpike_control::wire::Error;

const PREFIX: &str = "x-amz-checksum-";

/// The checksums among headers or trailers.
pub(super) fn among<'f>(fields: impl IntoIterator<Item = (&'f str, &'f str)>) -> Fields {
    let fields = fields
        .into_iter()
        .map(|(name, value)| (name.to_ascii_lowercase(), value.trim().to_owned()));
    let is_algorithm = |name: &str| !["algorithm", "mode", "type"].contains(&name);
    fields.filter(|(name, _)| name.strip_prefix(PREFIX).is_some_and(is_algorithm)).collect()
}

/// Refuses bytes that don't have these checksums.
pub(super) fn verify(checksums: &Fields, bytes: &[u8]) -> Result<(), Error> {
    for (name, stated) in checksums {
        let algorithm = name.trim_start_matches(PREFIX).to_ascii_uppercase();
        let sum = match algorithm.as_str() {
            "CRC32" => crc32fast::hash(bytes).to_be_bytes().to_vec(),
            "CRC32C" => crc(0x82f6_3b78, 4, bytes),
            "CRC64NVME" => crc(0x9a6c_9329_ac4b_c9b5, 8, bytes),
            "MD5" => md5::compute(bytes).to_vec(),
            "SHA1" => digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes).as_ref().to_vec(),
            "SHA256" => digest(&SHA256, bytes).as_ref().to_vec(),
            "SHA512" => digest(&SHA512, bytes).as_ref().to_vec(),
            _ => return Err(errors::not_implemented(name)),
        };
        compare(&algorithm, stated, &sum)?;
    }
    Ok(())
}

/// Refuses a checksum in base64 that is not `sum`.
pub(super) fn compare(name: &str, stated: &str, sum: &[u8]) -> Result<(), Error> {
    if stated == BASE64.encode(sum) {
        return Ok(());
    }
    Err(Error::told(
        400,
        "BadDigest",
        format!("The {name} you specified did not match the calculated checksum."),
    ))
}

/// A reflected CRC of `width` bytes that begins and ends inverted, with the highest byte first.
fn crc(polynomial: u64, width: usize, bytes: &[u8]) -> Vec<u8> {
    let shift = |sum: u64, _| (sum >> 1) ^ ((sum & 1) * polynomial);
    let table: [u64; 256] = std::array::from_fn(|byte| (0..8).fold(byte as u64, shift));
    let ones = u64::MAX >> (64 - 8 * width);
    let sum =
        bytes.iter().fold(ones, |sum, byte| table[usize::from(sum as u8 ^ byte)] ^ (sum >> 8));
    (sum ^ ones).to_be_bytes()[8 - width..].to_vec()
}
