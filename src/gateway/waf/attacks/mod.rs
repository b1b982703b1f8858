//! Detects attacks, for managed rule groups and for SQL injection and XSS statements.
//!
//! `values` splits a part of a request into the values that a backend would read. Each value is then
//! compared with signatures, which `version-*.toml` defines. All work is linear in the input.
//! All versions share this code, so a change that blocks more requests must apply only to a new version.

mod formats;
mod html;
mod inspection;
mod signature;
mod sql;
mod values;
mod version;

#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;

pub(crate) use inspection::{Check, Parts};
pub(crate) use signature::Signature;
pub(crate) use values::Values;
pub use version::{ATTACK_GROUPS, ManagedGroup, ManagedRule, Version, attack_rules};
