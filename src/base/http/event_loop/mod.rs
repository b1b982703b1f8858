//! How a connection costs its worker's event loop less: it sends together with the others, shares
//! their read buffer, and has a timer that is rarely set.

pub(crate) mod outbox;
mod read_buffer;
mod task;
mod timer;

pub(crate) use outbox::{Batched, Transport, end_of_turn};
pub(crate) use read_buffer::{HEAD_READ, ReadBuffer, body_read};
pub(crate) use task::OwnedTask;
pub(crate) use timer::LazyTimer;
