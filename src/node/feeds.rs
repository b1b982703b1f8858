//! Live feeds for operators: a WebSocket actor sends a stream of messages to one client, and drops
//! a client that no longer responds (docs/admin-api.md#feeds).

use std::cell::Cell;
use std::future::ready;
use std::rc::Rc;
use std::time::Duration;

use actix::{Actor, ActorContext, AsyncContext, StreamHandler};
use actix_web::http::Version;
use actix_web::{HttpRequest, HttpResponse};
use actix_web_actors::ws::{
    self, CloseCode, CloseReason, Message, ProtocolError, WebsocketContext,
};
use bytes::Bytes;
use futures_util::stream::LocalBoxStream;
use futures_util::{StreamExt, stream};
use tokio::sync::{mpsc, watch};

use super::relay::relay;
use turnpike_control::wire::Error;
use turnpike_http::memory::{Place, Places};
use turnpike_http::server::Inbound;
use turnpike_identity::principal::{Kind, Principal};
use turnpike_observe::tasks;

/// Maximum size of a message to a client, in bytes.
pub const MAX_MESSAGE: usize = 4 << 20;
/// Interval between two pings.
pub const PING_INTERVAL: Duration = Duration::from_secs(10);
/// Number of pings without a pong after which a client is dropped.
const MAX_UNANSWERED: u8 = 2;
/// Maximum number of bytes from a client between two pings. It has only control frames to send.
const MAX_RECEIVED: usize = 4096;
/// Maximum number of feeds of a node.
const MAX_FEEDS: usize = 128;
/// Maximum time that a stopping node waits for its feeds to send their close frames.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum length of the reason in a close frame, in bytes (RFC 6455, 5.5).
const MAX_REASON: usize = 123;

/// The messages of a feed. An error closes it with the code 4000 plus the error's HTTP status.
pub(super) type Messages = LocalBoxStream<'static, Result<String, Error>>;

/// The feeds of a node. Cheap to clone.
#[derive(Clone)]
pub(super) struct Feeds {
    /// Each feed holds a receiver, which reports that the node stops.
    stopping: watch::Sender<bool>,
    /// By the ARN of the user or role.
    places: Places<String>,
}

impl Default for Feeds {
    fn default() -> Self {
        Self { stopping: watch::Sender::default(), places: Places::new(MAX_FEEDS) }
    }
}

impl Feeds {
    /// Accepts the handshake of an authorized request. An error in place of the first message
    /// rejects it.
    pub(super) async fn open(
        &self,
        request: &HttpRequest,
        user: Option<&Principal>,
        mut messages: Messages,
    ) -> Result<HttpResponse, Error> {
        let handshake =
            ws::handshake(request).ok().filter(|_| request.version() == Version::HTTP_11);
        let mut response = handshake
            .ok_or_else(|| Error::bad_request("Expected a WebSocket handshake over HTTP/1.1."))?;
        if is_cross_origin(request) {
            return Err(Error::access_denied("Cross-site requests are not allowed."));
        }
        let stopping = self.stopping.subscribe();
        if *stopping.borrow() {
            return Err(Error::unavailable("The node is shutting down.".to_owned()));
        }
        let user = user.filter(|user| user.kind != Kind::Root).map(|user| user.source_arn.clone());
        let place = self.places.take(user).ok_or_else(|| {
            Error::limit_exceeded(format!(
                "A node serves at most {MAX_FEEDS} feeds, and a user or role gets only a share of \
                 them. Close some feeds."
            ))
        })?;
        let first = messages.next().await.transpose()?;
        let messages = stream::iter(first.map(Ok)).chain(messages).boxed_local();
        let received = Rc::new(Cell::new(0));
        let feed = Feed {
            messages: Some(messages),
            stopping: Some(stopping),
            _place: place,
            unanswered: 0,
            received: Rc::clone(&received),
        };
        let (inbound, mut pieces) = mpsc::channel(1);
        // The codec buffers a frame of any length before it checks its own limit.
        let pieces =
            stream::poll_fn(move |task| pieces.poll_recv(task)).take_while(move |piece: &Bytes| {
                received.set(received.get() + piece.len());
                ready(received.get() <= MAX_RECEIVED)
            });
        response.extensions_mut().insert(Inbound(inbound));
        Ok(response.streaming(WebsocketContext::create(feed, pieces.map(Ok))))
    }

