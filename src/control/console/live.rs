//! Events for an open page: its `content` when that has changed, and otherwise a `pulse`, by which
//! the browser knows that node and session are still there. They are sent on a WebSocket feed, or
//! as server-sent events to a browser that cannot open one.

use std::convert::Infallible;
use std::rc::Rc;
use std::time::Duration;

use actix_web::HttpResponse;
use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::failure::Result;
use crate::layout;
use crate::pages::Show;
use crate::visit::Visit;

/// Pause between two events.
const INTERVAL: Duration = Duration::from_secs(2);
/// Number of server-sent events of a stream. Then the browser asks `again`, so that a node that
/// stops need not wait for it, and a load balancer can choose another.
const EVENTS: usize = 8;
/// Maximum number of streams of a node.
const MAX_STREAMS: usize = 200;

static STREAMS: Semaphore = Semaphore::const_new(MAX_STREAMS);

/// The name and the data of an event.
type Event = (&'static str, String);

/// A feed of a page's events, each as a JSON array.
pub(crate) async fn feed(visit: Visit, show: Option<Show>) -> Result<HttpResponse> {
    let (host, login) = (Rc::clone(&visit.host), visit.login.clone());
    let messages = events(visit, show).map(|event| json!(event).to_string());
    host.feed(&login, messages.boxed_local()).await
}

/// A stream of one server-sent event.
pub(crate) fn single(name: &str, data: &str) -> HttpResponse {
    HttpResponse::Ok().content_type("text/event-stream").body(encoded(name, data))
}

/// A stream of a page's next events.
pub(crate) fn server_sent(visit: Visit, show: Option<Show>) -> HttpResponse {
    let Ok(place) = STREAMS.try_acquire() else {
        return single(
            "trouble",
            "Live updates are off: too many console pages are open on this node.",
        );
    };
    let events = events(visit, show).take(EVENTS).chain(stream::iter([("again", String::new())]));
    let mut response = HttpResponse::Ok();
    response.content_type("text/event-stream").insert_header(("x-accel-buffering", "no"));
    response.streaming(events.map(move |(name, data)| {
        let _held = &place;
        Ok::<_, Infallible>(encoded(name, &data))
    }))
}

/// The events of a page until the session ends; without a page, pulses alone.
fn events(visit: Visit, show: Option<Show>) -> impl Stream<Item = Event> {
    let later = stream::unfold(Some((visit, String::new())), move |state| async move {
        let (mut visit, mut last) = state?;
        tokio::time::sleep(INTERVAL).await;
        let Some(person) = visit.host.person(&visit.login) else {
            return Some((("ended", String::new()), None));
        };
        visit.person = person;
        Some((next(&visit, show, &mut last).await, Some((visit, last))))
    });
    stream::iter([("pulse", String::new())]).chain(later)
}

async fn next(visit: &Visit, show: Option<Show>, last: &mut String) -> Event {
    let Some(show) = show else { return ("pulse", String::new()) };
    match show(visit).await.map(|page| layout::content(&page).into_string()) {
        Ok(content) if content == *last => ("pulse", String::new()),
        Ok(content) => {
            last.clone_from(&content);
            ("content", content)
        }
        Err(failure) => ("trouble", format!("This page is out of date. {failure}")),
    }
}

/// The data is a JSON string, which has no line breaks.
fn encoded(name: &str, data: &str) -> Bytes {
    format!("event: {name}\ndata: {}\n\n", Value::from(data)).into()
}
