//! Listeners for changes, called before a commit counts as processed on this node.

/// Listens for changes of the catalog. The node reports a commit as processed once the listeners
/// have returned.
pub trait ChangeListener: Send + Sync {
    /// The document with this key was written or removed.
    fn changed(&self, key: &str);

    /// Some changes were missed: everything may have changed.
    fn reload(&self);
}
