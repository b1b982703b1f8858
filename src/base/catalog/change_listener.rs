//! Listeners for changes, called before a commit counts as processed on this node.

/// Listens for changes of the catalog. The node reports a commit as processed once the listeners
/// have returned.
pub trait ChangeListener: Send + Sync {
    /// A document outside the usage ledger was written or removed.
    fn changed(&self, key: &str);

    /// Like `changed`, for the [usage ledger](crate::keys::is_usage). Its documents can change
    /// thousands of times a second, and most listeners would only compare their keys.
    fn usage_changed(&self, _key: &str) {}

    /// Some changes were missed: everything may have changed.
    fn reload(&self);
}
