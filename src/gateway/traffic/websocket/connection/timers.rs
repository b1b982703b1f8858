//! The timers of all connections of a thread, driven by a single tokio timer.
//!
//! Times are rounded to seconds, which is precise enough for everything that a connection waits
//! for. While no timer is set nothing runs.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use actix::{Actor, Addr, Context, Handler, Message};
use tokio::time::Instant;

/// Interval between checks for timers that are due.
const TICK: Duration = Duration::from_secs(1);

/// The timers of a thread, with what each of them wakes.
pub(super) struct Timers<T> {
    start: Instant,
    set: RefCell<BTreeMap<TimerId, T>>,
    serial: Cell<u32>,
    is_ticking: Cell<bool>,
}

/// Identifies a timer that is set: the second at which it fires, and a serial number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TimerId(u32, u32);

/// What a timer wakes.
pub(super) trait Wake: 'static {
    /// Wakes it. Returns whether that has to be repeated, because it could not be woken now.
    fn wake(&self) -> bool;
}

/// Tells an actor that its timer has fired.
#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct TimerFired;

impl<A: Actor<Context = Context<A>> + Handler<TimerFired>> Wake for Addr<A> {
    fn wake(&self) -> bool {
        matches!(self.try_send(TimerFired), Err(actix::prelude::SendError::Full(_)))
    }
}

impl<T: Wake> Timers<T> {
    pub(super) fn new() -> Self {
        Self {
            start: Instant::now(),
            set: RefCell::default(),
            serial: Cell::new(0),
            is_ticking: Cell::new(false),
        }
    }

    /// Sets a timer that fires at `time` or up to two seconds later. If `timer` is set to an
    /// earlier time already it stays: a timer that fires too early costs less than one that is
    /// reset with every message.
    pub(super) fn set(
        self: &Rc<Self>,
        timer: &mut Option<TimerId>,
        time: Instant,
        target: impl FnOnce() -> T,
    ) {
        let second = time.saturating_duration_since(self.start).as_secs();
        let second = u32::try_from(second).map_or(u32::MAX, |second| second.saturating_add(1));
        if timer.is_some_and(|TimerId(earlier, _)| earlier <= second) {
            return;
        }
        let before = timer.take().and_then(|timer| self.set.borrow_mut().remove(&timer));
        let serial = self.serial.get();
        self.serial.set(serial.wrapping_add(1));
        let id = TimerId(second, serial);
        self.set.borrow_mut().insert(id, before.unwrap_or_else(target));
        *timer = Some(id);
        if !self.is_ticking.replace(true) {
            actix_web::rt::spawn(Rc::clone(self).tick());
        }
    }

    /// Cancels a timer.
    pub(super) fn cancel(&self, timer: Option<TimerId>) {
        if let Some(timer) = timer {
            self.set.borrow_mut().remove(&timer);
        }
    }

    /// Fires the timers that are due once per [`TICK`], until none is set.
    async fn tick(self: Rc<Self>) {
        while !self.set.borrow().is_empty() {
            tokio::time::sleep(TICK).await;
            self.fire(self.start.elapsed().as_secs());
        }
        self.is_ticking.set(false);
    }

    fn fire(&self, second: u64) {
        let now = u32::try_from(second).unwrap_or(u32::MAX);
        let due = {
            let mut set = self.set.borrow_mut();
            let later = set.split_off(&TimerId(now.saturating_add(1), 0));
            std::mem::replace(&mut *set, later)
        };
        for (TimerId(_, serial), target) in due {
            if target.wake() {
                self.set.borrow_mut().insert(TimerId(now.saturating_add(1), serial), target);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counts how often it is woken, and can't be woken the first time.
    struct Counter(Rc<Cell<u32>>);

    impl Wake for Counter {
        fn wake(&self) -> bool {
            self.0.set(self.0.get() + 1);
            self.0.get() == 1
        }
    }

    #[test]
    fn timers_fire_after_their_time_and_again_if_the_target_was_not_woken() {
        let local = tokio::task::LocalSet::new();
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
        runtime.expect("a runtime").block_on(local.run_until(async {
            let timers = Rc::new(Timers::new());
            let [first, second, third] = std::array::from_fn(|_| Rc::new(Cell::new(0)));
            let after = |seconds| Instant::now() + Duration::from_secs(seconds);
            let counter = |count: &Rc<Cell<u32>>| Counter(Rc::clone(count));
            let (mut one, mut two, mut three) = (None, None, None);
            timers.set(&mut one, after(10), || counter(&first));
            timers.set(&mut two, after(60), || counter(&second));
            timers.set(&mut three, after(5), || counter(&third));
            let set = one;
            timers.set(&mut one, after(20), || counter(&first));
            assert_eq!(one, set, "the earlier time stays");
            timers.set(&mut two, after(2), || counter(&second));
            timers.cancel(three);
            tokio::time::sleep(Duration::from_secs(30)).await;
            assert_eq!([first.get(), second.get(), third.get()], [2, 2, 0]);
            assert!(
                timers.set.borrow().is_empty() && !timers.is_ticking.get(),
                "ticking has ended"
            );
        }));
    }
}
