//! What the store's files have in common: they appear whole, and their parts have checksums.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::Path;

use bincode::Options;
use serde::{Deserialize, Serialize};

/// What a file of this length takes on disk, in bytes.
pub(super) fn on_disk(length: u64) -> u64 {
    length.next_multiple_of(4096)
}

/// Writes a file, which takes the place of any other once all of it is on disk.
pub(super) fn replace<T>(
    path: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<T>,
) -> io::Result<T> {
    let temporary = path.with_file_name("new");
    let attempt = || {
        let mut out = BufWriter::with_capacity(64 << 10, File::create(&temporary)?);
        let result = write(&mut out)?;
        out.into_inner()?.sync_data()?;
        fs::rename(&temporary, path).map(|()| result)
    };
    attempt().inspect_err(|_| drop(fs::remove_file(&temporary)))
}

/// Writes a value by bincode, and its CRC-32. Returns the number of bytes.
pub(super) fn write_part(out: &mut dyn Write, value: &impl Serialize) -> io::Result<u64> {
    let mut bytes = bincode::options().serialize(value).map_err(io::Error::other)?;
    bytes.extend(crc32fast::hash(&bytes).to_le_bytes());
    out.write_all(&bytes).map(|()| bytes.len() as u64)
}

/// The value in a part of the file at `path`; `None`, and a warning, if it is damaged.
pub(super) fn read_part<'a, T: Deserialize<'a>>(bytes: &'a [u8], path: &Path) -> Option<T> {
    let value = bytes
        .split_last_chunk()
        .filter(|(body, checksum)| crc32fast::hash(body).to_le_bytes() == **checksum)
        .and_then(|(body, _)| bincode::options().deserialize(body).ok());
    if value.is_none() {
        tracing::warn!(?path, "a metrics file is corrupt; some values are skipped");
    }
    value
}
