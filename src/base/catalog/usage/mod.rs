//! The counts of usage plans, and the permissions to add to them. Counts are the bill, and
//! permissions never are. `gateway/traffic/usage/quota/mod.rs` states the rules.

mod account;
mod gaps;
mod seats;
mod terms;

pub(crate) use account::Deduction;
pub use account::{Account, Lease, Leases, Position};
pub use gaps::{Gaps, INCOMPLETE};
pub use seats::{Allowances, Receipt, Seat, SeatId, Seats};
pub use terms::{ALLOWANCE_DIVISOR, Terms, date_of, day_of};
