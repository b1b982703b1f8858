//! A client's socket, the bytes that were read from it and not yet used, and how long it is waited
//! for.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::coop;
use tokio::time::Instant;

use super::framing::Framing;
use super::head::{Fault, HeadReader, Terms};
use crate::client_stream::ClientStream;
use crate::event_loop::{Batched, HEAD_READ, LazyTimer, ReadBuffer, Transport, body_read};
use crate::memory::{self, Account, Holder, MAX_INCLUDED, Pace};
use crate::server::charges;
use crate::server::service::{Client, Received};
use crate::server::timeouts::{Part, Timeouts, WaitTimer};
use crate::splice::{Link, Sink};
use crate::{Body, BodyError, MAX_UNCOUNTED, Presence};

/// What HTTP is spoken on.
pub(in crate::server) trait Socket: AsyncRead + Transport {}

impl<S: AsyncRead + Transport> Socket for S {}

impl Transport for ClientStream {
    #[inline]
    fn plain(&self) -> Option<&TcpStream> {
        if let Self::Plain(socket) = self { Some(socket) } else { None }
    }

    #[inline]
    fn count_sent(bytes: usize) {
        crate::usage::sent(bytes);
    }

    fn is_reset(&self) -> bool {
        self.socket().peer_addr().is_err()
    }
}

/// Why a connection has no further request.
pub(super) enum NoRequest {
    /// The client has gone, or was idle for too long.
    Ended,
    /// What it has sent is refused.
    Refused(Fault),
    /// The budget has no room for this request.
    NoMemory(Box<Received>),
}

pub(super) struct Connection<S> {
    stream: Batched<S>,
    buffer: ReadBuffer,
    head: HeadReader,
    framing: Framing,
    /// Number of requests that were answered.
    answered: u64,
    timeouts: Timeouts,
    /// Limits the waits within a request.
    wait_timer: WaitTimer,
    /// Limits the waits for the next request, and for the client to take a response.
    idle_timer: LazyTimer,
    idle_until: Option<Instant>,
    /// When the last response was left to the end of the turn, until a wait has begun with it.
    sent_at: Option<Instant>,
    /// Whether the first byte of the next response was sent ahead.
    is_probed: bool,
    /// Whether the client has closed its sending side.
    has_ended: bool,
    /// Held by the reader of the request's body.
    reader: Weak<()>,
    /// Whom the current request is charged to, and the bytes of its head and of a short body.
    holder: Holder,
    held: usize,
    /// The bytes of a streamed body that its reader has.
    handed_out: usize,
    /// The bytes of the response that the client has last been too slow for.
    blocked: usize,
    account: Account<{ charges::ALLOWANCE }>,
    pace: Pace,
    /// The declared length of the request's body, or else the bytes of it that have arrived.
    body_size: usize,
}

/// The end of the stream does not tell a client that has left from one that has only closed its
/// sending side and still reads. Sending a byte does: the former resets the connection. Every
/// response begins with the same one.
impl<S: Socket> Presence for RefCell<Connection<S>> {
    fn has_left(&self) -> bool {
        let this = &mut *self.borrow_mut();
        if !this.is_probed && this.has_closed() {
            this.is_probed = true;
            this.stream.send_later(b"H".to_vec());
        }
        this.is_reset()
    }

    fn allow_pauses(&self, longest: Duration) {
        self.borrow_mut().wait_timer.allow_pauses(longest);
    }
}

impl<S: Socket> Connection<S> {
    pub(super) fn new(stream: S, client: &Client, timeouts: Timeouts) -> Self {
        Self {
            stream: Batched::new(stream),
            buffer: ReadBuffer::default(),
            head: HeadReader::default(),
            framing: Framing::of_length(0),
            answered: 0,
            timeouts,
            wait_timer: WaitTimer::new(timeouts.read),
            idle_timer: LazyTimer::default(),
            idle_until: None,
            sent_at: None,
            is_probed: false,
            has_ended: false,
            reader: Weak::new(),
            holder: client.holder(),
            held: 0,
            handed_out: 0,
            blocked: 0,
            account: Account::default(),
            pace: Pace::default(),
            body_size: 0,
        }
    }

    /// Whom the current request is charged to.
    pub(super) fn holder(&self) -> Holder {
        self.holder
    }

    /// How much of the current request's body is still to come.
    pub(super) fn framing(&self) -> &Framing {
        &self.framing
    }

    /// Number of requests that were answered.
    pub(super) fn answered(&self) -> u64 {
        self.answered
    }

    /// Whether the connection is new, or has the start of a request.
    pub(super) fn expects_request(&self) -> bool {
        self.answered == 0 || !self.buffer.is_empty()
    }

