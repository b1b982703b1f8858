//! The socket side of a connection (RFC 6455): frames in both directions, the close handshake, and
//! the timeouts that end a connection.
//!
//! A session does not know about actors, or what messages mean. Its owner polls it and lends it a
//! read buffer, so that an idle session holds none.

use std::borrow::Cow;
use std::io::IoSlice;
use std::ops::ControlFlow;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;

use super::activity::Activity;
use super::frame_limiter::FrameLimiter;
use super::send_queue::{MAX_SLICES, SendQueue};
use crate::websocket::handle::DeliveryError;
use crate::websocket::limits::Limits;
use turnpike_http::websocket::{self, Close, Event, FrameError, Message, Reader};

/// Time that a client may go without reading anything while something is waiting for it.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for a client to read what is waiting for it and to answer a close frame.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for replies to the messages that a client sent before it closed the connection or
/// violated the protocol.
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for replies to the messages in progress when the gateway goes away. It exceeds the
/// default timeout of an integration.
pub(in crate::websocket) const FINISH_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of reads in one poll, so that other connections get their turn.
const MAX_READS: usize = 4;

/// Processes the messages of a session.
pub(super) trait MessageHandler {
    /// Whether it accepts another message now.
    fn has_capacity(&self) -> bool;

    /// Whether it has replied to all messages.
    fn is_idle(&self) -> bool;

    /// Whether it takes the messages that the client sent before it saw our close frame.
    fn handles_while_closing(&self) -> bool {
        false
    }

    /// Processes a message that has just been received. Returns the frames of the reply if it is
    /// available at once.
    fn handle(
        &mut self,
        message: Message,
        context: &mut Context<'_>,
        now: Instant,
    ) -> Option<Bytes>;
}

/// What a session works with during one poll.
pub(super) struct PollContext<'a, 'w> {
    pub(super) task: &'a mut Context<'w>,
    pub(super) limits: &'a Limits,
    pub(super) now: Instant,
    pub(super) handler: &'a mut dyn MessageHandler,
    /// Number of bytes that the poll has read or written.
    pub(super) moved: usize,
}

/// How a connection ended. `$disconnect` receives it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CloseStatus {
    pub(super) code: u16,
    pub(super) reason: Cow<'static, str>,
}

impl CloseStatus {
    const ABNORMAL: Self =
        Self { code: websocket::ABNORMAL, reason: Cow::Borrowed("Connection Closed Abnormally") };
    pub(super) const GOING_AWAY: Self =
        Self { code: websocket::GOING_AWAY, reason: Cow::Borrowed("Going away") };

    /// The status in a client's close frame. One without a status gets AWS's text.
    fn of(close: &Close) -> Self {
        let reason = match close.code {
            websocket::NO_STATUS => Cow::Borrowed("Client-side close frame status not set"),
            _ => Cow::Owned(close.reason().to_owned()),
        };
        Self { code: close.code, reason }
    }
}

/// A connection that is open or being closed.
pub(super) struct Session<S> {
    socket: S,
    state: State,
    reader: Reader,
    /// Bytes that were read and not parsed, because the handler had no capacity for another
    /// message.
    unparsed: Box<[u8]>,
    queue: SendQueue,
    /// Since when the socket has not accepted any bytes.
    blocked_since: Option<Instant>,
    opened_at: Instant,
    activity: Activity,
    frame_limiter: FrameLimiter,
    /// Boxed, so that an open connection has no room for it.
    ending: Option<Box<Ending>>,
}

/// How a connection ends.
struct Ending {
    status: CloseStatus,
    /// Our close frame, while it waits for replies to be sent first.
    close_frame: Option<Bytes>,
}

