//! The worker threads of a listener. Workers accept connections themselves, and take them in turn.
//!
//! `SO_REUSEPORT` would spare the handover. It is not used, because it distributes a few connections
//! unevenly, and lets any process of the same user take a share of them.

use std::cell::RefCell;
use std::io;
use std::net::{TcpListener, TcpStream};
use std::num::NonZeroU32;
use std::rc::{self, Rc};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::time::Duration;

use actix::Arbiter;
use futures_util::future::{LocalBoxFuture, pending};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::net::{SocketFlags, accept_with};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::{mpsc, watch};
use tokio::task::coop::{consume_budget, unconstrained};
use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};

use super::overload::Shedder;
use super::proxies::Proxied;
use crate::client_stream::ClientStream;
use crate::memory;
use crate::usage::OpenConnection;

/// Number of workers that wait for connections. The second one accepts while the first is busy, and
/// each further one would be woken in vain.
const ACCEPTING: usize = 2;
/// Number of connections that a worker accepts without emptying the queue, before the others help.
/// A shorter burst is distributed evenly.
const BACKLOG: usize = 256;
/// Number of connections that a worker then accepts for itself, each time that it is handed one.
const HELPED: usize = 8;
/// Maximum number of connections of one worker. WebSocket connections count only while they are being
/// opened.
const MAX_CONNECTIONS: usize = 25_000;
/// Number of connections of one worker from which on the address that has most gets no more.
const CROWDED: usize = MAX_CONNECTIONS / 8 * 7;
/// Maximum number of threads for the blocking work of a listener's workers.
const MAX_HELPERS: usize = 512;
/// Pause after a failure to accept a connection, which is mostly a lack of files.
const ERROR_PAUSE: Duration = Duration::from_millis(500);
/// Time for the TCP handshakes in progress to finish before a socket closes, on a local network.
const HANDSHAKE_TIME: Duration = Duration::from_millis(10);
/// Interval at which the numbers of connections are checked, when they are waited for.
const POLL: Duration = Duration::from_millis(10);

thread_local! {
    /// The worker of this thread, and the flag that is set when its listener gives up on requests.
    static CURRENT: RefCell<(rc::Weak<Thread>, Arc<AtomicBool>)> = RefCell::default();
}

/// Starts a task that outlives its request. A worker counts the task as a connection, so a graceful
/// stop waits for it.
pub fn spawn_as_connection(task: LocalBoxFuture<'static, ()>) {
    let counted = CURRENT.with_borrow(|(thread, _)| thread.upgrade()).map(|thread| {
        thread.team.members[thread.index].connections.fetch_add(1, Relaxed);
        Counted(thread)
    });
    spawn_local(async move {
        task.await;
        drop(counted);
    });
}

/// Whether this thread's worker is dropping the requests that have outlasted its stop.
pub fn has_stopped() -> bool {
    CURRENT.try_with(|current| current.borrow().1.load(Relaxed)).unwrap_or(true)
}

/// A connection on which HTTP can start, and its trusted proxy if it has one.
pub type Opened = (ClientStream, Option<Box<Proxied>>);

/// A connection for another worker, and the socket if that worker is to accept more.
type Handover = (TcpStream, Weak<TcpListener>);

/// Sets up the current thread as a worker.
pub type WorkerSetup =
    Arc<dyn Fn() -> LocalBoxFuture<'static, io::Result<Box<dyn Worker>>> + Send + Sync>;

/// The connection handler of one thread.
// Not a type parameter, so that the event loop is compiled with this crate's optimizations.
pub trait Worker {
    /// Whether a new connection is kept. Otherwise, it is closed at once.
    fn admits(&self, connection: &TcpStream) -> bool;

    /// Runs the steps before HTTP, such as the TLS handshake.
    fn open(&self, connection: tokio::net::TcpStream) -> LocalBoxFuture<'_, io::Result<Opened>>;

    /// Serves a connection until it ends or is upgraded.
    fn serve(&self, opened: Opened) -> LocalBoxFuture<'_, ()>;

    /// Ends each connection as soon as its requests have their responses.
    fn stop(&self);
}

/// The running workers of a listener.
pub struct Workers {
    team: Arc<Team>,
    /// The accepting workers own the socket.
    socket: Weak<TcpListener>,
    threads: Vec<Arbiter>,
    drain: Duration,
}

/// State that the workers share.
struct Team {
    members: Vec<Member>,
    /// Number of connections that were offered to a worker.
    turn: AtomicUsize,
    is_stopping: watch::Sender<bool>,
    has_stopped: Arc<AtomicBool>,
}

#[repr(align(128))]
struct Member {
    /// Number of its connections, including those in its queue. This bounds the queue.
    connections: AtomicUsize,
    queue: mpsc::UnboundedSender<Handover>,
}

