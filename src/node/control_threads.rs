//! The threads that serve operators' requests, so that a listener's own thread is always free for
//! health checks. A thread starts when it is first needed, and ends with the listeners.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use actix_http::Request;
use actix_web::body::{BodySize, BodyStream, BoxBody, MessageBody, SizedStream};
use actix_web::error::PayloadError;
use actix_web::http::header::HeaderMap;
use actix_web::http::{Method, StatusCode, Uri, Version};
use actix_web::web::Payload;
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use bytes::Bytes;
use futures_util::future::{LocalBoxFuture, pending};
use futures_util::{FutureExt, TryStreamExt, stream};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{LocalSet, spawn_local};

use super::relay::{Relayed, relay};
use turnpike_control::listener::{self, Https};
use turnpike_control::wire::Error;
use turnpike_http::memory::{Budget, Holder};
use turnpike_http::server::{Application, Inbound};

/// Maximum number of control threads.
const MAX_THREADS: usize = 4;
/// Maximum number of requests that a thread has not started yet. Further ones wait in the listener.
const MAX_QUEUED: usize = 64;
/// Stack size of a control thread and of its helpers, in bytes. The readers of documents recurse once
/// for each level of nesting, and take more than the default when they are not optimized.
const STACK: usize = 8 << 20;
/// Maximum number of helper threads of a control thread, for blocking work. Their stacks count
/// against a limit on the process's memory.
const MAX_HELPERS: usize = 8;
/// Time without a pause after which a thread is avoided, however few requests it has.
const BUSY_AFTER: Duration = Duration::from_millis(5);

type Factory = dyn Fn() -> LocalBoxFuture<'static, Result<Application, ()>> + Send + Sync;

/// The pool that all listeners share. Cheap to clone.
#[derive(Clone)]
pub(super) struct ControlThreads {
    threads: Arc<Mutex<Vec<Thread>>>,
    factory: Arc<Factory>,
    memory: Budget,
}

struct Thread {
    jobs: mpsc::Sender<Job>,
    /// Since when it has been running; `None` while it waits for events.
    running: Arc<Mutex<Option<Instant>>>,
    /// Each of its requests holds a clone until the end of the response.
    load: Arc<()>,
}

/// A request on its way to a control thread.
struct Job {
    head: (Method, Uri, Version, HeaderMap, Option<SocketAddr>),
    is_secure: bool,
    body: Relayed<Result<Bytes, PayloadError>>,
    reply: oneshot::Sender<Reply>,
    load: Arc<()>,
}

/// A response on its way back.
struct Reply {
    status: StatusCode,
    headers: HeaderMap,
    inbound: Option<Inbound>,
    body: Body,
}

enum Body {
    Whole(Bytes),
    Stream(BodySize, Relayed<io::Result<Bytes>>),
}

impl ControlThreads {
    /// A pool whose threads each serve an application from `factory`.
    pub(super) fn new(
        memory: Budget,
        factory: impl Fn() -> LocalBoxFuture<'static, Result<Application, ()>> + Send + Sync + 'static,
    ) -> Self {
        Self { threads: Arc::default(), factory: Arc::new(factory), memory }
    }

    /// Serves a request on the least busy thread. Dropping the future cancels the request.
    pub(super) async fn serve(
        &self,
        request: &HttpRequest,
        payload: Payload,
        is_secure: bool,
    ) -> HttpResponse {
        let (body, pump) = relay(payload);
        let replied = async {
            let ((jobs, load), (reply, replied)) = (self.choose()?, oneshot::channel());
            let (method, uri) = (request.method().clone(), request.uri().clone());
            let head =
                (method, uri, request.version(), request.headers().clone(), request.peer_addr());
            jobs.send(Job { head, is_secure, body, reply, load }).await.ok()?;
            replied.await.ok()
        };
        let reply = tokio::select! {
            reply = replied => reply,
            never = pump.then(|()| pending()) => never,
        };
        let holder = request.peer_addr().map_or(Holder::TRUSTED, |peer| peer.ip().into());
        let hold = |body| self.memory.try_hold(holder, body).ok_or_else(unread_responses);
        let response = reply.ok_or_else(Error::internal).and_then(|it| it.into_response(hold));
        response.unwrap_or_else(|error| listener::respond(error.answer()))
    }

