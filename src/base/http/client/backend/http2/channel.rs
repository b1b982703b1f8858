//! One worker's HTTP/2 connections to one target.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::io;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use futures_util::FutureExt;
use h2::client::{Builder, Connection, SendRequest};
use tokio::io::AsyncRead;
use tokio::time::Instant;

use super::socket::Socket;
use crate::event_loop::{Batched, Transport};
use crate::http2::{
    CONNECTION_WINDOW, Intake, MAX_UNSENT, PeerSettings, Piece, STREAM_WINDOW, Tuner, Windows,
};
use crate::memory::Holder;

/// Maximum number of streams of a connection. Further calls open another connection.
const MAX_STREAMS: usize = 100;
/// Number of canceled streams after which a connection gets no more. Servers take many resets for
/// an attack, and would close the connection with the calls of all other callers.
const MAX_CANCELED: u32 = 100;
/// Size of a response's head or trailers up to which only that call fails if they are too long, in
/// bytes. An error may quote a whole message, and escapes can triple its length.
const MAX_DECODED: u32 = 16 << 20;
/// Size of a request's head that a server is expected to accept if it announces no limit, in bytes.
const USUAL_MAX_HEADERS: u32 = 8 << 10;

/// A connection. It closes when this is dropped and its streams have ended.
pub(in crate::client) struct Channel {
    pub(super) sender: RefCell<SendRequest<Piece>>,
    pub(super) streams: Cell<usize>,
    pub(super) canceled: Cell<u32>,
    /// Held by each upload that waits for the server. Such an upload may have used up the window of
    /// the whole connection, so new streams go to another one. Also held by a request whose head may
    /// be too long, because many servers close the connection for that.
    pub(super) blocked: Rc<()>,
    pub(in crate::client) windows: Rc<Windows>,
    settings: Rc<PeerSettings>,
    used: Cell<Instant>,
}

impl Channel {
    /// Waits for the server's settings. So no call is sent to a server that is frozen, or that does
    /// not speak HTTP/2, and the call can still go to another target.
    pub(in crate::client) async fn open(
        stream: Batched<impl AsyncRead + Transport>,
    ) -> io::Result<Rc<Self>> {
        let mut builder = Builder::new();
        builder
            .enable_push(false)
            .initial_max_send_streams(0)
            .initial_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .max_header_list_size(MAX_DECODED)
            .max_send_buffer_size(MAX_UNSENT)
            // Late frames of canceled streams would count toward this limit.
            .max_local_error_reset_streams(None);
        let intake = Intake::default();
        let (frames, settings) = (intake.frames.clone(), Rc::clone(&intake.settings));
        let windows = Windows::new(Rc::clone(&settings));
        let mut tuner = Tuner::new(Rc::clone(&windows), Holder::TRUSTED);
        let (sender, connection) =
            builder.handshake(Socket::new(stream, intake)).await.map_err(io::Error::other)?;
        let mut connection = Box::new(connection);
        let mut poll = move |connection: &mut Connection<_, _>, task: &mut Context<'_>| {
            frames.reset();
            let polled = connection.poll_unpin(task).map(drop);
            tuner.poll(connection, task);
            polled
        };
        let is_open = poll_fn(|task| {
            let is_open = poll(&mut *connection, task).is_pending();
            if connection.max_concurrent_send_streams() > 0 {
                Poll::Ready(Ok(is_open))
            } else if is_open {
                Poll::Pending
            } else {
                Poll::Ready(Err(io::Error::other(
                    "the target did not accept HTTP/2; check the pool's protocol and protocol version",
                )))
            }
        })
        .await?;
        // A GOAWAY can arrive with the settings. The call is then refused, and sent again.
        if is_open {
            tokio::task::spawn_local(poll_fn(move |task| poll(&mut *connection, task)));
        }
        let used = Cell::new(Instant::now());
        Ok(Rc::new(Self {
            sender: sender.into(),
            streams: 0.into(),
            canceled: 0.into(),
            blocked: Rc::default(),
            windows,
            settings,
            used,
        }))
    }

    /// Whether a request with a head of this size can share the connection with others.
    pub(super) fn is_safe(&self, head: usize) -> bool {
        head <= self.settings.max_headers.get().unwrap_or(USUAL_MAX_HEADERS) as usize
    }

    /// Gives the connection no more streams.
    pub(in crate::client) fn retire(&self) {
        self.canceled.set(MAX_CANCELED);
    }

    fn has_room(&self, head: usize) -> bool {
        self.streams.get() < if self.is_safe(head) { MAX_STREAMS } else { 1 }
            && !self.windows.are_clogged()
            && Rc::strong_count(&self.blocked) == 1
            && self.streams.get() < self.sender.borrow().current_max_send_streams()
    }

    fn is_usable(&self) -> bool {
        let ready = self.sender.borrow_mut().poll_ready(&mut Context::from_waker(Waker::noop()));
        matches!(ready, Poll::Ready(Ok(()))) && self.canceled.get() < MAX_CANCELED
    }
}

/// The connections that take new streams, oldest first.
pub(in crate::client) struct Channels {
    all: RefCell<Vec<Rc<Channel>>>,
    idle_timeout: Duration,
}

impl Channels {
    pub(in crate::client) fn new(idle_timeout: Duration) -> Self {
        Self { all: RefCell::default(), idle_timeout }
    }

    /// A connection with room for another stream, whose head has this size.
    pub(in crate::client) fn find(&self, head: usize, now: Instant) -> Option<Rc<Channel>> {
        let mut all = self.all.borrow_mut();
        loop {
            let at = all.iter().position(|channel| channel.has_room(head))?;
            if self.is_kept(&all[at], now) {
                all[at].used.set(now);
                return Some(Rc::clone(&all[at]));
            }
            all.remove(at);
        }
    }

    /// Keeps a new connection, unless a concurrent call has opened one with room.
    pub(in crate::client) fn adopt(&self, new: Rc<Channel>, head: usize) -> Rc<Channel> {
        self.find(head, Instant::now()).unwrap_or_else(|| {
            if !self.idle_timeout.is_zero() {
                self.all.borrow_mut().push(Rc::clone(&new));
            }
            new
        })
    }

    /// Drops the connections that have ended or were idle for too long. Returns whether any are left.
    pub(in crate::client) fn sweep(&self, now: Instant) -> bool {
        let mut all = self.all.borrow_mut();
        all.retain(|channel| self.is_kept(channel, now));
        !all.is_empty()
    }

    fn is_kept(&self, channel: &Channel, now: Instant) -> bool {
        channel.is_usable()
            && (channel.streams.get() > 0 || now <= channel.used.get() + self.idle_timeout)
    }
}
