//! Moves a long body between two plain sockets inside the kernel, with `splice`.
//!
//! The body remains a stream of pieces, so that lengths, timeouts and failures are handled in one
//! way. Its source registers a [`Link`] under the stream's address, and a sink finds that link only
//! if it has that very stream. Any wrapper has another address, so the bytes of a body that is
//! compressed, cached or inspected take the usual path. A sink that has found the link gets
//! *placeholders*: pieces of the right length whose bytes wait in a pipe.

use std::cell::{Cell, RefCell};
use std::io;
use std::os::fd::OwnedFd;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use foldhash::HashMap;
use rustix::io::Errno;
use rustix::pipe::{PipeFlags, SpliceFlags, fcntl_setpipe_size, pipe_with, splice};
use tokio::net::TcpStream;

use crate::ByteStream;

/// Maximum length of a placeholder, and the size of a pipe, in bytes.
const MAX_PIECE: usize = 256 * 1024;

/// What placeholders consist of. Nothing reads it.
static PLACEHOLDER: [u8; MAX_PIECE] = [0; MAX_PIECE];

thread_local! {
    /// The links of this thread's bodies, by the addresses of their streams.
    static LINKS: RefCell<HashMap<usize, Weak<Link>>> = RefCell::default();
    /// An empty pipe. A sink empties the pipe before it waits, so a thread needs only one.
    static SPARE: Cell<Option<Pipe>> = const { Cell::new(None) };
}

struct Pipe {
    output: OwnedFd,
    input: OwnedFd,
}

impl Pipe {
    fn new() -> io::Result<Self> {
        let (output, input) = pipe_with(PipeFlags::CLOEXEC | PipeFlags::NONBLOCK)?;
        // The default size also works, with more system calls.
        let _ = fcntl_setpipe_size(&input, MAX_PIECE);
        Ok(Self { output, input })
    }
}

/// Connects the source of a body with its sink. The source's stream owns it.
#[derive(Default)]
pub(crate) struct Link {
    /// The key in [`LINKS`].
    address: Cell<usize>,
    /// Whether a sink accepts placeholders.
    is_open: Cell<bool>,
    /// The bytes of the latest placeholder, until the sink has forwarded them.
    filled: Cell<Option<Pipe>>,
}

fn address(stream: &ByteStream) -> usize {
    std::ptr::from_ref(&**stream).addr()
}

/// Wraps a stream in another one that passes each piece on at once, and looks only at its length.
/// Unlike other wrappers, this one lets the body bypass user space. The pieces that `wrap`'s stream
/// sees may therefore be zeros.
pub fn observe_lengths(
    stream: ByteStream,
    wrap: impl FnOnce(ByteStream) -> ByteStream,
) -> ByteStream {
    let link = Link::of(&stream);
    let wrapped = wrap(stream);
    if let Some(link) = link {
        link.register(&wrapped);
    }
    wrapped
}

impl Link {
    /// Registers the link under the address of this stream, which must own the link.
    pub(crate) fn register(self: &Rc<Self>, stream: &ByteStream) {
        LINKS.with_borrow_mut(|links| {
            links.remove(&self.address.replace(address(stream)));
            links.insert(address(stream), Rc::downgrade(self));
        });
    }

    fn of(stream: &ByteStream) -> Option<Rc<Self>> {
        LINKS.with_borrow(|links| links.get(&address(stream))?.upgrade())
    }

    /// Moves up to `limit` bytes from the source's socket into a pipe, and returns their placeholder.
    /// `None` tells the source to read as usual, which also waits for more bytes.
    pub(crate) fn poll_fill(
        &self,
        socket: &TcpStream,
        limit: u64,
        task: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Bytes>>> {
        if !self.is_open.get() {
            return Poll::Ready(None);
        }
        ready!(socket.poll_read_ready(task))?;
        let Some(pipe) = SPARE.take().or_else(|| Pipe::new().ok()) else {
            return Poll::Ready(None);
        };
        let limit = limit.min(MAX_PIECE as u64) as usize;
        let filled = splice(socket, None, &pipe.input, None, limit, SpliceFlags::NONBLOCK);
        if let Ok(length @ 1..) = filled {
            self.filled.set(Some(pipe));
            return Poll::Ready(Some(Ok(Bytes::from_static(&PLACEHOLDER[..length]))));
        }
        SPARE.set(Some(pipe));
        // A socket reports these errors only once. All else is left to the read: a sandbox may deny
        // `splice`, and its `EAGAIN` also means that urgent data is next, which a read skips.
        let failure =
            filled.err().filter(|error| matches!(*error, Errno::CONNRESET | Errno::TIMEDOUT));
        Poll::Ready(failure.map(|error| Err(error.into())))
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        // A thread that ends may have dropped its links already.
        let _ = LINKS.try_with(|links| links.borrow_mut().remove(&self.address.get()));
    }
}

/// The end of a link at a plain socket.
pub(crate) struct Sink(Rc<Link>);

impl Sink {
    /// The sink for a stream that comes unchanged from a plain socket. From now on the stream may
    /// return placeholders, so each piece must pass [`forward`](Self::forward) before the next poll.
    pub(crate) fn of(stream: &ByteStream) -> Option<Self> {
        let link = Link::of(stream)?;
        // The sink may outlive the stream, whose address can then be reused.
        LINKS.with_borrow_mut(|links| links.remove(&link.address.take()));
        link.is_open.set(true);
        Some(Self(link))
    }

