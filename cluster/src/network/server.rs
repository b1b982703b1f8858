//! The server side: the cluster's port.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::TcpListener;
use tokio::task::{AbortHandle, JoinSet, spawn_blocking};

use super::client::ConnectionPool;
use super::connection::PortService;
use super::{Calls, Certificates, Handlers, Hello, Port};
use crate::tasks;

/// Delay after a connection could not be accepted, for example because there are too many open
/// files.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// Returns `true` if the connection with this local and remote address is to be closed.
type Rejects = fn(SocketAddr, SocketAddr) -> bool;

/// A node's port in a real network, with mutual TLS.
pub(crate) struct TlsPort {
    address: SocketAddr,
    listener: Arc<TcpListener>,
    serving: Mutex<Option<AbortHandle>>,
    certificates: Arc<Certificates>,
    rejects: Option<Rejects>,
}

impl TlsPort {
    pub(crate) async fn bind(address: &str, certificates: Certificates) -> io::Result<Self> {
        let listener = TcpListener::bind(address).await?;
        let address = listener.local_addr()?;
        Ok(Self {
            address,
            listener: Arc::new(listener),
            serving: Mutex::default(),
            certificates: Arc::new(certificates),
            rejects: None,
        })
    }

    /// Sets the check for incoming connections.
    pub(crate) fn rejecting(self, rejects: Option<Rejects>) -> Self {
        Self { rejects, ..self }
    }
}

impl Port for TlsPort {
    fn address(&self) -> SocketAddr {
        self.address
    }

    fn serve(&self, hello: Arc<Mutex<Hello>>, handlers: Arc<Handlers>) {
        let mut serving = self.serving.lock();
        serving.take().inspect(AbortHandle::abort);
        let certificates = Arc::clone(&self.certificates);
        let service = PortService { certificates, hello, handlers, limits: Arc::default() };
        let task = tasks::spawn(serve(Arc::clone(&self.listener), service, self.rejects));
        *serving = Some(task.abort_handle());
    }

    fn calls(&self, hello: Hello) -> Arc<dyn Calls> {
        let certificates = Arc::clone(&self.certificates);
        Arc::new(ConnectionPool::new(Box::new(move |hello| certificates.all(hello)), hello))
    }

    fn prefer_next_secret(&self) {
        self.certificates.prefer_next();
    }
}

/// Accepts and serves connections until the task is dropped.
async fn serve(listener: Arc<TcpListener>, service: PortService, rejects: Option<Rejects>) {
    let (service, mut connections) = (Arc::new(service), JoinSet::new());
    loop {
        while connections.try_join_next().is_some() {}
        match listener.accept().await {
            Ok((stream, from)) => {
                // One check at a time: further connections wait in the kernel's limited queue.
                if let (Some(rejects), Ok(local)) = (rejects, stream.local_addr())
                    && let Ok(true) = spawn_blocking(move || rejects(local, from)).await
                {
                    continue;
                }
                let (service, handshake) = (Arc::clone(&service), service.limits.begin_handshake());
                connections.spawn(async move { service.receive(stream, from, handshake).await });
            }
            Err(error) => {
                tracing::warn!(%error, "can't accept a connection from another node");
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
    }
}
