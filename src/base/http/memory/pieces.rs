//! Tells the source of a streamed body whether its reader still has the earlier pieces.
//!
//! A server charges the pieces that it has handed out, because most readers gather them. A reader
//! that sends them on, or charges them itself, polls with [`poll_released`]. The notice is
//! thread-local, so that it passes through any wrapper of the stream.

use std::cell::Cell;
use std::task::{Context, Poll};

use bytes::Bytes;

use crate::{BodyError, ByteStream};

thread_local! {
    static IS_RELEASED: Cell<bool> = const { Cell::new(false) };
}

/// Polls a body whose earlier pieces the caller has dropped or charged.
pub fn poll_released(
    body: &mut ByteStream,
    task: &mut Context<'_>,
) -> Poll<Option<Result<Bytes, BodyError>>> {
    IS_RELEASED.set(true);
    let polled = body.as_mut().poll_next(task);
    IS_RELEASED.set(false);
    polled
}

/// Whether the body that is being polled may stop charging its earlier pieces.
pub(crate) fn is_released() -> bool {
    IS_RELEASED.get()
}
