//! Serves the connections of one worker thread, each by the version of HTTP that its client speaks.

mod http1;
mod http2;

mod application;

mod charges;
mod overload;
mod proxies;
mod service;
mod timeouts;
mod tunnel;
mod workers;

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use tokio::time::{Instant, sleep, sleep_until};

use crate::client_stream::ClientStream;
use crate::event_loop::outbox;
use crate::memory;
use timeouts::FIRST_REQUEST;
use turnpike_observe::clock::Clock;

pub use application::Application;
pub use overload::{Admission, Shedder};
pub use proxies::{
    Caller, InvalidForwardedFor, Proxied, ProxyNetwork, ProxyProtocol, TrustedProxies, Via,
};
pub use service::{Answer, Client, Opening, Received, Service, bad_request, malformed, whole};
pub use timeouts::{ReadTimeouts, Timeouts};
pub use tunnel::Inbound;
pub use workers::{Opened, Worker, WorkerSetup, Workers, has_stopped, spawn_as_connection};

/// The HTTP server of one worker thread. It shares nothing with those of others.
pub struct Server {
    timeouts: Timeouts,
    clock: Clock,
    http1: http1::Server,
}

impl Server {
    /// Creates a server. `clock` dates its responses. It needs a `LocalSet`.
    pub fn new(timeouts: Timeouts, clock: Clock) -> Self {
        outbox::start_sender();
        Self { timeouts, http1: http1::Server::new(timeouts, clock.clone()), clock }
    }

    /// Serves a connection until it ends or becomes a WebSocket connection.
    pub fn serve(
        &self,
        stream: ClientStream,
        proxied: Option<Box<Proxied>>,
        service: impl Service + 'static,
    ) -> LocalBoxFuture<'_, ()> {
        let client = Client::of(&stream, proxied);
        // One without an address has gone already, and policies could not be asked about it.
        let charge = client.address.and_then(|_| {
            // Without room, it is closed at once.
            memory::take(client.holder(), charges::connection(&stream))
        });
        let Some(mut charge) = charge else { return Box::pin(async {}) };
        if stream.speaks_http2() {
            return self.serve_http2((stream, Vec::new()), client, service, charge);
        }
        Box::pin(async move {
            let Some(upgrade) = self.http1.serve(stream, &client, &service).await else { return };
            let http1::Upgrade { opening, stream, unread } = upgrade;
            if let Some(opening) = opening {
                opening(stream, unread);
            } else if charge.set(charges::HTTP2) {
                self.serve_http2((stream, unread), client, service, charge).await;
            }
        })
    }

    fn serve_http2(
        &self,
        stream: (ClientStream, Vec<u8>),
        client: Client,
        service: impl Service + 'static,
        charge: memory::Charge,
    ) -> LocalBoxFuture<'_, ()> {
        let usable_until = Instant::now() + FIRST_REQUEST;
        let closing = async move {
            self.http1.draining().await;
            Box::pin(sleep_until(usable_until)).await;
        };
        let serving =
            http2::serve(stream, client, service, self.timeouts, self.clock.clone(), closing);
        Box::pin(serving.map(|()| drop(charge)))
    }

    /// While the server drains, it tells clients to reconnect: by `Connection: close` on each
    /// response, or by GOAWAY. An idle HTTP/1.1 connection stays open, because its client may be
    /// sending a request at that moment.
    pub fn set_draining(&self, is_draining: bool) {
        self.http1.set_draining(is_draining);
    }

    /// Ends each connection as soon as the requests that have arrived on it are answered.
    pub fn stop(&self) {
        self.http1.stop();
    }

    /// Waits until the server is told to stop.
    pub async fn stopping(&self) {
        self.http1.stopping().await;
    }

    /// Waits until a stopping server gives up on connections that have not sent a request yet.
    pub async fn giving_up(&self) {
        self.stopping().await;
        Box::pin(sleep(FIRST_REQUEST)).await;
    }
}
