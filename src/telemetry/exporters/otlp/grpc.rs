//! Unary calls of gRPC: one message each way, over HTTP/2.

use std::cell::Cell;
use std::sync::Arc;

use bytes::Bytes;
use h2::client::SendRequest;
use http_for_h2::{HeaderMap, Request};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_rustls::TlsConnector;

use super::collector::{Collector, MAX_ANSWER};
use super::{gzip, responses};
use crate::delivery::Failure;
use turnpike_aws::client::retry_after;
use turnpike_http::client::{Origin, Tunnel};

/// Length of what stands before a message: whether it is compressed, and its length.
const PREFIX: usize = 5;

/// A connection, which ends when its task is dropped.
type Connection = (SendRequest<Bytes>, JoinSet<Result<(), h2::Error>>);

/// A client that keeps its connection for as long as the collector responds.
pub(super) struct Channel {
    tls: TlsConnector,
    idle: Cell<Option<Connection>>,
}

impl Channel {
    /// Trusts the certificates of `tls`.
    pub(super) fn new(tls: &ClientConfig) -> Self {
        let mut tls = tls.clone();
        tls.alpn_protocols = vec![b"h2".to_vec()];
        Self { tls: Arc::new(tls).into(), idle: Cell::new(None) }
    }

    /// Calls the method at a path, and returns its response. `message` is already compressed if
    /// the collector uses gzip.
    pub(super) async fn call(
        &self,
        collector: &Collector,
        path: &str,
        message: &[u8],
    ) -> Result<Vec<u8>, Failure> {
        let (sender, task) = match self.idle.take() {
            Some(connection) => connection,
            None => self.connect(&collector.origin).await?,
        };
        let scheme = if collector.origin.secure { "https" } else { "http" };
        let mut request = Request::post(format!("{scheme}://{}{path}", collector.origin.authority))
            .header("content-type", "application/grpc")
            .header("te", "trailers");
        if collector.uses_gzip {
            request = request.header("grpc-encoding", "gzip");
        }
        for (name, value) in collector.request_headers() {
            request = request.header(name.as_str(), value.as_bytes());
        }
        let mut sender = sender.ready().await?;
        let (response, mut stream) = sender.send_request(request.body(())?, false)?;
        let length = u32::try_from(message.len())?.to_be_bytes();
        stream.send_data(
            [&[u8::from(collector.uses_gzip)][..], &length, message].concat().into(),
            true,
        )?;
        let (head, mut body) = response.await?.into_parts();
        let mut answer = Vec::new();
        while let Some(piece) = body.data().await.transpose()? {
            body.flow_control().release_capacity(piece.len())?;
            answer.extend(piece.iter().take(MAX_ANSWER - answer.len()));
        }
        let trailers = body.trailers().await?.unwrap_or(head.headers);
        self.idle.set(Some((sender, task)));
        check(head.status.as_u16(), &trailers)?;
        let message = answer.get(PREFIX..).unwrap_or_default();
        // Servers respond with the compression of the request.
        Ok(if answer.first() == Some(&1) { gzip::decompress(message) } else { message.to_vec() })
    }

    async fn connect(&self, origin: &Origin) -> Result<Connection, Failure> {
        let tunnel = Tunnel::for_origin(origin);
        let first = tunnel.as_ref().map_or(origin, Tunnel::proxy);
        let mut socket = TcpStream::connect((&*first.host, first.port)).await?;
        socket.set_nodelay(true)?;
        if let Some(tunnel) = &tunnel {
            tunnel.open(&mut socket, origin).await?;
        }
        if !origin.secure {
            return handshake(Box::new(socket)).await;
        }
        let name = ServerName::try_from(origin.host.clone())?;
        handshake(Box::new(self.tls.connect(name, socket).await?)).await
    }
}

/// One type for sockets with and without TLS, so that HTTP/2's client is compiled once.
trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Socket for T {}

async fn handshake(socket: Box<dyn Socket>) -> Result<Connection, Failure> {
    let (sender, connection) = h2::client::handshake(socket).await?;
    Ok((sender, JoinSet::from_iter([connection])))
}

fn check(http_status: u16, trailers: &HeaderMap) -> Result<(), Failure> {
    let trailer = |name: &str| trailers.get(name)?.to_str().ok();
    match trailer("grpc-status").and_then(|status| status.parse().ok()) {
        Some(0) => Ok(()),
        Some(status) => Err(responses::grpc_failure(status, trailer)),
        None if http_status == 200 => {
            Err(Failure::Transient("the response is not gRPC".to_owned(), None))
        }
        // The response comes from a proxy.
        None => Err(responses::http_failure(http_status, retry_after(trailer), &[])),
    }
}
