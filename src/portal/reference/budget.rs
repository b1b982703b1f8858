//! Limits on output size and depth. References let a small document describe an unbounded tree.
//!
//! Reading a schema can take time without producing output, so it counts toward [`work`]'s limit.

use std::cell::Cell;

use turnpike_model::work;

/// Bytes that all operations and models of a complete page share.
pub(crate) const PAGE_BYTES: usize = 16 << 20;
/// Bytes for the fields, examples and samples of one operation.
pub(crate) const OPERATION_BYTES: usize = 128 << 10;
/// Bytes that the models in a separate list share.
pub(crate) const MODELS_BYTES: usize = 256 << 10;
/// Bytes for one schema tree.
pub(crate) const SCHEMA_BYTES: usize = 48 << 10;
/// Bytes for one example of a body or a message.
pub(crate) const EXAMPLE_BYTES: usize = 8 << 10;
/// Bytes for the example of one parameter.
pub(crate) const PARAMETER_EXAMPLE_BYTES: usize = 512;
/// Nesting depths to try, until a schema tree or an example fits its budget.
const DEPTHS: [usize; 5] = [8, 4, 3, 2, 1];

/// A number of bytes that may still be produced.
pub(crate) struct Budget {
    left: Cell<usize>,
    exceeded: Cell<bool>,
}

impl Budget {
    pub(crate) fn new(bytes: usize) -> Self {
        Self { left: Cell::new(bytes), exceeded: Cell::new(false) }
    }

    /// Takes `bytes` from the budget. Returns `false`, and takes nothing, if too few are left.
    pub(crate) fn spend(&self, bytes: usize) -> bool {
        let left = self.left.get().checked_sub(bytes).filter(|_| work::check().is_ok());
        match left {
            Some(left) => self.left.set(left),
            None => self.exceeded.set(true),
        }
        left.is_some()
    }

    pub(crate) fn left(&self) -> usize {
        self.left.get()
    }

    /// Returns `true` if anything was omitted.
    pub(crate) fn exceeded(&self) -> bool {
        self.exceeded.get()
    }
}

/// Returns the deepest result that fits in `bytes`, or else the truncated shallowest one.
///
/// A single depth-first pass would spend everything on the first property and omit its siblings.
pub(crate) fn deepest<T: Default>(bytes: usize, produce: impl Fn(&Budget, usize) -> T) -> T {
    let mut result = T::default();
    for depth in DEPTHS {
        let budget = Budget::new(bytes);
        result = produce(&budget, depth);
        if !budget.exceeded() {
            break;
        }
    }
    result
}