    /// A token that the reader of the request's body holds.
    pub(super) fn new_reader(&mut self) -> Rc<()> {
        let reader = Rc::new(());
        self.reader = Rc::downgrade(&reader);
        reader
    }

    /// Whether the request's body has not ended, and somebody may still read it.
    #[inline]
    pub(super) fn has_reader(&self) -> bool {
        !self.framing.is_at_end() && self.reader.strong_count() > 0
    }

    /// The socket, and what was read from it and not used. `None` unless all was sent.
    pub(super) fn leave(self) -> Option<(S, Vec<u8>)> {
        // A probe has begun a response that the next owner would begin again.
        Some((self.stream.into_inner().filter(|_| !self.is_probed)?, self.buffer.to_vec()))
    }

    /// Has the end of a response sent at the end of the event loop's turn.
    pub(super) fn send_later(&mut self, bytes: Vec<u8>, now: Instant) {
        self.sent_at = Some(now);
        self.stream.send_later(bytes);
    }

    /// Whether the client has closed its sending side behind its request.
    pub(super) fn has_closed(&mut self) -> bool {
        let is_waiting = self.framing.is_at_end() && self.buffer.is_empty();
        let task = &mut Context::from_waker(Waker::noop());
        let has_closed =
            is_waiting && matches!(self.poll_read(HEAD_READ, task), Poll::Ready(Err(_)));
        self.buffer.release();
        has_closed
    }

    /// Whether the client has reset the connection.
    pub(super) fn is_reset(&self) -> bool {
        self.stream.inspect(S::is_reset)
    }

    /// Whether the first byte of the response that begins now was sent already.
    #[inline]
    pub(super) fn take_probe(&mut self) -> bool {
        std::mem::take(&mut self.is_probed)
    }

    /// Whether all responses were sent whole.
    pub(super) fn has_sent(&self) -> bool {
        self.stream.has_sent()
    }

    /// Reads the head of the next request.
    pub(super) fn poll_request(
        &mut self,
        client: &Client,
        task: &mut Context<'_>,
    ) -> Poll<Result<(Received, Terms), NoRequest>> {
        loop {
            if let arrived @ 1.. = self.buffer.len() {
                let head = self.head.read(&mut self.buffer).inspect_err(|_| self.buffer.release());
                if let Some(mut head) = head.map_err(NoRequest::Refused)? {
                    (self.framing, self.idle_until, self.sent_at) = (head.framing, None, None);
                    if let Some(holder) = client.named_holder(&head.request.headers) {
                        self.holder = holder;
                    }
                    if !self.begin_request(arrived - self.buffer.len(), &mut head.request.body) {
                        (self.held, head.request.body) = (0, Body::Empty);
                        return Poll::Ready(Err(NoRequest::NoMemory(Box::new(head.request))));
                    }
                    return Poll::Ready(Ok((head.request, head.terms)));
                }
            }
            match self.poll_read(HEAD_READ, task) {
                Poll::Ready(read) => read.map_err(|_| NoRequest::Ended)?,
                Poll::Pending => return self.poll_head_timeout(task).map(Err),
            }
        }
    }

    /// Whether a plain connection starts with HTTP/2's preface and a `SETTINGS` frame (RFC 9113, 3.4).
    /// After a request, a proxy in front would not know that the protocol has changed.
    pub(super) fn poll_preface(&mut self, task: &mut Context<'_>) -> Poll<bool> {
        const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
        const SETTINGS: u8 = 4;
        while self.answered == 0
            && self.is_plain()
            && self.buffer.iter().zip(PREFACE).all(|(a, b)| a == b)
        {
            if let Some([_, _, _, kind, ..]) = self.buffer.get(PREFACE.len()..) {
                return Poll::Ready(*kind == SETTINGS);
            }
            if ready!(self.poll_read(HEAD_READ, task)).is_err() {
                break;
            }
            self.buffer.release();
        }
        Poll::Ready(false)
    }

    /// Charges a request with a head of this length, and sets its body if that is complete. Returns
    /// `false` if there is no room.
    #[inline]
    fn begin_request(&mut self, head: usize, body: &mut Body) -> bool {
        (self.held, self.handed_out, self.blocked) = (charges::HEAD_COPIES * head, 0, 0);
        self.body_size = self.framing.left().unwrap_or(0) as usize;
        self.pace.restart();
        if let Some(whole) = self.take_whole_body() {
            self.held += if whole.len() <= MAX_INCLUDED { whole.len() } else { 0 };
            let Some(whole) = memory::keep(self.holder, whole) else { return false };
            *body = Body::Whole(whole);
        }
        self.charge()
    }

