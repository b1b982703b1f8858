//! The client side: one connection to each peer, opened when needed and shared by all callers.

use std::collections::HashMap;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use serde_bytes::ByteBuf;
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::AbortHandle;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsConnector;
use tokio_util::io::InspectReader;

use super::connection::HANDSHAKE_TIMEOUT;
use super::credentials::Credentials;
use super::frame::{self, Frame, Greeting, Hello, Outbox};
use super::{Calls, Message, Ping, SendError, To, tls};
use crate::NodeId;
use crate::tasks;

/// Timeout for opening a TCP connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Delay before the next attempt after a failed connection.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Time after the last failed connection for which an address is remembered.
const PEER_AGE: Duration = Duration::from_secs(60);
/// Interval between checks that a connection still works.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Number of checks without traffic after which an idle connection is pinged. That also keeps
/// firewalls from dropping it.
const IDLE_CHECKS: u32 = 60;
/// Number of checks without a single byte after a ping, after which a connection is closed.
const SILENT_CHECKS: u32 = 6;

/// The connections to all peers, by address.
pub(super) struct ConnectionPool {
    introduction: Arc<Introduction>,
    peers: Mutex<HashMap<String, Arc<Peer>>>,
}

/// How this node introduces itself on new connections.
struct Introduction {
    credentials: Box<IssueCredentials>,
    hello: Mutex<Hello>,
}

/// Returns the credentials of the node that `Hello` describes, one for each of its secrets.
type IssueCredentials = dyn Fn(&Hello) -> Result<Vec<Arc<Credentials>>, tls::Error> + Send + Sync;

struct Peer {
    address: String,
    state: tokio::sync::Mutex<State>,
}

#[derive(Default)]
struct State {
    connection: Option<Arc<Connection>>,
    /// When the last attempt to connect failed, and how.
    failed: Option<(Instant, io::ErrorKind)>,
    /// Whether it was logged that the peer refuses this node or is refused by it. It is logged
    /// once.
    logged: bool,
}

impl State {
    /// The connection, if it is open.
    fn connection(&self) -> Option<Arc<Connection>> {
        self.connection
            .as_ref()
            .filter(|connection| !connection.down.load(Ordering::Acquire))
            .map(Arc::clone)
    }
}

/// The peer's reply, or its reason for having none.
type Reply = Result<Vec<u8>, String>;

/// An open connection.
struct Connection {
    /// The node on the other side, as its certificate says.
    node: NodeId,
    /// Whether it was logged that this is not the node that was expected at this address.
    logged: AtomicBool,
    outbox: Outbox,
    waiting: Mutex<HashMap<u64, oneshot::Sender<Reply>>>,
    number: AtomicU64,
    down: AtomicBool,
    tasks: Mutex<Vec<AbortHandle>>,
}

impl Calls for ConnectionPool {
    /// Closes the existing connections, which were opened under the previous identity.
    fn introduce(&self, hello: Hello) {
        *self.introduction.hello.lock() = hello;
        for (_, peer) in self.peers.lock().drain() {
            if let Ok(state) = peer.state.try_lock()
                && let Some(connection) = &state.connection
            {
                connection.close();
            }
        }
    }

    fn call<'a>(
        &'a self,
        to: To<'a>,
        name: &'static str,
        payload: Vec<u8>,
        within: Duration,
    ) -> BoxFuture<'a, Result<Vec<u8>, SendError>> {
        self.call_within(to, name, payload, within).boxed()
    }
}

impl ConnectionPool {
    pub(super) fn new(credentials: Box<IssueCredentials>, hello: Hello) -> Self {
        Self {
            introduction: Arc::new(Introduction { credentials, hello: Mutex::new(hello) }),
            peers: Mutex::default(),
        }
    }

    async fn call_within(
        &self,
        to: To<'_>,
        name: &'static str,
        payload: Vec<u8>,
        within: Duration,
    ) -> Result<Vec<u8>, SendError> {
        let address = to.address();
        let deadline = Instant::now() + within;
        let unreachable =
            |source: io::Error| SendError::Unreachable { address: address.to_owned(), source };
        let connection =
            match tokio::time::timeout_at(deadline, self.connection(self.peer(address))).await {
                Ok(Ok(connection)) if to.is_for(connection.node) => connection,
                Ok(Ok(found)) => return Err(unreachable(found.unexpected(address))),
                Ok(Err(error)) => return Err(unreachable(error)),
                // Nothing was sent. The connection is still being opened, for the next caller.
                Err(_) => return Err(unreachable(io::ErrorKind::TimedOut.into())),
            };
        let response = tokio::time::timeout_at(deadline, call(&connection, address, name, payload));
        response.await.unwrap_or_else(|_| Err(SendError::Timeout(address.to_owned())))
    }

