//! The TLS handshakes of one worker thread.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use rustls::server::Acceptor;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::sync::Mutex;
use tokio_rustls::LazyConfigAcceptor;

use super::rejections;
use super::settings::Settings;
use crate::acme;
use turnpike_http::client_stream::ClientStream;
use turnpike_http::memory::{self, Holder, Pace, Places};

/// Timeout for a handshake, from the connection's begin on.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of handshakes in progress in one thread. Further connections are closed.
const MAX_HANDSHAKES: usize = 4096;
/// The memory of a handshake in progress, in bytes.
const MEMORY: usize = 48 << 10;

/// Turns sockets into connections with TLS.
pub(crate) struct Handshakes {
    settings: Arc<Settings>,
    room: Places<IpAddr>,
    /// Held by the handshake that is computing.
    turn: Mutex<()>,
}

impl Handshakes {
    /// Handshakes with these settings.
    pub(crate) fn new(settings: Arc<Settings>) -> Self {
        Self { settings, room: Places::new(MAX_HANDSHAKES), turn: Mutex::new(()) }
    }

    /// Completes the handshake on a new socket. What is no TLS, too slow or too much is an error,
    /// and the socket is closed. The `client` address selects among private domain names.
    pub(crate) async fn complete(
        &self,
        socket: TcpStream,
        client: Option<IpAddr>,
        holder: Holder,
    ) -> io::Result<ClientStream> {
        let _charge = memory::take(holder, MEMORY).ok_or(io::ErrorKind::OutOfMemory)?;
        // In the heap, so that no connection keeps the memory of its handshake.
        let handshake = Box::pin(async move {
            let mut host = None;
            let completed = self.handshake(socket, (client, holder), &mut host).await;
            completed.inspect_err(|error| rejections::handshake(client, host.as_deref(), error))
        });
        tokio::time::timeout(TIMEOUT, handshake).await?
    }

    /// Nearly all the work is the signature, with which the client's first message is answered. It
    /// takes up to a millisecond, and a burst of clients would hold up the thread's connections: these
    /// get their turn after each signature. Sets `host` to the name that the client requests.
    async fn handshake(
        &self,
        socket: TcpStream,
        (client, holder): (Option<IpAddr>, Holder),
        host: &mut Option<String>,
    ) -> io::Result<ClientStream> {
        let (mut pace, slow) = (Pace::default(), io::ErrorKind::TimedOut);
        let hello = LazyConfigAcceptor::new(Acceptor::default(), socket);
        let hello = pace.wait(holder, 0, hello).await.ok_or(slow)??;
        *host = hello.client_hello().server_name().map(str::to_owned);
        // Clients that say nothing take no room from the others.
        let _room = self.room.take(holder.address()).ok_or(io::ErrorKind::ResourceBusy)?;
        let accepting = {
            let _turn = self.turn.lock().await;
            let config = self.settings.find(&hello.client_hello(), client);
            let accepting = hello.into_stream(config);
            tokio::task::yield_now().await;
            accepting
        };
        let mut stream = pace.wait(holder, 0, accepting).await.ok_or(slow)??;
        if stream.get_ref().1.alpn_protocol() == Some(acme::PROTOCOL) {
            // The handshake was all that the authority wants (RFC 8737, 3).
            stream.shutdown().await?;
            return Err(io::Error::other("the connection was used only for ACME validation"));
        }
        Ok(ClientStream::Tls(Box::new(stream)))
    }
}
