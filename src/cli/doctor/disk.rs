//! The data directory: its disk, and which release can read it.

use std::fs::{File, TryLockError};
use std::io::{self, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use turnpike_cluster::{RELEASE_LEVEL, level_of_data};

use super::Finding;
use crate::output;
use turnpike_node::Config;

/// Time for a sync of the disk from which on it delays every change.
const SLOW: Duration = Duration::from_millis(100);

/// Whether a node runs on a data directory: it keeps a file there locked.
pub(super) fn is_in_use(data: &Path) -> bool {
    let lock = File::open(data.join("lock"));
    lock.is_ok_and(|lock| matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

pub(super) fn check(config: &Config) -> Vec<Finding> {
    // The node makes its directory: until then the one above tells how the disk is.
    let absolute = std::path::absolute(&config.data).unwrap_or_else(|_| config.data.clone());
    let directory = absolute.ancestors().find(|path| path.exists()).unwrap_or(Path::new("/"));
    vec![space(directory, config.reserve), sync(directory), level(&config.data)]
}

fn space(directory: &Path, reserve: u64) -> Finding {
    const CHECK: &str = "disk space";
    let free = match rustix::fs::statvfs(directory) {
        Ok(disk) => disk.f_bavail.saturating_mul(disk.f_frsize),
        Err(error) => {
            return Finding::error(
                CHECK,
                error.to_string(),
                "check that the disk is mounted and accessible",
            );
        }
    };
    let reserved = output::size(reserve);
    let message =
        format!("{} free at {}, {reserved} reserved", output::size(free), directory.display());
    if free < reserve {
        Finding::error(CHECK, message, "free up disk space; the node rejects changes until you do")
    } else if free < reserve.saturating_mul(2) {
        Finding::warning(CHECK, message, "free up disk space, or the node will soon reject changes")
    } else {
        Finding::ok(CHECK, message)
    }
}

fn sync(directory: &Path) -> Finding {
    const CHECK: &str = "disk writes";
    let place = directory.display();
    match time_of_sync(directory) {
        Ok(time) if time < SLOW => Finding::ok(CHECK, format!("syncing {place} took {time:.1?}")),
        Ok(time) => Finding::warning(
            CHECK,
            format!("syncing {place} took {time:.1?}; every change waits for a sync"),
            "use a local disk that is not shared with other heavy workloads",
        ),
        Err(error) => Finding::error(
            CHECK,
            format!("can't write and sync a file in {place}: {error}"),
            "give the node's user write access, and use a disk that supports fsync",
        ),
    }
}

/// Writes a file without a name, which is gone when it is closed.
fn time_of_sync(directory: &Path) -> io::Result<Duration> {
    let mut file = tempfile::tempfile_in(directory)?;
    file.write_all(&[0; 4096])?;
    let start = Instant::now();
    file.sync_all()?;
    Ok(start.elapsed())
}

fn level(data: &Path) -> Finding {
    const CHECK: &str = "release of the data";
    let place = data.display();
    match level_of_data(data) {
        Ok(None) => Finding::ok(CHECK, format!("{place} contains no node data yet")),
        Ok(Some(level)) if level <= RELEASE_LEVEL => Finding::ok(
            CHECK,
            format!("{place} has release level {level}; this binary has level {RELEASE_LEVEL}"),
        ),
        Ok(Some(level)) => Finding::error(
            CHECK,
            format!("{place} has release level {level}; this binary has level {RELEASE_LEVEL}"),
            format!("start the node with a release of level {level} or later"),
        ),
        Err(error) => Finding::error(
            CHECK,
            format!("{place} can't be read: {error}"),
            "give the node's user read access; if the data is damaged, see `turnpike cluster \
             repair`",
        ),
    }
}