    fn peer(&self, address: &str) -> Arc<Peer> {
        let mut peers = self.peers.lock();
        if !peers.contains_key(address) {
            // Learners that come and go would otherwise leave an entry for each address.
            peers.retain(|_, peer| Arc::strong_count(peer) > 1 || peer.is_in_use());
        }
        let peer = peers.entry(address.to_owned()).or_insert_with(|| {
            Arc::new(Peer { address: address.to_owned(), state: tokio::sync::Mutex::default() })
        });
        Arc::clone(peer)
    }

    /// The connection to a peer. A separate task opens it, which a caller's deadline does not
    /// cancel: otherwise every caller would start a slow handshake from the beginning.
    async fn connection(&self, peer: Arc<Peer>) -> io::Result<Arc<Connection>> {
        if let Ok(state) = peer.state.try_lock()
            && let Some(connection) = state.connection()
        {
            return Ok(connection);
        }
        let introduction = Arc::clone(&self.introduction);
        let connecting = tasks::spawn(async move { peer.connected(&introduction).await });
        connecting.await.unwrap_or_else(|_| Err(io::ErrorKind::Interrupted.into()))
    }
}

impl Peer {
    fn is_in_use(&self) -> bool {
        let Ok(state) = self.state.try_lock() else { return true };
        state.connection().is_some() || state.failed.is_some_and(|(at, _)| at.elapsed() < PEER_AGE)
    }

    async fn connected(&self, introduction: &Introduction) -> io::Result<Arc<Connection>> {
        let asked = Instant::now();
        let mut state = self.state.lock().await;
        if let Some(connection) = state.connection() {
            return Ok(connection);
        }
        match state.failed {
            // Callers share an attempt that timed out, or they would queue up without limit.
            Some((failed, kind @ io::ErrorKind::TimedOut)) if failed >= asked => {
                return Err(kind.into());
            }
            Some((failed, _)) => tokio::time::sleep_until(failed + RETRY_DELAY).await,
            None => {}
        }
        let hello = introduction.hello.lock().clone();
        let credentials = (introduction.credentials)(&hello).map_err(io::Error::other)?;
        let mut result = Err(io::ErrorKind::NotConnected.into());
        for credentials in credentials {
            result = connect(&self.address, &credentials).await;
            if !result.as_ref().is_err_and(tls::is_foreign) {
                break;
            }
        }
        state.failed = result.as_ref().err().map(|error| (Instant::now(), error.kind()));
        match &result {
            Ok(_) => state.logged = false,
            Err(error) if is_refusal(error) && !state.logged => {
                state.logged = true;
                tracing::warn!(
                    address = self.address, %error,
                    "the handshake with a peer failed; check its address and cluster secret"
                );
            }
            Err(_) => {}
        }
        state.connection = result.as_ref().ok().map(Arc::clone);
        result
    }
}

async fn connect(address: &str, credentials: &Credentials) -> io::Result<Arc<Connection>> {
    let stream = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await??;
    timeout(HANDSHAKE_TIMEOUT, handshake(stream, credentials)).await?
}

/// Whether a node answered that refuses this one, or is refused by it.
fn is_refusal(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::PermissionDenied)
}

async fn call(
    connection: &Connection,
    address: &str,
    name: &str,
    payload: Vec<u8>,
) -> Result<Vec<u8>, SendError> {
    let number = connection.number.fetch_add(1, Ordering::Relaxed);
    let request = Frame::Request { number, name: name.to_owned(), payload: ByteBuf::from(payload) };
    let bytes = frame::encode(&request).map_err(|error| SendError::Failed(error.to_string()))?;
    let (answered, answer) = oneshot::channel();
    connection.waiting.lock().insert(number, answered);
    // Removes the entry also when the caller gives up.
    let _pending = PendingReply { connection, number };
    let broken = || SendError::Broken(address.to_owned());
    if !connection.outbox.send(bytes).await || connection.down.load(Ordering::Acquire) {
        return Err(broken());
    }
    answer.await.map_err(|_| broken())?.map_err(SendError::Failed)
}

