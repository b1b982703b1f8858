//! A connection to an endpoint, plain or TLS, with the bytes that were read from it and not yet
//! used.

use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::{EndpointTls, Error, Origin, take, wire};
use crate::event_loop::{Batched, SharedBuffer, Transport};

/// Timeout for connecting to an endpoint.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Initial size of the read buffer, in bytes: enough for a typical response with its body.
const BUFFER: usize = 8 * 1024;
/// Maximum room for one read of a long body, in bytes.
const MAX_READ: usize = 128 * 1024;
/// Maximum length of a response's head, in bytes.
pub(super) const MAX_HEAD: usize = 64 * 1024;

thread_local! {
    static SPARE: Cell<Option<BytesMut>> = const { Cell::new(None) };
}
const SHARED: SharedBuffer = SharedBuffer(&SPARE);

pub(super) struct Connection {
    pub(super) stream: Batched<Stream>,
    pub(super) buffer: BytesMut,
    /// Whether the buffer is larger than an idle connection should keep it.
    has_grown: bool,
    /// Whether the whole request was sent. Otherwise the connection can't be reused.
    pub(super) in_step: bool,
}

/// The bytes' way.
pub(super) enum Stream {
    Plain(TcpStream),
    Tls(Box<TlsStream<TcpStream>>),
    /// Bytes in memory, for tests.
    #[cfg(test)]
    Memory(super::fuzz::Pieces),
}

impl Connection {
    /// A connection on which nothing was said yet. It is boxed, because it is handed on often.
    pub(super) fn new(stream: Stream) -> Box<Self> {
        let stream = Batched::new(stream);
        Box::new(Self { stream, buffer: BytesMut::new(), has_grown: false, in_step: true })
    }

    /// Opens a connection, with these TLS settings or the default ones.
    pub(super) async fn open(
        origin: &Origin,
        manner: Option<&EndpointTls>,
        usual: &Arc<ClientConfig>,
    ) -> Result<Box<Self>, Error> {
        let tls = manner.map_or(usual, |manner| &manner.config);
        let server_name =
            manner.and_then(|manner| manner.server_name.as_ref()).unwrap_or(&origin.host);
        let connecting = async {
            let mut addresses = tokio::net::lookup_host((origin.host.as_str(), origin.port))
                .await
                .map_err(|_| Error::UnknownHost(origin.host.clone()))?
                .peekable();
            if addresses.peek().is_none() {
                return Err(Error::UnknownHost(origin.host.clone()));
            }
            let mut failure = io::Error::from(io::ErrorKind::NotConnected);
            for address in addresses {
                match TcpStream::connect(address).await {
                    Ok(stream) => {
                        return Self::over(stream, origin.secure.then_some((tls, server_name)))
                            .await;
                    }
                    Err(error) => failure = error,
                }
            }
            Err(Error::Network(failure))
        };
        match tokio::time::timeout(CONNECT_TIMEOUT, connecting).await {
            Ok(result) => result,
            Err(_) => Err(Error::Network(io::ErrorKind::TimedOut.into())),
        }
    }

    async fn over(
        stream: TcpStream,
        tls: Option<(&Arc<ClientConfig>, &String)>,
    ) -> Result<Box<Self>, Error> {
        stream.set_nodelay(true).map_err(Error::Network)?;
        let stream = if let Some((tls, name)) = tls {
            let name =
                ServerName::try_from(name.clone()).map_err(|_| Error::UnknownHost(name.clone()))?;
            let connected = TlsConnector::from(Arc::clone(tls)).connect(name, stream).await;
            Stream::Tls(Box::new(connected.map_err(|error| match error.kind() {
                io::ErrorKind::InvalidData => Error::Certificate(error),
                _ => Error::Network(error),
            })?))
        } else {
            Stream::Plain(stream)
        };
        Ok(Self::new(stream))
    }

    /// Whether the endpoint has neither closed an idle connection nor sent anything on it.
    #[inline]
    pub(super) fn is_quiet(&self) -> bool {
        self.buffer.is_empty() && self.stream.inspect(Stream::is_quiet)
    }

    /// Whether no byte of a response has arrived.
    #[inline]
    pub(super) fn is_silent(&self) -> bool {
        self.buffer.is_empty()
    }

    /// Whether the whole of the last request was sent.
    #[inline]
    pub(super) fn is_in_step(&self) -> bool {
        self.in_step && self.stream.has_sent()
    }

    pub(super) async fn read_head(&mut self) -> Result<wire::Head, Error> {
        read_head(&mut self.stream, &mut self.buffer).await
    }

