//! Sends what one turn of the event loop has made at its end, so that whoever receives it is woken
//! once and not for each message.
//!
//! One task of the thread sends for all connections. Their own tasks go on to wait for the answer,
//! and are woken only if a socket does not take everything at once.

use std::cell::RefCell;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use rustix::net::SendFlags;
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::task::coop::unconstrained;

use crate::splice::Sink;

/// Maximum number of buffers that a thread keeps for later messages.
const MAX_SPARE: usize = 256;
/// Maximum size of such a buffer, in bytes.
const MAX_SPARE_BYTES: usize = 16 * 1024;
/// Length of a message at which nothing more is appended to it, in bytes.
const MAX_APPENDED: usize = 32 * 1024;

thread_local! {
    /// `None` while the thread has no sender. Each stream then sends when it is next polled.
    static OUTBOX: RefCell<Option<Outbox>> = const { RefCell::new(None) };
}

#[derive(Default)]
struct Outbox {
    /// The streams that were given a message in this turn.
    queue: Vec<Weak<dyn Queued>>,
    /// Wakes the sender, once it has begun.
    sender: Option<Waker>,
    spare: Vec<Vec<u8>>,
}

/// A stream that can be [`Batched`].
pub(crate) trait Transport: AsyncWrite + Unpin + 'static {
    /// The socket, if bytes are written to it as they are.
    fn plain(&self) -> Option<&TcpStream> {
        None
    }

    /// Counts bytes that were written directly to the [plain](Self::plain) socket.
    #[inline]
    fn count_sent(_bytes: usize) {}

    /// Whether the peer has reset the connection.
    fn is_reset(&self) -> bool {
        false
    }
}

#[cfg(test)]
impl Transport for tokio::io::DuplexStream {}

trait Queued {
    /// Sends what the socket takes at once, and leaves the rest to the stream's own task.
    fn send(&self);
}

/// Starts this thread's sender in the current `LocalSet`, unless it has one.
pub(crate) fn start_sender() {
    if OUTBOX.with_borrow(Option::is_some) {
        return;
    }
    OUTBOX.set(Some(Outbox::default()));
    let mut sender = Sender { queue: Vec::new() };
    // The queue bounds the work of a poll.
    tokio::task::spawn_local(unconstrained(poll_fn(move |task| sender.poll(task))));
}

/// Uses the thread's outbox, if it has one.
#[inline(always)]
fn with_outbox<T>(action: impl FnOnce(&mut Outbox) -> T) -> Option<T> {
    OUTBOX.try_with(|outbox| outbox.borrow_mut().as_mut().map(action)).ok()?
}

/// An empty buffer, in the memory of an earlier one if there is any.
#[inline]
pub(crate) fn buffer() -> Vec<u8> {
    with_outbox(|outbox| outbox.spare.pop()).flatten().unwrap_or_default()
}

/// Keeps the memory of a [`buffer`] for later messages.
#[inline]
pub(crate) fn give_back(mut buffer: Vec<u8>) {
    buffer.clear();
    with_outbox(|Outbox { spare, .. }| {
        if spare.len() < MAX_SPARE && buffer.capacity() <= MAX_SPARE_BYTES {
            spare.push(buffer);
        }
    });
}