impl Workers {
    /// Serves a socket with this number of threads. When they stop, requests have `drain` to end.
    pub fn start(
        setup: &WorkerSetup,
        socket: TcpListener,
        workers: usize,
        drain: Duration,
    ) -> io::Result<Self> {
        socket.set_nonblocking(true)?;
        let socket = Arc::new(socket);
        let (queues, receivers): (Vec<_>, Vec<_>) =
            (0..workers).map(|_| mpsc::unbounded_channel()).unzip();
        let member = |queue| Member { connections: AtomicUsize::new(0), queue };
        let members = queues.into_iter().map(member).collect();
        let (turn, is_stopping, has_stopped) = Default::default();
        let team = Arc::new(Team { members, turn, is_stopping, has_stopped });
        let (started, results) = std::sync::mpsc::channel();
        let mut threads = Vec::new();
        for (index, queue) in receivers.into_iter().enumerate() {
            let mut runtime = tokio::runtime::Builder::new_current_thread();
            let runtime =
                runtime.enable_all().max_blocking_threads(MAX_HELPERS.div_ceil(workers)).build()?;
            let (setup, team, started) = (Arc::clone(setup), Arc::clone(&team), started.clone());
            let socket = (index < ACCEPTING).then(|| Arc::clone(&socket));
            let thread = Arbiter::with_tokio_rt(|| runtime);
            thread.spawn_fn(move || {
                spawn_local(async move {
                    let thread = setup().await.map(|worker| Thread { team, index, worker });
                    let _ = started.send(thread.and_then(|thread| thread.start(socket, queue)));
                });
            });
            threads.push(thread);
        }
        drop(started);
        for _ in 0..workers {
            results.recv().map_err(io::Error::other)??;
        }
        Ok(Self { team, socket: Arc::downgrade(&socket), threads, drain })
    }

    /// Closes the socket and ends the threads. If `gracefully`, requests in flight finish first.
    pub async fn stop(&self, gracefully: bool) {
        if gracefully && self.socket.upgrade().is_some_and(|it| keep_new_clients_out(&it).is_ok()) {
            sleep(HANDSHAKE_TIME).await;
        }
        self.team.is_stopping.send_replace(true);
        let has_connections = |member: &Member| member.connections.load(Relaxed) > 0;
        let draining = async {
            while self.socket.strong_count() > 0 || self.team.members.iter().any(has_connections) {
                sleep(POLL).await;
            }
        };
        if gracefully {
            let _ = timeout(self.drain, draining).await;
        }
        self.team.has_stopped.store(true, Relaxed);
        for thread in &self.threads {
            thread.stop();
        }
    }
}

impl Team {
    /// Counts a new connection for the next worker that has room, and returns that worker.
    async fn next_with_room(&self) -> usize {
        loop {
            for _ in &self.members {
                let index = self.turn.fetch_add(1, Relaxed) % self.members.len();
                let more = |count| (count < MAX_CONNECTIONS).then_some(count + 1);
                if self.members[index].connections.try_update(Relaxed, Relaxed, more).is_ok() {
                    return index;
                }
            }
            sleep(POLL).await;
        }
    }

    async fn stopping(&self) {
        if self.is_stopping.subscribe().wait_for(|is_stopping| *is_stopping).await.is_err() {
            pending().await
        }
    }
}

/// One worker, on its own thread.
struct Thread {
    team: Arc<Team>,
    index: usize,
    worker: Box<dyn Worker>,
}

/// A connection that its worker counts.
struct Counted(Rc<Thread>);

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.team.members[self.0.index].connections.fetch_sub(1, Relaxed);
    }
}

impl Thread {
    fn start(
        self,
        socket: Option<Arc<TcpListener>>,
        mut queue: mpsc::UnboundedReceiver<Handover>,
    ) -> io::Result<()> {
        #[expect(deprecated, reason = "the successor is unsafe, and a listener owns its file")]
        let socket = socket.map(|it| AsyncFd::with_interest(it, Interest::READABLE)).transpose()?;
        let this = Rc::new(self);
        CURRENT.set((Rc::downgrade(&this), Arc::clone(&this.team.has_stopped)));
        let receiving = Rc::clone(&this);
        spawn_local(async move {
            while let Some((connection, socket)) = queue.recv().await {
                receiving.serve(connection);
                if let Some(socket) = socket.upgrade().filter(|_| !receiving.is_crowded()) {
                    receiving.accept_waiting(&socket, HELPED);
                }
            }
        });
        spawn_local(async move {
            let accepting = async {
                match &socket {
                    Some(socket) => this.accept_all(socket).await,
                    None => pending().await,
                }
            };
            tokio::select! {
                biased;
                () = this.team.stopping() => {}
                () = accepting => {}
            }
            if let Some(socket) = socket {
                // Closing the socket would reset these connections.
                this.accept_waiting(socket.get_ref(), MAX_CONNECTIONS);
            }
            this.worker.stop();
        });
        Ok(())
    }

