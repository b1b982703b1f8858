//! Framing of snapshots and backups: each frame is stored with its length and checksum.

use std::io::{self, Read, Write};
use std::sync::Arc;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::documents::{Document, Equals, KeyedDocument};
use crate::{Index, codec};

/// Size at which a frame of documents is closed, in bytes.
pub(crate) const FRAME_SIZE: usize = 256 * 1024;
/// Maximum size of a frame, in bytes: one document and a little more.
const MAX_FRAME: u32 = 64 * 1024 * 1024;

/// What is wrong with a file of frames, with the position in bytes.
#[derive(Debug, thiserror::Error)]
pub enum FrameError {
    /// The file can't be read.
    #[error("failed to read the file")]
    Read(#[from] io::Error),
    /// The file ends too early.
    #[error("the file is truncated at byte {0}")]
    Cut(u64),
    /// The content of a frame does not match its checksum.
    #[error("the file is damaged: checksum mismatch in the frame at byte {0}")]
    Checksum(u64),
    /// The length of a frame exceeds the maximum.
    #[error("the file is damaged: the frame at byte {0} has an invalid length")]
    Length(u64),
    /// A frame is intact but can't be decoded, or is in the wrong place.
    #[error("the file is damaged: the frame at byte {0} has unexpected content")]
    Content(u64),
    /// The file continues after its end.
    #[error("the file is damaged: unexpected data after the last frame, at byte {0}")]
    Behind(u64),
}

/// A document in a frame.
#[derive(Serialize, Deserialize)]
pub(crate) struct Stored {
    pub(crate) key: Arc<str>,
    pub(crate) revision: Index,
    #[serde(with = "serde_bytes")]
    pub(crate) value: Vec<u8>,
}

impl Stored {
    pub(crate) fn into_document(self) -> KeyedDocument {
        (self.key, Document { revision: self.revision, value: self.value.into() })
    }

    /// Size of key and value, in bytes.
    pub(crate) fn size(&self) -> usize {
        self.key.len() + self.value.len()
    }
}

/// A frame's value that several documents share.
#[derive(Serialize, Deserialize)]
pub(crate) struct Shared {
    #[serde(with = "serde_bytes")]
    pub(crate) value: Vec<u8>,
    /// The documents' keys in order, with their revisions.
    pub(crate) documents: Vec<(Arc<str>, Index)>,
}

impl Shared {
    /// Reads the value from the shelf.
    pub(crate) fn read(Equals { value, documents }: Equals) -> Self {
        Self { value: value.read().into(), documents }
    }

    /// Returns each document, without copying the value.
    pub(crate) fn into_documents(self) -> Vec<KeyedDocument> {
        let value = Bytes::from(self.value);
        let document = |revision| Document { revision, value: value.clone() };
        self.documents.into_iter().map(|(key, revision)| (key, document(revision))).collect()
    }
}

/// Takes the documents of the next frame; empty if there are no more.
pub(crate) fn group(documents: &mut impl Iterator<Item = (Arc<str>, Document)>) -> Vec<Stored> {
    let (mut group, mut bytes) = (Vec::new(), 0);
    while bytes < FRAME_SIZE
        && let Some((key, document)) = documents.next()
    {
        let stored = Stored { key, revision: document.revision, value: document.value.to_vec() };
        bytes += stored.size();
        group.push(stored);
    }
    group
}

/// Writes a frame.
pub(crate) fn write<T: Serialize>(out: &mut impl Write, value: &T) -> io::Result<()> {
    let bytes = codec::encode(value)?;
    let length = u32::try_from(bytes.len()).ok().filter(|length| *length <= MAX_FRAME);
    let length = length.ok_or_else(|| io::Error::other("a document is too large for a frame"))?;
    out.write_all(&length.to_le_bytes())?;
    out.write_all(&crc32fast::hash(&bytes).to_le_bytes())?;
    out.write_all(&bytes)
}

/// Reads frames in order and keeps track of the position.
pub(crate) struct Frames<R> {
    input: R,
    at: u64,
}

impl<R: Read> Frames<R> {
    /// Reads from the start of a file.
    pub(crate) fn new(input: R) -> Self {
        Self { input, at: 0 }
    }

    /// The position, in bytes.
    pub(crate) fn at(&self) -> u64 {
        self.at
    }

    /// Reads eight bytes: a magic number with a format, or a length with a checksum.
    pub(crate) fn head(&mut self) -> Result<[u8; 8], FrameError> {
        let mut head = [0; 8];
        let bytes = self.take(8)?;
        head.copy_from_slice(&bytes);
        Ok(head)
    }

    /// Reads the next frame.
    pub(crate) fn next<T: DeserializeOwned>(&mut self) -> Result<T, FrameError> {
        let start = self.at;
        let [l0, l1, l2, l3, checksum @ ..] = self.head()?;
        let length = u32::from_le_bytes([l0, l1, l2, l3]);
        if length > MAX_FRAME {
            return Err(FrameError::Length(start));
        }
        let bytes = self.take(length.into())?;
        if crc32fast::hash(&bytes).to_le_bytes() != checksum {
            return Err(FrameError::Checksum(start));
        }
        codec::decode(&bytes).map_err(|_| FrameError::Content(start))
    }

    /// Checks that the file ends here.
    pub(crate) fn end(&mut self) -> Result<(), FrameError> {
        match self.take(1) {
            Err(FrameError::Cut(_)) => Ok(()),
            Err(error) => Err(error),
            Ok(_) => Err(FrameError::Behind(self.at - 1)),
        }
    }

    /// Reads `length` bytes. Memory is allocated as they arrive and not for the length that the
    /// file claims.
    fn take(&mut self, length: u64) -> Result<Vec<u8>, FrameError> {
        let mut bytes = Vec::new();
        let read = (&mut self.input).take(length).read_to_end(&mut bytes)?;
        self.at += read as u64;
        if bytes.len() as u64 == length { Ok(bytes) } else { Err(FrameError::Cut(self.at)) }
    }
}
