//! A node's persistent storage, behind traits: an engine of ordered keys and values, and files that
//! are replaced atomically.
//!
//! [`Directory`] is the real implementation, with sled as its engine. Tests use one in memory that
//! loses at a power cut what was not synced. Both pass the same tests, as any other engine would
//! have to.

mod directory;
mod engine;
mod file;
mod in_place;
mod rewrite;
mod values;

#[cfg(any(test, feature = "test-util"))]
#[cfg_attr(not(test), expect(dead_code, reason = "only this crate's tests cause faults"))]
pub(crate) mod memory;
mod sled;
#[cfg(test)]
mod tests;

use std::io;
use std::path::Path;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::sync::oneshot;

pub(crate) use directory::{Directory, STORES};
pub(crate) use engine::{Batch, Engine, Pair};
pub(crate) use file::{Contents, File};
pub(crate) use in_place::InPlaceFile;
pub(crate) use rewrite::{Growth, rewrite};
pub(crate) use values::{damaged, pack, read, unpack, unreadable, write};

/// Work that waits for the disk.
pub(crate) type Work = Box<dyn FnOnce() -> io::Result<()> + Send>;

/// A node's persistent storage.
pub(crate) trait Disk: Send + Sync + 'static {
    /// Opens a file for reading; `None` if it does not exist.
    fn open(&self, name: &str) -> io::Result<Option<File>>;

    /// Creates a file. It gets its name only when it is [persisted](Disk::persist), and is removed
    /// if it never is.
    fn create(&self, name: &str) -> io::Result<File>;

    /// Gives a new file its name, in place of an existing one. After a power cut there is either
    /// the old file or the new one, complete.
    fn persist(&self, file: File) -> io::Result<()>;

    /// The names of all files that start with a prefix, in no particular order.
    fn names(&self, prefix: &str) -> io::Result<Vec<String>>;

    /// Removes a file. After a power cut it may exist again.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Opens a small file that is overwritten in place. If it does not exist, it is filled with
    /// zeros.
    fn in_place(&self, name: &str, size: usize) -> io::Result<Box<dyn InPlaceFile>>;

    /// Opens the engine, or creates it.
    fn engine(&self) -> io::Result<Arc<dyn Engine>>;

    /// Bytes that the engine takes on disk.
    fn engine_bytes(&self) -> u64;

    /// Creates a new, empty engine beside the current one. If it does not replace the current one,
    /// it is removed when that is opened again.
    fn fresh_engine(&self) -> io::Result<Arc<dyn Engine>>;

    /// Replaces the engine by the new one, which has to be synced. Neither may be in use. After a
    /// power cut there is one of the two, complete.
    fn replace_engine(&self) -> io::Result<()>;

    /// Runs blocking work where it does not delay other tasks.
    fn work(&self, work: Work) -> BoxFuture<'static, io::Result<()>>;

    /// Called when a write to the disk has failed. The node can't continue, and must not retry.
    fn fail(&self, error: &io::Error);

    /// Bytes that everything takes on disk.
    fn bytes(&self) -> u64;

    /// Size of a file in bytes; 0 if it does not exist.
    fn size(&self, name: &str) -> u64;

    /// Bytes that are free on the disk; `u64::MAX` if that is unknown.
    fn free(&self) -> u64;
}

/// Runs blocking work on a disk, and returns its result.
pub(crate) async fn work<T: Send + 'static>(
    disk: &dyn Disk,
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let (done, result) = oneshot::channel();
    let work = move || {
        let _ = done.send(work()?);
        Ok(())
    };
    disk.work(Box::new(work)).await?;
    result.await.map_err(io::Error::other)
}

/// Makes the creation, renaming and removal of entries in a directory durable.
fn sync_directory(path: &Path) -> io::Result<()> {
    std::fs::File::open(path)?.sync_all()
}
