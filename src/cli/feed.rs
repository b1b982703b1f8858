//! The client of a node's live feeds. Behind a proxy that rejects WebSocket upgrades, the command
//! polls the plain route instead.

use std::time::Duration;

use actix_http::ws::{OpCode, Parser};
use bytes::BytesMut;
use reqwest::Upgraded;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout};

use super::output;
use super::remote::{Refused, Remote};
use turnpike_node::feeds::{MAX_MESSAGE, PING_INTERVAL};

/// Minimum time between two handshakes.
const RECONNECT: Duration = Duration::from_secs(10);
/// Time without a frame after which the connection is considered lost.
const SILENCE: Duration = PING_INTERVAL.saturating_mul(3);

/// A feed that is reopened whenever it ends.
pub(super) struct Feed {
    /// The connection, and the bytes of its next frame.
    socket: Option<(Upgraded, BytesMut)>,
    last_handshake: Option<Instant>,
    /// Pause between two polls.
    interval: Duration,
    /// Whether the last poll has failed; `None` until the node has responded once.
    is_failing: Option<bool>,
}

impl Feed {
    pub(super) fn new(interval: Duration) -> Self {
        Self { socket: None, last_handshake: None, interval, is_failing: None }
    }

    /// A feed of a route that has already responded, so that even the first poll may fail.
    pub(super) fn after_response(interval: Duration) -> Self {
        Self { is_failing: Some(false), ..Self::new(interval) }
    }

    /// The next message of the feed at `target`. `None` means that it is time to poll, which also
    /// reports why a feed was rejected or closed.
    pub(super) async fn next<T: DeserializeOwned>(
        &mut self,
        remote: &Remote,
        target: &str,
    ) -> Option<T> {
        if self.socket.is_none() && self.last_handshake.is_none_or(|at| at.elapsed() >= RECONNECT) {
            self.last_handshake = Some(Instant::now());
            self.socket = remote.upgrade(target).await.ok().map(|it| (it, BytesMut::new()));
        }
        if let Some(message) = self.receive().await {
            self.is_failing = Some(false);
            return Some(message);
        }
        self.socket = None;
        if self.is_failing.is_some() {
            sleep(self.interval).await;
        }
        None
    }

    /// The next response of a live route, from its feed or by polling.
    pub(super) async fn response(
        &mut self,
        remote: &Remote,
        target: &str,
    ) -> anyhow::Result<Value> {
        loop {
            if let Some(message) = self.next(remote, target).await {
                return Ok(message);
            }
            if let Some(response) = self.outcome(remote.get(target).await)? {
                return Ok(response);
            }
        }
    }

    /// Takes the result of a poll. Once the node has responded, an outage is reported and waited
    /// out; a rejection is always an error.
    pub(super) fn outcome<T>(&mut self, result: anyhow::Result<T>) -> anyhow::Result<Option<T>> {
        let was_failing = self.is_failing.replace(result.is_err());
        let Err(error) = result else { return result.map(Some) };
        let is_rejected =
            error.downcast_ref::<Refused>().is_some_and(|it| it.status.is_client_error());
        match was_failing {
            Some(true) if !is_rejected => {}
            Some(false) if !is_rejected => {
                output::mention(format!("turnpike: {error:#}; retrying"))
            }
            _ => return Err(error),
        }
        Ok(None)
    }

    async fn receive<T: DeserializeOwned>(&mut self) -> Option<T> {
        let (socket, buffer) = self.socket.as_mut()?;
        loop {
            match Parser::parse(buffer, false, MAX_MESSAGE).ok()? {
                Some((true, OpCode::Text, text)) => return serde_json::from_slice(&text?).ok(),
                Some((_, OpCode::Ping, data)) => {
                    let mut pong = BytesMut::new();
                    Parser::write_message(
                        &mut pong,
                        data.unwrap_or_default(),
                        OpCode::Pong,
                        true,
                        true,
                    );
                    timeout(SILENCE, socket.write_all(&pong)).await.ok()?.ok()?;
                }
                Some((_, OpCode::Pong, _)) => {}
                None if buffer.len() <= 2 * MAX_MESSAGE => {
                    timeout(SILENCE, socket.read_buf(buffer))
                        .await
                        .ok()?
                        .ok()
                        .filter(|read| *read > 0)?;
                }
                Some(_) | None => return None,
            }
        }
    }
}
