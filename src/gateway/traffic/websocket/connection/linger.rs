//! The lingering close of a socket, which makes sure that the last frames arrive.

use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// Timeout for a client to close its side, and to read what TLS still has to send to it.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of bytes that are read from a client and discarded.
const MAX_DISCARDED: usize = 1 << 20;
/// Size of a read in bytes.
const READ_SIZE: usize = 4096;

/// Sends a few last bytes, and closes the socket.
pub(super) async fn close_with(mut socket: impl AsyncRead + AsyncWrite + Unpin, last: &[u8]) {
    // A client that does not read them loses them.
    let _ = tokio::time::timeout(LINGER_TIMEOUT, socket.write_all(last)).await;
    close(socket).await;
}

/// Closes a socket. If a socket is closed while it holds unread bytes, the kernel resets the
/// connection, and the client may never see our close frame. So what the client still sends is read
/// first, within limits.
pub(super) async fn close(mut socket: impl AsyncRead + AsyncWrite + Unpin) {
    let closing = async {
        if socket.shutdown().await.is_err() {
            return;
        }
        let mut buffer = vec![0; READ_SIZE];
        let mut left = MAX_DISCARDED;
        while left > 0 {
            match socket.read(&mut buffer).await {
                Ok(length) if length > 0 => left = left.saturating_sub(length),
                _ => return,
            }
        }
    };
    // A client that goes on sending is cut off.
    let _elapsed = tokio::time::timeout(LINGER_TIMEOUT, closing).await;
}
