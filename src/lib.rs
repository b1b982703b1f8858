#![doc = include_str!("README.md")]
//!
//! This library is internal to the binary: its contents change without notice. What programs may
//! rely on is the crate `turnpike-cluster`.

pub use turnpike_cli as cli;
pub use turnpike_node as node;
