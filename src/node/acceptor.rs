//! Takes a new connection through the steps before HTTP: the PROXY header and TLS.

use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use tokio::net::TcpStream;

use super::config::{Config, Options, Proxies};
use super::control_threads::ControlThreads;
use super::edge_protocols;
use super::files::Reserve;
use super::handlers::Role;
use super::portals::Sites;
use super::proxies::ProxyCheck;
use super::service::Service;
use super::shared::Shared;
use super::tls::{self, Handshakes};
use turnpike_http::client_stream::ClientStream;
use turnpike_http::memory::Holder;
use turnpike_http::server::{self, Opened, Proxied, ReadTimeouts, Shedder, Timeouts, WorkerSetup};
use turnpike_http::{memory, usage};
use turnpike_observe::tasks;
use turnpike_traffic::ingress::Listener;

/// Timeout for the head of a request.
const HEAD_DEADLINE: Duration = Duration::from_secs(10);
/// Maximum pause within the body of a request to an API; its connection is closed then.
const BODY_IDLE: Duration = Duration::from_secs(15);
/// Time by which a request to an API may fall behind the minimum rate of uploads.
const MAX_LAG: Duration = Duration::from_secs(30);
/// Maximum pause within a request to the control plane; its connection is closed then. Backups take
/// as long as they take, so there is no minimum rate; the readers of other bodies have their own
/// limit and an error that says so.
const OPERATOR_IDLE: Duration = Duration::from_secs(60);
/// Maximum idle time of a connection; a little under AWS's 310 s.
const KEEP_ALIVE: Duration = Duration::from_secs(300);

/// How long callers of APIs may take.
const CALLERS: ReadTimeouts =
    ReadTimeouts { head: HEAD_DEADLINE, idle: BODY_IDLE, lag: Some(MAX_LAG) };
/// How long operators may take.
const OPERATORS: ReadTimeouts =
    ReadTimeouts { head: HEAD_DEADLINE, idle: OPERATOR_IDLE, lag: None };

/// What the workers of a listener have in common.
#[derive(Clone)]
pub(super) struct Acceptor {
    role: Role,
    tls: Option<Arc<tls::Settings>>,
    proxies: Proxies,
    shed_delay: Duration,
    shared: Shared,
    threads: (ControlThreads, Sites),
    reserve: Arc<Reserve>,
}

impl Acceptor {
    pub(super) fn new(
        role: Role,
        tls: Option<Arc<tls::Settings>>,
        config: &Config,
        options: &Options,
        shared: Shared,
        threads: (ControlThreads, Sites),
    ) -> Self {
        let reserve =
            if role.serves_apis() { Reserve::of_callers() } else { Reserve::of_operators() };
        let (proxies, shed_delay) = (config.proxies.clone(), options.shed_delay);
        Self { role, tls, proxies, shed_delay, shared, threads, reserve: Arc::new(reserve) }
    }

    /// Sets up the workers of the listener on this port.
    pub(super) fn setup(self, port: u16) -> WorkerSetup {
        Arc::new(move || Box::pin(self.clone().worker(port)))
    }

    async fn worker(self, port: u16) -> io::Result<Box<dyn server::Worker>> {
        let Self { role, tls, proxies, shed_delay, shared, threads, reserve } = self;
        if role.serves_apis() {
            usage::count_this_thread();
            Shedder::start(shed_delay, turnpike_observe::process::thread_cpu_time, count_shed);
        }
        let (read, budget) = match role.serves_apis() {
            true => (CALLERS, &shared.figures.memory.callers),
            false => (OPERATORS, &shared.figures.memory.operators),
        };
        memory::install(budget.clone());
        let listener =
            role.listener(&shared, threads, port, tls.is_some() && role != Role::Edge).await;
        let listener =
            Rc::new(listener.map_err(|()| io::Error::other("failed to set up the routes"))?);
        let timeouts = Timeouts { read, idle: KEEP_ALIVE };
        let server = Rc::new(server::Server::new(timeouts, shared.clock.clone()));
        tasks::spawn_local(follow_drains(Rc::clone(&server), shared.service.clone()));
        let proxies = ProxyCheck::new(proxies, role.serves_apis());
        let handshakes = tls.map(Handshakes::new);
        Ok(Box::new(Worker { role, reserve, proxies, handshakes, server, listener }))
    }
}

async fn follow_drains(server: Rc<server::Server>, service: Service) {
    let mut withdrawn = service.withdrawn();
    loop {
        server.set_draining(withdrawn.borrow_and_update().is_some());
        if withdrawn.changed().await.is_err() {
            return;
        }
    }
}

/// What one worker thread does with new connections.
struct Worker {
    role: Role,
    reserve: Arc<Reserve>,
    /// For a node with trusted proxies.
    proxies: Option<ProxyCheck>,
    /// For a listener with TLS.
    handshakes: Option<Handshakes>,
    server: Rc<server::Server>,
    listener: Rc<Listener>,
}

impl server::Worker for Worker {
    fn admits(&self, connection: &std::net::TcpStream) -> bool {
        self.reserve.admits(connection, || memory::has_most(connection))
    }

    fn open(&self, mut socket: TcpStream) -> LocalBoxFuture<'_, io::Result<Opened>> {
        Box::pin(async move {
            let proxied = self.proxied(&mut socket).await?;
            Ok((self.secure(socket, proxied.as_deref()).await?, proxied))
        })
    }

    fn serve(&self, (stream, proxied): Opened) -> LocalBoxFuture<'_, ()> {
        self.listener.serve(&self.server, stream, proxied)
    }

    fn stop(&self) {
        self.server.stop();
    }
}

impl Worker {
    async fn proxied(&self, socket: &mut TcpStream) -> io::Result<Option<Box<Proxied>>> {
        let Some(proxies) = &self.proxies else { return Ok(None) };
        tokio::select! {
            // A connection that is ready is served, as it is without proxies.
            biased;
            // Boxed, so that no connection keeps the memory of this step.
            proxied = Box::pin(proxies.accept(socket)) => proxied,
            () = self.server.giving_up() => Err(io::ErrorKind::ConnectionAborted.into()),
        }
    }

    async fn leads_to_tls(&self, socket: &mut TcpStream) -> io::Result<bool> {
        tokio::select! {
            is = tokio::time::timeout(HEAD_DEADLINE, edge_protocols::leads_to_tls(socket)) => is?,
            () = self.server.giving_up() => Err(io::ErrorKind::ConnectionAborted.into()),
        }
    }

    async fn secure(
        &self,
        mut socket: TcpStream,
        proxied: Option<&Proxied>,
    ) -> io::Result<ClientStream> {
        let Some(handshakes) = &self.handshakes else { return Ok(ClientStream::Plain(socket)) };
        if self.role == Role::Edge && !Box::pin(self.leads_to_tls(&mut socket)).await? {
            return Ok(ClientStream::Plain(socket));
        }
        let client = match proxied {
            Some(proxied) => proxied.address(),
            None => socket.peer_addr().ok().map(|peer| peer.ip()),
        };
        let holder =
            proxied.map_or_else(|| client.map_or(Holder::TRUSTED, Holder::from), Proxied::holder);
        tokio::select! {
            stream = handshakes.complete(socket, client, holder) => stream,
            () = self.server.giving_up() => Err(io::ErrorKind::ConnectionAborted.into()),
        }
    }
}

fn count_shed(requests: u64) {
    use turnpike_observe::metrics::{REQUESTS_SHED, counter_of};
    counter_of(REQUESTS_SHED).increment(requests);
}