    /// The queue of the least busy thread, which is a new one if all have work.
    fn choose(&self) -> Option<(mpsc::Sender<Job>, Arc<()>)> {
        let mut threads = self.threads.lock();
        threads.retain(|thread| !thread.jobs.is_closed());
        if threads.len() < MAX_THREADS && threads.iter().all(|it| it.occupancy() != (false, 0)) {
            match Thread::start(Arc::clone(&self.factory)) {
                Ok(thread) => threads.push(thread),
                Err(error) => tracing::error!(%error, "failed to start a control thread"),
            }
        }
        let thread = threads.iter().min_by_key(|thread| thread.occupancy())?;
        Some((thread.jobs.clone(), Arc::clone(&thread.load)))
    }
}

impl Thread {
    fn start(factory: Arc<Factory>) -> io::Result<Self> {
        let (jobs, mut queue) = mpsc::channel::<Job>(MAX_QUEUED);
        let running = Arc::new(Mutex::new(None));
        let (parked, woken) = (Arc::clone(&running), Arc::clone(&running));
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.thread_stack_size(STACK).max_blocking_threads(MAX_HELPERS);
        runtime.on_thread_park(move || *parked.lock() = None);
        runtime.on_thread_unpark(move || *woken.lock() = Some(Instant::now()));
        let run = move || match runtime.enable_all().build() {
            Ok(runtime) => LocalSet::new().block_on(&runtime, async {
                let Ok(application) = factory().await else { return };
                while let Some(job) = queue.recv().await {
                    spawn_local(job.run(application.clone()));
                }
            }),
            Err(error) => tracing::error!(%error, "failed to start a control thread"),
        };
        *running.lock() = Some(Instant::now());
        std::thread::Builder::new().name("control".to_owned()).stack_size(STACK).spawn(run)?;
        Ok(Self { jobs, running, load: Arc::default() })
    }

    /// Whether it is in the middle of long work, and its number of requests.
    fn occupancy(&self) -> (bool, usize) {
        let is_busy = self.running.lock().is_some_and(|since| since.elapsed() > BUSY_AFTER);
        (is_busy, Arc::strong_count(&self.load) - 1)
    }
}

impl Job {
    async fn run(self, application: Application) {
        let Self { head: parts, is_secure, body, mut reply, load } = self;
        let payload = Box::pin(body.or(Err(PayloadError::Incomplete(None))));
        let mut request: Request = Request::with_payload(actix_http::Payload::Stream { payload });
        let head = request.head_mut();
        (head.method, head.uri, head.version, head.headers, head.peer_addr) = parts;
        // The console routes its calls through the same application.
        request.extensions_mut().insert(application.clone());
        if is_secure {
            request.extensions_mut().insert(Https);
        }
        let (mut response, body) = tokio::select! {
            response = application(request) => response.into_parts(),
            () = reply.closed() => return,
        };
        let (status, headers) = (response.status(), std::mem::take(response.headers_mut()));
        let (inbound, size) = (response.extensions_mut().remove(), body.size());
        let send = |body| drop(reply.send(Reply { status, headers, inbound, body }));
        match body.try_into_bytes() {
            Ok(bytes) => {
                // First, so that the client's next request finds this thread idle.
                drop(load);
                send(Body::Whole(bytes));
            }
            Err(mut body) => {
                let pieces = stream::poll_fn(move |task| Pin::new(&mut body).poll_next(task));
                let (pieces, pump) = relay(pieces.map_err(|it| io::Error::other(it.to_string())));
                send(Body::Stream(size, pieces));
                pump.await;
            }
        }
    }
}

impl Reply {
    fn into_response(
        self,
        hold: impl FnOnce(Bytes) -> Result<Bytes, Error>,
    ) -> Result<HttpResponse, Error> {
        let body = match self.body {
            Body::Whole(bytes) => BoxBody::new(hold(bytes)?),
            Body::Stream(size, pieces) => {
                let pieces = pieces.or(Err(io::ErrorKind::UnexpectedEof.into()));
                match size {
                    BodySize::Sized(length) => SizedStream::new(length, pieces).boxed(),
                    BodySize::None | BodySize::Stream => BodyStream::new(pieces).boxed(),
                }
            }
        };
        let mut response = HttpResponse::with_body(self.status, body);
        *response.headers_mut() = self.headers;
        if let Some(inbound) = self.inbound {
            response.extensions_mut().insert(inbound);
        }
        Ok(response)
    }
}

fn unread_responses() -> Error {
    Error::unavailable(
        "Responses that clients have not read are using all the memory that --control-bodies-mib \
         allows for them. Try again later."
            .to_owned(),
    )
}
