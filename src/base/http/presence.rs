//! Whether a caller still waits for its response.

use std::cell::Cell;

/// The caller of a request that has no response yet.
pub trait Presence {
    /// Whether the caller has gone. It may take a few calls to find that out.
    fn has_left(&self) -> bool;
}

impl Presence for Cell<bool> {
    fn has_left(&self) -> bool {
        self.get()
    }
}
