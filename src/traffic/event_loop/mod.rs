//! Two ways for a connection to cost its worker's event loop less: a timer that is rarely set, and
//! sending together with the other connections.

pub(crate) mod outbox;
mod timer;

pub(crate) use outbox::{Batched, Transport};
pub(crate) use timer::LazyTimer;
