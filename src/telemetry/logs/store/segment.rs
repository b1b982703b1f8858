//! A segment: one file with events of one group.
//!
//! `N.events` is [`MAGIC`], and then blocks, each behind its length and its CRC-32 in four
//! little-endian bytes each. Readers stop at the first damaged block. Nothing is appended after a
//! restart or a failed write, so no event ever lies behind a torn one.
//!
//! `N.index` has the times of the streams of a finished segment, in JSON. It only saves reading the
//! events at the start, and is made again if it is missing.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::query::Times;

/// The start of a file, with the number of its format.
const MAGIC: &[u8] = b"TPLOGS\0\x02";
/// What a segment takes on disk beside its events, in bytes: its index, and a page that is not full.
const OVERHEAD: u64 = 8192;

/// Events of one stream that were stored together, encoded by bincode.
#[derive(Serialize, Deserialize)]
pub(crate) struct Block<'a> {
    pub(crate) stream: &'a str,
    /// When they were stored, in milliseconds since 1970.
    pub(crate) ingested: i64,
    /// Times and messages.
    #[serde(borrow)]
    pub(crate) events: Vec<(i64, &'a str)>,
}

/// What is known of a segment without reading it.
pub(super) struct Segment {
    pub(super) number: u32,
    pub(super) path: PathBuf,
    /// The file's length in bytes.
    pub(super) length: u64,
    pub(super) streams: BTreeMap<String, Times>,
    /// When it was begun, while blocks are appended to it.
    pub(super) open_since: Option<i64>,
}

impl Segment {
    /// A segment that has no file yet.
    pub(super) fn new(directory: &Path, number: u32, now: i64) -> Self {
        let path = directory.join(format!("{number}.events"));
        Self { number, path, length: 0, streams: BTreeMap::new(), open_since: Some(now) }
    }

    /// The finished segment in a file, if that is one.
    pub(super) fn load(path: PathBuf) -> Option<Self> {
        let number = path.file_name()?.to_str()?.strip_suffix(".events")?.parse().ok()?;
        let length = fs::metadata(&path).ok()?.len();
        let mut segment = Self { number, path, length, streams: BTreeMap::new(), open_since: None };
        match serde_json::from_slice(&fs::read(segment.index()).unwrap_or_default()) {
            Ok(streams) => segment.streams = streams,
            Err(_) => {
                blocks(&fs::read(&segment.path).ok()?).for_each(|block| segment.note(&block));
                segment.finish();
            }
        }
        Some(segment)
    }

    /// Appends a block. The file is not kept open, since a node may have thousands of groups.
    pub(super) fn append(&mut self, block: &Block<'_>) -> io::Result<()> {
        let body = bincode::serialize(block).map_err(io::Error::other)?;
        let length = u32::try_from(body.len()).map_err(io::Error::other)?;
        let is_new = self.length == 0;
        let start = if is_new { MAGIC } else { &[] };
        let bytes =
            [start, &length.to_le_bytes(), &crc32fast::hash(&body).to_le_bytes(), &body].concat();
        self.length += bytes.len() as u64;
        let file = File::options().create_new(is_new).append(true).open(&self.path);
        file.and_then(|mut file| file.write_all(&bytes)).inspect_err(|_| self.finish())?;
        self.note(block);
        Ok(())
    }

    /// Ends the appending.
    pub(super) fn finish(&mut self) {
        self.open_since = None;
        if let Ok(index) = serde_json::to_vec(&self.streams) {
            let _ = fs::write(self.index(), index);
        }
    }

    /// What it takes on disk, in bytes.
    pub(super) fn size(&self) -> u64 {
        self.length + OVERHEAD
    }

    /// Removes its files.
    pub(super) fn remove(&self) {
        for path in [&self.index(), &self.path] {
            if let Err(error) = fs::remove_file(path)
                && error.kind() != io::ErrorKind::NotFound
            {
                tracing::warn!(%error, ?path, "can't remove a file of a log group");
            }
        }
    }

    fn index(&self) -> PathBuf {
        self.path.with_extension("index")
    }

    fn note(&mut self, block: &Block<'_>) {
        let times = block.events.iter().map(|(at, _)| Times {
            first: *at,
            last: *at,
            ingested: block.ingested,
        });
        if let Some(times) = times.reduce(Times::and) {
            times.add_to(&mut self.streams, block.stream);
        }
    }
}

/// The blocks of a file, up to the first that is not whole.
pub(super) fn blocks(file: &[u8]) -> impl Iterator<Item = Block<'_>> {
    let mut rest = file.strip_prefix(MAGIC).unwrap_or_default();
    std::iter::from_fn(move || {
        let (length, behind) = rest.split_first_chunk()?;
        let (checksum, behind) = behind.split_first_chunk()?;
        let (body, behind) = behind.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        rest = behind;
        let is_whole = crc32fast::hash(body) == u32::from_le_bytes(*checksum);
        is_whole.then(|| bincode::deserialize(body).ok())?
    })
}
