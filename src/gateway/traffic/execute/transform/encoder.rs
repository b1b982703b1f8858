//! Compresses a body in one of the content codings.

use std::future::poll_fn;
use std::io::{self, Write};
use std::task::Poll;

use brotli::CompressorWriter;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::{GzEncoder, ZlibEncoder};
use futures_util::{StreamExt, stream};

use turnpike_http::memory::Charge;
use turnpike_http::{Body, BodyError, ByteStream};

/// Length of the pieces in which a body is compressed, in bytes. Other requests run between two
/// pieces.
const PIECE: usize = 32 * 1024;
/// Maximum length of a body that is compressed in one step, and so keeps its `Content-Length`.
const AT_ONCE: usize = 64 * 1024;
/// The levels of gzip, Brotli and zstd. Higher ones take much more time for slightly shorter bodies.
const LEVELS: (u32, u32, i32) = (2, 2, 1);
/// The binary logarithm of the window of Brotli and zstd, which limits an encoder's memory.
const WINDOW: u32 = 17;

/// A content coding of responses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Encoding {
    Zstd,
    Brotli,
    Gzip,
    Deflate,
}

impl Encoding {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Zstd => "zstd",
            Self::Brotli => "br",
            Self::Gzip => "gzip",
            Self::Deflate => "deflate",
        }
    }

    /// The memory that stays in use while a body is sent, in bytes.
    pub(super) fn memory_for(self, body: &Body) -> usize {
        match (body, self) {
            (Body::Whole(bytes), _) if bytes.len() <= AT_ONCE => 0,
            (_, Self::Zstd | Self::Brotli) => 1 << 20,
            (_, Self::Gzip | Self::Deflate) => 384 << 10,
        }
    }

    /// Compresses a body while it is sent. If it `is_live`, nothing is held back while its sender pauses.
    pub(super) fn compress(self, body: Body, is_live: bool, charge: Charge) -> io::Result<Body> {
        let bytes: ByteStream = match body {
            Body::Empty => return Ok(Body::Empty),
            Body::Whole(bytes) if bytes.len() <= AT_ONCE => {
                let mut encoder = Encoder::new(self, Some(bytes.len()))?;
                encoder.writer().write_all(&bytes)?;
                return Ok(Body::Whole(encoder.finish()?.into()));
            }
            Body::Whole(bytes) => Box::pin(stream::iter([Ok(bytes)])),
            Body::Stream { bytes, .. } => bytes,
        };
        let encoder = Encoder::new(self, None)?;
        let state = Compressing {
            bytes,
            left: Bytes::new(),
            encoder,
            is_live,
            has_unsent: false,
            _charge: charge,
        };
        let bytes = stream::try_unfold(Some(Box::new(state)), async |state| match state {
            Some(state) => state.next().await.map(Some),
            None => Ok(None),
        });
        Ok(Body::Stream { length: None, bytes: Box::pin(bytes) })
    }
}

enum Encoder {
    Zstd(zstd::Encoder<'static, Vec<u8>>),
    Brotli(Box<CompressorWriter<Vec<u8>>>),
    Gzip(GzEncoder<Vec<u8>>),
    Deflate(ZlibEncoder<Vec<u8>>),
}

impl Encoder {
    /// With the `length` of the whole input, an encoder prepares less memory.
    fn new(encoding: Encoding, length: Option<usize>) -> io::Result<Self> {
        let (out, level) = (Vec::new(), Compression::new(LEVELS.0));
        Ok(match encoding {
            Encoding::Zstd => {
                let mut encoder = zstd::Encoder::new(out, LEVELS.2)?;
                encoder.window_log(WINDOW)?;
                encoder.set_pledged_src_size(length.map(|it| it as u64))?;
                Self::Zstd(encoder)
            }
            Encoding::Brotli => {
                Self::Brotli(Box::new(CompressorWriter::new(out, 0, LEVELS.1, WINDOW)))
            }
            Encoding::Gzip => Self::Gzip(GzEncoder::new(out, level)),
            Encoding::Deflate => Self::Deflate(ZlibEncoder::new(out, level)),
        })
    }

    fn writer(&mut self) -> &mut dyn Write {
        match self {
            Self::Zstd(encoder) => encoder,
            Self::Brotli(encoder) => encoder,
            Self::Gzip(encoder) => encoder,
            Self::Deflate(encoder) => encoder,
        }
    }

