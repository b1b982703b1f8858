//! Reads the header of HAProxy's PROXY protocol, versions 1 and 2. Exactly the header is consumed,
//! so TLS or HTTP can start on the same socket.

use std::io::{self, ErrorKind};
use std::net::IpAddr;
use std::time::Duration;

use ppp::{v1, v2};
use rustix::net::{RecvFlags, recv};
use tokio::io::{AsyncReadExt, Interest};
use tokio::net::TcpStream;

use super::caller::{Caller, Via};

/// Timeout for the whole header.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The start of a header of version 1.
const V1_PREFIX: &[u8] = b"PROXY ";
/// Maximum length of a header of version 1. In version 2, a 16-bit length is the limit.
const MAX_V1: usize = 107;
/// Length of the fixed part of version 2, which ends with the length of the rest.
const V2_FIXED: usize = 16;
/// The flag in `PP2_TYPE_SSL` for a caller that has connected with TLS.
const CLIENT_SSL: u8 = 1;

/// Whether the connections of trusted proxies start with a PROXY header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProxyProtocol {
    /// They never do.
    Off,
    /// They may.
    Optional,
    /// They must.
    Required,
}

/// The kind of a connection's first bytes.
#[derive(Debug, PartialEq)]
enum Start {
    /// A header of this length.
    Header(usize),
    /// Too few to decide.
    Partial,
    /// Not a header.
    Other,
}

/// The source that the connection's header names, or `peer` if there is no header.
pub(super) async fn read(
    socket: &mut TcpStream,
    protocol: ProxyProtocol,
    peer: Caller,
) -> io::Result<Caller> {
    if protocol == ProxyProtocol::Off {
        return Ok(peer);
    }
    let reading = async {
        let Start::Header(length) = peek(socket).await? else {
            return match protocol {
                ProxyProtocol::Required => Err(invalid("the PROXY header is missing")),
                ProxyProtocol::Optional | ProxyProtocol::Off => Ok(peer),
            };
        };
        let mut header = vec![0; length];
        socket.read_exact(&mut header).await?;
        parse(&header, peer).ok_or_else(|| invalid("the PROXY header is invalid"))
    };
    tokio::time::timeout(TIMEOUT, reading).await?
}

fn invalid(reason: &'static str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason)
}

/// Waits until the first bytes can be classified, and leaves them in the socket.
async fn peek(socket: &TcpStream) -> io::Result<Start> {
    loop {
        let is_closed = socket.ready(Interest::READABLE).await?.is_read_closed();
        // `WouldBlock` clears the readiness, so the next wait ends only when more has arrived.
        let peeked = socket.try_io(Interest::READABLE, || {
            let mut bytes = [0; MAX_V1];
            let (length, _) = recv(socket, &mut bytes, RecvFlags::PEEK)?;
            match classify(&bytes[..length]) {
                Start::Partial if is_closed || length == 0 => Err(ErrorKind::UnexpectedEof.into()),
                Start::Partial => Err(ErrorKind::WouldBlock.into()),
                start => Ok(start),
            }
        });
        if !peeked.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
            return peeked;
        }
    }
}

fn classify(bytes: &[u8]) -> Start {
    let matches = |prefix: &[u8]| bytes.iter().zip(prefix).all(|(one, other)| one == other);
    if matches(v2::PROTOCOL_PREFIX) {
        let Some(&[.., high, low]) = bytes.first_chunk::<V2_FIXED>() else { return Start::Partial };
        return Start::Header(V2_FIXED + usize::from(u16::from_be_bytes([high, low])));
    }
    if !matches(V1_PREFIX) {
        return Start::Other;
    }
    match memchr::memchr(b'\n', bytes) {
        Some(end) => Start::Header(end + 1),
        // The parser rejects it.
        None if bytes.len() >= MAX_V1 => Start::Header(MAX_V1),
        None => Start::Partial,
    }
}

/// `None` if the header is invalid.
fn parse(header: &[u8], peer: Caller) -> Option<Caller> {
    let unnamed = Caller { via: Via::Unnamed, ..peer };
    let named = |address: IpAddr, port| Caller {
        address: address.to_canonical(),
        via: Via::Proxy { entries: 0 },
        is_secure: None,
        port: Some(port),
    };
    if header.starts_with(V1_PREFIX) {
        // The rest of such a line must be ignored, and `ppp` rejects it if it has many words.
        if header.starts_with(b"PROXY UNKNOWN") {
            return header.ends_with(b"\r\n").then_some(unnamed);
        }
        return Some(match v1::Header::try_from(header).ok()?.addresses {
            v1::Addresses::Tcp4(it) => named(it.source_address.into(), it.destination_port),
            v1::Addresses::Tcp6(it) => named(it.source_address.into(), it.destination_port),
            v1::Addresses::Unknown => unnamed,
        });
    }
    let header = v2::Header::try_from(header).ok()?;
    let source = match (header.command, header.addresses) {
        (v2::Command::Proxy, v2::Addresses::IPv4(it)) => {
            named(it.source_address.into(), it.destination_port)
        }
        (v2::Command::Proxy, v2::Addresses::IPv6(it)) => {
            named(it.source_address.into(), it.destination_port)
        }
        _ => return Some(unnamed),
    };
    let tls = header.tlvs().map_while(Result::ok).find(|it| it.kind == u8::from(v2::Type::SSL));
    let has_tls =
        tls.is_some_and(|it| it.value.first().is_some_and(|flags| flags & CLIENT_SSL != 0));
    Some(Caller { is_secure: has_tls.then_some(true), ..source })
}
