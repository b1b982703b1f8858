//! The interface of the engine that stores Raft's log: ordered keys and values.

use std::io;

/// A key and its value.
pub(crate) type Pair = (Vec<u8>, Vec<u8>);

/// Writes and deletions that are applied atomically.
#[derive(Clone, Debug, Default)]
pub(crate) struct Batch(pub(super) Vec<(Vec<u8>, Option<Vec<u8>>)>);

impl Batch {
    pub(crate) fn insert(&mut self, key: impl Into<Vec<u8>>, value: Vec<u8>) {
        self.0.push((key.into(), Some(value)));
    }

    pub(crate) fn remove(&mut self, key: impl Into<Vec<u8>>) {
        self.0.push((key.into(), None));
    }

    /// Size of all keys and values, in bytes.
    pub(crate) fn size(&self) -> usize {
        self.0.iter().map(|(key, value)| key.len() + value.as_ref().map_or(0, Vec::len)).sum()
    }
}

/// Ordered keys and values on disk.
///
/// Batches become durable in order: after a power cut the first ones are there without a gap, and
/// at least those that were applied before the last successful [`Engine::sync`].
pub(crate) trait Engine: Send + Sync + 'static {
    fn get(&self, key: &[u8]) -> io::Result<Option<Vec<u8>>>;

    /// The pairs whose keys are at least `from` and less than `to`, in the order of keys.
    fn range<'a>(
        &'a self,
        from: &[u8],
        to: &[u8],
    ) -> Box<dyn DoubleEndedIterator<Item = io::Result<Pair>> + Send + 'a>;

    /// Applies all changes of a batch atomically. Later changes override earlier ones.
    fn apply(&self, batch: Batch) -> io::Result<()>;

    /// The same as a batch of one value, for a key that is written before most batches. The engine
    /// may keep it until then; readers don't notice.
    fn note(&self, key: &[u8], value: Vec<u8>) -> io::Result<()> {
        self.apply(Batch(vec![(key.to_vec(), Some(value))]))
    }

    /// Returns when everything applied before is durable. Must not be retried after a failure: the
    /// kernel discards the pages that it could not write, so a second sync would succeed although
    /// they are lost.
    fn sync(&self) -> io::Result<()>;
}
