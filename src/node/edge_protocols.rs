//! The protocols on a quickstart's one port: HTTP, HTTPS, and HTTPS after `CONNECT`.
//!
//! Applications put `https://` before the host of any request. Others hand out AWS's own host names,
//! which clients can reach only through a proxy. The node serves such a tunnel itself, and never
//! connects to another server for it.

use std::io;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use turnpike_model::local_hosts;

/// The type of a handshake record (RFC 8446, 5.1).
const HANDSHAKE: u8 = 22;
const CONNECT: [u8; 8] = *b"CONNECT ";
/// Maximum length of a `CONNECT` request, in bytes.
const MAX_HEAD: usize = 4096;
/// Clients show only the status line of a proxy.
const REJECTION: &[u8] =
    b"HTTP/1.1 403 Turnpike serves only AWS's hosts; add this host to NO_PROXY\r\n\
    content-length: 0\r\n\r\n";

/// Waits for a connection's first bytes, and returns whether a TLS handshake comes next.
pub(super) async fn leads_to_tls(socket: &mut TcpStream) -> io::Result<bool> {
    let mut start = [0; CONNECT.len()];
    socket.peek(&mut start).await?;
    if start != CONNECT {
        return Ok(start[0] == HANDSHAKE);
    }
    let mut head = Vec::new();
    // A buffer could take the start of the handshake.
    while !head.ends_with(b"\r\n\r\n") && head.len() < MAX_HEAD {
        head.push(socket.read_u8().await?.to_ascii_lowercase());
    }
    let head = String::from_utf8_lossy(&head);
    let is_own = |(host, port): (&str, &str)| {
        local_hosts::contains(host) || (host.ends_with(".amazonaws.com") && port == "443")
    };
    if head.len() >= MAX_HEAD
        || !head.split(' ').nth(1).and_then(|it| it.split_once(':')).is_some_and(is_own)
    {
        socket.write_all(REJECTION).await?;
        return Err(io::ErrorKind::ConnectionAborted.into());
    }
    socket.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    Ok(true)
}
