//! API keys on requests: their look-up, their access to a stage, and their last use.

pub(super) mod enrollment;
pub(super) mod key_access;
pub(super) mod key_lookup;
pub(super) mod last_use;