    async fn accept_all(self: &Rc<Self>, socket: &AsyncFd<Arc<TcpListener>>) {
        let mut streak = 0_usize;
        loop {
            // Only this worker's own connections count against its turn, so that a busy worker
            // does not keep the others waiting.
            let accepting = socket.async_io(Interest::READABLE, |socket| {
                let accepted = if streak == 0 { accept(socket) } else { accept_another(socket) };
                streak = if accepted.is_ok() { streak.saturating_add(1) } else { 0 };
                accepted
            });
            let connection = match unconstrained(accepting).await {
                Ok(connection) if self.admits(&connection) => connection,
                Err(error) if Errno::from_io_error(&error) != Some(Errno::CONNABORTED) => {
                    tracing::error!(%error, "failed to accept a connection");
                    sleep(ERROR_PAUSE).await;
                    continue;
                }
                Ok(_) | Err(_) => {
                    consume_budget().await;
                    continue;
                }
            };
            match self.team.next_with_room().await {
                own if own == self.index => {
                    self.serve(connection);
                    consume_budget().await;
                }
                other => {
                    let socket = (streak > BACKLOG).then(|| Arc::downgrade(socket.get_ref()));
                    // This fails only when the threads have been told to stop.
                    drop(
                        self.team.members[other]
                            .queue
                            .send((connection, socket.unwrap_or_default())),
                    );
                }
            }
        }
    }

    /// Serves up to `limit` connections from the socket's queue.
    fn accept_waiting(self: &Rc<Self>, socket: &TcpListener, limit: usize) {
        let waiting = std::iter::from_fn(|| accept(socket).ok()).take(limit);
        for connection in waiting.filter(|connection| self.admits(connection)) {
            self.team.members[self.index].connections.fetch_add(1, Relaxed);
            self.serve(connection);
        }
    }

    /// The workers take connections in turn, so each has about as many as this one.
    fn is_crowded(&self) -> bool {
        self.team.members[self.index].connections.load(Relaxed) >= CROWDED
    }

    fn admits(&self, connection: &TcpStream) -> bool {
        !(self.is_crowded() && memory::has_most(connection)) && self.worker.admits(connection)
    }

    /// Serves a connection that is already counted.
    fn serve(self: &Rc<Self>, connection: TcpStream) {
        Shedder::count_connection();
        let counted = Counted(Rc::clone(self));
        spawn_local(async move {
            let (counted, _open) = (counted, OpenConnection::count());
            let worker = &counted.0.worker;
            let Ok(connection) = tokio::net::TcpStream::from_std(connection) else { return };
            if let Ok(opened) = worker.open(connection).await {
                worker.serve(opened).await;
            }
        });
    }
}

/// Stops new connections, so that their clients can safely go elsewhere. A connection that is
/// established while the socket closes would be reset instead, after the client has sent its request.
fn keep_new_clients_out(socket: &TcpListener) -> io::Result<()> {
    // Without privileges, recent kernels reject the filter, and those before 5.7 reject the binding.
    ignore_new_clients(socket).or_else(|_| refuse_new_clients(socket))
}

/// Binds the socket to an interface that does not exist, so the kernel refuses new connections.
/// Handshakes in progress still finish. The option applies to IPv6 too.
fn refuse_new_clients(socket: &TcpListener) -> io::Result<()> {
    let nowhere = NonZeroU32::new(i32::MAX.unsigned_abs());
    socket2::SockRef::from(socket).bind_device_by_index_v4(nowhere)
}

/// Has the kernel drop the first packet of each new connection. Its client repeats the packet, and
/// is then refused.
fn ignore_new_clients(socket: &TcpListener) -> io::Result<()> {
    use socket2::{SockFilter, SockRef};

    // Instructions of classic BPF, which sees a segment from its TCP header on.
    const LOAD_BYTE: u16 = 0x30;
    const JUMP_IF_SET: u16 = 0x45;
    const KEEP_BYTES: u16 = 0x06;
    const FLAGS_OFFSET: u32 = 13;
    const SYN: u32 = 0x02;
    SockRef::from(socket).attach_filter(&[
        SockFilter::new(LOAD_BYTE, 0, 0, FLAGS_OFFSET),
        SockFilter::new(JUMP_IF_SET, 0, 1, SYN),
        SockFilter::new(KEEP_BYTES, 0, 0, 0),
        SockFilter::new(KEEP_BYTES, 0, 0, u32::MAX),
    ])
}

