//! A node's copy of a shard's state, and the rules by which it accepts changes.

use bincode::Options;
use tokio::time::Instant;

use crate::websocket::resume::host::{Host, Part};
use crate::websocket::resume::operation::Batch;
use crate::websocket::resume::state::State;
use turnpike_http::memory::Charge;

/// A copy of the state. Its position, by term and then by index, never goes back.
pub(super) struct Replica {
    /// Random, so that a placement can never name a later copy on the same node by accident.
    pub(super) id: u64,
    pub(super) term: u64,
    pub(super) state: State,
    pub(super) updated: Instant,
}

impl Replica {
    pub(super) fn new(id: u64, term: u64) -> Self {
        Self { id, term, state: State::default(), updated: Instant::now() }
    }

    /// Returns whether the replica contains the batch now.
    pub(super) fn append(&mut self, term: u64, batch: &Batch) -> bool {
        if term >= self.term && batch.index == self.state.index + 1 {
            self.term = term;
            self.updated = Instant::now();
            self.state.apply(batch, &mut |_, _| {});
        }
        (term, batch.index) == (self.term, self.state.index)
    }

    /// Returns whether the replica contains the state now.
    pub(super) fn install(&mut self, term: u64, state: State) -> bool {
        if (term, state.index) > (self.term, self.state.index) {
            self.term = term;
            self.state = state;
        }
        self.updated = Instant::now();
        term == self.term
    }

    pub(super) fn encode(&self) -> Option<Vec<u8>> {
        bincode::options().serialize(&self.state).ok()
    }
}

/// A state that is arriving in parts.
pub(super) struct Transfer {
    id: u64,
    pub(super) bytes: Vec<u8>,
    _charge: Charge,
    pub(super) updated: Instant,
}

impl Transfer {
    /// Adds a part to the current transfer, or starts one. Returns whether the part was the next.
    pub(super) fn add(current: &mut Option<Self>, part: &Part, host: &dyn Host) -> bool {
        if part.offset == 0 {
            let bytes = Vec::with_capacity(part.total);
            let _charge = host.reserve(part.total);
            *current = Some(Self { id: part.transfer, bytes, _charge, updated: Instant::now() });
        }
        let is_next = |it: &&mut Self| it.id == part.transfer && it.bytes.len() == part.offset;
        let Some(transfer) = current.as_mut().filter(is_next) else { return false };
        transfer.bytes.extend_from_slice(&part.bytes);
        transfer.updated = Instant::now();
        true
    }

    pub(super) fn decode(self) -> Option<State> {
        bincode::options().deserialize(&self.bytes).ok()
    }
}
