//! Serves the connections of one worker thread, each by the version of HTTP that its client speaks.

use std::rc::Rc;

use futures_util::future::LocalBoxFuture;

use super::listener::Listener;
use super::service::Client;
use super::timeouts::Timeouts;
use super::{http1, http2};
use crate::client_stream::ClientStream;
use crate::event_loop::outbox;
use turnpike_observe::clock::Clock;

/// The HTTP server of one worker thread. It shares nothing with those of others.
pub struct Server {
    listener: Rc<Listener>,
    timeouts: Timeouts,
    http1: http1::Server,
}

impl Server {
    /// A server for what a listener serves. `clock` dates its responses. It needs a `LocalSet`.
    pub fn new(listener: Listener, timeouts: Timeouts, clock: Clock) -> Self {
        outbox::start_sender();
        Self { listener: Rc::new(listener), timeouts, http1: http1::Server::new(timeouts, clock) }
    }

    /// Serves a connection until it ends or becomes a WebSocket connection.
    pub fn serve(&self, stream: ClientStream) -> LocalBoxFuture<'_, ()> {
        let client = Client::of(&stream);
        if client.address.is_none() {
            // It has gone already, and policies could not be asked about its address.
            return Box::pin(async {});
        }
        if stream.speaks_http2() {
            let listener = Rc::clone(&self.listener);
            return http2::serve(stream, client, listener, self.timeouts, self.stopping());
        }
        Box::pin(async move {
            if let Some(upgrade) = self.http1.serve(stream, &client, &*self.listener).await {
                upgrade.opening.open(upgrade.stream, upgrade.unread);
            }
        })
    }

    /// Ends each connection as soon as the requests that have arrived on it are answered.
    pub fn stop(&self) {
        self.http1.stop();
    }

    /// Waits until the server is told to stop.
    pub async fn stopping(&self) {
        self.http1.stopping().await;
    }
}
