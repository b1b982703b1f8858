//! A segment: a file with the records of consecutive flushes, by source and time. It never changes.
//!
//! `FIRST-LAST.v1` has blocks, then [`Extent`] and [`Contents`], then where these begin, in eight
//! little-endian bytes.

use std::fs::File;
use std::io;
use std::ops::{Range, RangeInclusive};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_bytes::{ByteBuf, Bytes};

use super::file;

/// Size at which a block is full, in bytes. The records of a source are all in one block.
const BLOCK: usize = 8 << 10;

/// The number of a source, and its packed records by the starts of their periods, in order.
pub(super) type Records = (u64, Vec<(i64, Vec<u8>)>);
/// Sources with their records, each of which says how many periods it is behind the one before.
type Block<B> = Vec<(u64, Vec<(i64, B)>)>;

/// Where a segment stands among the others.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Extent {
    /// The numbers of its flushes.
    pub(super) flushes: RangeInclusive<u64>,
    /// The times of the first and the last of them, in seconds since 1970.
    pub(super) written: (i64, i64),
    /// The length of its periods, in seconds.
    pub(super) period: i64,
}

#[derive(Serialize, Deserialize)]
struct Contents {
    /// The starts of the earliest and the latest period: clients may put values of other times.
    times: (i64, i64),
    /// The last source of each block, and where the block ends.
    blocks: Vec<(u64, u64)>,
}

pub(super) struct Segment {
    pub(super) path: PathBuf,
    pub(super) extent: Extent,
    /// What it takes on disk, in bytes.
    pub(super) size: u64,
    contents: Contents,
}

impl Segment {
    /// Writes the records of sources, which come in the order of their numbers.
    pub(super) fn write(
        directory: &Path,
        extent: Extent,
        sources: impl Iterator<Item = io::Result<Records>>,
    ) -> io::Result<Self> {
        let path =
            directory.join(format!("{}-{}.v1", extent.flushes.start(), extent.flushes.end()));
        let mut contents = Contents { times: (i64::MAX, i64::MIN), blocks: Vec::new() };
        let length = file::replace(&path, |out| {
            let (mut block, mut size, mut end) = (Block::new(), 0, 0);
            let mut sources = sources.peekable();
            while let Some((source, records)) = sources.next().transpose()? {
                let mut last = extent.written.0 / extent.period;
                let relative = records.into_iter().map(|(time, record)| {
                    contents.times = (contents.times.0.min(time), contents.times.1.max(time));
                    size += record.len();
                    let number = time / extent.period;
                    (number - std::mem::replace(&mut last, number), ByteBuf::from(record))
                });
                block.push((source, relative.collect()));
                if size >= BLOCK || sources.peek().is_none() {
                    end += file::write_part(out, &std::mem::take(&mut block))?;
                    contents.blocks.push((source, end));
                    size = 0;
                }
            }
            let length = end + file::write_part(out, &(&extent, &contents))? + 8;
            out.write_all(&end.to_le_bytes()).map(|()| length)
        })?;
        Ok(Self { path, extent, size: file::on_disk(length), contents })
    }

    /// The segment in a file; `None` if that is damaged at its end.
    pub(super) fn open(path: PathBuf) -> io::Result<Option<Self>> {
        let length = path.metadata()?.len();
        let end = length.saturating_sub(8);
        let start = read(&path, end..length)?.try_into().map_or(end, u64::from_le_bytes);
        let found = file::read_part(&read(&path, start.min(end)..end)?, &path);
        let size = file::on_disk(length);
        Ok(found.map(|(extent, contents)| Self { path, extent, size, contents }))
    }

    /// The highest number of its sources.
    pub(super) fn last_source(&self) -> u64 {
        self.contents.blocks.last().map_or(0, |(source, _)| *source)
    }

    /// Whether it may have periods that start in this time.
    pub(super) fn touches(&self, time: &Range<i64>) -> bool {
        self.contents.times.0 < time.end && time.start <= self.contents.times.1
    }

    /// The numbers of the blocks that may have these sources, which are in order.
    pub(super) fn blocks_of(&self, sources: impl Iterator<Item = u64>) -> Vec<usize> {
        let blocks = &self.contents.blocks;
        let found = sources.map(|source| blocks.partition_point(|(last, _)| *last < source));
        let mut found: Vec<_> = found.filter(|at| *at < blocks.len()).collect();
        found.dedup();
        found
    }

    /// The records of the wanted sources in a block; none if it is damaged.
    pub(super) fn block(
        &self,
        at: usize,
        is_wanted: impl Fn(u64) -> bool,
    ) -> io::Result<Vec<Records>> {
        let (blocks, period) = (&self.contents.blocks, self.extent.period);
        let bytes = read(&self.path, blocks[..at].last().map_or(0, |it| it.1)..blocks[at].1)?;
        let block: Block<&Bytes> = file::read_part(&bytes, &self.path).unwrap_or_default();
        let wanted = block.into_iter().filter(|(source, _)| is_wanted(*source));
        let absolute = wanted.map(|(source, records)| {
            let mut number = self.extent.written.0 / period;
            let records = records.into_iter().map(|(step, record)| {
                number += step;
                (number * period, record.to_vec())
            });
            (source, records.collect())
        });
        Ok(absolute.collect())
    }

    /// The records of all sources, with one block in memory at a time.
    pub(super) fn sources(&self) -> impl Iterator<Item = io::Result<Records>> {
        (0..self.contents.blocks.len()).flat_map(|at| match self.block(at, |_| true) {
            Ok(sources) => sources.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        })
    }
}

/// Files are not kept open, since there are hundreds.
fn read(path: &Path, range: Range<u64>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; (range.end - range.start) as usize];
    File::open(path)?.read_exact_at(&mut bytes, range.start).map(|()| bytes)
}
