//! Takes one stream from its request to the end of its response.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::UNIX_EPOCH;

use futures_util::future::{Either, select};
use h2::RecvStream;
use h2::server::SendResponse;
use http_for_h2::{self as http2, HeaderValue};

use super::body::Arriving;
use super::meter::{Meter, Metered};
use super::request;
use super::response::{self, Piece};
use super::running::Running;
use crate::server::charges;
use crate::server::service::{Answer, Client, Received, Service, bad_request};
use crate::server::timeouts::ReadTimeouts;
use crate::{Body, FieldValue, Known, Reply};
use turnpike_observe::clock::Clock;

/// The state that the requests of a connection share.
pub(super) struct Exchange<A> {
    service: A,
    pub(super) running: Rc<Running>,
    pub(super) meter: Rc<Meter>,
    client: Client,
    timeouts: ReadTimeouts,
    clock: Clock,
    /// A second since 1970, and the value of `Date` in it.
    date: RefCell<Option<(u64, HeaderValue)>>,
}

/// A stream that a client has opened.
pub(super) struct Opened {
    /// The request, or the server's own response to it.
    request: Result<Received, fn() -> Reply>,
    is_head: bool,
    meter: Rc<Meter>,
    _charge: Option<Metered>,
}

impl<A: Service> Exchange<A> {
    pub(super) fn new(service: A, client: Client, timeouts: ReadTimeouts, clock: Clock) -> Self {
        let meter = Meter::new(client.holder());
        Self {
            service,
            running: Rc::default(),
            meter,
            client,
            timeouts,
            clock,
            date: RefCell::default(),
        }
    }

    /// Converts a request, and charges it with as much of its body as may be in transit.
    pub(super) fn open(&self, request: http2::Request<RecvStream>) -> Opened {
        let (head, body) = request.into_parts();
        let is_head = head.method == http2::Method::HEAD;
        let mut meter = Rc::clone(&self.meter);
        let Some(mut request) = request::read(&head) else {
            return Opened { request: Err(bad_request), is_head, meter, _charge: None };
        };
        // The requests of a trusted proxy count for the callers that it names.
        if let Some(holder) =
            self.client.named_holder(&request.headers).filter(|it| *it != meter.holder)
        {
            meter = Meter::new(holder);
        }
        let length = request.headers.last(Known::ContentLength).and_then(FieldValue::number);
        if length != Some(0) && !body.is_end_stream() {
            let arriving = Arriving::new(body, length, self.timeouts, meter.holder);
            request.body = Body::Stream { length, bytes: Box::pin(arriving) };
        }
        let in_transit = charges::in_transit(request.body.length());
        let charge = meter.take(request::memory_of(&head) + in_transit);
        let request = charge.is_some().then_some(request).ok_or(charges::unavailable as _);
        Opened { request, is_head, meter, _charge: charge }
    }

    /// Answers a request, unless the client takes it back before its turn.
    pub(super) async fn answer(&self, opened: Opened, mut respond: SendResponse<Piece>) {
        let reset = poll_fn(|task| respond.poll_reset(task));
        let Either::Left((_place, _)) = select(pin!(self.running.begin()), reset).await else {
            return;
        };
        let mut reply = match opened.request {
            Ok(request) => {
                // Allocated first, so that the future is built in place instead of being copied.
                Box::into_pin(Box::write(Box::new_uninit(), self.ask(request, &mut respond))).await
            }
            Err(reply) => reply(),
        };
        charges::response(&mut reply, || opened.meter.holder);
        let response = response::split(reply, opened.is_head, self.date());
        if let Err(reason) = response::send(&mut respond, response, &opened.meter).await {
            respond.send_reset(reason);
        }
    }

    /// Runs the service. If the client takes the request back, the service is told and finishes it.
    async fn ask(&self, mut request: Received, respond: &mut SendResponse<Piece>) -> Reply {
        let has_left = Rc::new(Cell::new(false));
        request.caller = Some(Rc::<Cell<bool>>::downgrade(&has_left));
        let mut answering = pin!(self.service.answer(request, &self.client));
        let watched = poll_fn(|task| {
            loop {
                match answering.as_mut().poll(task) {
                    Poll::Pending if !has_left.get() && respond.poll_reset(task).is_ready() => {
                        has_left.set(true)
                    }
                    polled => return polled,
                }
            }
        });
        match watched.await {
            Answer::Reply(reply) | Answer::Last(reply) => reply,
            Answer::Upgrade(_) => bad_request(),
        }
    }

    fn date(&self) -> HeaderValue {
        let now = self.clock.since_epoch();
        let mut date = self.date.borrow_mut();
        date.take_if(|(second, _)| *second != now.as_secs());
        let (_, value) = date.get_or_insert_with(|| {
            let text = httpdate::fmt_http_date(UNIX_EPOCH + now);
            (now.as_secs(), text.try_into().expect("a date is ASCII"))
        });
        value.clone()
    }
}