/// Waits until the tasks that are ready now have run. Unlike `yield_now`, it makes no system call.
pub async fn end_of_turn() {
    let mut has_waited = false;
    poll_fn(|task| {
        if std::mem::replace(&mut has_waited, true) {
            return Poll::Ready(());
        }
        task.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// The task that sends. It is woken by the first message of a turn, and so runs behind all tasks
/// that were ready then.
struct Sender {
    /// Takes turns with the outbox's queue.
    queue: Vec<Weak<dyn Queued>>,
}

impl Sender {
    fn poll(&mut self, task: &Context<'_>) -> Poll<()> {
        OUTBOX.with_borrow_mut(|outbox| {
            let outbox = outbox.get_or_insert_default();
            outbox.sender.get_or_insert_with(|| task.waker().clone());
            std::mem::swap(&mut outbox.queue, &mut self.queue);
        });
        self.queue.drain(..).filter_map(|stream| stream.upgrade()).for_each(|stream| stream.send());
        Poll::Pending
    }
}

impl Drop for Sender {
    fn drop(&mut self) {
        // A thread that ends may have dropped its outbox already.
        let _ = OUTBOX.try_with(RefCell::take);
    }
}

/// A stream that can leave a message to the end of the turn. What is written to it follows that
/// message. Reading goes on meanwhile, and fails if the message can't be sent.
pub(crate) struct Batched<S>(Rc<RefCell<Inner<S>>>);

struct Inner<S> {
    stream: S,
    state: State,
    message: Vec<u8>,
    /// Number of its bytes that the stream has taken.
    sent: usize,
    /// The task that waits to read while the message is queued.
    reader: Option<Waker>,
}

enum State {
    Sent,
    /// The sender is going to send the message.
    Queued,
    /// The stream's own task has to.
    Unsent,
    /// The sender has met this error, and nobody was told yet.
    Failed(io::Error),
}

impl<S: Transport> Batched<S> {
    pub(crate) fn new(stream: S) -> Self {
        let inner =
            Inner { stream, state: State::Sent, message: Vec::new(), sent: 0, reader: None };
        Self(Rc::new(RefCell::new(inner)))
    }

    /// Has a message sent at the end of the turn. Its owner must go on to read or to flush.
    #[inline(always)]
    pub(crate) fn send_later(&mut self, message: Vec<u8>) {
        let inner = &mut *self.0.borrow_mut();
        if !matches!(inner.state, State::Sent) {
            return inner.message.extend(message);
        }
        (inner.message, inner.sent, inner.state) = (message, 0, State::Unsent);
        with_outbox(|outbox| {
            inner.state = State::Queued;
            outbox.queue.push(Rc::<RefCell<Inner<S>>>::downgrade(&self.0));
            if let (Some(sender), 1) = (&outbox.sender, outbox.queue.len()) {
                sender.wake_by_ref();
            }
        });
    }

    /// Has the last message sent when the stream is next polled, not at the end of the turn.
    pub(crate) fn hurry(&mut self) {
        let state = &mut self.0.borrow_mut().state;
        if matches!(state, State::Queued) {
            *state = State::Unsent;
        }
    }

    /// Pending while the last message waits for the end of the turn and nothing has arrived. It
    /// wakes the task as a read would, and needs no buffer.
    #[inline]
    pub(crate) fn poll_answer(&self, task: &mut Context<'_>) -> Poll<()> {
        let inner = &mut *self.0.borrow_mut();
        if matches!(inner.state, State::Queued)
            && inner.stream.plain().is_some_and(|socket| socket.poll_read_ready(task).is_pending())
        {
            inner.reader = Some(task.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(())
    }

    /// Whether the last message was sent whole.
    pub(crate) fn has_sent(&self) -> bool {
        matches!(self.0.borrow().state, State::Sent)
    }

    /// Looks at the stream below.
    pub(crate) fn inspect<T>(&self, look: impl FnOnce(&S) -> T) -> T {
        look(&self.0.borrow().stream)
    }

    /// Reads from the stream below, whether or not the last message could be sent.
    pub(crate) fn read_with<T>(&mut self, read: impl FnOnce(&mut S) -> T) -> T {
        read(&mut self.0.borrow_mut().stream)
    }

    /// Like a flush, but a message that waits for the end of the turn counts as sent.
    pub(crate) fn poll_settled(&mut self, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        let inner = &mut *self.0.borrow_mut();
        match inner.state {
            State::Sent | State::Queued => Poll::Ready(Ok(())),
            State::Unsent | State::Failed(_) => inner.poll_send(task),
        }
    }

    /// The memory of the message that the socket has not taken, in bytes.
    pub(crate) fn blocked_bytes(&self) -> usize {
        let inner = self.0.borrow();
        if matches!(inner.state, State::Unsent) { inner.message.capacity() } else { 0 }
    }

    /// Uses the socket, if it is plain and the last message is sent.
    pub(crate) fn with_plain<T>(&self, action: impl FnOnce(&TcpStream) -> T) -> Option<T> {
        self.0.borrow().stream.plain().filter(|_| self.has_sent()).map(action)
    }

    /// Sends what a plain socket takes without a wait, and returns its length.
    #[inline]
    pub(crate) fn send_now(&self, bytes: &[u8]) -> usize {
        let sent = self.with_plain(|socket| rustix::net::send(socket, bytes, SendFlags::empty()));
        sent.and_then(Result::ok).inspect(|sent| S::count_sent(*sent)).unwrap_or(0)
    }

    /// The same for two parts. `sendmsg` costs the kernel less than `writev`.
    pub(crate) fn send_both_now(&self, parts: [&[u8]; 2]) -> usize {
        let sent =
            self.with_plain(|socket| SockRef::from(socket).send_vectored(&parts.map(IoSlice::new)));
        sent.and_then(Result::ok).inspect(|sent| S::count_sent(*sent)).unwrap_or(0)
    }

    /// See [`Sink::forward`]. The stream must be plain.
    pub(crate) fn forward(&self, sink: &Sink, piece: Bytes) -> io::Result<Bytes> {
        let length = piece.len();
        let forwarded = self.with_plain(|socket| sink.forward(piece, socket));
        let rest = forwarded.ok_or_else(|| io::Error::other("the socket has unsent bytes"))??;
        S::count_sent(length - rest.len());
        Ok(rest)
    }

    /// Adds bytes to the message that is sent at the end of the turn. A long message, or one that the
    /// socket has not taken, is sent first.
    pub(crate) fn poll_append(
        &mut self,
        task: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if !self.is_queued() || self.0.borrow().message.len() >= MAX_APPENDED {
            ready!(self.0.borrow_mut().poll_send(task))?;
            self.send_later(buffer());
        }
        let inner = &mut *self.0.borrow_mut();
        inner.reader.get_or_insert_with(|| task.waker().clone());
        slices.iter().for_each(|slice| inner.message.extend_from_slice(slice));
        Poll::Ready(Ok(slices.iter().map(|slice| slice.len()).sum()))
    }

    /// Whether a message waits for the end of the turn.
    pub(crate) fn is_queued(&self) -> bool {
        matches!(self.0.borrow().state, State::Queued)
    }

    /// The stream below; `None` if a message would be lost.
    pub(crate) fn into_inner(self) -> Option<S> {
        let has_sent = self.has_sent();
        Some(Rc::into_inner(self.0).filter(|_| has_sent)?.into_inner().stream)
    }

    /// Polls the stream below, once the last message is sent.
    fn poll_behind<T>(
        &self,
        task: &mut Context<'_>,
        poll: impl FnOnce(Pin<&mut S>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        let inner = &mut *self.0.borrow_mut();
        ready!(inner.poll_send(task))?;
        poll(Pin::new(&mut inner.stream), task)
    }
}

impl<S: AsyncWrite + Unpin> Inner<S> {
    /// Sends what is left of the message.
    fn poll_send(&mut self, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        match std::mem::replace(&mut self.state, State::Unsent) {
            State::Sent => {}
            State::Failed(error) => return Poll::Ready(Err(error)),
            State::Queued | State::Unsent => {
                while let rest @ [_, ..] = &self.message[self.sent..] {
                    match ready!(Pin::new(&mut self.stream).poll_write(task, rest))? {
                        0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                        written => self.sent += written,
                    }
                }
                ready!(Pin::new(&mut self.stream).poll_flush(task))?;
                give_back(std::mem::take(&mut self.message));
            }
        }
        self.state = State::Sent;
        Poll::Ready(Ok(()))
    }
}

impl<S: Transport> Queued for RefCell<Inner<S>> {
    fn send(&self) {
        let inner = &mut *self.borrow_mut();
        let reader = inner.reader.take();
        if !matches!(inner.state, State::Queued) {
            return;
        }
        // A socket nearly always has room, so the event loop is not asked first. What is left, or
        // has failed, takes the usual way.
        if let Some(socket) = inner.stream.plain().filter(|_| !inner.message.is_empty()) {
            let sent = rustix::net::send(socket, &inner.message, SendFlags::empty()).unwrap_or(0);
            inner.sent += sent;
            S::count_sent(sent);
        }
        match inner.poll_send(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(Ok(())) => return,
            Poll::Ready(Err(error)) => inner.state = State::Failed(error),
            Poll::Pending => {}
        }
        if let Some(reader) = reader {
            reader.wake();
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Batched<S> {
    #[inline(always)]
    fn poll_read(
        self: Pin<&mut Self>,
        task: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let inner = &mut *self.0.borrow_mut();
        match inner.state {
            State::Sent => {}
            State::Queued => inner.reader = Some(task.waker().clone()),
            State::Unsent | State::Failed(_) => {
                // Pending or not, what has arrived is read.
                let _ = inner.poll_send(task)?;
            }
        }
        Pin::new(&mut inner.stream).poll_read(task, buffer)
    }
}

impl<S: Transport> AsyncWrite for Batched<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        task: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_behind(task, |stream, task| stream.poll_write(task, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        task: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.poll_behind(task, |stream, task| stream.poll_write_vectored(task, slices))
    }

    fn is_write_vectored(&self) -> bool {
        self.inspect(S::is_write_vectored)
    }

    fn poll_flush(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_behind(task, AsyncWrite::poll_flush)
    }

    fn poll_shutdown(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_behind(task, AsyncWrite::poll_shutdown)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, Join, duplex};
    use tokio::net::TcpListener;
    use tokio::task::{LocalSet, spawn_local};
    use tokio::time::timeout;

    use super::*;

    impl Transport for Join<DuplexStream, DuplexStream> {}

    impl Transport for TcpStream {
        fn plain(&self) -> Option<&TcpStream> {
            Some(self)
        }
    }

    /// Runs a test with a sender. A lost wake-up ends it by the timeout.
    async fn with_sender(test: impl Future<Output = ()> + 'static) {
        let running = async {
            start_sender();
            timeout(Duration::from_secs(60), spawn_local(test)).await
        };
        LocalSet::new().run_until(running).await.expect("an end").expect("no panic");
    }

    #[tokio::test(start_paused = true)]
    async fn a_message_waits_for_the_end_of_the_turn_and_needs_no_other_poll() {
        with_sender(async {
            let ((ours, mut theirs), mut received) = (duplex(64), [0; 3]);
            let mut ours = Batched::new(ours);
            ours.send_later(b"abc".to_vec());
            assert!(theirs.read(&mut received).now_or_never().is_none());
            theirs.read_exact(&mut received).await.expect("the message");
            assert!(&received == b"abc" && ours.has_sent());
        })
        .await;
    }

    /// The answer comes when all of "abcdef" has arrived, two bytes at a time.
    async fn converse(flushes: bool) {
        let (ours, mut theirs) = duplex(2);
        let mut ours = Batched::new(ours);
        ours.send_later(b"abc".to_vec());
        ours.send_later(b"de".to_vec());
        let answering = spawn_local(async move {
            let mut received = [0; 6];
            theirs.read_exact(&mut received).await.expect("all messages");
            theirs.write_u8(7).await.expect("room");
            received
        });
        match flushes {
            true => ours.write_all(b"f").await.expect("room"),
            false => ours.send_later(b"f".to_vec()),
        }
        assert_eq!(ours.read_u8().await.expect("an answer"), 7);
        assert_eq!(&answering.await.expect("no panic"), b"abcdef");
    }

    #[tokio::test(start_paused = true)]
    async fn what_a_socket_does_not_take_at_once_follows_in_order() {
        for flushes in [false, true] {
            with_sender(converse(flushes)).await;
            // The sender has ended with its set.
            LocalSet::new().run_until(converse(flushes)).await;
        }
    }

    #[tokio::test]
    async fn a_message_that_is_longer_than_a_socket_takes_arrives_whole() {
        with_sender(async {
            let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
            let connecting = TcpStream::connect(listener.local_addr().expect("an address"));
            let mut ours = Batched::new(connecting.await.expect("a connection"));
            let (mut theirs, _) = listener.accept().await.expect("a connection");
            let message: Vec<u8> = (0..251).collect::<Vec<u8>>().repeat(64 * 1024);
            ours.send_later(message.clone());
            spawn_local(async move {
                let mut received = vec![0; message.len()];
                theirs.read_exact(&mut received).await.expect("the message");
                theirs.write_u8((received == message).into()).await.expect("room");
            });
            poll_fn(|task| ours.poll_answer(task)).await;
            assert_eq!(ours.read_u8().await.expect("an answer"), 1);
        })
        .await;
    }

    #[tokio::test(start_paused = true)]
    async fn the_reader_learns_that_its_message_could_not_be_sent() {
        with_sender(async {
            let ((reading, _silent), (writing, closed)) = (duplex(8), duplex(8));
            drop(closed);
            let mut ours = Batched::new(tokio::io::join(reading, writing));
            ours.send_later(b"abc".to_vec());
            let error = ours.read_u8().await.expect_err("a failure");
            assert_eq!(error.kind(), io::ErrorKind::BrokenPipe);
            assert!(ours.into_inner().is_none());
        })
        .await;
    }
}
