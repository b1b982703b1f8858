//! What the connections of one thread share.

use std::cell::RefCell;
use std::rc::Rc;

use actix::Addr;

use super::ConnectionActor;
use super::timers::Timers;
use crate::execute::Execute;
use crate::websocket::limits::Limits;

/// Size of the read buffer in bytes.
const READ_BUFFER: usize = 64 * 1024;

/// What the connections of one thread share.
pub(in crate::websocket) struct ThreadContext {
    pub(in crate::websocket) execute: Rc<Execute>,
    pub(in crate::websocket) limits: Limits,
    pub(super) timers: Rc<Timers<Addr<ConnectionActor>>>,
    buffer: RefCell<Vec<u8>>,
}

impl ThreadContext {
    pub(in crate::websocket) fn new(execute: Rc<Execute>, limits: Limits) -> Self {
        Self { execute, limits, timers: Rc::new(Timers::new()), buffer: RefCell::default() }
    }

    /// Lends the read buffer. One is enough for all connections, because each is done with it
    /// before another is polled.
    pub(super) fn with_buffer<T>(&self, read: impl FnOnce(&mut [u8]) -> T) -> T {
        let mut buffer = self.buffer.take();
        buffer.resize(READ_BUFFER, 0);
        let result = read(&mut buffer);
        self.buffer.replace(buffer);
        result
    }
}