/// Accepts a connection without blocking.
fn accept(socket: &TcpListener) -> io::Result<TcpStream> {
    Ok(accept_with(socket, SocketFlags::NONBLOCK | SocketFlags::CLOEXEC)?.into())
}

/// The same where the queue is probably empty. An `accept` that finds no connection costs far more
/// than this check, because Linux creates a socket first.
fn accept_another(socket: &TcpListener) -> io::Result<TcpStream> {
    let ready = poll(&mut [PollFd::new(socket, PollFlags::IN)], Some(&Timespec::default()));
    if ready == Ok(0) { Err(io::ErrorKind::WouldBlock.into()) } else { accept(socket) }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    /// Sends its number, and echoes one byte.
    struct Numbered(u8);

    impl Worker for Numbered {
        fn admits(&self, _: &TcpStream) -> bool {
            true
        }

        fn open(&self, socket: tokio::net::TcpStream) -> LocalBoxFuture<'_, io::Result<Opened>> {
            Box::pin(async { Ok((ClientStream::Plain(socket), None)) })
        }

        fn serve(&self, (mut stream, _): Opened) -> LocalBoxFuture<'_, ()> {
            Box::pin(async move {
                stream.write_u8(self.0).await.unwrap();
                if let Ok(byte) = stream.read_u8().await {
                    stream.write_u8(byte).await.unwrap();
                }
            })
        }

        fn stop(&self) {}
    }

    fn numbered() -> WorkerSetup {
        let started = AtomicUsize::new(0);
        Arc::new(move || {
            let worker: Box<dyn Worker> = Box::new(Numbered(started.fetch_add(1, Relaxed) as u8));
            Box::pin(async { Ok(worker) })
        })
    }

    #[test]
    fn new_clients_are_kept_out_and_waiting_ones_are_served() {
        use std::io::{Read, Write};

        for stop in [keep_new_clients_out, refuse_new_clients] {
            let socket = TcpListener::bind("127.0.0.1:0").unwrap();
            let address = socket.local_addr().unwrap();
            let mut waiting = TcpStream::connect(address).unwrap();
            stop(&socket).unwrap();
            assert!(TcpStream::connect_timeout(&address, Duration::from_millis(200)).is_err());
            waiting.write_all(b"a").unwrap();
            let (mut accepted, _) = socket.accept().unwrap();
            accepted.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
            assert_eq!(accepted.read(&mut [0]).unwrap(), 1);
        }
    }

    #[test]
    fn a_worker_that_is_handed_the_socket_accepts_more_connections() {
        actix::System::new().block_on(async {
            let bind = || TcpListener::bind("127.0.0.1:0").unwrap();
            let workers = Workers::start(&numbered(), bind(), 1, Duration::ZERO).unwrap();
            // No worker waits for this socket.
            let socket = Arc::new(bind());
            let connect = |_| TcpStream::connect(socket.local_addr().unwrap()).unwrap();
            let clients = Vec::from_iter((0..=HELPED).map(connect));
            let member = &workers.team.members[workers.team.next_with_room().await];
            member.queue.send((accept(&socket).unwrap(), Arc::downgrade(&socket))).unwrap();
            for client in &clients {
                client.set_read_timeout(Some(Duration::from_secs(60))).unwrap();
                assert_eq!(client.peek(&mut [0]).unwrap(), 1);
            }
            assert_eq!(member.connections.load(Relaxed), clients.len());
            workers.stop(false).await;
        });
    }

    #[test]
    fn workers_take_connections_in_turn_and_finish_them_before_they_stop() {
        let setup = numbered();
        actix::System::new().block_on(async {
            let socket = TcpListener::bind("127.0.0.1:0").unwrap();
            let address = socket.local_addr().unwrap();
            let workers = Workers::start(&setup, socket, 3, Duration::from_secs(600)).unwrap();
            let (mut clients, mut counts) = (Vec::new(), BTreeMap::<u8, u32>::new());
            for _ in 0..6 {
                let mut client = tokio::net::TcpStream::connect(address).await.unwrap();
                *counts.entry(client.read_u8().await.unwrap()).or_default() += 1;
                clients.push(client);
            }
            assert_eq!(Vec::from_iter(counts), [(0, 2), (1, 2), (2, 2)]);
            let finishing = async {
                while tokio::net::TcpStream::connect(address).await.is_ok() {}
                for client in &mut clients {
                    client.write_u8(7).await.unwrap();
                    assert_eq!(client.read_u8().await.unwrap(), 7);
                }
            };
            tokio::join!(biased; workers.stop(true), finishing);
        });
    }
}
