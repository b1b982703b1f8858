//! The counts of usage plans, and the permissions to add to them. Counts are the bill, and
//! permissions never are. `gateway/traffic/usage/quota/mod.rs` states the rules.

mod account;
mod backup;
mod measure;
mod seats;
mod terms;

pub use account::{Account, Lease, Leases, Position};
pub use measure::{AskReport, Balances, MeasuredUsage, QuotaBalance};
pub use seats::{Allowances, Receipt, Seat, SeatId, Seats};
pub use terms::{ALLOWANCE_DIVISOR, Terms, date_of, day_of};
