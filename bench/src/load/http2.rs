//! Requests and responses in HTTP/2.

use bytes::Bytes;
use h2::client::SendRequest;
use http_for_h2::Request;
use tokio::io::{AsyncRead, AsyncWrite};

use super::answer::Answer;

/// Flow-control window of connections and streams, in bytes: large, as that of browsers.
const WINDOW: u32 = 4 << 20;

/// Begins a connection, which ends with the last clone of the result.
pub(super) async fn open(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
) -> anyhow::Result<SendRequest<Bytes>> {
    let mut builder = h2::client::Builder::new();
    builder.initial_window_size(WINDOW).initial_connection_window_size(WINDOW).enable_push(false);
    let (requests, connection) = builder.handshake(stream).await?;
    tokio::spawn(connection);
    Ok(requests)
}

/// Sends a request and reads its response, whose body is appended to `kept`.
pub(super) async fn exchange(
    connection: &SendRequest<Bytes>,
    request: &Request<Bytes>,
    mut kept: Option<&mut Vec<u8>>,
) -> anyhow::Result<Answer> {
    let mut ready = connection.clone().ready().await?;
    let (response, mut stream) =
        ready.send_request(request.clone().map(drop), request.body().is_empty())?;
    if !request.body().is_empty() {
        stream.send_data(request.body().clone(), true)?;
    }
    let (head, mut body) = response.await?.into_parts();
    let mut bytes = 0;
    while let Some(data) = body.data().await.transpose()? {
        body.flow_control().release_capacity(data.len())?;
        bytes += data.len() as u64;
        if let Some(kept) = &mut kept {
            kept.extend_from_slice(&data);
        }
    }
    if request.headers().contains_key("te") {
        let trailers = body.trailers().await?.unwrap_or(head.headers);
        let is_ok = trailers.get("grpc-status").is_some_and(|status| status == "0");
        anyhow::ensure!(
            is_ok && bytes == request.body().len() as u64,
            "a call failed: {trailers:?}"
        );
    }
    Ok(Answer { status: head.status.as_u16(), bytes, close: false })
}
