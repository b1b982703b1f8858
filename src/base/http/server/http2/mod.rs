//! Serves HTTP/2, which clients with TLS can choose.
//!
//! Requests reach the same services as those of HTTP/1.1, in the same form ([`exchange`]). Frames
//! say where a request ends, and hyper refuses what they must not contain
//! (RFC 9113, 8.2 and 8.3), a body that is not as long as its `content-length` among it.

mod body;
mod client_wait;
mod coalesced;
mod exchange;
mod header_blocks;
mod meter;
mod running;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use hyper::rt::Executor;
use hyper::server::conn::http2::Builder;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncRead;

use super::service::{Client, Service};
use super::timeouts::Timeouts;
use crate::event_loop::Transport;
use crate::memory::{Holder, Pace};
use coalesced::Coalesced;
use exchange::Exchange;
use meter::Meter;
use running::Running;

/// Maximum number of requests of a connection that are answered at the same time.
const MAX_STREAMS: u32 = 128;
/// Maximum size of a request's header fields, as HTTP/2 counts them: 32 bytes for each beside its
/// text. Whatever is longer than an API allows, but not as long, gets the API's answer.
const MAX_HEADERS: u32 = 64 * 1024;
/// Maximum number of bytes of a request's body that a client sends before they are read. With
/// less, 10 MB from another continent would take longer than a request may.
const STREAM_WINDOW: u32 = 128 * 1024;
/// The same for all requests of a connection together. Bodies that wait for slow backends leave
/// room for the others.
const CONNECTION_WINDOW: u32 = MAX_STREAMS * STREAM_WINDOW;
/// Maximum number of bytes of a response that wait for the client beside those that its service
/// holds.
const MAX_UNSENT: usize = 32 * 1024;
/// Maximum number of streams that a client resets before they are looked at. With more its
/// connection is closed.
const MAX_RESETS: usize = 100;
/// Timeout for the end of a connection after its last response.
const FAREWELL: Duration = Duration::from_secs(3);
/// Number of a thread's requests that are not charged yet, at which its connections pause.
const MAX_UNSTARTED: usize = 256;

thread_local! {
    /// Number of requests whose tasks have not run yet.
    static UNSTARTED: Cell<usize> = const { Cell::new(0) };
}

/// Serves a connection until it ends. When `stopping` is ready, the client is told to send no more
/// requests, and those that have arrived are answered.
pub(super) fn serve<'s, S>(
    stream: S,
    client: Client,
    service: Rc<impl Service + 'static>,
    timeouts: Timeouts,
    stopping: impl Future<Output = ()> + 's,
) -> LocalBoxFuture<'s, ()>
where
    S: AsyncRead + Transport,
{
    Box::pin(async move {
        let (running, meter) = (Rc::new(Running::default()), Meter::new(client.holder()));
        let exchange = Rc::new(Exchange {
            service,
            running: Rc::clone(&running),
            meter: Rc::clone(&meter),
            client,
            timeouts: timeouts.read,
        });
        let answer = service_fn(move |request| Rc::clone(&exchange).answer(request));
        let (holder, stream) = (meter.holder, TokioIo::new(Coalesced::new(stream, meter)));
        let mut connection = Box::pin(builder().serve_connection(stream, answer));
        let serving = poll_fn(|task| {
            if UNSTARTED.get() < MAX_UNSTARTED {
                return connection.as_mut().poll(task);
            }
            task.waker().wake_by_ref();
            Poll::Pending
        });
        let has_ended = tokio::select! {
            ended = serving => {
                if let Err(error) = ended {
                    tracing::debug!(%error, "an HTTP/2 connection was closed");
                }
                true
            }
            () = stopping => false,
            () = running.is_unused(timeouts) => false,
            () = gives_way(&running, holder) => false,
        };
        if !has_ended {
            connection.as_mut().graceful_shutdown();
            tokio::select! {
                _ = connection.as_mut() => {}
                () = running.is_idle(FAREWELL) => {}
            }
        }
        drop(connection);
        // What a client has asked for is finished without it, too, and counted and logged.
        running.is_idle(Duration::ZERO).await;
    })
}

/// Waits until a connection without requests has to give way.
async fn gives_way(running: &Running, holder: Holder) {
    let (mut pace, mut seen) = (Pace::default(), 0);
    poll_fn(|task| {
        let begun = running.begun();
        if std::mem::replace(&mut seen, begun) != begun || running.is_busy() {
            pace.restart();
        }
        if pace.must_give_way(holder, 0, task) { Poll::Ready(()) } else { Poll::Pending }
    })
    .await;
}

fn builder() -> Builder<ThisThread> {
    let mut builder = Builder::new(ThisThread);
    builder
        .max_concurrent_streams(MAX_STREAMS)
        .max_header_list_size(MAX_HEADERS)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_send_buf_size(MAX_UNSENT)
        .max_pending_accept_reset_streams(MAX_RESETS);
    builder
}

/// Runs the tasks of a connection in its thread. Each answers a request.
#[derive(Clone, Copy)]
struct ThisThread;

impl<F> Executor<F> for ThisThread
where
    F: Future<Output = ()> + 'static,
{
    fn execute(&self, task: F) {
        // Boxed, because a future is copied several times on its way into a task.
        let task = client_wait::limited(Box::pin(task));
        UNSTARTED.set(UNSTARTED.get() + 1);
        tokio::task::spawn_local(async {
            UNSTARTED.set(UNSTARTED.get() - 1);
            task.await;
        });
    }
}
