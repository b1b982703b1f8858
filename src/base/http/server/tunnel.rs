//! Connects an upgraded connection to an application: the body of its response goes to the client
//! unframed, and the client's bytes go into a channel.

use std::future::pending;
use std::io;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::{FutureExt, StreamExt, stream};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::charges::{self, no_memory};
use super::service::Opening;
use crate::memory::{self, Holder, Pace};
use crate::{Body, Reply};

/// Maximum time to write one piece; a slower client is dropped.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// Length of one write, in bytes.
const WRITE: usize = 64 << 10;
/// Room for one read, in bytes.
const READ: usize = 1024;

/// The extension of a response that switches protocols. It receives the client's bytes.
pub struct Inbound(pub mpsc::Sender<Bytes>);

/// Sends the response, and then relays bytes until its body ends or the client disconnects.
pub(super) fn opening(reply: Reply, inbound: Inbound, holder: Holder) -> Opening {
    Box::new(move |stream, unread| {
        let cost = charges::connection(&stream) + charges::IN_TRANSIT;
        let Some(charge) = memory::take(holder, cost) else { return };
        let running = run(stream, unread, (reply, holder), inbound);
        tokio::task::spawn_local(running.map(|()| drop(charge)));
    })
}

async fn run(
    stream: impl AsyncRead + AsyncWrite,
    unread: Vec<u8>,
    (reply, holder): (Reply, Holder),
    inbound: Inbound,
) {
    let (reader, writer) = tokio::io::split(stream);
    tokio::select! {
        _ = send(writer, reply, holder) => {}
        () = receive(reader, unread, inbound) => {}
    }
}

async fn send(mut writer: impl AsyncWrite + Unpin, reply: Reply, holder: Holder) -> io::Result<()> {
    let Body::Stream { bytes, .. } = reply.body else { return Ok(()) };
    let start = b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\n";
    let head = [&start[..], reply.headers.lines(), b"\r\n"].concat();
    let mut pieces = stream::iter([Ok(head.into())]).chain(bytes);
    while let Some(Ok(piece)) = pieces.next().await {
        let (piece, mut pace) = (charges::piece(piece, holder)?, Pace::default());
        let writing = async {
            for part in piece.chunks(WRITE) {
                let written = pace.wait(holder, piece.len(), writer.write_all(part)).await;
                written.ok_or_else(no_memory)??;
                pace.advance(part.len());
            }
            writer.flush().await
        };
        timeout(WRITE_TIMEOUT, writing).await??;
    }
    timeout(WRITE_TIMEOUT, writer.shutdown()).await?
}

/// Returns when the client has disconnected.
async fn receive(mut reader: impl AsyncRead + Unpin, unread: Vec<u8>, Inbound(inbound): Inbound) {
    let mut piece = Bytes::from(unread);
    while inbound.send(piece).await.is_ok() {
        let mut buffer = BytesMut::with_capacity(READ);
        let Ok(1..) = reader.read_buf(&mut buffer).await else { return };
        piece = buffer.freeze();
    }
    // The application has stopped reading, and may still have its last bytes to send.
    pending().await
}

#[cfg(test)]
mod tests {
    use http::StatusCode;

    use super::*;
    use crate::Headers;

    #[tokio::test(start_paused = true)]
    async fn a_client_that_does_not_read_is_dropped() {
        let bytes = Box::pin(stream::repeat_with(|| Ok(Bytes::from_static(b"more"))));
        let (status, headers) = (StatusCode::SWITCHING_PROTOCOLS, Headers::default());
        let reply = Reply { status, headers, body: Body::Stream { length: None, bytes } };
        let ((stream, _client), (inbound, mut received)) =
            (tokio::io::duplex(256), mpsc::channel(1));
        run(stream, b"early".to_vec(), (reply, Holder::TRUSTED), Inbound(inbound)).await;
        assert_eq!(received.recv().await.as_deref(), Some(&b"early"[..]));
        assert_eq!(received.recv().await, None);
    }
}
