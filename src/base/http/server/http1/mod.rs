//! Serves HTTP/1.1: one task a connection, which reads a request, has it answered, and sends the
//! response before it reads the next.
//!
//! It is our own because it reads each head once, into what the phases use, and keeps header names
//! as they were written. It is also stricter than general servers: a request that two parsers could
//! read in two ways is refused ([`head`], [`framing`]).

mod body;
mod connection;
mod framing;
#[cfg(test)]
mod fuzz;
mod head;
mod response;
#[cfg(test)]
mod tests;

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join;
use http::StatusCode;
use tokio::sync::Notify;
use tokio::time::{Sleep, sleep, timeout};

use super::charges;
use super::service::{Answer, Client, Opening, Received, Service, bare};
use super::timeouts::{FIRST_REQUEST, Timeouts};
use crate::{Body, Reply};
use connection::{Connection, NoRequest, Socket};
use head::{Fault, Terms};
use response::{DateField, Writer};
use turnpike_observe::clock::Clock;

/// Time for which a body is still read after its request was answered. A client that has sent
/// everything by then gets the answer, and not a broken connection.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(3);
/// Timeout for the rest of HTTP/2's preface.
const PREFACE_TIMEOUT: Duration = Duration::from_secs(2);
/// Timeout for closing a connection in order.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// What the connections of one worker thread have in common.
pub(super) struct Server {
    timeouts: Timeouts,
    date: DateField,
    /// Whether each response is the last of its connection. A stopping server drains too.
    is_draining: Cell<bool>,
    drain: Notify,
    is_stopping: Cell<bool>,
    stop: Notify,
}

/// A connection that has left the server, with none of the server's memory.
pub(super) struct Upgrade<S> {
    /// `None` if the client has sent HTTP/2's preface.
    pub(super) opening: Option<Opening>,
    pub(super) stream: S,
    /// What the client sent after its request.
    pub(super) unread: Vec<u8>,
}

impl Server {
    pub(super) fn new(timeouts: Timeouts, clock: Clock) -> Self {
        let date = DateField::new(clock);
        let (is_draining, drain) = (Cell::new(false), Notify::new());
        Self {
            timeouts,
            date,
            is_draining,
            drain,
            is_stopping: Cell::new(false),
            stop: Notify::new(),
        }
    }

    pub(super) fn set_draining(&self, is_draining: bool) {
        self.is_draining.set(is_draining || self.is_stopping.get());
        if is_draining {
            self.drain.notify_waiters();
        }
    }

    /// Waits until the server drains.
    pub(super) async fn draining(&self) {
        if !self.is_draining.get() {
            self.drain.notified().await;
        }
    }

    /// Closes idle connections now, and the others after their responses.
    pub(super) fn stop(&self) {
        self.is_stopping.set(true);
        self.set_draining(true);
        self.stop.notify_waiters();
    }

    /// Waits until the server is told to stop.
    pub(super) async fn stopping(&self) {
        if !self.is_stopping.get() {
            self.stop.notified().await;
        }
    }

    /// Serves a connection until it ends or is upgraded. It has to stay in one task.
    pub(super) async fn serve<S: Socket>(
        &self,
        stream: S,
        client: &Client,
        service: &impl Service,
    ) -> Option<Upgrade<S>> {
        // Polled once, which has this task woken: each further poll would take a lock.
        let mut stopping = pin!(self.stopping());
        let _ = poll_fn(|task| Poll::Ready(stopping.as_mut().poll(task))).await;
        let connection = Rc::new(RefCell::new(Connection::new(stream, client, self.timeouts)));
        let mut writer = Writer::new(&connection, &self.date);
        let mut grace = None;
        loop {
            let next = poll_fn(|task| self.poll_request(&connection, client, &mut grace, task));
            let (mut reply, mut terms) = match next.await {
                Ok((mut request, terms)) => {
                    body::attach(&connection, &mut request.body);
                    if writer.has_rest() {
                        writer.send_rest().await.ok()?;
                    }
                    if terms.expects_continue {
                        writer.send_continue().await.ok()?;
                    }
                    request.caller = Some(Rc::<RefCell<Connection<S>>>::downgrade(&connection));
                    match service.answer(request, client).await {
                        Answer::Reply(reply) => (reply, terms),
                        Answer::Last(reply) => (reply, Terms { is_last: true, ..terms }),
                        Answer::Upgrade(opening) => return leave(connection, Some(opening)),
                    }
                }
                Err(NoRequest::Refused(Fault::Malformed))
                    if Box::pin(has_preface(&connection)).await =>
                {
                    return leave(connection, None);
                }
                Err(NoRequest::Refused(fault)) => (refusal(fault, client, service), Terms::LAST),
                Err(NoRequest::NoMemory(it)) => {
                    (service.reject_for_memory(*it, client), Terms::LAST)
                }
                Err(NoRequest::Ended) => break,
            };
            charges::response(&mut reply, || connection.borrow().holder());
            terms.is_last |= self.is_draining.get() || !response::may_be_followed(&reply, terms);
            if matches!(reply.body, Body::Stream { .. }) && connection.borrow().has_reader() {
                terms.is_last = true;
                Box::pin(answer_meanwhile(&connection, &mut writer, reply, terms)).await?;
            } else if connection.borrow_mut().end_request() {
                writer.send(reply, terms).await.ok()?;
            } else {
                terms = Box::pin(answer_early(&connection, &mut writer, reply, terms)).await?;
            }
            if terms.is_last {
                break;
            }
        }
        writer.send_rest().await.ok()?;
        let _ = timeout(CLOSE_TIMEOUT, connection::close(&connection)).await;
        None
    }

