//! Quotas, and the counts that sellers bill from (docs/internals/limits.md#quotas).
//!
//! # Rules, in order of priority
//!
//! 1. **A request that was not admitted is never billed.** The catalog's usage is the sum of the nodes'
//!    reports. Each report names the one before it, and is committed with a receipt, so it counts once.
//!    A node drops counts if it cannot prove that they are unreported.
//! 2. **A quota is never exceeded**, except with `turnpike:availability=prefer-serving`. Each node has a *seat*,
//!    and each seat has a *claim* on each key: the most that it may admit without a report. A node uses
//!    its claim only if, in its copy of the catalog, the counts and all claims fit into the quota. An
//!    old copy is safe too, because every later one has that claim or the counts that replaced it.
//! 3. **A stop or a killed process loses no count and no quota.** A count is in the [`journal`] before
//!    its request continues. A seat whose journal is gone or incomplete is *lost*: its claims are
//!    withheld until their period ends, and later allowances shrink ([`claims`]).
//! 4. **Far from its limits, a request needs no message and no commit.** A claim is normally the seat's
//!    *allowance* for all keys of the plan, which each report renews. Near the limit, a *lease* for one
//!    key replaces it, and a node that runs short has the others give up their claims.
//! 5. **Commits grow with nodes and time.** A node sends one report at a time, for all plans. The
//!    leader's [`bookkeeper`] records them all, so they do not conflict.
//! 6. **A cost is reserved before it is counted.** In a plan that counts units, a request takes its
//!    *reserve* from the claim, and is counted when its cost is known. A claim never shrinks below its
//!    reserves. They are in neither the journal nor the bill, so they end with their process. Only the
//!    part of a cost above its reserve is counted without a claim, and can exceed the quota.
//!
//! The [`book`] is a node's state, without I/O. The [`ledger`] connects it with a
//! [`Host`](super::host::Host), so that the simulation runs the same code.

mod book;
mod bookkeeper;
mod claims;
pub(super) mod journal;
pub(super) mod ledger;

pub(super) use book::{Reserve, Slot};
