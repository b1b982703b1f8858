//! `websocket-load`: opens connections that idle or echo, in a process of its own because of the
//! limit on open files.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::process::Command;
use tokio::task::JoinSet;

use super::server::Target;
use crate::cores;
use crate::output;
use crate::process::{self, Process};

/// Number of connections that are opened concurrently.
const CONCURRENT_OPENS: u32 = 32;
/// Maximum number of connections from one source address, which has a limited number of ports.
const PER_ADDRESS: u32 = 20_000;
/// The message, as long as a typical chat message.
const MESSAGE: &str = r#"{"action":"echo","text":"The quick brown fox jumps over the lazy dog, over and over again."}"#;
/// Timeout for opening all connections.
const OPEN_TIMEOUT: Duration = Duration::from_secs(300);

/// Options of `websocket-load`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// The server's address
    #[arg(long)]
    address: SocketAddr,
    /// The request path
    #[arg(long)]
    path: String,
    /// Number of connections
    #[arg(long)]
    connections: u32,
    /// Echo for this time, in seconds, and print the number of echoed messages; without it, idle
    /// until the process is ended
    #[arg(long)]
    seconds: Option<u64>,
}

/// Opens the connections, which then idle or echo.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let begin = Instant::now();
    let mut opening = JoinSet::new();
    let mut open = Vec::new();
    for number in 0..options.connections {
        if opening.len() as u32 >= CONCURRENT_OPENS {
            open.push(opening.join_next().await.context("a connection is being opened")???);
        }
        let source = Ipv4Addr::from(u32::from(Ipv4Addr::LOCALHOST) + number / PER_ADDRESS);
        opening.spawn(connect(options.address, source, options.path.clone()));
    }
    while let Some(opened) = opening.join_next().await {
        open.push(opened??);
    }
    let per_second = f64::from(options.connections) / begin.elapsed().as_secs_f64();
    let Some(seconds) = options.seconds else {
        output::print(&format!("open {per_second}"));
        // Until the parent process ends this one.
        return std::future::pending().await;
    };
    let end = Instant::now() + Duration::from_secs(seconds);
    let echo = |mut stream| async move { echo_while(&mut stream, |_| Instant::now() < end).await };
    let mut echoing: JoinSet<_> = open.into_iter().map(echo).collect();
    let mut echoes = 0;
    while let Some(count) = echoing.join_next().await {
        echoes += count??;
    }
    output::print(&format!("echoed {echoes}"));
    Ok(())
}

async fn connect(address: SocketAddr, source: Ipv4Addr, path: String) -> anyhow::Result<TcpStream> {
    let socket = TcpSocket::new_v4()?;
    // A bound socket takes a port for all destinations; an unbound one shares it with connections
    // to other destinations.
    if source != Ipv4Addr::LOCALHOST {
        socket.bind(SocketAddr::new(IpAddr::V4(source), 0)).context("no port is free")?;
    }
    let mut stream =
        socket.connect(address).await.with_context(|| format!("cannot connect to {address}"))?;
    stream.set_nodelay(true)?;
    let request = format!(
        "GET {path} HTTP/1.1\r\nHost: {address}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await?;
    let mut answer = Vec::new();
    while !answer.ends_with(b"\r\n\r\n") {
        anyhow::ensure!(stream.read_buf(&mut answer).await? > 0, "a handshake was not answered");
    }
    let line = String::from_utf8_lossy(&answer);
    anyhow::ensure!(line.starts_with("HTTP/1.1 101 "), "a handshake was answered with {line:?}");
    Ok(stream)
}

/// Sends the message and waits for its echo, while `goes_on` holds for the number of echoes so far;
/// returns that number.
pub(crate) async fn echo_while(
    stream: &mut TcpStream,
    goes_on: impl Fn(u64) -> bool,
) -> anyhow::Result<u64> {
    // The mask consists of zeros, which is valid, so the message is sent unchanged.
    let mut frame = vec![0x81, 0x80 | MESSAGE.len() as u8, 0, 0, 0, 0];
    frame.extend_from_slice(MESSAGE.as_bytes());
    let mut back = vec![0; 2 + MESSAGE.len()];
    let mut echoes = 0;
    while goes_on(echoes) {
        stream.write_all(&frame).await?;
        stream.read_exact(&mut back).await.context("a message was not answered")?;
        anyhow::ensure!(&back[2..] == MESSAGE.as_bytes(), "a message came back as another");
        echoes += 1;
    }
    Ok(echoes)
}

/// A load for a server.
pub(crate) struct Load<'a> {
    pub(crate) target: &'a Target,
    pub(crate) connections: u32,
    /// Duration of echoing, in seconds; without it, connections idle.
    pub(crate) seconds: Option<u64>,
}

/// Connections that idle until this is dropped.
pub(crate) struct Held {
    pub(crate) per_second: f64,
    _process: Process,
}

/// A load that is running.
pub(crate) struct Running(Process);

impl Load<'_> {
    /// Opens idle connections.
    pub(crate) async fn hold(&self, cores: &str) -> anyhow::Result<Held> {
        let Running(mut process) = self.start(cores)?;
        let per_second = process.announced("open ", OPEN_TIMEOUT).await.with_context(|| {
            format!(
                "cannot open {} connections; check that the open file limit (ulimit -n) is a third \
                 higher than that number. The load generator's log ends: {}",
                self.connections,
                process::tail(&self.target.log)
            )
        })?;
        Ok(Held { per_second: per_second.parse()?, _process: process })
    }

    /// Echoes; returns the number of echoed messages.
    pub(crate) async fn echo(&self, cores: &str) -> anyhow::Result<u64> {
        self.start(cores)?.finish().await
    }

    pub(crate) fn start(&self, cores: &str) -> anyhow::Result<Running> {
        let program = std::env::current_exe().context("cannot find this program")?;
        let mut command: Command = cores::pinned(&program, cores);
        command.arg("websocket-load").args(["--address", &self.target.address.to_string()]);
        command.args(["--path", &self.target.path, "--connections", &self.connections.to_string()]);
        if let Some(seconds) = self.seconds {
            command.args(["--seconds", &seconds.to_string()]);
        }
        Ok(Running(Process::spawn(command, &self.target.log)?))
    }
}

impl Running {
    /// Waits for the end; returns the number of echoed messages.
    pub(crate) async fn finish(mut self) -> anyhow::Result<u64> {
        Ok(self.0.announced("echoed ", OPEN_TIMEOUT).await.context("echoes")?.parse()?)
    }
}