    /// Charges the current request. Returns `false` if there is no room.
    #[inline]
    fn charge(&mut self) -> bool {
        self.account
            .set(self.holder, self.held + self.buffer.len() + self.handed_out + self.blocked)
    }

    /// Notes that all of a streamed response has been sent so far.
    pub(super) fn unblock(&mut self) {
        self.blocked = 0;
        self.charge();
    }

    fn poll_head_timeout(&mut self, task: &mut Context<'_>) -> Poll<NoRequest> {
        (self.held, self.handed_out) = (0, 0);
        if !self.account.set(self.holder, self.buffer.capacity())
            || self.pace.must_give_way(self.holder, 0, task)
        {
            self.buffer.clear();
            return Poll::Ready(NoRequest::Ended);
        }
        let is_first = self.answered == 0;
        if !is_first && self.buffer.is_empty() {
            return self.poll_idle(task).map(|()| NoRequest::Ended);
        }
        ready!(self.wait_timer.poll_timeout(Part::Head, task));
        Poll::Ready(if is_first { NoRequest::Refused(Fault::TooSlow) } else { NoRequest::Ended })
    }

    fn poll_idle(&mut self, task: &mut Context<'_>) -> Poll<()> {
        if let Some(until) = self.idle_until {
            return self.idle_timer.poll_until(until, task);
        }
        let now = self.sent_at.take().unwrap_or_else(Instant::now);
        let until = *self.idle_until.insert(now + self.timeouts.idle);
        if self.idle_timer.fires_between(now, until) {
            return Poll::Pending;
        }
        self.idle_timer.poll_until(until, task)
    }

    /// Reads what is available. The end of the stream is an error.
    fn poll_read(&mut self, limit: usize, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.stream.poll_answer(task).is_pending() {
            self.buffer.release();
            return Poll::Pending;
        }
        if ready!(self.buffer.poll_read(&mut self.stream, limit, task))? == 0 {
            self.has_ended = true;
            return Poll::Ready(Err(io::ErrorKind::UnexpectedEof.into()));
        }
        self.wait_timer.received();
        Poll::Ready(Ok(()))
    }

    /// The body, if it is short and has arrived with its head. This must follow each head, because
    /// it releases the thread's buffer.
    fn take_whole_body(&mut self) -> Option<Bytes> {
        let here = self.buffer.len().min(MAX_UNCOUNTED) as u64;
        let is_whole = self.framing.left().is_some_and(|left| left <= here);
        let body = is_whole.then(|| self.framing.take(&mut self.buffer)).flatten();
        self.buffer.release();
        body
    }

