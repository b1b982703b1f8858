//! The limit of work for validating a body.

/// The body takes more work than is allowed.
#[derive(Debug, PartialEq)]
pub(super) struct Exhausted;

/// The remaining checks: one is a schema applied to a value, or equivalent work.
#[derive(Debug)]
pub(super) struct Budget(pub(super) u64);

impl Budget {
    /// Spends this number of checks.
    pub(super) fn spend(&mut self, checks: u64) -> Result<(), Exhausted> {
        self.0 = self.0.checked_sub(checks).ok_or(Exhausted)?;
        Ok(())
    }
}
