//! Release levels: what lets nodes of neighbouring releases work in one cluster, and lets later
//! releases change what nodes send and store.
//!
//! A release that changes either has a higher level than the one before it. A node that meets
//! something of a higher level than its own stops with [`TooNew`]. `docs/internals/contributing.md` says how
//! to make such a change.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// Level of a release.
pub(crate) type Level = u32;

/// Level of this release.
pub const LEVEL: u32 = 4;
/// Level of the oldest release that may share a cluster with this one.
pub(crate) const OLDEST_PEER_LEVEL: Level = 3;
/// Level from which snapshots and backups store equal values once.
pub(crate) const SHARED_VALUES: Level = 3;
/// Lowest level that is recorded in the log as soon as all members have it. From this level on, a
/// backup has the recorded level as its format.
pub(crate) const RECORDED: Level = 4;

/// The release level that a data directory needs, as its files say; `None` if it holds no node.
/// The node may be running.
pub fn level_of_data(data: &Path) -> io::Result<Option<u32>> {
    let mut highest = None;
    for name in ["identity", "vote", "snapshot"] {
        match File::open(data.join(name)).and_then(level_of_file) {
            Ok(level) => highest = highest.max(Some(level)),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(highest)
}

/// Files of every format begin with four bytes of their own, and the level that reads them.
pub(crate) fn level_of_file(mut file: impl Read) -> io::Result<Level> {
    let mut head = [[0; 4]; 2];
    file.read_exact(head.as_flattened_mut())?;
    Ok(Level::from_le_bytes(head[1]))
}

/// Something was written by a later release than this one.
#[derive(Debug, thiserror::Error)]
#[error(
    "{what} needs a release of level {level} or later, but this release has level {own}; start \
     the node with the release that the other nodes run"
)]
pub(crate) struct TooNew {
    what: String,
    level: Level,
    own: Level,
}

/// Refuses what needs a higher level than a node has. The error's kind tells it apart from damage.
pub(crate) fn check(what: &str, level: Level, own: Level) -> io::Result<()> {
    if level <= own {
        return Ok(());
    }
    Err(io::Error::new(ErrorKind::Unsupported, TooNew { what: what.to_owned(), level, own }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_data_directory_needs_the_highest_level_of_its_files() {
        let data = tempfile::tempdir().expect("a directory");
        let level = || level_of_data(data.path()).map_err(|error| error.kind());
        assert_eq!(level(), Ok(None));
        for (name, bytes, expected) in [
            ("identity", &b"TPDF\x01\0\0\0rest"[..], Ok(Some(1))),
            ("snapshot", b"TPSN\x03\0\0\0", Ok(Some(3))),
            ("vote", b"TPDF\x02\0\0\0", Ok(Some(3))),
            ("vote", b"TPDF", Err(ErrorKind::UnexpectedEof)),
        ] {
            std::fs::write(data.path().join(name), bytes).expect("written");
            assert_eq!(level(), expected, "{name}");
        }
    }
}
