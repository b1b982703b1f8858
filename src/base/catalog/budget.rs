//! The memory budget of the catalog (docs/limits.md#the-catalog). Every node holds the same documents
//! and stages, so without a budget all nodes would run out of memory together.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use turnpike_cluster::{Change, Transaction, View};

use super::{Catalog, Error, keys};

/// Bytes by which an edit that adds no resource may always grow, so that settings can be changed.
const SMALL_GROWTH: i64 = 4096;
/// Estimated memory of a stage without its deployments, in bytes.
const STAGE_MEMORY: usize = 12 << 10;
/// Estimated memory of a compiled method or route, in bytes.
const METHOD_MEMORY: usize = 1536;
/// Estimated memory for each byte of a compressed snapshot. It covers templates and models.
const SNAPSHOT_FACTOR: usize = 8;

/// The estimated memory of a compiled stage, in bytes.
pub fn stage_memory(methods: usize, snapshot_bytes: usize) -> u64 {
    (STAGE_MEMORY + methods * METHOD_MEMORY + snapshot_bytes * SNAPSHOT_FACTOR) as u64
}

tokio::task_local! {
    static EXEMPT: ();
}

/// Runs work whose commits the budget does not reject. Use it only for work that restores or replaces
/// resources, so that its growth is bounded.
pub fn beyond_budget<T>(work: impl Future<Output = T>) -> impl Future<Output = T> {
    EXEMPT.scope((), work)
}

/// The limit, and the memory that is derived from documents.
pub(super) struct Budget {
    limit: AtomicU64,
    charged: AtomicU64,
}

impl Default for Budget {
    fn default() -> Self {
        Self { limit: u64::MAX.into(), charged: 0.into() }
    }
}

/// Memory that counts toward the budget until this is dropped.
pub struct Charge {
    budget: Arc<Budget>,
    bytes: u64,
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.budget.charged.fetch_sub(self.bytes, Relaxed);
    }
}

impl Catalog {
    /// Sets the budget in bytes, for all handles of this catalog.
    pub fn set_budget(&self, bytes: u64) {
        self.budget.limit.store(bytes, Relaxed);
    }

    /// The budget, in bytes.
    pub fn budget(&self) -> u64 {
        self.budget.limit.load(Relaxed)
    }

    /// The estimated memory of the documents and of what is compiled from them, in bytes.
    pub fn memory(&self) -> u64 {
        self.read(|all| all.view.memory()) + self.budget.charged.load(Relaxed)
    }

    /// Counts memory that every node needs because of a document.
    pub fn charge(&self, bytes: u64) -> Charge {
        self.budget.charged.fetch_add(bytes, Relaxed);
        Charge { budget: Arc::clone(&self.budget), bytes }
    }

    /// Rejects growth while the budget is used up.
    pub(super) fn check_budget(&self, transaction: &Transaction) -> Result<(), Error> {
        let is_budgeted =
            |it: &Change| matches!(it, Change::Put { key, .. } if keys::is_budgeted(key));
        if EXEMPT.try_with(|()| ()).is_ok() || !transaction.changes.iter().any(is_budgeted) {
            return Ok(());
        }
        let (used, budget) = (self.memory(), self.budget());
        if used >= budget && self.read(|all| grows(all.view, &transaction.changes)) {
            return Err(Error::Full { used, budget });
        }
        Ok(())
    }
}

/// Whether changes add resources or more than a few bytes, after what they remove.
fn grows(view: &View<'_>, changes: &[Change]) -> bool {
    // The size of each affected document before and after.
    let mut sizes: HashMap<Arc<str>, [Option<usize>; 2]> = HashMap::new();
    for change in changes.iter().filter(|change| keys::is_budgeted(change.key())) {
        let after = match change {
            Change::Put { value, .. } => Some(value.len()),
            Change::Delete { .. } => None,
            Change::DeletePrefix { prefix } => {
                let removed = view.sizes(prefix).into_iter();
                sizes.extend(removed.map(|(key, size)| (key, [Some(size), None])));
                continue;
            }
        };
        let before = view.get(change.key()).map(|document| document.value.len());
        sizes.insert(change.key().into(), [before, after]);
    }
    let mut resources = 0;
    let mut bytes = 0;
    for (key, [before, after]) in sizes {
        if !keys::is_setting(&key) {
            resources += i64::from(after.is_some()) - i64::from(before.is_some());
        }
        bytes += after.unwrap_or(0) as i64 - before.unwrap_or(0) as i64;
    }
    resources > 0 || bytes > SMALL_GROWTH
}

#[cfg(test)]
mod tests {
    use turnpike_cluster::Replica;

    use super::*;

    #[test]
    fn only_net_growth_counts() {
        let (new, bytes) = (Transaction::new, |size| vec![0_u8; size]);
        let mut replica = Replica::default();
        let first = new().put("apis/a", bytes(10_000)).put("apis/a/routes/r", bytes(10_000));
        replica.apply(&first).expect("applied");
        for (case, transaction, expected) in [
            ("a new document", new().put("apis/b", bytes(1)), true),
            ("a first setting", new().put("functions/f/environment/1", bytes(4096)), false),
            ("a large setting", new().put("functions/f/environment/1", bytes(4097)), true),
            ("a parameter", new().put("parameters/p", "").put("parameters/p/versions/1", ""), true),
            ("a small update", new().put("apis/a", bytes(14_096)), false),
            ("a large update", new().put("apis/a", bytes(14_097)), true),
            ("a replacement", new().delete("apis/a").put("apis/b", bytes(10_000)), false),
            ("a missing one's deletion", new().delete("apis/c").put("apis/b", bytes(1)), true),
            (
                "an import",
                new().delete_prefix("apis/a/").put("apis/a/routes/s", bytes(9_000)),
                false,
            ),
            (
                "a larger import",
                new().delete_prefix("apis/a/").put("apis/a/routes/r", bytes(20_000)),
                true,
            ),
            (
                "a deployment",
                new().put("apis/a/snapshots/d", bytes(99_000)).put("apis/a", ""),
                false,
            ),
        ] {
            assert_eq!(replica.read(|view| grows(view, &transaction.changes)), expected, "{case}");
        }
    }
}
