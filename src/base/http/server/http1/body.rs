//! The body of a request, which its reader takes from the connection itself.

use std::cell::RefCell;
use std::rc::Rc;
use std::task::Poll;

use futures_util::stream;

use super::connection::{Connection, Socket};
use crate::splice::Link;
use crate::{Body, BodyError, ByteStream, MAX_UNCOUNTED};

/// Gives the request whose head was read last its body, unless that has arrived with the head.
pub(super) fn attach<S: Socket>(shared: &Rc<RefCell<Connection<S>>>, body: &mut Body) {
    let mut connection = shared.borrow_mut();
    if connection.framing().is_at_end() {
        return;
    }
    let (length, answered) = (connection.framing().left(), connection.answered());
    let (shared, reader) = (Rc::downgrade(shared), connection.new_reader());
    let is_long = length.is_some_and(|length| length > MAX_UNCOUNTED as u64);
    let link = (is_long && connection.is_plain()).then(Rc::<Link>::default);
    let owned = link.clone();
    // Whoever keeps a body beyond its response must not get that of the next request.
    let pieces = stream::poll_fn(move |task| {
        let _held = &reader;
        match shared.upgrade().filter(|it| it.borrow().answered() == answered) {
            Some(connection) => connection.borrow_mut().poll_body(owned.as_deref(), task),
            None => Poll::Ready(Some(Err(BodyError::Broken(
                "the response has already been sent".to_owned(),
            )))),
        }
    });
    let bytes: ByteStream = Box::pin(pieces);
    link.inspect(|link| link.register(&bytes));
    *body = Body::Stream { length, bytes };
}