    /// The output that has not been taken.
    fn output(&mut self) -> &mut Vec<u8> {
        match self {
            Self::Zstd(encoder) => encoder.get_mut(),
            Self::Brotli(encoder) => encoder.get_mut(),
            Self::Gzip(encoder) => encoder.get_mut(),
            Self::Deflate(encoder) => encoder.get_mut(),
        }
    }

    /// Returns the rest of the output.
    fn finish(self) -> io::Result<Vec<u8>> {
        match self {
            Self::Zstd(encoder) => encoder.finish(),
            Self::Brotli(encoder) => Ok(encoder.into_inner()),
            Self::Gzip(encoder) => encoder.finish(),
            Self::Deflate(encoder) => encoder.finish(),
        }
    }
}

/// A body on its way through an encoder.
struct Compressing {
    bytes: ByteStream,
    /// The input that has arrived, and is not compressed yet.
    left: Bytes,
    encoder: Encoder,
    is_live: bool,
    /// Whether the encoder may hold back input.
    has_unsent: bool,
    _charge: Charge,
}

impl Compressing {
    /// Returns the next output, and the state unless that was the last.
    async fn next(mut self: Box<Self>) -> Result<(Bytes, Option<Box<Self>>), BodyError> {
        let failed = |error: io::Error| BodyError::Broken(error.to_string());
        while self.encoder.output().is_empty() {
            if !self.left.is_empty() {
                let piece = self.left.split_to(self.left.len().min(PIECE));
                self.encoder.writer().write_all(&piece).map_err(failed)?;
                self.has_unsent = true;
                // A large body must not block the worker.
                if piece.len() == PIECE {
                    tokio::task::yield_now().await;
                }
                continue;
            }
            let must_flush = self.is_live && self.has_unsent;
            let polled = poll_fn(|task| match self.bytes.poll_next_unpin(task) {
                Poll::Pending if must_flush => Poll::Ready(None),
                other => other.map(Some),
            });
            match polled.await {
                Some(Some(piece)) => self.left = piece?,
                Some(None) => return Ok((self.encoder.finish().map_err(failed)?.into(), None)),
                None => {
                    self.encoder.writer().flush().map_err(failed)?;
                    self.has_unsent = false;
                }
            }
        }
        Ok((std::mem::take(self.encoder.output()).into(), Some(self)))
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    /// Decodes as much as there is.
    fn decoded(encoding: Encoding, bytes: &[u8]) -> Vec<u8> {
        let mut decoder: Box<dyn Read> = match encoding {
            Encoding::Zstd => Box::new(zstd::Decoder::new(bytes).expect("a decoder")),
            Encoding::Brotli => Box::new(brotli::Decompressor::new(bytes, 0)),
            Encoding::Gzip => Box::new(flate2::read::GzDecoder::new(bytes)),
            Encoding::Deflate => Box::new(flate2::read::ZlibDecoder::new(bytes)),
        };
        let mut plain = Vec::new();
        let _ = decoder.read_to_end(&mut plain);
        plain
    }

    #[tokio::test]
    async fn a_body_is_complete_and_a_pause_holds_nothing_back() {
        for encoding in [Encoding::Zstd, Encoding::Brotli, Encoding::Gzip, Encoding::Deflate] {
            for count in [200, 20_000] {
                let text =
                    Bytes::from(String::from_iter((0..count).map(|it| format!("line {it}\n"))));
                let body = encoding.compress(Body::Whole(text.clone()), true, Charge::default());
                let short = body.expect("a body").whole(1 << 20).await.expect("all");
                assert!(
                    short.len() < text.len() / 2 && decoded(encoding, &short) == text,
                    "{encoding:?}"
                );
            }
            let bytes = Box::pin(stream::iter([Ok(Bytes::from("first"))]).chain(stream::pending()));
            let body =
                encoding.compress(Body::Stream { length: None, bytes }, true, Charge::default());
            let Ok(Body::Stream { mut bytes, .. }) = body else { panic!("no stream") };
            let mut sent = Vec::new();
            while let Some(piece) = futures_util::FutureExt::now_or_never(bytes.next()) {
                sent.extend(piece.expect("no end").expect("a piece"));
            }
            assert_eq!(decoded(encoding, &sent), b"first", "{encoding:?}");
        }
    }
}
