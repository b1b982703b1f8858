//! Clients that send one request at a time, in the protocol that the call asks for.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::Context as _;
use bytes::Bytes;
use h2::client::SendRequest;
use tokio::net::TcpStream;
use tokio::sync::OnceCell;

use super::answer::Answer;
use super::call::Call;
use super::callers::Callers;
use super::target::Target;
use super::{http1, http2, tls};

/// Number of clients that share a connection of HTTP/2.
const STREAMS: u32 = 8;

/// What the clients of one load share.
pub(crate) struct Clients {
    call: Call,
    /// Never empty.
    targets: Vec<Target>,
    callers: Option<Callers>,
    sent: AtomicUsize,
}

impl Clients {
    /// Prepares the requests of a call.
    pub(crate) fn of(call: &Call) -> anyhow::Result<Arc<Clients>> {
        let (call, targets) = (call.clone(), call.targets()?);
        let callers =
            call.callers.as_ref().map(|file| Callers::read(file, call.in_turn)).transpose()?;
        Ok(Arc::new(Clients { call, targets, callers, sent: 0.into() }))
    }

    /// Makes clients, which connect with their first request.
    pub(crate) fn make(self: &Arc<Self>, count: u32) -> anyhow::Result<Vec<Client>> {
        let protocol = if self.call.http2 { "h2" } else { "http/1.1" };
        let trust = self.call.trust.as_deref();
        let tls = trust.map(|file| tls::configuration(file, protocol)).transpose()?;
        let mut http2 = Arc::default();
        let client = |number: u32| {
            if number.is_multiple_of(self.call.streams.unwrap_or(STREAMS)) {
                http2 = Arc::default();
            }
            let session = tls.as_ref().map(tls::Session::new);
            let (mut address, others) = (self.targets[0].address, &self.call.other_port);
            if let Some(port) = others.get(number as usize % (others.len() + 1)) {
                address.set_port(*port);
            }
            Client {
                all: Arc::clone(self),
                address,
                session,
                http1: None,
                http2: Arc::clone(&http2),
            }
        };
        Ok((0..count).map(client).collect())
    }
}

/// One client.
pub(crate) struct Client {
    all: Arc<Clients>,
    address: SocketAddr,
    session: Option<tls::Session>,
    http1: Option<http1::Connection>,
    http2: Arc<OnceCell<SendRequest<Bytes>>>,
}

impl Client {
    /// Sends the next request; returns the status, and the body as it was transferred.
    pub(crate) async fn fetch(&mut self) -> anyhow::Result<(u16, Vec<u8>)> {
        let mut body = Vec::new();
        self.connect().await?;
        Ok((self.exchange(Some(&mut body)).await?.status, body))
    }

    /// Sends this number of requests; fails if one is not answered with 200.
    pub(crate) async fn repeat(&mut self, times: u32) -> anyhow::Result<()> {
        for _ in 0..times {
            let (status, body) = self.fetch().await?;
            anyhow::ensure!(status == 200, "{status}: {}", String::from_utf8_lossy(&body));
        }
        Ok(())
    }

    /// Connects, unless there is a connection.
    pub(super) async fn connect(&mut self) -> anyhow::Result<()> {
        if self.http1.is_some() || self.http2.initialized() {
            return Ok(());
        }
        let (address, session) = (self.address, &mut self.session);
        let stream = Box::pin(async move {
            let tcp = TcpStream::connect(address).await.context("cannot connect")?;
            tcp.set_nodelay(true)?;
            anyhow::Ok::<Box<dyn http1::Stream>>(match session {
                Some(session) => Box::new(session.connect(tcp).await?),
                None => Box::new(tcp),
            })
        });
        if self.all.call.http2 {
            self.http2.get_or_try_init(|| async { http2::open(stream.await?).await }).await?;
        } else {
            self.http1 = Some(http1::Connection::new(stream.await?));
        }
        Ok(())
    }

    /// Sends the next request and reads its response, whose body is appended to `kept`.
    pub(super) async fn exchange(&mut self, kept: Option<&mut Vec<u8>>) -> anyhow::Result<Answer> {
        let all = &self.all;
        let target = &all.targets[all.sent.fetch_add(1, Ordering::Relaxed) % all.targets.len()];
        if let Some(connection) = self.http2.get() {
            return http2::exchange(connection, &target.parts, kept).await;
        }
        let mut connection = self.http1.take().context("not connected")?;
        let identified = all.callers.as_ref().map(|callers| callers.identify(&target.request));
        let answer =
            connection.exchange(identified.as_ref().unwrap_or(&target.request), kept).await?;
        if answer.close || all.call.reconnect {
            connection.close().await;
        } else {
            self.http1 = Some(connection);
        }
        Ok(answer)
    }
}
