//! S3's rules: a signature covers what the head says of the body, which may come in signed chunks.
//!
//! Source: "Authenticating Requests: Using the Authorization Header", in S3's API reference.

use subtle::ConstantTimeEq;

use super::signing::chained_signature;
use super::{PAYLOAD_HASH, ReceivedSignature, Refusal, Request, header, hex_sha256};

/// Maximum number of chunks: 256 MiB in S3's smallest, of 8 KiB.
const MAX_CHUNKS: usize = 32_768;
/// Maximum length of a chunk's first line, and of all trailers, in bytes.
const MAX_TEXT: usize = 1024;
/// The trailer with the signature of the others.
const TRAILER_SIGNATURE: &str = "x-amz-trailer-signature";

/// A body in the encoding `aws-chunked`.
pub struct Chunked<'a> {
    /// The data of each chunk, with its signature or an empty text. The last has no data.
    pub chunks: Vec<(&'a [u8], &'a str)>,
    /// Names and values of the fields behind the chunks.
    pub trailers: Vec<(&'a str, &'a str)>,
}

impl<'a> Chunked<'a> {
    /// Reads a whole body; `None` if it is malformed or cut short.
    pub fn parse(mut body: &'a [u8]) -> Option<Self> {
        let mut chunks = Vec::new();
        while chunks.len() < MAX_CHUNKS {
            let end = body.windows(2).take(MAX_TEXT).position(|pair| pair == b"\r\n")?;
            let line = str::from_utf8(&body[..end]).ok()?;
            let (size, signature) = line.split_once(";chunk-signature=").unwrap_or((line, ""));
            let (data, rest) =
                body[end + 2..].split_at_checked(usize::from_str_radix(size, 16).ok()?)?;
            chunks.push((data, signature));
            if data.is_empty() {
                let lines =
                    str::from_utf8(rest).ok().filter(|text| text.len() <= MAX_TEXT)?.lines();
                let fields = lines.filter(|line| !line.is_empty()).map(|line| line.split_once(':'));
                return Some(Self { chunks, trailers: fields.collect::<Option<_>>()? });
            }
            body = rest.strip_prefix(b"\r\n")?;
        }
        None
    }
}

impl ReceivedSignature {
    /// Verifies the signature of a request's head. If `x-amz-content-sha256` is a hash, the caller
    /// has to compare the body with it.
    pub fn check_s3_head(&self, request: &Request<'_>, secret: &str) -> Result<(), Refusal> {
        let stated = header(request, PAYLOAD_HASH).or(self.expires.map(|_| "UNSIGNED-PAYLOAD"));
        let stated = stated.ok_or_else(|| {
            Refusal::Incomplete(format!("Missing required header for this request: {PAYLOAD_HASH}"))
        })?;
        self.check_payload(request, stated, &self.signing_key(secret))
    }

    /// The same, and verifies the signatures of chunks and trailers if the head announces them.
    pub fn check_s3(&self, request: &Request<'_>, secret: &str) -> Result<(), Refusal> {
        self.check_s3_head(request, secret)?;
        if !header(request, PAYLOAD_HASH).is_some_and(|it| it.starts_with("STREAMING-AWS4-")) {
            return Ok(());
        }
        let invalid =
            || Refusal::Invalid("The body's chunk signatures are missing or invalid.".to_owned());
        let Chunked { chunks, trailers } = Chunked::parse(request.body).ok_or_else(invalid)?;
        let (key, mut previous) = (self.signing_key(secret), self.signature.clone());
        let mut check = |kind: &str, hashes: &str, stated: &str| {
            previous = chained_signature(&key, kind, &self.stamp, &previous, hashes);
            bool::from(previous.as_bytes().ct_eq(stated.as_bytes()))
                .then_some(())
                .ok_or_else(invalid)
        };
        for (data, stated) in chunks {
            check("PAYLOAD", &[hex_sha256(b""), hex_sha256(data)].join("\n"), stated)?;
        }
        match trailers.split_last() {
            None => Ok(()),
            Some((&(TRAILER_SIGNATURE, stated), fields)) => {
                let text: String =
                    fields.iter().flat_map(|&(name, value)| [name, ":", value, "\n"]).collect();
                check("TRAILER", &hex_sha256(text.as_bytes()), stated)
            }
            Some(_) => Err(invalid()),
        }
    }
}
