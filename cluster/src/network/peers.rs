//! Sends typed messages to other nodes, with timeouts that adapt to each link.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{TryStreamExt, stream};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_bytes::ByteBuf;

use super::frame::MAX_FRAME;
use super::message::is_replication;
use super::parts::{LastPart, PART_SIZE, Part};
use super::window::{MAX_WINDOW, Window};
use super::{
    AddressBook, Calls, Credentials, Hello, Liveness, Message, Ping, ProbeProcess, ReleaseCheck,
    SendError, Timeouts, To, TooOld, client,
};
use crate::codec;

/// Time without progress after which the transfer of a large message fails.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(10);

/// One connection to each other node.
pub(crate) struct Peers {
    calls: Arc<dyn Calls>,
    pub(crate) timeouts: Arc<Timeouts>,
    pub(crate) liveness: Arc<Liveness>,
    pub(crate) book: Arc<AddressBook>,
    pub(crate) releases: Arc<ReleaseCheck>,
    /// The windows of recent large transfers, by address.
    windows: Mutex<HashMap<String, Arc<Window>>>,
}

impl Peers {
    pub(crate) fn new(calls: Arc<dyn Calls>, timeouts: Timeouts) -> Self {
        let timeouts = Arc::new(timeouts);
        Self {
            calls,
            timeouts,
            liveness: Arc::default(),
            book: Arc::default(),
            releases: Arc::default(),
            windows: Mutex::default(),
        }
    }

    /// Further connections to the same nodes, which share the measurements.
    pub(crate) fn with_calls(&self, calls: Arc<dyn Calls>) -> Self {
        let (timeouts, liveness) = (Arc::clone(&self.timeouts), Arc::clone(&self.liveness));
        let (book, releases) = (Arc::clone(&self.book), Arc::clone(&self.releases));
        Self { calls, timeouts, liveness, book, releases, windows: Mutex::default() }
    }

    /// The connections of a join token's holder.
    pub(crate) fn of_token(credentials: Credentials) -> Self {
        let credentials = Arc::new(credentials);
        let issue = Box::new(move |_: &Hello| Ok(vec![Arc::clone(&credentials)]));
        let pool = client::ConnectionPool::new(issue, Hello { cluster: None, node: 0 });
        Self::new(Arc::new(pool), Timeouts::default())
    }

    /// Changes the identity that this node presents on new connections.
    pub(crate) fn introduce(&self, hello: Hello) {
        self.calls.introduce(hello);
    }

    /// Sends a message and waits for the response. `within` is the timeout on a local network: the
    /// link's allowance is added to it, and so is the transfer time of a large message.
    pub(crate) async fn send<M: Message>(
        &self,
        to: To<'_>,
        message: &M,
        within: Duration,
    ) -> Result<M::Reply, SendError> {
        decode(&self.send_encoded(to, M::NAME, encode(message)?, within).await?)
    }

    /// Like [`Self::send`], for the encoding of a message with this name.
    pub(crate) async fn send_encoded(
        &self,
        to: To<'_>,
        name: &'static str,
        payload: Vec<u8>,
        within: Duration,
    ) -> Result<Vec<u8>, SendError> {
        let within = within.saturating_add(self.timeouts.allowance_for(to.node));
        if payload.len() <= PART_SIZE {
            self.call(to, name, payload, within).await
        } else {
            Box::pin(self.call_in_parts(to, name, payload, within)).await
        }
    }

    /// Probes a peer unless it has passed the [check of its release](ReleaseCheck). Fails if the peer
    /// is [too old](SendError::is_too_old), or does not respond.
    pub(crate) async fn check_release(
        &self,
        to: To<'_>,
        within: Duration,
    ) -> Result<(), SendError> {
        match to.node {
            Some(node) if self.releases.has_passed(node) => return Ok(()),
            Some(_) => {}
            // A node without data knows no probes in any release, and no pings either.
            None => self.send(to, &Ping(), within).await?,
        }
        let probe = encode(&ProbeProcess(self.releases.process))?;
        match self.send_encoded(to, ProbeProcess::NAME, probe, within).await {
            Err(error) if error.is_unknown_message() => Err(TooOld::at(to.address)),
            response => response.map(drop),
        }
    }

    async fn call(
        &self,
        to: To<'_>,
        name: &'static str,
        payload: Vec<u8>,
        within: Duration,
    ) -> Result<Vec<u8>, SendError> {
        if to.node.is_some_and(|node| self.releases.refuses(node, name)) {
            return Err(TooOld::at(to.address));
        }
        let detour = self.book.detour(to);
        let to = detour.as_deref().map_or(to, |address| To { address, ..to });
        let response = self.calls.call(to, name, payload, within).await;
        let response = self.releases.observe(to, name, response);
        if let Some(node) = to.node {
            match &response {
                Ok(_) | Err(SendError::Failed(_)) => self.liveness.responded(node),
                Err(error) => self.liveness.failed(node, error.is_gone()),
            }
        }
        response
    }

    async fn call_in_parts(
        &self,
        to: To<'_>,
        name: &'static str,
        payload: Vec<u8>,
        within: Duration,
    ) -> Result<Vec<u8>, SendError> {
        let size = payload.len();
        if size > MAX_FRAME {
            return Err(SendError::Failed(format!("the message exceeds {MAX_FRAME} bytes")));
        }
        let compressed = lz4_flex::block::compress(&{ payload });
        let (transfer, last) = (rand::random(), (compressed.len() - 1) / PART_SIZE);
        let is_replication = is_replication(name);
        let part = |position: usize| {
            let bytes = compressed.chunks(PART_SIZE).nth(position).unwrap_or_default();
            Part { transfer, position, is_replication, bytes: ByteBuf::from(bytes) }
        };
        let window = self.window(to.address());
        let patience = within.min(TRANSFER_TIMEOUT + self.timeouts.allowance_for(to.node));
        let send_part = |position| {
            let (window, part) = (&window, &part);
            async move {
                // The window has the timeout, which restarts with every response.
                let request = || async {
                    self.call(to, Part::NAME, encode(&part(position))?, NO_TIMEOUT).await
                };
                let sent = window.send(patience, request).await;
                sent.ok_or_else(|| SendError::Timeout(to.address().to_owned()))??;
                if let Some(node) = to.node.filter(|_| is_replication) {
                    self.timeouts.transferred_to(node);
                }
                Ok(())
            }
        };
        let positions = stream::iter((0..last).map(Ok::<_, SendError>));
        positions.try_for_each_concurrent(MAX_WINDOW, send_part).await?;
        let last = encode(&LastPart { part: part(last), name: name.to_owned(), size })?;
        self.call(to, LastPart::NAME, last, within).await
    }

    fn window(&self, address: &str) -> Arc<Window> {
        let mut windows = self.windows.lock();
        windows.retain(|_, window| Arc::strong_count(window) > 1 || !window.is_idle());
        Arc::clone(windows.entry(address.to_owned()).or_default())
    }
}

/// The timeout of a request whose caller has its own deadline.
pub(crate) const NO_TIMEOUT: Duration = Duration::from_secs(60 * 60);

/// Decodes a reply.
pub(crate) fn decode<R: DeserializeOwned>(response: &[u8]) -> Result<R, SendError> {
    codec::decode(response).map_err(|_| SendError::Failed("the response is invalid".to_owned()))
}

/// Encodes a message.
pub(crate) fn encode(message: &impl Serialize) -> Result<Vec<u8>, SendError> {
    codec::encode(message).map_err(|error| SendError::Failed(error.to_string()))
}
