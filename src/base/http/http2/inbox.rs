//! The receiving half of a stream whose reader may pause for long.
//!
//! A frame that waits in `h2` keeps a whole read buffer alive, and `h2` closes a connection on which
//! too many short frames wait. One slow reader of short messages could thus take hundreds of times
//! its window, and break the other streams. So frames are copied out as they arrive, but their part
//! of the window is released only when they are read.

use std::cell::RefCell;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use h2::{Reason, RecvStream};
use http_for_h2::HeaderMap;

use crate::event_loop::OwnedTask;
use crate::memory::{Account, Holder};

/// The bytes that the charge for a request includes.
const ALLOWANCE: usize = 4 << 10;

/// A body, when its header fields are read.
pub(crate) enum Arrived {
    /// The body and its trailers are complete.
    Whole(Bytes, Option<HeaderMap>),
    Partly(Inbox),
}

/// A body that is still arriving.
pub(crate) struct Inbox {
    shared: Rc<RefCell<Shared>>,
    _copying: OwnedTask,
}

struct Shared {
    stream: RecvStream,
    unread: Vec<u8>,
    has_ended: bool,
    trailers: Option<HeaderMap>,
    error: Option<h2::Error>,
    reader: Option<Waker>,
    holder: Holder,
    account: Account<ALLOWANCE>,
}

impl Inbox {
    /// Starts to receive a body. Its unread bytes are charged to `holder`.
    pub(crate) fn open(stream: RecvStream, holder: Holder) -> Arrived {
        let (unread, has_ended, trailers, error, reader, account) = Default::default();
        let mut shared =
            Shared { stream, unread, has_ended, trailers, error, reader, holder, account };
        if shared.poll_end(&mut Context::from_waker(Waker::noop())).is_ready()
            && shared.error.is_none()
        {
            return Arrived::Whole(shared.unread.into_boxed_slice().into(), shared.trailers);
        }
        let shared = Rc::new(RefCell::new(shared));
        let weak = Rc::downgrade(&shared);
        let copying = OwnedTask::spawn(poll_fn(move |task| {
            weak.upgrade().map_or(Poll::Ready(()), |shared| shared.borrow_mut().poll_end(task))
        }));
        Arrived::Partly(Self { shared, _copying: copying })
    }

    /// Takes all bytes that have arrived.
    pub(crate) fn poll_piece(
        &mut self,
        task: &Context<'_>,
    ) -> Poll<Option<Result<Bytes, h2::Error>>> {
        let shared = &mut *self.shared.borrow_mut();
        if !shared.unread.is_empty() {
            let piece = std::mem::take(&mut shared.unread).into_boxed_slice();
            // Less always fits, and the window of a failed stream does not matter.
            let _ = shared.account.set(shared.holder, 0);
            let _ = shared.stream.flow_control().release_capacity(piece.len());
            return Poll::Ready(Some(Ok(piece.into())));
        }
        if shared.has_ended {
            return Poll::Ready(shared.error.take().map(Err));
        }
        shared.reader = Some(task.waker().clone());
        Poll::Pending
    }

    /// Takes the trailers of a body that has ended.
    pub(crate) fn trailers(&mut self) -> Option<HeaderMap> {
        self.shared.borrow_mut().trailers.take()
    }
}

impl Shared {
    fn poll_end(&mut self, task: &mut Context<'_>) -> Poll<()> {
        if !self.has_ended
            && let Poll::Ready(result) = self.poll_copy(task)
        {
            self.has_ended = true;
            self.error = result.err();
        }
        if let Some(reader) = self.reader.take_if(|_| self.has_ended || !self.unread.is_empty()) {
            reader.wake();
        }
        if self.has_ended { Poll::Ready(()) } else { Poll::Pending }
    }

    fn poll_copy(&mut self, task: &mut Context<'_>) -> Poll<Result<(), h2::Error>> {
        while let Some(frame) = ready!(self.stream.poll_data(task)?) {
            self.unread.extend_from_slice(&frame);
            if !self.account.set(self.holder, self.unread.capacity()) {
                self.unread = Vec::new();
                return Poll::Ready(Err(Reason::ENHANCE_YOUR_CALM.into()));
            }
        }
        self.stream.poll_trailers(task).map_ok(|trailers| self.trailers = trailers)
    }
}