impl Connection {
    /// The error for a request to another node than the one on this connection.
    fn unexpected(&self, address: &str) -> io::Error {
        let node = self.node;
        let what = if node == 0 {
            "a node without data is at this address".to_owned()
        } else {
            if !self.logged.swap(true, Ordering::Relaxed) {
                tracing::warn!(address, node, "a different member is listening at this address");
            }
            format!("node {node} is at this address")
        };
        io::Error::new(io::ErrorKind::PermissionDenied, what)
    }

    /// Closes the connection. Callers that wait for a reply get an error.
    fn close(&self) {
        self.down.store(true, Ordering::Release);
        self.waiting.lock().clear();
        for task in self.tasks.lock().drain(..) {
            task.abort();
        }
    }
}

struct PendingReply<'a> {
    connection: &'a Connection,
    number: u64,
}

impl Drop for PendingReply<'_> {
    fn drop(&mut self) {
        self.connection.waiting.lock().remove(&self.number);
    }
}

/// Closes a connection whose peer has stopped responding. Slow requests are no evidence of that, so
/// a silent connection is pinged, and any byte from the peer keeps it open. Checks are counted rather
/// than timed: a pause of this process is not the peer's silence.
async fn watch(connection: Weak<Connection>, received: Arc<AtomicBool>) {
    let (mut quiet, mut pinged, mut requests) = (0, None, 0);
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(connection) = connection.upgrade() else { return };
        let number = connection.number.load(Ordering::Relaxed);
        let has_sent = std::mem::replace(&mut requests, number) != number;
        if received.swap(false, Ordering::Relaxed) {
            (quiet, pinged) = (0, None);
            continue;
        }
        quiet += 1;
        match pinged {
            Some(pinged) if quiet >= pinged + SILENT_CHECKS => return connection.close(),
            None if has_sent || quiet >= IDLE_CHECKS || !connection.waiting.lock().is_empty() => {
                pinged = Some(quiet);
                requests += 1;
                tasks::spawn(async move { call(&connection, "", Ping::NAME, Vec::new()).await });
            }
            Some(_) | None => {}
        }
    }
}

async fn handshake(stream: TcpStream, credentials: &Credentials) -> io::Result<Arc<Connection>> {
    stream.set_nodelay(true)?;
    let received = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&received);
    let stream = InspectReader::new(stream, move |_: &[u8]| flag.store(true, Ordering::Relaxed));
    let connector = TlsConnector::from(Arc::clone(&credentials.client));
    let stream = connector.connect(credentials.server_name.clone(), stream).await?;
    let mut framed = frame::frames(stream);
    frame::greet(&mut framed, &credentials.greeting).await?;
    let theirs = frame::hear_greeting(&mut framed).await?;
    credentials.verify(&theirs, framed.get_ref().get_ref().1.peer_certificates())?;
    let Greeting::Node(Hello { node, .. }) = theirs else {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "the peer is not a Turnpike node"));
    };
    frame::enlarge(&mut framed);
    let (writing, mut reading) = framed.split();
    let (outbox, writer) = Outbox::new(writing);
    let connection = Arc::new(Connection {
        node,
        logged: AtomicBool::new(false),
        outbox,
        waiting: Mutex::default(),
        number: AtomicU64::new(0),
        down: AtomicBool::new(false),
        tasks: Mutex::default(),
    });
    // Neither task outlives the other: a connection is only useful in both directions.
    let owner = Arc::downgrade(&connection);
    let writer = tasks::spawn(async move {
        writer.await;
        if let Some(connection) = owner.upgrade() {
            connection.close();
        }
    });
    let reader = Arc::clone(&connection);
    let reading = tasks::spawn(async move {
        while let Some(Ok(bytes)) = reading.next().await {
            match frame::decode(&bytes) {
                Ok(Frame::Reply { number, payload }) => {
                    if let Some(waiting) = reader.waiting.lock().remove(&number) {
                        let _ = waiting.send(payload.map(ByteBuf::into_vec));
                    }
                }
                Ok(Frame::Request { .. }) | Err(_) => break,
            }
        }
        reader.close();
    });
    let watching = tasks::spawn(watch(Arc::downgrade(&connection), received));
    connection.tasks.lock().extend([writer, reading, watching].map(|task| task.abort_handle()));
    Ok(connection)
}
