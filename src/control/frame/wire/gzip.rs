//! Compressed bodies: SDKs compress long calls of CloudWatch's `PutMetricData`.

use std::borrow::Cow;
use std::io::Read;

use flate2::read::GzDecoder;

use super::{Call, Error, MAX_BODY};

/// A body without the compression that its head declares.
pub fn decompressed<'b>(head: &Call, body: &'b [u8]) -> Result<Cow<'b, [u8]>, Error> {
    if head.header("content-encoding") != Some("gzip") {
        return Ok(body.into());
    }
    let (mut plain, limit) = (Vec::new(), MAX_BODY as u64);
    match GzDecoder::new(body).take(limit + 1).read_to_end(&mut plain) {
        Ok(..=MAX_BODY) => Ok(plain.into()),
        Ok(_) => Err(Error::too_large(None, limit)),
        Err(_) => Err(Error::serialization("The request body is not valid gzip data.")),
    }
}
