//! Isolates functions from the node and from each other, without root.
//!
//! The node decides which paths an environment may use (`layout`), and sends a `plan` to the
//! environment's supervisor. The supervisor enforces the plan with Landlock (`rules`), seccomp
//! (`system_calls`) and, below `/tmp` only, `mounts`. The cluster port and each Runtime API check
//! their callers (`peers`). `docs/security.md#function-isolation` describes the guarantees and their limits.

mod layout;
mod mounts;
pub(crate) mod peers;
pub(crate) mod plan;
mod rules;
mod sandbox;
mod support;
mod system_calls;

pub use layout::OUTPUT;
pub use peers::is_from_function;
pub(crate) use sandbox::{Cell, Sandbox, Snapshot};
pub use sandbox::{Isolation, Mode};
pub use support::{Protection, Support};