    /// Reads the next piece of the body, and charges it while its reader has it.
    pub(super) fn poll_body(
        &mut self,
        link: Option<&Link>,
        task: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, BodyError>>> {
        let polled = self.poll_piece(link, task);
        self.handed_out = charges::handed_out(self.handed_out, &polled);
        if self.charge() {
            return polled;
        }
        self.handed_out = 0;
        Poll::Ready(Some(Err(BodyError::NoMemory)))
    }

    fn poll_piece(
        &mut self,
        link: Option<&Link>,
        task: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, BodyError>>> {
        if self.framing.left().is_none() && !self.framing.is_at_end() {
            // One read may have thousands of chunks.
            let Poll::Ready(turn) = coop::poll_proceed(task) else {
                self.buffer.release();
                return Poll::Pending;
            };
            turn.made_progress();
        }
        let error = loop {
            match self.framing.take(&mut self.buffer) {
                Some(piece) => {
                    self.count_piece(piece.len());
                    return Poll::Ready(Some(Ok(piece)));
                }
                None if self.framing.is_at_end() => {
                    self.buffer.release();
                    return Poll::Ready(None);
                }
                None if self.framing.is_broken() => {
                    break BodyError::Broken("the chunked encoding is invalid".to_owned());
                }
                None => {}
            }
            match self.poll_more(link, task) {
                Poll::Ready(Ok(None)) => {}
                Poll::Ready(Ok(Some(placeholder))) => {
                    self.count_piece(placeholder.len());
                    return Poll::Ready(Some(Ok(placeholder)));
                }
                Poll::Ready(Err(error)) => break BodyError::Broken(error.to_string()),
                Poll::Pending => {
                    if !self.pace.must_give_way(self.holder, self.body_size.max(1), task) {
                        ready!(self.wait_timer.poll_timeout(Part::Body, task));
                    }
                    break BodyError::Stalled;
                }
            }
        };
        self.framing.break_off();
        Poll::Ready(Some(Err(error)))
    }

    fn count_piece(&mut self, length: usize) {
        self.pace.advance(length);
        self.wait_timer.advance(length);
        if self.framing.left().is_none() {
            self.body_size = self.body_size.saturating_add(length);
        }
    }

    /// Moves more of the body into the link's pipe and returns its placeholder, or else reads it into
    /// the buffer.
    fn poll_more(
        &mut self,
        link: Option<&Link>,
        task: &mut Context<'_>,
    ) -> Poll<io::Result<Option<Bytes>>> {
        if let Some((link, left)) = link.zip(self.framing.left())
            && let Some(filled) =
                self.stream.with_plain(|socket| link.poll_fill(socket, left, task))
            && let Some(placeholder) = ready!(filled).transpose()?
        {
            crate::usage::received(placeholder.len());
            self.framing.skip(placeholder.len() as u64);
            self.wait_timer.received();
            return Poll::Ready(Ok(Some(placeholder)));
        }
        self.poll_read(body_read(self.framing.expected()), task).map_ok(|()| None)
    }

    /// Whether bytes are written to the socket as they are.
    pub(super) fn is_plain(&self) -> bool {
        self.stream.inspect(|stream| stream.plain().is_some())
    }

    /// See [`Sink::forward`].
    pub(super) fn forward(&mut self, sink: &Sink, piece: Bytes) -> io::Result<Bytes> {
        let length = piece.len();
        self.stream.forward(sink, piece).inspect(|rest| self.pace.advance(length - rest.len()))
    }

    /// Reads past the rest of the body.
    pub(super) fn poll_discard(&mut self, task: &mut Context<'_>) -> Poll<Result<(), BodyError>> {
        while ready!(self.poll_piece(None, task)).transpose()?.is_some() {}
        self.wait_timer.begin();
        Poll::Ready(Ok(()))
    }

    /// Notes that the request has its answer. Returns whether its body was read to the end.
    pub(super) fn end_request(&mut self) -> bool {
        self.answered += 1;
        self.wait_timer.begin();
        self.framing.is_at_end()
    }

    /// Sends two parts, one after the other, and takes off them what was sent. They had `size`
    /// bytes at first. Fails if the client takes nothing for as long as it may be idle.
    pub(super) fn poll_send(
        &mut self,
        parts: &mut [&[u8]; 2],
        size: usize,
        task: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            let stream = Pin::new(&mut self.stream);
            let polled = match *parts {
                [[], []] => stream.poll_flush(task).map_ok(|()| None),
                [only, []] | [[], only] => stream.poll_write(task, only).map_ok(Some),
                both => stream.poll_write_vectored(task, &both.map(IoSlice::new)).map_ok(Some),
            };
            let Poll::Ready(written) = polled? else {
                return self.poll_blocked(size, task).map(|()| Err(io::ErrorKind::TimedOut.into()));
            };
            (self.idle_until, self.sent_at) = (None, None);
            match written {
                None => return Poll::Ready(Ok(())),
                Some(0) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                Some(written) => {
                    self.pace.advance(written);
                    let of_first = written.min(parts[0].len());
                    *parts = [&parts[0][of_first..], &parts[1][written - of_first..]];
                }
            }
        }
    }

    /// Waits while the client takes no more of a response. Ready if the response is given up.
    fn poll_blocked(&mut self, size: usize, task: &mut Context<'_>) -> Poll<()> {
        let encrypted = if self.is_plain() { 0 } else { charges::ENCRYPTED };
        self.blocked = size.min(charges::IN_TRANSIT) + encrypted;
        if !self.charge() || self.pace.must_give_way(self.holder, size.max(1), task) {
            return Poll::Ready(());
        }
        self.poll_idle(task)
    }
}

/// Tells the client that nothing follows. If it seems to be sending still, reads until it has
/// finished: a socket that is closed with unread bytes is reset, and its last response may be lost
/// (RFC 9112, 9.6).
pub(super) async fn close<S: Socket>(shared: &RefCell<Connection<S>>) -> io::Result<()> {
    // With nothing left to read, closing the socket does the same.
    if shared.borrow().has_ended && shared.borrow().is_plain() {
        return Ok(());
    }
    poll_fn(|task| Pin::new(&mut shared.borrow_mut().stream).poll_shutdown(task)).await?;
    if shared.borrow().buffer.is_empty() && shared.borrow().framing.is_at_end() {
        return Ok(());
    }
    loop {
        shared.borrow_mut().buffer.clear();
        poll_fn(|task| shared.borrow_mut().poll_read(HEAD_READ, task)).await?;
    }
}