    /// Reads this number of bytes, which must be small.
    pub(super) async fn read_exactly(&mut self, length: usize) -> Result<Bytes, Error> {
        while self.buffer.len() < length {
            self.expect((length - self.buffer.len()) as u64);
            self.read_more().await?;
        }
        Ok(take(&mut self.buffer, length))
    }

    /// Makes room for this number of bytes, so that a long body takes few reads.
    #[inline]
    pub(super) fn expect(&mut self, bytes: u64) {
        self.has_grown |= bytes > BUFFER as u64;
        self.buffer.reserve(bytes.min(MAX_READ as u64) as usize);
    }

    /// Gives up an empty buffer: to other connections, unless a long body has made it larger.
    #[inline]
    pub(super) fn shrink(&mut self) {
        if self.buffer.is_empty() && std::mem::take(&mut self.has_grown) {
            self.buffer = BytesMut::new();
        }
        SHARED.take_back(&mut self.buffer);
    }

    /// Reads what is available. The end of the stream is an error.
    pub(super) async fn read_more(&mut self) -> Result<(), Error> {
        match self.read_some().await? {
            0 => Err(Error::Network(io::ErrorKind::UnexpectedEof.into())),
            _ => Ok(()),
        }
    }

    /// Reads what is available; 0 at the end of the stream.
    pub(super) async fn read_some(&mut self) -> Result<usize, Error> {
        self.buffer.reserve(BUFFER);
        self.stream.read_buf(&mut self.buffer).await.map_err(Error::Network)
    }
}

/// Reads the head of a response. Informational ones such as `100 Continue` are skipped.
pub(super) async fn read_head(
    stream: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
) -> Result<wire::Head, Error> {
    let too_long = || Error::Malformed("its head is too long");
    loop {
        let mut before = buffer.len();
        while let Some(head) = wire::read_head(buffer)? {
            // The limit also applies to a head that arrived in one read.
            if before - buffer.len() > MAX_HEAD {
                return Err(too_long());
            }
            before = buffer.len();
            if !head.status.is_informational() {
                return Ok(head);
            }
        }
        if buffer.len() > MAX_HEAD {
            return Err(too_long());
        }
        let reading = poll_fn(|task| {
            let polled = SHARED.poll_read(stream, (buffer, BUFFER), task);
            if polled.is_pending() {
                SHARED.take_back(buffer);
            }
            polled
        });
        if reading.await.map_err(Error::Network)? == 0 {
            return Err(Error::Network(io::ErrorKind::UnexpectedEof.into()));
        }
    }
}

impl Stream {
    #[inline]
    fn is_quiet(&self) -> bool {
        let plain = match self {
            Self::Plain(stream) => stream,
            Self::Tls(stream) => stream.get_ref().0,
            #[cfg(test)]
            Self::Memory(pieces) => return pieces.is_quiet(),
        };
        matches!(plain.try_read(&mut [0]), Err(error) if error.kind() == io::ErrorKind::WouldBlock)
    }
}

impl Transport for Stream {
    #[inline]
    fn plain(&self) -> Option<&TcpStream> {
        if let Self::Plain(socket) = self { Some(socket) } else { None }
    }
}

impl AsyncRead for Stream {
    #[inline]
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_read(context, buffer),
            Self::Tls(stream) => Pin::new(stream).poll_read(context, buffer),
            #[cfg(test)]
            Self::Memory(pieces) => Pin::new(pieces).poll_read(context, buffer),
        }
    }
}

impl AsyncWrite for Stream {
    #[inline]
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write(context, bytes),
            Self::Tls(stream) => Pin::new(stream).poll_write(context, bytes),
            #[cfg(test)]
            Self::Memory(pieces) => Pin::new(pieces).poll_write(context, bytes),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write_vectored(context, slices),
            Self::Tls(stream) => Pin::new(stream).poll_write_vectored(context, slices),
            #[cfg(test)]
            Self::Memory(pieces) => Pin::new(pieces).poll_write_vectored(context, slices),
        }
    }

    fn is_write_vectored(&self) -> bool {
        matches!(self, Self::Plain(_))
    }

    #[inline]
    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_flush(context),
            Self::Tls(stream) => Pin::new(stream).poll_flush(context),
            #[cfg(test)]
            Self::Memory(pieces) => Pin::new(pieces).poll_flush(context),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_shutdown(context),
            Self::Tls(stream) => Pin::new(stream).poll_shutdown(context),
            #[cfg(test)]
            Self::Memory(pieces) => Pin::new(pieces).poll_shutdown(context),
        }
    }
}
