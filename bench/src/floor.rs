//! `floor`: a relay that copies bytes between each client and a pooled backend connection.
//!
//! It parses nothing, and a request takes two reads and two writes. No proxy on ordinary sockets can
//! cost much less. It drops a connection whose socket does not take a write at once.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::AsRawFd as _;
use std::path::PathBuf;
use std::sync::Arc;

use mio::net::{TcpListener, TcpStream};
use mio::{Events, Interest, Poll, Token};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

/// Maximum length of one read, in bytes.
const READ: usize = 64 << 10;
/// Maximum number of sockets that are read before their bytes are sent.
const TURN: usize = 64;
/// Length of the queue of new connections.
const BACKLOG: i32 = 4096;
/// The tokens of the listeners. A connection's token is its file descriptor, which is higher.
const PLAIN: Token = Token(0);
const TLS: Token = Token(1);

/// Options of `floor`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// A file like bench/peers/relay.json
    settings: PathBuf,
}

#[derive(serde::Deserialize)]
struct Settings {
    port: u16,
    tls_port: u16,
    upstream: u16,
    certificate: PathBuf,
    private_key: PathBuf,
}

trait Stream: Read + Write {}

impl<T: Read + Write> Stream for T {}

struct End {
    stream: Box<dyn Stream>,
    /// The token of the end that gets this one's bytes.
    other: usize,
    is_client: bool,
}

struct Relay {
    poll: Poll,
    upstream: u16,
    /// The connections by their tokens.
    ends: Vec<Option<End>>,
    idle_backends: Vec<usize>,
}

/// Relays until the process is ended.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let settings = serde_json::from_slice(&std::fs::read(options.settings)?)?;
    let (failed, failure) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || failed.send(serve(&settings)));
    failure.await?
}

fn serve(settings: &Settings) -> anyhow::Result<()> {
    let chain = vec![CertificateDer::from_pem_file(&settings.certificate)?];
    let key = PrivateKeyDer::from_pem_file(&settings.private_key)?;
    let tls = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let tls = tls.with_safe_default_protocol_versions()?.with_no_client_auth();
    let tls = Arc::new(tls.with_single_cert(chain, key)?);
    let mut relay = Relay {
        poll: Poll::new()?,
        upstream: settings.upstream,
        ends: Vec::new(),
        idle_backends: Vec::new(),
    };
    let listeners = [relay.listen(settings.port, PLAIN)?, relay.listen(settings.tls_port, TLS)?];
    let (mut events, mut buffer, mut reads) =
        (Events::with_capacity(TURN), vec![0; TURN * READ], Vec::new());
    loop {
        relay.poll.poll(&mut events, None)?;
        let mut filled = 0;
        for event in &events {
            let Token(token) = event.token();
            if let Some(listener) = listeners.get(token) {
                while let Ok((socket, _)) = listener.accept() {
                    relay.open(socket, (event.token() == TLS).then_some(&tls))?;
                }
            } else if event.is_read_closed() {
                relay.close(token);
            } else if let Some(end) = &mut relay.ends[token]
                && let Ok(length) = end.stream.read(&mut buffer[filled..][..READ])
            {
                reads.push((end.other, filled..filled + length));
                filled += length;
            }
        }
        // Writing at the end of the turn wakes the other processes less often.
        for (token, bytes) in reads.drain(..) {
            if relay.ends[token]
                .as_mut()
                .is_some_and(|end| end.stream.write_all(&buffer[bytes]).is_err())
            {
                relay.close(token);
            }
        }
    }
}

impl Relay {
    fn listen(&self, port: u16, token: Token) -> io::Result<TcpListener> {
        let mut listener = TcpListener::bind(loopback(port))?;
        let socket = socket2::SockRef::from(&listener);
        socket.listen(BACKLOG)?;
        // Connections inherit this option.
        socket.set_tcp_nodelay(true)?;
        self.poll.registry().register(&mut listener, token, Interest::READABLE)?;
        Ok(listener)
    }

    fn open(
        &mut self,
        mut socket: TcpStream,
        tls: Option<&Arc<ServerConfig>>,
    ) -> anyhow::Result<()> {
        let client = self.register(&mut socket)?;
        let backend = self.idle_backends.pop().map_or_else(|| self.connect(), Ok)?;
        let stream: Box<dyn Stream> = match tls {
            Some(tls) => {
                Box::new(StreamOwned::new(ServerConnection::new(Arc::clone(tls))?, socket))
            }
            None => Box::new(socket),
        };
        self.ends[client] = Some(End { stream, other: backend, is_client: true });
        if let Some(end) = &mut self.ends[backend] {
            end.other = client;
        }
        Ok(())
    }

    fn connect(&mut self) -> io::Result<usize> {
        let socket = std::net::TcpStream::connect(loopback(self.upstream))?;
        socket.set_nodelay(true)?;
        socket.set_nonblocking(true)?;
        let mut socket = TcpStream::from_std(socket);
        let token = self.register(&mut socket)?;
        self.ends[token] = Some(End { stream: Box::new(socket), other: 0, is_client: false });
        Ok(token)
    }

    fn register(&mut self, socket: &mut TcpStream) -> io::Result<usize> {
        let token = socket.as_raw_fd() as usize;
        self.ends.resize_with(self.ends.len().max(token + 1), || None);
        self.poll.registry().register(socket, Token(token), Interest::READABLE).map(|()| token)
    }

    fn close(&mut self, token: usize) {
        let client = self.ends[token].take().filter(|end| end.is_client);
        self.idle_backends.extend(client.map(|client| client.other));
    }
}

fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}
