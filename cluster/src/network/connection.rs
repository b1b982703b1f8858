//! One connection to the cluster's port: authentication of the peer, then its requests.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use parking_lot::Mutex;
use rustls::server::Acceptor;
use serde_bytes::ByteBuf;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::codec::{Framed, LengthDelimitedCodec};

use super::credentials::Issuer;
use super::frame::{self, Frame, Greeting, Hello, Outbox, Ticket};
use super::limits::{Handshake, Limits};
use super::{Certificates, Handed, Handlers, Message, Redeem, Refused, tls};
use crate::tasks;
use crate::{NodeId, codec};

/// Timeout for a peer to authenticate itself.
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for redeeming a join token.
const REDEMPTION_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum number of concurrent requests on one connection.
const MAX_REQUESTS: usize = 1024;

type Frames = Framed<TlsStream<TcpStream>, LengthDelimitedCodec>;

/// What all connections to a port share.
pub(super) struct PortService {
    pub(super) certificates: Arc<Certificates>,
    pub(super) hello: Arc<Mutex<Hello>>,
    pub(super) handlers: Arc<Handlers>,
    pub(super) limits: Arc<Limits>,
}

impl PortService {
    /// Serves one connection until it ends.
    pub(super) async fn receive(
        &self,
        stream: TcpStream,
        from: SocketAddr,
        mut handshake: Handshake,
    ) {
        let authenticated = tokio::select! {
            authenticated = tokio::time::timeout(HANDSHAKE_TIMEOUT, self.authenticate(stream, from)) => {
                authenticated.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
            }
            () = handshake.aborted() => Err(io::Error::new(io::ErrorKind::QuotaExceeded, "too many concurrent handshakes")),
        };
        drop(handshake);
        let refused = match authenticated {
            Ok((frames, Greeting::Node(theirs), _)) => match self.limits.node() {
                Ok(_permit) => {
                    if let Err(error) = self.answer(frames, theirs.node).await {
                        tracing::debug!(
                            %from, %error,
                            "a connection to the cluster port was closed"
                        );
                    }
                    return;
                }
                Err(error) => error,
            },
            Ok((frames, Greeting::Ticket(ticket), issuer)) => match self.limits.ticket() {
                Ok(_permit) => {
                    let redeemed = tokio::time::timeout(
                        REDEMPTION_TIMEOUT,
                        self.redeem(frames, ticket, issuer),
                    )
                    .await;
                    match redeemed.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
                        Ok(()) => return,
                        Err(error) => error,
                    }
                }
                Err(error) => error,
            },
            Err(error) => error,
        };
        self.limits.refuse(from.ip(), &refused);
    }

    /// Authenticates the peer, and returns the issuer of the secret that it has used. Nothing is sent
    /// to the peer before that.
    async fn authenticate(
        &self,
        stream: TcpStream,
        from: SocketAddr,
    ) -> io::Result<(Frames, Greeting, &Issuer)> {
        let (hello, Certificates { first, next, .. }) =
            (self.hello.lock().clone(), &*self.certificates);
        stream.set_nodelay(true)?;
        let begun = LazyConfigAcceptor::new(Acceptor::default(), stream).await?;
        let (client_hello, outsiders) = (begun.client_hello(), &self.handlers.outsiders);
        let name = client_hello.server_name();
        let issuer = next.as_ref().filter(|next| next.has_name(name)).unwrap_or(first);
        if !issuer.has_name(name) && name.is_some_and(|name| name.ends_with(tls::NAME_SUFFIX)) {
            outsiders.without_secret.record(from.ip());
        }
        let credentials = issuer.credentials(&hello).map_err(io::Error::other)?;
        let server = credentials.server.clone().ok_or(io::ErrorKind::NotConnected)?;
        let mut frames = frame::frames(begun.into_stream(server).await?);
        let theirs = frame::hear_greeting(&mut frames).await?;
        let shown = frames.get_ref().get_ref().1.peer_certificates();
        if matches!(&theirs, Greeting::Node(it) if it.cluster.is_some() && it.cluster != hello.cluster)
            && tls::is_for(shown, &theirs.name())
        {
            outsiders.with_secret.record(from.ip());
        }
        credentials.verify(&theirs, shown)?;
        frame::greet(&mut frames, &credentials.greeting).await?;
        Ok((frames, theirs, issuer))
    }

    /// Handles a node's requests until it closes the connection.
    async fn answer(&self, mut frames: Frames, node: NodeId) -> io::Result<()> {
        frame::enlarge(&mut frames);
        let (writing, mut reading) = frames.split();
        let (answers, writer) = Outbox::new(writing);
        let writer = tasks::spawn(writer);
        let permits = Arc::new(Semaphore::new(MAX_REQUESTS));
        while let Some(bytes) = reading.next().await {
            let Frame::Request { number, name, payload } = frame::decode(&bytes?)? else { break };
            let Ok(permit) = Arc::clone(&permits).acquire_owned().await else { break };
            let (handlers, answers) = (Arc::clone(&self.handlers), answers.clone());
            tasks::spawn(async move {
                let payload = handlers.answer(node, &name, &payload).await.map(ByteBuf::from);
                if let Ok(bytes) = frame::encode(&Frame::Reply { number, payload }) {
                    answers.send(bytes).await;
                }
                drop(permit);
            });
        }
        writer.abort();
        Ok(())
    }

    /// Lets the holder of a join token redeem it, and nothing else. It is told the reason of a
    /// refusal, as it has authenticated itself.
    async fn redeem(&self, mut frames: Frames, ticket: Ticket, issuer: &Issuer) -> io::Result<()> {
        let refuse = |why: String| Err(io::Error::new(io::ErrorKind::PermissionDenied, why));
        let Some(bytes) = frames.next().await else { return Ok(()) };
        let (number, payload) = match frame::decode(&bytes?)? {
            Frame::Request { number, name, payload } if name == Redeem::NAME => (number, payload),
            Frame::Request { .. } | Frame::Reply { .. } => {
                return refuse("a join token was used for a request other than joining".to_owned());
            }
        };
        frame::enlarge(&mut frames);
        let reply = match self.handlers.redeem(ticket, codec::decode(&payload)?).await {
            // Whoever has the old secret can create tokens, and must not get the new one for them.
            Ok(Handed(secret))
                if self.certificates.next.is_some() && secret != issuer.secret.bytes() =>
            {
                let why = "the join token belongs to a cluster secret that is not in use; create \
                           a new token";
                Err(Refused::Final(why.to_owned()))
            }
            reply => reply,
        };
        let payload = Ok(ByteBuf::from(codec::encode(&reply)?));
        frames.send(frame::encode(&Frame::Reply { number, payload })?).await?;
        frames.get_mut().shutdown().await?;
        match reply {
            Err(Refused::Final(why)) => refuse(why),
            Ok(_) | Err(Refused::NotLeader | Refused::NotMember(_)) => Ok(()),
        }
    }
}
