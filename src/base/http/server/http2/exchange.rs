//! Takes one stream from its request to the end of its response.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::task::Poll;
use std::time::UNIX_EPOCH;

use futures_util::future::{Either, select};
use h2::RecvStream;
use h2::server::SendResponse;
use http_for_h2::{self as http2, HeaderValue};

use super::meter::{Meter, Metered};
use super::response::{self, Piece};
use super::running::Running;
use super::{body, request};
use crate::server::charges;
use crate::server::service::{Answer, Client, Received, Service, bad_request};
use crate::server::timeouts::ReadTimeouts;
use crate::{FieldValue, Known, Presence, Reply, grpc};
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
    call: Option<Rc<grpc::Call>>,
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
            return Opened { request: Err(bad_request), is_head, call: None, meter, _charge: None };
        };
        // The requests of a trusted proxy count for the callers that it names.
        if let Some(holder) =
            self.client.named_holder(&request.headers).filter(|it| *it != meter.holder)
        {
            meter = Meter::new(holder);
        }
        let length = request.headers.last(Known::ContentLength).and_then(FieldValue::number);
        let is_call =
            head.method == http2::Method::POST && grpc::has_content_type(&request.headers);
        let call = is_call.then(Rc::default);
        request.body = body::of(body, length, call.as_ref(), self.timeouts, meter.holder);
        let in_transit = charges::in_transit(request.body.length());
        let charge = meter.take(request::memory_of(&head) + in_transit);
        let request = charge.is_some().then_some(request).ok_or(charges::unavailable as _);
        Opened { request, is_head, call, meter, _charge: charge }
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
                Box::into_pin(Box::write(
                    Box::new_uninit(),
                    self.ask(request, &opened.call, &mut respond),
                ))
                .await
            }
            Err(reply) => reply(),
        };
        charges::response(&mut reply, || opened.meter.holder);
        let call = opened.call.as_deref();
        if let Some(call) = call.filter(|_| reply.status.as_u16() >= 400) {
            give_status(call, &mut reply);
        }
        let response = response::split(reply, opened.is_head, self.date());
        if let Err(reason) = response::send(&mut respond, response, &opened.meter, call).await {
            respond.send_reset(reason);
        }
    }

    /// Runs the service. If the client takes the request back, the service is told and finishes it.
    async fn ask(
        &self,
        mut request: Received,
        call: &Option<Rc<grpc::Call>>,
        respond: &mut SendResponse<Piece>,
    ) -> Reply {
        let flag: Rc<Cell<bool>>;
        let (caller, has_left): (Weak<dyn Presence>, _) = if let Some(call) = call {
            (Rc::<grpc::Call>::downgrade(call), &call.is_canceled)
        } else {
            flag = Rc::default();
            (Rc::<Cell<bool>>::downgrade(&flag), &*flag)
        };
        request.caller = Some(caller);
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

/// Gives a gRPC status to a rejection that has come before or after the service's own handling.
#[cold]
fn give_status(call: &grpc::Call, reply: &mut Reply) {
    if call.is_claimed.get() && call.code().is_none() {
        return;
    }
    let advice =
        if reply.status.is_client_error() { "; check the host name (authority)" } else { "" };
    let message = format!("{}{advice}", reply.status);
    call.reject(reply, grpc::Code::of_rejection(reply.status), &message);
}