    #[inline]
    fn poll_request<S: Socket>(
        &self,
        connection: &RefCell<Connection<S>>,
        client: &Client,
        grace: &mut Option<Pin<Box<Sleep>>>,
        task: &mut Context<'_>,
    ) -> Poll<Result<(Received, Terms), NoRequest>> {
        let polled = connection.borrow_mut().poll_request(client, task);
        let must_end = polled.is_pending() && self.is_stopping.get();
        if must_end { poll_stop(connection, grace, task).map(Err) } else { polled }
    }
}

fn leave<S: Socket>(
    connection: Rc<RefCell<Connection<S>>>,
    opening: Option<Opening>,
) -> Option<Upgrade<S>> {
    let (stream, unread) = Rc::into_inner(connection)?.into_inner().leave()?;
    Some(Upgrade { opening, stream, unread })
}

async fn has_preface<S: Socket>(connection: &RefCell<Connection<S>>) -> bool {
    timeout(PREFACE_TIMEOUT, poll_fn(|task| connection.borrow_mut().poll_preface(task))).await
        == Ok(true)
}

/// Ends a connection of a stopping server: at once if it is idle, and soon if a request is due.
#[cold]
fn poll_stop<S: Socket>(
    connection: &RefCell<Connection<S>>,
    last_chance: &mut Option<Pin<Box<Sleep>>>,
    task: &mut Context<'_>,
) -> Poll<NoRequest> {
    if connection.borrow().expects_request() {
        ready!(
            last_chance.get_or_insert_with(|| Box::pin(sleep(FIRST_REQUEST))).as_mut().poll(task)
        );
    }
    Poll::Ready(NoRequest::Ended)
}

/// The response to a head that is not accepted.
fn refusal(fault: Fault, client: &Client, service: &impl Service) -> Reply {
    match fault {
        Fault::Malformed => bare(StatusCode::BAD_REQUEST),
        Fault::TooLarge => bare(StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE),
        Fault::TooSlow => bare(StatusCode::REQUEST_TIMEOUT),
        Fault::TargetTooLong => service.refuse_target(client),
    }
}

/// Sends a streamed response whose source still reads the request's body. What it leaves of that is
/// read past. Returns `None` if the response could not be sent.
async fn answer_meanwhile<S: Socket>(
    connection: &RefCell<Connection<S>>,
    writer: &mut Writer<'_, S>,
    reply: Reply,
    terms: Terms,
) -> Option<()> {
    let (mut sending, mut is_discarding) = (pin!(writer.send(reply, terms)), true);
    let both = poll_fn(|task| {
        let sent = sending.as_mut().poll(task);
        if is_discarding && !connection.borrow().has_reader() {
            is_discarding = connection.borrow_mut().poll_discard(task).is_pending();
        }
        sent
    });
    both.await.ok()
}

/// Answers a request whose body has not ended, and reads past the body meanwhile: many clients read
/// nothing before they have sent everything. Returns whether the connection goes on, or `None` if
/// the response could not be sent.
async fn answer_early<S: Socket>(
    connection: &RefCell<Connection<S>>,
    writer: &mut Writer<'_, S>,
    reply: Reply,
    mut terms: Terms,
) -> Option<Terms> {
    let mut discarding = poll_fn(|task| connection.borrow_mut().poll_discard(task));
    // The rest may be here already. If not, a client can end chunks at once; a length it can take
    // back only by closing.
    let has_ended = matches!((&mut discarding).now_or_never(), Some(Ok(())));
    terms.is_last |= !has_ended && !connection.borrow().framing().is_in_chunks();
    let sending = async {
        writer.send(reply, terms).await?;
        writer.send_rest().await
    };
    let (sent, discarded) = join(sending, timeout(DISCARD_TIMEOUT, discarding)).await;
    terms.is_last |= !matches!(discarded, Ok(Ok(())));
    sent.ok().map(|()| terms)
}
