//! The client: gRPC over one HTTP/2 connection.

use std::net::SocketAddr;

use anyhow::Context as _;
use bytes::Bytes;
use h2::RecvStream;
use h2::client::SendRequest;
use http_for_h2::{HeaderMap, Request};
use tokio::net::TcpStream;

use super::{Answer, Call};

/// A connection. Cheap to clone; clones share the connection, and calls run concurrently.
#[derive(Clone)]
pub(crate) struct Connection {
    requests: SendRequest<Bytes>,
    address: SocketAddr,
}

impl Connection {
    /// Connects.
    pub(crate) async fn open(address: SocketAddr) -> anyhow::Result<Connection> {
        let stream = TcpStream::connect(address)
            .await
            .with_context(|| format!("cannot connect to {address}"))?;
        stream.set_nodelay(true)?;
        let (requests, connection) = h2::client::handshake(stream).await?;
        // The task ends with the last handle. Errors of the connection are returned by the calls on
        // it.
        tokio::spawn(connection);
        Ok(Connection { requests, address })
    }

    /// Makes a call.
    pub(crate) async fn call(&self, call: &Call) -> anyhow::Result<Answer> {
        let (path, message) = call.encode();
        let request = Request::post(format!("http://{}{path}", self.address))
            .header("content-type", "application/grpc")
            .header("te", "trailers")
            .body(())?;
        let mut requests = self.requests.clone().ready().await?;
        let (response, mut stream) = requests.send_request(request, false)?;
        stream.send_data(Bytes::from(message), true)?;
        let (head, mut body) = response.await?.into_parts();
        anyhow::ensure!(head.status == 200, "answered with {}", head.status);
        let bytes = collect(&mut body).await?;
        // A response that consists of an error only has its trailers in the header.
        let trailers = body.trailers().await?.unwrap_or(head.headers);
        ensure_ok(&trailers)?;
        call.answer(&bytes)
    }
}

/// Reads a whole body.
pub(crate) async fn collect(body: &mut RecvStream) -> anyhow::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some(data) = body.data().await {
        let data = data?;
        body.flow_control().release_capacity(data.len())?;
        bytes.extend_from_slice(&data);
    }
    Ok(bytes)
}

fn ensure_ok(trailers: &HeaderMap) -> anyhow::Result<()> {
    let text = |name| trailers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    anyhow::ensure!(
        text("grpc-status") == "0",
        "status {:?}: {}",
        text("grpc-status"),
        text("grpc-message")
    );
    Ok(())
}
