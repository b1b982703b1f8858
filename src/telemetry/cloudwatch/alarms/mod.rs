//! Alarms: documents of the catalog that the leader evaluates.
//!
//! A change of state is one commit with its item of the history and its actions, and fails if the
//! alarm has changed meanwhile. So it happens once, and the next leader carries out what is left.

mod actions;
mod alarm;
mod evaluator;
mod history;
pub(crate) mod reason;
pub(crate) mod rule;
mod state;
mod threshold;

pub use actions::{Action, Failure, Notification, Notifier};
pub use alarm::{Alarm, Condition, Definition};
pub use evaluator::Evaluator;
pub use history::{HistoryItem, MAX_HISTORY};
pub use state::State;
pub use threshold::Threshold;
