//! Requests that reserve an amount, last for some time, and then cost less or more than that.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::node::Node;
use super::oracle::{Entry, Key, Origin};
use super::world::{BUSY, World};
use crate::usage::quota::Reserve;
use crate::usage::quota::ledger::Denied;

/// Number of kinds of events that only this file notes.
pub(super) const EVENTS: usize = 5;
/// The durations of requests, in milliseconds. Long ones outlast reports, leases and days.
const DURATIONS: [u64; 6] = [1, 20, 20, 300, 3000, 9000];

/// The reserves of one process, in the order of their admission.
#[derive(Default)]
pub(super) struct OpenReserves {
    open: RefCell<BTreeMap<u64, OpenReserve>>,
    admitted: Cell<u64>,
}

struct OpenReserve {
    key: Key,
    amount: u64,
    reserve: Reserve,
    origin: Origin,
}

impl Node {
    /// Returns when the request is admitted. The request ends later.
    pub(super) async fn request_with_cost(
        self: &Rc<Self>,
        key: Key,
        amount: u64,
    ) -> Result<(), Denied> {
        let (id, world) = (self.ledger.host.id, &self.ledger.host.world);
        let (was_reserved, start) = (world.oracle.borrow().reserved(key), Instant::now());
        let result = self.ledger.reserve(self.slots[&key], amount, &world.plans[key.0]).await;
        if result.as_ref().is_err_and(|it| *it == Denied::Reserved) {
            world.note("reserved by others");
            let is_explained = was_reserved + world.oracle.borrow().reserved(key) > 0
                || world.events.borrow().contains_key("storm");
            assert!(is_explained, "rejected without reserves: {key:?}, {:?}", start.elapsed());
        }
        let reserve = result?;
        world.forget_canceled_reserves();
        let origin = self.note_admission(key, amount, Entry::Reserve);
        world.oracle.borrow_mut().occupy(key, id, amount.cast_signed());
        let number = self.reserves.admitted.replace(self.reserves.admitted.get() + 1);
        let open = OpenReserve { key, amount, reserve, origin };
        self.reserves.open.borrow_mut().insert(number, open);
        if world.is_using_up.get() {
            self.end_request(number, amount);
            return Ok(());
        }
        let (cost, event) = match world.below(10) {
            0 => (0, "failed request"),
            1 => (amount + 1 + world.below(3 * amount), "cost above its reserve"),
            _ => (1 + world.below(amount), "cost within its reserve"),
        };
        let duration = Duration::from_millis(world.pick(&DURATIONS));
        self.spawn(async move |node| {
            sleep(duration).await;
            node.ledger.host.world.note(event);
            node.end_request(number, cost);
        });
        Ok(())
    }

    fn end_request(&self, number: u64, cost: u64) {
        let Some(open) = self.reserves.open.borrow_mut().remove(&number) else { return };
        let (counted, unwritten) = self.ledger.charge(open.reserve, cost);
        assert!(self.ledger.journal_now(unwritten));
        self.note_end(&open, counted);
    }

    fn note_end(&self, &OpenReserve { key, amount, origin, .. }: &OpenReserve, cost: u64) {
        let mut oracle = self.ledger.host.world.oracle.borrow_mut();
        oracle.charge(key, origin, amount, cost);
        oracle.occupy(key, self.ledger.host.id, -amount.cast_signed());
    }

    /// Tells the oracle that these reserves have ended without a cost.
    pub(super) fn forget_reserves(&self, has_ended: impl Fn(Reserve) -> bool) {
        for (_, open) in
            self.reserves.open.borrow_mut().extract_if(.., |_, it| has_ended(it.reserve))
        {
            self.ledger.host.world.note("canceled reserve");
            self.note_end(&open, 0);
        }
    }
}

impl World {
    /// Tells the oracle of the reserves that nodes have canceled to give up their seats.
    pub(super) fn forget_canceled_reserves(&self) {
        for node in self.nodes.borrow().values() {
            node.forget_reserves(|reserve| !node.ledger.honors(reserve));
        }
    }
}

/// Waits until all requests have ended and are reported. Later requests cost their reserves at once.
pub(super) async fn finish(world: &World) {
    world.is_using_up.set(true);
    if BUSY.iter().any(|key| world.oracle.borrow().reserved(*key) > 0) {
        sleep(Duration::from_millis(2 * DURATIONS[DURATIONS.len() - 1])).await;
    }
    for node in world.serving() {
        assert!(
            node.slots.values().all(|slot| node.ledger.reserved(*slot) == 0),
            "a reserve leaked"
        );
        if node.reserves.admitted.get() > 0 {
            node.ledger.flush_all().await;
        }
    }
}