    /// Closes all feeds, and rejects new ones.
    pub(super) async fn close(&self) {
        self.stopping.send_replace(true);
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, self.stopping.closed()).await;
    }
}

/// Browsers let any page open a WebSocket, with their cookies and from their place in the network.
fn is_cross_origin(request: &HttpRequest) -> bool {
    let header = |name| request.headers().get(name).map(|value| value.to_str().unwrap_or_default());
    header("origin").is_some_and(|origin| origin.split_once("://").map(|it| it.1) != header("host"))
}

/// One client's feed. It runs only while the connection accepts its output, so a slow reader
/// pauses the messages instead of queueing them.
struct Feed {
    /// Until the actor starts.
    messages: Option<Messages>,
    /// Keeps a stopping node waiting, while no stream of the actor is waiting on it.
    stopping: Option<watch::Receiver<bool>>,
    _place: Place<String>,
    /// Number of pings since the last pong.
    unanswered: u8,
    /// Number of bytes from the client since the last ping.
    received: Rc<Cell<usize>>,
}

/// The node stops.
struct Stopping(watch::Receiver<bool>);

impl Actor for Feed {
    type Context = WebsocketContext<Self>;

    fn started(&mut self, context: &mut Self::Context) {
        if let Some(messages) = self.messages.take() {
            // In a task of its own, so that a paused feed is never in the middle of a search.
            let (messages, pump) = relay(messages);
            tasks::spawn_local(pump);
            context.add_stream(messages.or(Err(Error::internal())));
        }
        context.add_stream(stream::iter(self.stopping.take()).then(async |mut stopping| {
            let _ = stopping.wait_for(|is_stopping| *is_stopping).await;
            Stopping(stopping)
        }));
        context.run_later(PING_INTERVAL, Self::ping);
    }
}

impl Feed {
    fn ping(&mut self, context: &mut WebsocketContext<Self>) {
        if self.unanswered == MAX_UNANSWERED {
            return close(context, CloseCode::Policy, "The client does not respond to pings.");
        }
        self.unanswered += 1;
        self.received.set(0);
        context.ping(b"");
        context.run_later(PING_INTERVAL, Self::ping);
    }
}

impl StreamHandler<Result<String, Error>> for Feed {
    fn handle(&mut self, message: Result<String, Error>, context: &mut Self::Context) {
        match message {
            Ok(text) if text.len() <= MAX_MESSAGE => context.text(text),
            Ok(_) => close(context, CloseCode::Size, "The message is too large for a feed."),
            Err(error) => close(context, (4000 + error.parts().0).into(), &error.to_string()),
        }
    }

    fn finished(&mut self, context: &mut Self::Context) {
        close(context, CloseCode::Normal, "");
    }
}

impl StreamHandler<Result<Message, ProtocolError>> for Feed {
    fn handle(&mut self, frame: Result<Message, ProtocolError>, context: &mut Self::Context) {
        match frame {
            Ok(Message::Ping(data)) => context.pong(&data),
            Ok(Message::Pong(_)) => self.unanswered = 0,
            Ok(Message::Close(_)) => close(context, CloseCode::Normal, ""),
            Ok(_) => close(context, CloseCode::Unsupported, "A feed accepts no messages."),
            Err(_) => close(context, CloseCode::Protocol, "The frame is not valid."),
        }
    }
}

impl StreamHandler<Stopping> for Feed {
    fn handle(&mut self, Stopping(receiver): Stopping, context: &mut Self::Context) {
        // The node waits until the close frame has left the actor.
        self.stopping = Some(receiver);
        close(context, CloseCode::Away, "The node is shutting down.");
    }
}

fn close(context: &mut WebsocketContext<Feed>, code: CloseCode, reason: &str) {
    if context.state().alive() {
        let description = Some(reason[..reason.floor_char_boundary(MAX_REASON)].to_owned());
        context.close(Some(CloseReason { code, description }));
        context.stop();
    }
}
