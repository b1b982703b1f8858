//! Copies the bytes of a WebSocket connection between a client and a backend.
//!
//! To end a tunnel in order, the node sends the client a close frame between two of the backend's
//! messages. The client's last messages and its own close frame still reach the backend, which then
//! closes the connection.

mod boundaries;
mod flow;

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{Fuse, LocalBoxFuture};
use tokio::io::AsyncRead;
use tokio::time::Instant;

use super::status::GOING_AWAY;
use super::writer;
use crate::Signal;
use crate::client_stream::ClientStream;
use crate::event_loop::{Batched, LazyTimer, ReadBuffer, Transport, outbox};
use crate::memory::{Account, Holder, Pace};
use boundaries::Boundaries;
use flow::Flow;

/// Time that both ends get to finish once the node closes a tunnel, or once the client has failed.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// The same for a client that has lost its access.
const CUTOFF_TIMEOUT: Duration = Duration::from_secs(1);
/// The idle limit of a tunnel that is closed in one direction.
const HALF_CLOSED_IDLE: Duration = Duration::from_secs(30);

/// The limits of a tunnel.
pub struct Terms {
    /// Time without a byte in either direction after which it is closed.
    pub idle: Duration,
    /// Age at which it is closed.
    pub lifetime: Duration,
    /// Whom bytes that wait for a slow end are charged to.
    pub holder: Holder,
    /// Closes it because the node drains.
    pub drain: Signal,
    /// Closes it, for the returned reason, because the client has lost its access.
    pub cutoff: Fuse<LocalBoxFuture<'static, &'static str>>,
}

/// A tunnel that has ended.
pub struct Summary {
    /// Bytes from the client, with their framing.
    pub received: u64,
    /// Bytes to the client, with their framing.
    pub sent: u64,
    /// `closed` after a close frame, `client` or `backend` if that end has left without one, or else
    /// `idle`, `lifetime`, `drain`, `deregistration`, `memory` or the result of [`Terms::cutoff`].
    pub reason: &'static str,
}

pub(crate) struct Tunnel<B> {
    client: Batched<ClientStream>,
    backend: Batched<B>,
    up: Flow,
    down: Flow,
    frames: Boundaries,
    terms: Terms,
    reason: Option<&'static str>,
    is_closing: bool,
    /// The end of its lifetime, or of its time to close.
    deadline: Instant,
    /// The end of its idle time.
    idle_at: Instant,
    timer: LazyTimer,
    account: Account<0>,
    pace: Pace,
}

impl<B: AsyncRead + Transport> Tunnel<B> {
    /// Each end comes with the bytes that arrived together with its half of the handshake.
    pub(crate) fn new(
        client: (ClientStream, &[u8]),
        backend: (Batched<B>, ReadBuffer),
        response: Vec<u8>,
        terms: Terms,
    ) -> Self {
        let now = Instant::now();
        let mut this = Self {
            client: Batched::new(client.0),
            backend: backend.0,
            up: Flow::default(),
            down: Flow { unsent: backend.1, ..Flow::default() },
            frames: Boundaries::default(),
            reason: None,
            is_closing: false,
            deadline: now + terms.lifetime,
            idle_at: now + terms.idle,
            terms,
            timer: LazyTimer::default(),
            account: Account::default(),
            pace: Pace::default(),
        };
        // A sent buffer becomes a spare one, so each tunnel would otherwise add to the spares.
        let mut message = outbox::buffer();
        message.extend(response);
        this.client.send_later(message);
        this.client.hurry();
        this.up.unsent.extend_from_slice(client.1);
        this.frames.advance(&this.down.unsent, false);
        this
    }

    /// Runs the tunnel to its end. `removal` is the signal of its target.
    pub(crate) async fn run(&mut self, removal: &Signal) -> Summary {
        let drain = self.terms.drain.clone();
        let mut drained = pin!(drain.raised().fuse());
        let mut removed = pin!(removal.raised().fuse());
        poll_fn(|task| {
            if drained.as_mut().poll(task).is_ready() {
                self.close("drain");
            }
            if let Poll::Ready(reason) = self.terms.cutoff.poll_unpin(task) {
                self.close(reason);
                self.deadline = self.deadline.min(Instant::now() + CUTOFF_TIMEOUT);
            }
            if removed.as_mut().poll(task).is_ready() {
                self.close("deregistration");
            }
            self.poll(task)
        })
        .await;
        Summary {
            received: self.up.bytes,
            sent: self.down.bytes,
            reason: self.reason.unwrap_or_default(),
        }
    }

    fn poll(&mut self, task: &mut Context<'_>) -> Poll<()> {
        loop {
            let before = self.up.bytes + self.down.bytes;
            if self.poll_flows(task).is_ready() {
                return Poll::Ready(());
            }
            let moved = self.up.bytes + self.down.bytes - before;
            if !self.keeps_memory(moved as usize, task) {
                self.reason = Some("memory");
                return Poll::Ready(());
            }
            let now = Instant::now();
            if moved > 0 {
                self.idle_at = now + self.terms.idle;
            }
            if self.up.has_ended || self.down.has_ended {
                self.idle_at = self.idle_at.min(now + HALF_CLOSED_IDLE);
            }
            let until =
                if self.is_closing { self.deadline } else { self.deadline.min(self.idle_at) };
            if self.timer.fires_between(now, until) {
                return Poll::Pending;
            }
            ready!(self.timer.poll_until(until, task));
            if self.is_closing {
                return Poll::Ready(());
            }
            self.close(if until == self.deadline { "lifetime" } else { "idle" });
        }
    }

    /// Ready when both directions have ended.
    fn poll_flows(&mut self, task: &mut Context<'_>) -> Poll<()> {
        let Self { client, backend, up, down, frames, is_closing, .. } = self;
        let sent_up = up.poll(client, backend, <[u8]>::len, task);
        let sent_down = loop {
            let polled =
                down.poll(backend, client, |bytes| frames.advance(bytes, *is_closing), task);
            if !*is_closing || frames.has_closed || !frames.is_between_messages() {
                break polled;
            }
            frames.has_closed = true;
            down.unsent.extend_from_slice(&writer::close(GOING_AWAY, "Going away"));
        };
        if up.has_ended || down.has_ended || up.is_shut || down.is_shut {
            self.note_end();
        }
        ready!(sent_up);
        sent_down
    }

    /// Notes that an end has closed its side, or has failed.
    #[cold]
    fn note_end(&mut self) {
        let is_client = self.up.has_ended || !self.down.has_ended && self.down.is_shut;
        let reason = match (self.frames.has_closed, is_client) {
            (true, _) => "closed",
            (false, true) => "client",
            (false, false) => "backend",
        };
        self.reason.get_or_insert(reason);
        if self.down.is_shut && !self.down.has_ended {
            self.close(reason);
        }
    }

    #[cold]
    fn close(&mut self, reason: &'static str) {
        self.reason.get_or_insert(reason);
        if !std::mem::replace(&mut self.is_closing, true) {
            self.deadline = Instant::now() + CLOSE_TIMEOUT;
        }
    }

    /// Charges the bytes that wait for either end. Returns `false` if the tunnel has to give way.
    fn keeps_memory(&mut self, moved: usize, task: &Context<'_>) -> bool {
        let blocked = self.client.blocked_bytes() + self.backend.blocked_bytes();
        let waiting = blocked + self.up.unsent.len() + self.down.unsent.len();
        self.pace.advance(moved);
        if waiting == 0 {
            self.pace.restart();
        } else if self.pace.must_give_way(self.terms.holder, waiting, task) {
            return false;
        }
        self.account.set(self.terms.holder, waiting)
    }
}
