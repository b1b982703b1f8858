//! The threads that serve operators' requests, so that a listener's own thread is always free for
//! health checks. A thread starts when it is first needed, and ends with the listeners.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;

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
use tokio::sync::oneshot;
use tokio::task::spawn_local;

use super::relay::{Relayed, relay};
use super::thread_pool::{Limits, Load, Queue, ThreadPool};
use turnpike_control::listener::{self, Https};
use turnpike_control::wire::Error;
use turnpike_http::memory::{Budget, Holder};
use turnpike_http::server::{Application, Inbound};

/// Maximum number of control threads.
const MAX_THREADS: usize = 4;
/// Maximum number of requests that a thread has not started yet. Further ones wait in the listener.
const MAX_QUEUED: usize = 64;
/// Maximum number of helper threads of a control thread, for blocking work. Their stacks count
/// against a limit on the process's memory.
const MAX_HELPERS: usize = 8;

/// The pool that all listeners share. Cheap to clone.
#[derive(Clone)]
pub(super) struct ControlThreads {
    pool: Arc<ThreadPool<Job>>,
    memory: Budget,
}

/// A request on its way to a control thread.
struct Job {
    head: (Method, Uri, Version, HeaderMap, Option<SocketAddr>),
    is_secure: bool,
    body: Relayed<Result<Bytes, PayloadError>>,
    reply: oneshot::Sender<Reply>,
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
        let limits = Limits { threads: MAX_THREADS, queued: MAX_QUEUED, helpers: MAX_HELPERS };
        let main = Arc::new(move |queue| work(factory(), queue).boxed_local());
        Self { pool: Arc::new(ThreadPool::new("control", limits, main)), memory }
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
            let (reply, replied) = oneshot::channel();
            let (method, uri) = (request.method().clone(), request.uri().clone());
            let head =
                (method, uri, request.version(), request.headers().clone(), request.peer_addr());
            self.pool.send(Job { head, is_secure, body, reply }).await?;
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
}

/// Serves the requests of one thread.
async fn work(application: LocalBoxFuture<'_, Result<Application, ()>>, mut queue: Queue<Job>) {
    let Ok(application) = application.await else { return };
    while let Some((job, load)) = queue.recv().await {
        spawn_local(job.run(application.clone(), load));
    }
}

impl Job {
    async fn run(self, application: Application, load: Load) {
        let Self { head: parts, is_secure, body, mut reply } = self;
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
