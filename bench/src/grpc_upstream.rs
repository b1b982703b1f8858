//! `grpc-upstream`: a gRPC server that returns each request's message.

use anyhow::Context as _;
use bytes::Bytes;
use h2::RecvStream;
use h2::server::SendResponse;
use http_for_h2::{HeaderMap, Response};
use tokio::net::{TcpListener, TcpStream};

use crate::{kv, output};

/// Serves until the process is ended, after printing `listening ADDRESS`.
pub(crate) async fn run() -> anyhow::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await.context("cannot listen")?;
    output::print(&format!("listening {}", listener.local_addr()?));
    loop {
        tokio::spawn(serve(listener.accept().await?.0));
    }
}

async fn serve(stream: TcpStream) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    let mut connection = h2::server::handshake(stream).await?;
    while let Some((request, respond)) = connection.accept().await.transpose()? {
        tokio::spawn(echo(request.into_body(), respond));
    }
    Ok(())
}

async fn echo(mut body: RecvStream, mut respond: SendResponse<Bytes>) -> anyhow::Result<()> {
    let message = kv::client::collect(&mut body).await?;
    let head = Response::builder().header("content-type", "application/grpc").body(())?;
    let mut stream = respond.send_response(head, false)?;
    stream.send_data(message.into(), false)?;
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", 0.into());
    Ok(stream.send_trailers(trailers)?)
}
