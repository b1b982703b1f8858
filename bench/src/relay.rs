//! `relay`: a TCP relay on loopback that behaves like a slow link to one node.
//!
//! All connections share the bandwidth of each direction, in one queue that drops nothing. Bulk data
//! therefore delays everything behind it, as on a link with oversized buffers.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, mpsc};
use tokio::time::{Instant, sleep, sleep_until};

use crate::output;

/// Maximum size of a segment, in bytes.
const SEGMENT: usize = 16 * 1024;
/// Maximum number of segments in flight in one direction of a connection: 4 MiB, like Linux's
/// largest send buffer.
const MAX_SEGMENTS: usize = 256;

/// The properties of a link.
#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct Link {
    /// Round-trip time, in milliseconds
    #[arg(long, default_value_t = 0)]
    pub(crate) round_trip_ms: u64,
    /// Bandwidth in each direction, in Mbit/s
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) megabits: u32,
}

/// Options of `relay`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// The loopback port to listen on
    #[arg(long)]
    port: u16,
    /// The loopback port to forward to
    #[arg(long)]
    to: u16,
    #[command(flatten)]
    link: Link,
}

/// Runs a relay until the process is terminated.
pub(crate) async fn run(options: Options) -> anyhow::Result<()> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, options.port)).await;
    let listener = listener.with_context(|| format!("cannot listen on port {}", options.port))?;
    output::print("ready");
    serve(listener, (Ipv4Addr::LOCALHOST, options.to).into(), options.link).await
}

/// Forwards the connections of a listener.
pub(crate) async fn serve(listener: TcpListener, to: SocketAddr, link: Link) -> anyhow::Result<()> {
    // When the queue of each direction is empty again.
    let queues = Arc::new([Mutex::new(Instant::now()), Mutex::new(Instant::now())]);
    loop {
        let (near, queues) = (listener.accept().await?.0, Arc::clone(&queues));
        tokio::spawn(async move {
            // The TCP handshake.
            sleep(Duration::from_millis(link.round_trip_ms)).await;
            let far = TcpStream::connect(to).await?;
            near.set_nodelay(true)?;
            far.set_nodelay(true)?;
            let ((from_near, to_near), (from_far, to_far)) = (near.into_split(), far.into_split());
            tokio::join!(
                forward(from_near, to_far, link, &queues[0]),
                forward(from_far, to_near, link, &queues[1]),
            );
            Ok::<(), std::io::Error>(())
        });
    }
}

async fn forward(
    mut from: OwnedReadHalf,
    mut to: OwnedWriteHalf,
    link: Link,
    queue: &Mutex<Instant>,
) {
    let (segments, mut in_flight) = mpsc::channel(MAX_SEGMENTS);
    let reading = async move {
        let mut buffer = vec![0; SEGMENT];
        while let Ok(size @ 1..) = from.read(&mut buffer).await {
            let sent = {
                let mut empty = queue.lock().await;
                let sending = Duration::from_micros(8 * size as u64) / link.megabits;
                *empty = Instant::now().max(*empty) + sending;
                *empty
            };
            let arrival = sent + Duration::from_millis(link.round_trip_ms) / 2;
            if segments.send((arrival, buffer[..size].to_vec())).await.is_err() {
                return;
            }
        }
    };
    let writing = async move {
        while let Some((arrival, bytes)) = in_flight.recv().await {
            sleep_until(arrival).await;
            if to.write_all(&bytes).await.is_err() {
                return;
            }
        }
    };
    tokio::join!(reading, writing);
}
