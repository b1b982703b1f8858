//! The worker threads of a listener, and its new connections until HTTP is spoken on them.

use std::io;
use std::net::TcpListener;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix_service::{fn_factory, fn_service};
use actix_web::dev::{Server, ServerHandle};
use actix_web::rt::spawn;
use tokio::net::TcpStream;

use super::config::{Config, Options, Proxies};
use super::control_threads::ControlThreads;
use super::files::Reserve;
use super::handlers::Role;
use super::portals::Sites;
use super::proxies::ProxyCheck;
use super::shared::Shared;
use super::tls::{self, Handshakes};
use turnpike_http::client_stream::ClientStream;
use turnpike_http::server::{self, Proxied, ReadTimeouts, Shedder, Timeouts};
use turnpike_http::usage::{self, OpenConnection};
use turnpike_traffic::ingress::Listener;

/// Timeout for the head of a request.
const HEAD_DEADLINE: Duration = Duration::from_secs(10);
/// Maximum pause within the body of a request to an API; its connection is closed then.
const BODY_IDLE: Duration = Duration::from_secs(15);
/// Timeout for a whole request to an API, head and body.
const REQUEST_DEADLINE: Duration = Duration::from_secs(30);
/// Maximum pause within a request to the control plane; its connection is closed then. Backups take
/// as long as they take, so there is no timeout for the whole; what reads other bodies has a
/// shorter deadline and an error that says so.
const OPERATOR_IDLE: Duration = Duration::from_secs(60);
/// Maximum idle time of a connection; a little under AWS's 310 s.
const KEEP_ALIVE: Duration = Duration::from_secs(300);
/// Connections of one worker. WebSocket connections are among them only while they are being
/// opened.
const CONNECTIONS: usize = 25_000;

/// How long callers of APIs may take.
const CALLERS: ReadTimeouts =
    ReadTimeouts { head: HEAD_DEADLINE, idle: BODY_IDLE, whole: Some(REQUEST_DEADLINE) };
/// How long operators may take.
const OPERATORS: ReadTimeouts =
    ReadTimeouts { head: HEAD_DEADLINE, idle: OPERATOR_IDLE, whole: None };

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

    /// Serves a socket with this number of threads. When they stop, requests have `drain` to end.
    pub(super) fn start(
        self,
        socket: TcpListener,
        workers: usize,
        drain: Duration,
    ) -> io::Result<ServerHandle> {
        let builder = Server::build()
            .workers(workers)
            .max_concurrent_connections(CONNECTIONS)
            .shutdown_timeout(drain.as_secs())
            .disable_signals();
        let (stopping, port) = (builder.graceful_shutdown_signal(), socket.local_addr()?.port());
        let name = format!("{:?}", self.role);
        let service = move || {
            let (this, stopping) = (self.clone(), stopping.clone());
            async move {
                let worker = Rc::new(this.worker(port).await?);
                let stopped = Rc::clone(&worker);
                spawn(async move {
                    stopping.notified().await;
                    stopped.server.stop();
                });
                Ok::<_, ()>(fn_service(move |socket| Rc::clone(&worker).accept(socket)))
            }
        };
        let server = builder.listen(name, socket, move || fn_factory(service.clone()))?.run();
        let handle = server.handle();
        spawn(server);
        Ok(handle)
    }

    async fn worker(self, port: u16) -> Result<Worker, ()> {
        let Self { role, tls, proxies, shed_delay, shared, threads, reserve } = self;
        if role.serves_apis() {
            usage::count_this_thread();
            Shedder::start(shed_delay, turnpike_observe::process::thread_cpu_time, count_shed);
        }
        let read = if role.serves_apis() { CALLERS } else { OPERATORS };
        let listener = Rc::new(role.listener(&shared, threads, port, tls.is_some()).await?);
        let timeouts = Timeouts { read, idle: KEEP_ALIVE };
        let server = server::Server::new(timeouts, shared.clock.clone());
        let proxies = ProxyCheck::new(proxies, role.serves_apis());
        Ok(Worker { reserve, proxies, handshakes: tls.map(Handshakes::new), server, listener })
    }
}

/// What one worker thread does with new connections.
struct Worker {
    reserve: Arc<Reserve>,
    /// For a node with trusted proxies.
    proxies: Option<ProxyCheck>,
    /// For a listener with TLS.
    handshakes: Option<Handshakes>,
    server: server::Server,
    listener: Rc<Listener>,
}

impl Worker {
    /// Accepts a connection, and serves it to its end.
    fn accept(self: Rc<Self>, socket: TcpStream) -> impl Future<Output = io::Result<()>> {
        Shedder::count_connection();
        // What is refused is closed at once.
        let admitted = self.reserve.admits(&socket).then_some(socket).ok_or_else(no_files);
        async move {
            let mut socket = admitted?;
            let _open = OpenConnection::count();
            socket.set_nodelay(true)?;
            let proxied = self.proxied(&mut socket).await?;
            let stream = self.secure(socket, proxied.as_deref()).await?;
            self.listener.serve(&self.server, stream, proxied).await;
            Ok(())
        }
    }

    async fn proxied(&self, socket: &mut TcpStream) -> io::Result<Option<Box<Proxied>>> {
        let Some(proxies) = &self.proxies else { return Ok(None) };
        tokio::select! {
            // A connection that is ready is served, as it is without proxies.
            biased;
            // Boxed, so that no connection keeps the memory of this step.
            proxied = Box::pin(proxies.accept(socket)) => proxied,
            () = self.server.stopping() => Err(io::ErrorKind::ConnectionAborted.into()),
        }
    }

    async fn secure(
        &self,
        socket: TcpStream,
        proxied: Option<&Proxied>,
    ) -> io::Result<ClientStream> {
        let Some(handshakes) = &self.handshakes else { return Ok(ClientStream::Plain(socket)) };
        let client = match proxied {
            Some(proxied) => proxied.address(),
            None => socket.peer_addr().ok().map(|peer| peer.ip()),
        };
        tokio::select! {
            stream = handshakes.complete(socket, client) => stream,
            // Nothing was asked yet.
            () = self.server.stopping() => Err(io::ErrorKind::ConnectionAborted.into()),
        }
    }
}

/// Why a connection is refused while few files are left.
fn no_files() -> io::Error {
    io::Error::other("the node has too many files open")
}

fn count_shed(requests: u64) {
    use turnpike_observe::metrics::{REQUESTS_SHED, counter_of};
    counter_of(REQUESTS_SHED).increment(requests);
}
