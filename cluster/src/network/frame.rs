//! Frames on a connection between nodes: a greeting from each side, then requests and replies, each
//! with its length in front.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::{Sink, SinkExt, Stream, StreamExt};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_util::codec::{Framed, LengthDelimitedCodec};

use crate::{NodeId, codec};

/// Maximum size of a frame, in bytes.
pub(super) const MAX_FRAME: usize = 64 * 1024 * 1024;
/// Maximum size of a frame before the other side has proved who it is, in bytes.
pub(super) const MAX_FIRST: usize = 1024;
/// Maximum size of the frames that wait to be written to one connection, in bytes. A larger frame
/// waits alone.
const MAX_QUEUED_BYTES: u32 = 1024 * 1024;
/// Version of greetings and frames. Nodes refuse each other's connections when theirs differ, so
/// neither changes while releases with this version are to be replaced one node at a time: messages
/// change by their names instead, and by release levels ([`crate::level`]).
const PROTOCOL: u16 = 2;
/// What a greeting begins with.
const MAGIC: [u8; 4] = *b"TPCL";

/// The first frame of each side: who it claims to be. Its certificate must have the name
/// [`Greeting::name`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Greeting {
    /// A node.
    Node(Hello),
    /// The holder of a join token.
    Ticket(Ticket),
}

/// Identity that a node claims.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// The cluster; `None` from a node that is about to join.
    pub(crate) cluster: Option<u128>,
    /// The node; 0 from one that has no number yet.
    pub(crate) node: NodeId,
}

/// Public part of a join token.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Ticket {
    pub(crate) id: u128,
    /// End of its validity, in seconds since 1970.
    pub(crate) expires: u64,
}

impl Greeting {
    /// The name that the sender's certificate must have.
    pub(super) fn name(&self) -> String {
        match self {
            Self::Node(Hello { cluster: Some(cluster), node }) => {
                format!("node-{node}.{cluster:032x}.turnpike")
            }
            Self::Node(Hello { cluster: None, node }) => format!("node-{node}.joining.turnpike"),
            Self::Ticket(Ticket { id, expires }) => format!("token-{id:032x}.{expires}.turnpike"),
        }
    }
}

/// A frame after the greeting. A reply has the number of its request.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Frame {
    Request { number: u64, name: String, payload: ByteBuf },
    Reply { number: u64, payload: Result<ByteBuf, String> },
}

/// Splits a stream into frames, of at most [`MAX_FIRST`] bytes for now.
pub(super) fn frames<S: AsyncRead + AsyncWrite>(stream: S) -> Framed<S, LengthDelimitedCodec> {
    Framed::new(stream, LengthDelimitedCodec::builder().max_frame_length(MAX_FIRST).new_codec())
}

/// Raises the limit to [`MAX_FRAME`], once the other side has proved that it is a node.
pub(super) fn enlarge<S>(frames: &mut Framed<S, LengthDelimitedCodec>) {
    frames.codec_mut().set_max_frame_length(MAX_FRAME);
}

pub(super) async fn greet(
    out: &mut (impl Sink<Bytes, Error = io::Error> + Unpin),
    greeting: &Greeting,
) -> io::Result<()> {
    out.send(Bytes::from(codec::encode(&(MAGIC, PROTOCOL, greeting))?)).await
}

pub(super) async fn hear_greeting(
    input: &mut (impl Stream<Item = io::Result<bytes::BytesMut>> + Unpin),
) -> io::Result<Greeting> {
    let invalid = |what: String| io::Error::new(io::ErrorKind::InvalidData, what);
    let frame = input.next().await.ok_or(io::ErrorKind::UnexpectedEof)??;
    // Magic and version first, on their own: what follows may have another shape in another
    // version.
    let head =
        frame.get(..6).ok_or_else(|| invalid("the peer's greeting is too short".to_owned()))?;
    let (magic, version): ([u8; 4], u16) = codec::decode(head)?;
    if magic != MAGIC {
        return Err(invalid("the peer is not a Turnpike node".to_owned()));
    }
    if version != PROTOCOL {
        return Err(invalid(format!(
            "the other node uses protocol version {version}, but this node uses version {PROTOCOL}"
        )));
    }
    Ok(codec::decode(&frame[6..])?)
}

/// The frames that wait to be written to one connection.
#[derive(Clone)]
pub(super) struct Outbox {
    frames: mpsc::UnboundedSender<Queued>,
    budget: Arc<Semaphore>,
}

type Queued = (Bytes, OwnedSemaphorePermit);

impl Outbox {
    /// Returns an outbox, and the task that writes its frames until the connection ends.
    pub(super) fn new(
        writing: impl Sink<Bytes, Error = io::Error> + Unpin,
    ) -> (Self, impl Future<Output = ()>) {
        let (frames, queue) = mpsc::unbounded_channel();
        let budget = Arc::new(Semaphore::new(MAX_QUEUED_BYTES as usize));
        (Self { frames, budget }, write_all(queue, writing))
    }

    /// Queues a frame once there is room for it; `false` if the connection has ended.
    pub(super) async fn send(&self, frame: Bytes) -> bool {
        let size = frame.len().min(MAX_QUEUED_BYTES as usize) as u32;
        let permit = Arc::clone(&self.budget).acquire_many_owned(size).await;
        permit.is_ok_and(|permit| self.frames.send((frame, permit)).is_ok())
    }
}

/// Frames that are waiting together are flushed together.
async fn write_all(
    mut queue: mpsc::UnboundedReceiver<Queued>,
    mut writing: impl Sink<Bytes, Error = io::Error> + Unpin,
) {
    while let Some((first, _permit)) = queue.recv().await {
        let mut sent = writing.feed(first).await;
        // One entry of the log has many outcomes, each with a task that is about to queue a frame.
        tokio::task::yield_now().await;
        while let (Ok(()), Ok((next, _permit))) = (&sent, queue.try_recv()) {
            sent = writing.feed(next).await;
        }
        if sent.is_err() || writing.flush().await.is_err() {
            return;
        }
    }
}

pub(super) fn encode(frame: &Frame) -> io::Result<Bytes> {
    let bytes = codec::encode(frame)?;
    if bytes.len() > MAX_FRAME {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "a message exceeds the frame size limit",
        ));
    }
    Ok(Bytes::from(bytes))
}

pub(super) fn decode(bytes: &[u8]) -> io::Result<Frame> {
    Ok(codec::decode(bytes)?)
}