/// The progress of a connection towards its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Open,
    /// The gateway is going away. Nothing is read any more, and the close frame follows the replies
    /// to the messages in progress.
    Finishing {
        until: Instant,
    },
    /// The client has closed the connection or violated the protocol. Replies to its earlier
    /// messages are still sent.
    AwaitingReplies {
        until: Instant,
    },
    /// We have sent a close frame and wait for the client's.
    AwaitingClose {
        until: Instant,
    },
    /// Nothing is read any more. The send queue is written out.
    Flushing {
        until: Instant,
    },
    Closed,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Session<S> {
    /// Begins a session by sending `response`, the response to the handshake. `unread` is what the
    /// client sent after its handshake.
    pub(super) fn new(socket: S, response: Bytes, unread: Vec<u8>, now: Instant) -> Self {
        let mut queue = SendQueue::default();
        if !response.is_empty() {
            queue.push(response);
        }
        Self {
            socket,
            state: State::Open,
            reader: Reader::default(),
            unparsed: unread.into(),
            queue,
            blocked_since: None,
            opened_at: now,
            activity: Activity::new(now),
            frame_limiter: FrameLimiter::new(now),
            ending: None,
        }
    }

    /// Reads, writes and applies the timeouts. Ready when the connection is closed.
    pub(super) fn poll(&mut self, cx: &mut PollContext<'_, '_>, buffer: &mut [u8]) -> Poll<()> {
        self.apply_timeouts(cx.limits, cx.now);
        self.write(cx);
        let was_empty = self.queue.is_empty();
        self.read(cx, buffer);
        self.flush_after_replies(cx);
        self.close_after_replies(cx);
        if was_empty && !self.queue.is_empty() && self.is_open() {
            // Replies are sent at the end of the event loop's turn, with those of other connections.
            cx.task.waker().wake_by_ref();
        } else {
            self.write(cx);
        }
        let is_written = self.queue.is_empty() && self.blocked_since.is_none();
        if matches!(self.state, State::Flushing { .. }) && is_written {
            self.state = State::Closed;
        }
        if self.state == State::Closed { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Puts the frames of a message into the send queue.
    pub(super) fn deliver(
        &mut self,
        frames: Bytes,
        limits: &Limits,
        now: Instant,
    ) -> Result<(), DeliveryError> {
        // A backend may reply to a message in progress in this way.
        if !matches!(self.state, State::Open | State::Finishing { .. }) {
            return Err(DeliveryError::Gone);
        }
        if !self.queue.has_room(frames.len(), limits.queue) {
            return Err(DeliveryError::QueueFull);
        }
        self.send(frames, now);
        Ok(())
    }

    /// Whether the send queue is at most half full, and will be sent. A full one would stop reading.
    pub(super) fn takes_more(&self, limits: &Limits) -> bool {
        matches!(self.state, State::Open | State::Finishing { .. })
            && self.queue.memory() <= limits.queue / 2
    }

    /// Sends the reply to a client's message. Replies ignore the limit of the send queue: while it
    /// is full, no further messages are read.
    pub(super) fn reply(&mut self, frames: Bytes, now: Instant) {
        if matches!(
            self.state,
            State::Open | State::Finishing { .. } | State::AwaitingReplies { .. }
        ) {
            self.send(frames, now);
        }
    }

    /// Starts the close handshake, behind everything that is in the send queue.
    pub(super) fn close(&mut self, status: CloseStatus, now: Instant) {
        if matches!(self.state, State::Open | State::Finishing { .. }) {
            self.queue.push(websocket::close(status.code, &status.reason));
            self.end_with(status);
            self.state = State::AwaitingClose { until: now + CLOSE_TIMEOUT };
        }
    }

    /// Closes with 1001 once the messages in progress have their replies. The client can then send
    /// all other messages again, because they were not processed.
    pub(super) fn go_away(&mut self, now: Instant) {
        if self.is_open() {
            self.state = State::Finishing { until: now + FINISH_TIMEOUT };
        }
    }

    /// Whether messages are received and sent.
    pub(super) fn is_open(&self) -> bool {
        self.state == State::Open
    }

    /// The bytes in memory that wait for the client. A queue that is about to be written does not
    /// count.
    #[inline]
    pub(super) fn buffered(&self) -> usize {
        let unsent = if self.blocked_since.is_some() { self.queue.memory() } else { 0 };
        self.reader.memory() + unsent
    }

    /// The bytes that were read, and wait until there is room for more messages.
    #[inline]
    pub(super) fn unparsed(&self) -> usize {
        self.unparsed.len()
    }

    /// The connection's traffic.
    pub(super) fn activity(&self) -> &Activity {
        &self.activity
    }

    /// The time at which the session has to be polled, even if nothing happens before.
    pub(super) fn deadline(&self, limits: &Limits, now: Instant) -> Instant {
        let end = match self.state {
            State::Open => {
                (self.activity.last() + limits.idle).min(self.opened_at + limits.lifetime)
            }
            State::Finishing { until }
            | State::AwaitingReplies { until }
            | State::AwaitingClose { until }
            | State::Flushing { until } => until,
            State::Closed => now,
        };
        let stall = self.blocked_since.map(|since| since + STALL_TIMEOUT);
        let pause = self.frame_limiter.paused_until(now);
        [stall, pause].into_iter().flatten().fold(end, Instant::min)
    }

    /// Returns the socket, and how the connection ended.
    pub(super) fn finish(self) -> (S, CloseStatus) {
        (self.socket, self.ending.map_or(CloseStatus::ABNORMAL, |ending| ending.status))
    }

    /// Notes how the connection ends. The first cause counts.
    fn end_with(&mut self, status: CloseStatus) -> &mut Ending {
        self.ending.get_or_insert_with(|| Box::new(Ending { status, close_frame: None }))
    }

    fn send(&mut self, frames: Bytes, now: Instant) {
        self.activity.sent(frames.len(), now);
        self.queue.push(frames);
    }

    fn apply_timeouts(&mut self, limits: &Limits, now: Instant) {
        if self.blocked_since.is_some_and(|since| now >= since + STALL_TIMEOUT) {
            return self.abort();
        }
        match self.state {
            State::Open
                if now >= self.activity.last() + limits.idle
                    || now >= self.opened_at + limits.lifetime =>
            {
                self.go_away(now);
            }
            State::AwaitingClose { until } | State::Flushing { until } if now >= until => {
                self.abort()
            }
            State::Open
            | State::Finishing { .. }
            | State::AwaitingReplies { .. }
            | State::AwaitingClose { .. }
            | State::Flushing { .. }
            | State::Closed => {}
        }
    }

    /// Sends our close frame once the client's earlier messages have their replies.
    fn flush_after_replies(&mut self, cx: &PollContext<'_, '_>) {
        if let State::AwaitingReplies { until } = self.state
            && (cx.handler.is_idle() || cx.now >= until)
        {
            if let Some(frame) = self.ending.as_mut().and_then(|it| it.close_frame.take()) {
                self.queue.push(frame);
            }
            self.state = State::Flushing { until: cx.now + CLOSE_TIMEOUT };
        }
    }

    fn close_after_replies(&mut self, cx: &PollContext<'_, '_>) {
        if let State::Finishing { until } = self.state
            && (cx.handler.is_idle() || cx.now >= until)
        {
            self.close(CloseStatus::GOING_AWAY, cx.now);
            // The next poll reads again, for the client's close frame.
            cx.task.waker().wake_by_ref();
        }
    }

    /// Ends the connection at once and drops what is waiting.
    fn abort(&mut self) {
        self.end_with(CloseStatus::ABNORMAL);
        self.queue.clear();
        self.unparsed = Box::default();
        self.blocked_since = None;
        self.state = State::Closed;
    }

    fn is_reading(&self, cx: &PollContext<'_, '_>) -> bool {
        match self.state {
            State::Open => {
                cx.handler.has_capacity()
                    && self.queue.has_room(0, cx.limits.queue)
                    && self.frame_limiter.paused_until(cx.now).is_none()
            }
            State::AwaitingClose { .. } => self.frame_limiter.paused_until(cx.now).is_none(),
            State::Finishing { .. }
            | State::AwaitingReplies { .. }
            | State::Flushing { .. }
            | State::Closed => false,
        }
    }

    fn read(&mut self, cx: &mut PollContext<'_, '_>, buffer: &mut [u8]) {
        for _ in 0..MAX_READS {
            if !self.is_reading(cx) {
                if self.is_blocked_by_queue(cx) {
                    // The other reasons to pause wake the task when they end. A full queue does
                    // not, but this write may make room in it.
                    self.write(cx);
                    if self.queue.has_room(0, cx.limits.queue) {
                        continue;
                    }
                }
                return;
            }
            if !self.unparsed.is_empty() {
                let mut bytes = std::mem::take(&mut self.unparsed);
                let used = self.parse(&mut bytes, cx);
                self.unparsed = bytes[used..].into();
                continue;
            }
            let mut read = ReadBuf::new(buffer);
            match Pin::new(&mut self.socket).poll_read(cx.task, &mut read) {
                Poll::Pending => return,
                Poll::Ready(Ok(())) if !read.filled().is_empty() => {
                    let bytes = read.filled_mut();
                    cx.moved += bytes.len();
                    let used = self.parse(bytes, cx);
                    self.unparsed = bytes[used..].into();
                }
                Poll::Ready(_) => return self.abort(),
            }
        }
        cx.task.waker().wake_by_ref();
    }

    fn is_blocked_by_queue(&self, cx: &PollContext<'_, '_>) -> bool {
        self.is_open() && cx.handler.has_capacity() && !self.queue.has_room(0, cx.limits.queue)
    }

    /// Parses bytes and handles their events, until reading has to pause. Returns how many bytes
    /// were parsed.
    fn parse(&mut self, bytes: &mut [u8], cx: &mut PollContext<'_, '_>) -> usize {
        let mut used = 0;
        while used < bytes.len() && self.is_reading(cx) {
            match self.reader.read(&mut bytes[used..], &cx.limits.wire) {
                Ok((length, event)) => {
                    used += length;
                    self.frame_limiter.count(self.reader.take_overhead_frames(), cx.now);
                    if let Some(event) = event
                        && self.handle(event, cx).is_break()
                    {
                        return bytes.len();
                    }
                }
                Err(failure) => {
                    self.fail(failure, cx.now);
                    return bytes.len();
                }
            }
        }
        used
    }

    /// Handles an event. Breaks if everything behind it is ignored.
    fn handle(&mut self, event: Event, cx: &mut PollContext<'_, '_>) -> ControlFlow<()> {
        match event {
            Event::Close(close) => {
                self.stop_reading(CloseStatus::of(&close), websocket::echo(&close), cx.now);
                return ControlFlow::Break(());
            }
            Event::Message(message) if !self.is_open() && cx.handler.handles_while_closing() => {
                cx.handler.handle(message, cx.task, cx.now);
            }
            // Between our close frame and the client's, everything else is ignored.
            _ if !self.is_open() => {}
            Event::Message(message) => {
                self.activity.received(message.bytes.len(), cx.now);
                if let Some(frames) = cx.handler.handle(message, cx.task, cx.now) {
                    self.reply(frames, cx.now);
                }
            }
            Event::Ping(payload) => {
                if cx.limits.pings_count {
                    self.activity.touch(cx.now);
                }
                self.queue.push(websocket::pong(&payload));
            }
            Event::Pong => {}
        }
        ControlFlow::Continue(())
    }

    /// Closes the connection because of what the client sent.
    fn fail(&mut self, failure: FrameError, now: Instant) {
        let status = CloseStatus { code: failure.code, reason: Cow::Borrowed(failure.reason) };
        self.stop_reading(status, websocket::close(failure.code, failure.reason), now);
    }

    /// Stops reading. What is waiting is sent, followed by `close_frame` unless we have sent one.
    fn stop_reading(&mut self, status: CloseStatus, close_frame: Bytes, now: Instant) {
        self.unparsed = Box::default();
        let (state, ending) = (self.state, self.end_with(status));
        self.state = match state {
            State::Open | State::Finishing { .. } => {
                ending.close_frame = Some(close_frame);
                State::AwaitingReplies { until: now + REPLY_TIMEOUT }
            }
            State::AwaitingClose { until } => State::Flushing { until },
            State::AwaitingReplies { .. } | State::Flushing { .. } | State::Closed => state,
        };
    }

    fn write(&mut self, cx: &mut PollContext<'_, '_>) {
        while !self.queue.is_empty() {
            let socket = Pin::new(&mut self.socket);
            let polled = match self.queue.only() {
                // Usually one reply is waiting, and a plain write costs the kernel less.
                Some(frames) => socket.poll_write(cx.task, frames),
                None => {
                    let mut slices = [IoSlice::new(&[]); MAX_SLICES];
                    let count = self.queue.slices(&mut slices);
                    socket.poll_write_vectored(cx.task, &slices[..count])
                }
            };
            match polled {
                Poll::Ready(Ok(written)) if written > 0 => {
                    self.queue.advance(written);
                    cx.moved += written;
                    self.blocked_since = None;
                }
                Poll::Ready(_) => return self.abort(),
                Poll::Pending => {
                    self.blocked_since.get_or_insert(cx.now);
                    return;
                }
            }
        }
        // A socket with TLS accepts bytes that it has not sent yet.
        match Pin::new(&mut self.socket).poll_flush(cx.task) {
            Poll::Ready(Ok(())) => self.blocked_since = None,
            Poll::Ready(Err(_)) => self.abort(),
            Poll::Pending => {
                self.blocked_since.get_or_insert(cx.now);
            }
        }
    }
}