    /// Sends what the socket takes at once of a placeholder's bytes. All earlier bytes must have been
    /// sent. Returns the real bytes that are left to send, which is all of any other piece.
    pub(crate) fn forward(&self, piece: Bytes, socket: &TcpStream) -> io::Result<Bytes> {
        let Some(pipe) = self.0.filled.take() else { return Ok(piece) };
        // The write of the rest reports an error, or waits for room.
        let sent = splice(&pipe.output, None, socket, None, piece.len(), SpliceFlags::NONBLOCK);
        let mut rest = vec![0; piece.len() - sent.unwrap_or(0)];
        if !rest.is_empty() && rustix::io::read(&pipe.output, &mut rest)? != rest.len() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        SPARE.set(Some(pipe));
        Ok(rest.into())
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures_util::{StreamExt, stream};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    async fn pair() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let near = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        (near, listener.accept().await.unwrap().0)
    }

    /// A stream of the socket's bytes, with placeholders if a sink has its link.
    fn source(mut socket: TcpStream) -> ByteStream {
        let link = Rc::new(Link::default());
        let owned = Rc::clone(&link);
        let pieces: ByteStream = Box::pin(stream::poll_fn(move |task| {
            if let Some(placeholder) = ready!(owned.poll_fill(&socket, u64::MAX, task)) {
                return Poll::Ready(Some(Ok(placeholder.unwrap())));
            }
            let mut piece = Vec::with_capacity(100);
            let length = ready!(pin!(socket.read_buf(&mut piece)).poll(task)).unwrap();
            Poll::Ready((length > 0).then(|| Ok(piece.into())))
        }));
        link.register(&pieces);
        pieces
    }

    #[tokio::test]
    async fn only_a_wrapper_that_observes_lengths_keeps_the_link() {
        let wrap = |inner: ByteStream| -> ByteStream { Box::pin(inner.fuse()) };
        let (mut sender, socket) = pair().await;
        sender.write_all(b"bytes").await.unwrap();
        let mut wrapped = observe_lengths(wrap(source(socket)), wrap);
        assert!(Sink::of(&wrapped).is_none());
        assert_eq!(wrapped.next().await.unwrap().unwrap(), "bytes");
        assert!(Sink::of(&observe_lengths(source(pair().await.0), wrap)).is_some());
        drop(wrapped);
        assert!(LINKS.with_borrow(HashMap::is_empty));
    }

    #[tokio::test]
    async fn bytes_that_the_socket_does_not_take_are_returned_in_order() {
        let sent: Vec<u8> = (0..500_000_u32).flat_map(u32::to_le_bytes).collect();
        let ((mut sender, input), (mut output, mut receiver)) = (pair().await, pair().await);
        rustix::net::sockopt::set_socket_send_buffer_size(&output, 32 * 1024).unwrap();
        let (mut received, mut copied) = (Vec::new(), 0);
        let sending = async {
            sender.write_all(&sent).await.unwrap();
            sender.shutdown().await.unwrap();
        };
        let forwarding = async {
            let mut pieces = source(input);
            let sink = Sink::of(&pieces).unwrap();
            while let Some(piece) = pieces.next().await {
                let rest = sink.forward(piece.unwrap(), &output).unwrap();
                copied += rest.len();
                output.write_all(&rest).await.unwrap();
            }
            output.shutdown().await.unwrap();
        };
        tokio::join!(sending, forwarding, receiver.read_to_end(&mut received)).2.unwrap();
        assert!(received == sent);
        assert!(0 < copied && copied < sent.len(), "{copied}");
    }
}
