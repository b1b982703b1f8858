//! The replicated state, in memory: the documents, and whatever else is needed to apply the next
//! command in the same way on every node.
//!
//! Applying is deterministic: it depends on the command and the previous state, and on no clock,
//! randomness or I/O.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use foldhash::HashMap;

use crate::documents::{Document, Documents, Listing};
use crate::feed::{ChangedKey, Kind};
use crate::level::Level;
use crate::raft::{Command, Outcome};
use crate::transaction::{Change, Condition, TransactError, Transaction};
use crate::{Index, NodeId};

/// Number of recent proposals whose outcomes are remembered, so that a proposal that arrives twice
/// is applied once. A proposal that may be older than all of them is refused. Smaller in tests, so
/// that they reach the limit.
pub(crate) const REMEMBERED: usize = if cfg!(test) { 64 } else { 16 * 1024 };

/// The replicated state.
#[derive(Default)]
pub(crate) struct State {
    documents: Documents,
    recent: Recent,
    /// Every node id that was ever allotted, with the instance it belongs to.
    nodes: BTreeMap<NodeId, u128>,
    applied: Index,
    /// The highest release level that was recorded; 0 before one was.
    level: Level,
}

/// The outcomes of recent proposals.
#[derive(Default)]
struct Recent {
    by_id: HashMap<u128, Outcome>,
    /// In the order of the log.
    by_place: VecDeque<(Place, u128)>,
}

/// The position of a proposal in the log: the index of its entry, and its position in that entry's
/// group.
pub(crate) type Place = (Index, u32);

/// A copy of the state that shares its documents. Lists are sorted by key.
#[derive(Debug, PartialEq)]
pub(crate) struct Frozen {
    pub(crate) documents: Listing,
    pub(crate) recent: Vec<(Place, u128, Outcome)>,
    pub(crate) nodes: Vec<(NodeId, u128)>,
    pub(crate) applied: Index,
    pub(crate) level: Level,
}

impl State {
    pub(crate) fn applied(&self) -> Index {
        self.applied
    }

    pub(crate) fn documents(&self) -> &Documents {
        &self.documents
    }

    /// Records that everything up to `index` is applied, also where an entry held no command.
    pub(crate) fn advance(&mut self, index: Index) {
        self.applied = index;
    }

    /// Applies a command as the entry at `index`, and returns its outcome and the documents that it
    /// has changed.
    pub(crate) fn apply(&mut self, index: Index, command: &Command) -> (Outcome, Vec<ChangedKey>) {
        self.applied = index;
        let mut changed = Vec::new();
        let outcome = match command {
            Command::Group(commands) => {
                let places = (0..).zip(&**commands);
                Outcome::Group(
                    places
                        .map(|(at, command)| self.apply_one((index, at), command, &mut changed))
                        .collect(),
                )
            }
            command => self.apply_one((index, 0), command, &mut changed),
        };
        (outcome, changed)
    }

    /// A copy of the documents, without the state of proposals and members.
    pub(crate) fn fork(&self) -> Self {
        Self { documents: self.documents.fork(), applied: self.applied, ..Self::default() }
    }

    /// Applies a transaction that is in no log. Only a fork may do so.
    pub(crate) fn apply_locally(
        &mut self,
        transaction: &Transaction,
    ) -> Result<Index, TransactError> {
        self.applied += 1;
        if let Some((condition, key)) = self.violated(transaction) {
            return Err(TransactError::Conflict { condition, key, index: self.applied });
        }
        self.change(self.applied, transaction);
        Ok(self.applied)
    }

    fn apply_one(
        &mut self,
        place: Place,
        command: &Command,
        changed: &mut Vec<ChangedKey>,
    ) -> Outcome {
        match command {
            Command::Transact { id, since, transaction } => {
                if let Some(outcome) = self.recent.by_id.get(id) {
                    return outcome.clone();
                }
                if self.recent.may_have_forgotten(*since) {
                    return Outcome::Expired;
                }
                let (index, _) = place;
                let outcome = match self.violated(transaction) {
                    Some((condition, key)) => Outcome::Conflict { condition, key, index },
                    None => {
                        changed.extend(self.change(index, transaction));
                        Outcome::Committed { index }
                    }
                };
                self.recent.remember(place, *id, outcome.clone());
                outcome
            }
            Command::AllotNode { wanted, instance } => {
                let known =
                    self.nodes.iter().find(|(_, known)| *known == instance).map(|(node, _)| *node);
                let free =
                    self.nodes.last_key_value().map_or(1, |(last, _)| last.saturating_add(1));
                let node = wanted.or(known).unwrap_or(free);
                if *self.nodes.entry(node).or_insert(*instance) != *instance {
                    return Outcome::NodeTaken(node);
                }
                Outcome::Node(node)
            }
            Command::Extension { level, .. } => {
                self.restore_level(*level);
                Outcome::Nothing
            }
            // Groups are never nested.
            Command::Group(_) => Outcome::Nothing,
        }
    }

    /// Whether a node id was allotted to this instance.
    pub(crate) fn is_allotted(&self, node: NodeId, instance: u128) -> bool {
        self.nodes.get(&node) == Some(&instance)
    }

    fn violated(&self, transaction: &Transaction) -> Option<(usize, String)> {
        let holds = |condition: &Condition| match condition {
            Condition::Exists(key) => self.documents.revision(key).is_some(),
            Condition::Absent(key) => self.documents.revision(key).is_none(),
            Condition::Revision(key, revision) => self.documents.revision(key) == Some(*revision),
            Condition::Unchanged { prefix, at, count } => {
                self.documents.unchanged(prefix, *at) == Some(*count)
            }
        };
        let violated = transaction.conditions.iter().position(|condition| !holds(condition))?;
        Some((violated, transaction.conditions[violated].key().to_owned()))
    }

    fn change(&mut self, index: Index, transaction: &Transaction) -> Vec<ChangedKey> {
        let mut changed = Vec::with_capacity(transaction.changes.len());
        for change in &transaction.changes {
            match change {
                Change::Put { key, value } => {
                    let key: Arc<str> = Arc::from(key.as_str());
                    self.documents.insert(
                        &key,
                        Document { revision: index, value: Bytes::copy_from_slice(value) },
                    );
                    changed.push(ChangedKey { key, kind: Kind::Put });
                }
                Change::Delete { key } => {
                    let key: Arc<str> = Arc::from(key.as_str());
                    if self.documents.remove(&key) {
                        changed.push(ChangedKey { key, kind: Kind::Deleted });
                    }
                }
                Change::DeletePrefix { prefix } => {
                    for (key, _) in self.documents.sizes(prefix) {
                        self.documents.remove(&key);
                        changed.push(ChangedKey { key, kind: Kind::Deleted });
                    }
                }
            }
        }
        changed
    }

    /// A copy to store or send. Documents are shared, not copied.
    pub(crate) fn freeze(&self) -> Frozen {
        let recent = self.recent.by_place.iter();
        Frozen {
            documents: self.documents.freeze(),
            recent: recent
                .filter_map(|(place, id)| Some((*place, *id, self.recent.by_id.get(id)?.clone())))
                .collect(),
            nodes: self.nodes.iter().map(|(node, instance)| (*node, *instance)).collect(),
            applied: self.applied,
            level: self.level,
        }
    }

    /// The highest release level that was recorded; 0 before one was.
    pub(crate) fn level(&self) -> Level {
        self.level
    }

    /// Records a release level. One that is lower than what is recorded changes nothing.
    pub(crate) fn restore_level(&mut self, level: Level) {
        self.level = self.level.max(level);
    }

    /// Restores the documents of a snapshot.
    pub(crate) fn restore_documents(&mut self, documents: Documents) {
        self.documents = documents;
    }

    /// Restores a remembered proposal of a snapshot, which has them in order.
    pub(crate) fn restore_proposal(&mut self, place: Place, id: u128, outcome: Outcome) {
        self.recent.remember(place, id, outcome);
    }

    /// Restores an allotted node id of a snapshot.
    pub(crate) fn restore_node(&mut self, node: NodeId, instance: u128) {
        self.nodes.insert(node, instance);
    }
}

impl Recent {
    /// Whether a proposal that was made after `since` may be among those forgotten.
    fn may_have_forgotten(&self, since: Index) -> bool {
        // Nothing is forgotten until the limit is reached. Whatever was forgotten is older than the
        // oldest one that is left, or of the same entry.
        let oldest = self.by_place.front().map_or(0, |((index, _), _)| *index);
        self.by_place.len() == REMEMBERED && since < oldest
    }

    /// Remembers an outcome, and forgets the oldest one above the limit.
    fn remember(&mut self, place: Place, id: u128, outcome: Outcome) {
        if self.by_place.len() == REMEMBERED
            && let Some((_, id)) = self.by_place.pop_front()
        {
            self.by_id.remove(&id);
        }
        self.by_id.insert(id, outcome);
        self.by_place.push_back((place, id));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::documents::Builder;

    fn thaw(frozen: Frozen) -> State {
        let mut state = State::default();
        let mut documents = Builder::default();
        frozen.documents.for_each(|found| documents.push(found));
        state.restore_documents(documents.finish());
        for (place, id, outcome) in frozen.recent {
            state.restore_proposal(place, id, outcome);
        }
        for (node, instance) in frozen.nodes {
            state.restore_node(node, instance);
        }
        state.restore_level(frozen.level);
        state.advance(frozen.applied);
        state
    }

    fn transact(state: &mut State, id: u128, transaction: Transaction) -> Outcome {
        let index = state.applied() + 1;
        let since = state.applied();
        state.apply(index, &Command::Transact { id, since, transaction }).0
    }

    #[test]
    fn a_fork_and_its_original_change_independently() {
        let mut state = State::default();
        transact(&mut state, 1, Transaction::new().put("a", "1"));
        let mut fork = state.fork();
        let claim =
            Transaction::new().when(Condition::Absent("b".into())).put("b", "2").delete("a");
        assert!(fork.apply_locally(&claim).is_ok());
        assert!(matches!(fork.apply_locally(&claim), Err(TransactError::Conflict { .. })));
        transact(&mut state, 2, Transaction::new().put("c", "3"));
        let present = |state: &State| ["a", "b", "c"].map(|it| state.documents().get(it).is_some());
        assert_eq!((present(&state), present(&fork)), ([true, false, true], [false, true, false]));
    }

    #[test]
    fn a_group_is_applied_in_its_order_and_each_command_once() {
        let mut state = State::default();
        let claim = |id, value: &str| Command::Transact {
            id,
            since: 0,
            transaction: Transaction::new()
                .when(Condition::Absent("claim".into()))
                .put("claim", value),
        };
        let group =
            Command::Group([claim(1, "first"), claim(2, "second"), claim(1, "first")].into());
        let (outcome, changed) = state.apply(5, &group);
        let conflict = Outcome::Conflict { condition: 0, key: "claim".into(), index: 5 };
        let won = Outcome::Committed { index: 5 };
        assert_eq!(outcome, Outcome::Group(vec![won.clone(), conflict, won]));
        assert_eq!(changed.len(), 1);
        assert_eq!(&*state.documents().get("claim").expect("claimed").value, b"first");
    }

    #[test]
    fn conditions_decide_over_all_changes_together() {
        let mut state = State::default();
        let seed = Transaction::new().put("a", "1").put("p/x", "1").put("p/y", "1").put("q", "1");
        assert_eq!(transact(&mut state, 1, seed), Outcome::Committed { index: 1 });
        let key = |text: &str| text.to_owned();
        for (condition, holds) in [
            (Condition::Exists(key("a")), true),
            (Condition::Exists(key("b")), false),
            (Condition::Absent(key("b")), true),
            (Condition::Absent(key("a")), false),
            (Condition::Revision(key("a"), 1), true),
            (Condition::Revision(key("a"), 2), false),
            (Condition::Revision(key("b"), 0), false),
            (Condition::Unchanged { prefix: key("p/"), at: 1, count: 2 }, true),
            (Condition::Unchanged { prefix: key("p/"), at: 0, count: 2 }, false),
            (Condition::Unchanged { prefix: key("p/"), at: 1, count: 1 }, false),
            (Condition::Unchanged { prefix: key("none/"), at: 0, count: 0 }, true),
        ] {
            let id = u128::from(state.applied()) + 100;
            let test = Transaction::new()
                .when(Condition::Exists(key("q")))
                .when(condition.clone())
                .put("left", "x")
                .put("right", "x");
            let outcome = transact(&mut state, id, test);
            assert_eq!(matches!(outcome, Outcome::Committed { .. }), holds, "{condition:?}");
            assert_eq!(state.documents().get("left").is_some(), holds, "{condition:?}");
            assert_eq!(state.documents().get("right").is_some(), holds, "{condition:?}");
            let tidy = Transaction::new().delete("left").delete("right");
            transact(&mut state, id + 1000, tidy);
        }
    }

    #[test]
    fn a_proposal_that_comes_twice_is_made_once() {
        let mut state = State::default();
        let create = Transaction::new().when(Condition::Absent("a".into())).put("a", "1");
        let first = transact(&mut state, 7, create.clone());
        assert_eq!(transact(&mut state, 7, create.clone()), first);
        assert!(matches!(transact(&mut state, 8, create), Outcome::Conflict { condition: 0, .. }));
    }

    #[test]
    fn a_proposal_that_comes_after_it_was_forgotten_is_not_made_again() {
        let mut state = State::default();
        let put = |id, since| Command::Transact {
            id,
            since,
            transaction: Transaction::new().put("a", "1"),
        };
        assert_eq!(state.apply(1, &put(1, 0)).0, Outcome::Committed { index: 1 });
        for index in 2..=REMEMBERED as u64 {
            state.apply(index, &put(index.into(), index - 1));
        }
        assert_eq!(
            state.apply(100, &put(1, 0)).0,
            Outcome::Committed { index: 1 },
            "it is remembered just yet"
        );
        state.apply(101, &put(101, 100));
        assert_eq!(state.apply(102, &put(1, 0)).0, Outcome::Expired);
        assert_eq!(state.apply(103, &put(103, 1)).0, Outcome::Expired, "who knows");
        assert_eq!(state.apply(104, &put(104, 103)).0, Outcome::Committed { index: 104 });
    }

    #[test]
    fn a_state_survives_being_frozen() {
        let mut state = State::default();
        transact(&mut state, 1, Transaction::new().put("a", "1"));
        state.apply(2, &Command::AllotNode { wanted: None, instance: 5 });
        let mut thawed = thaw(state.freeze());
        assert_eq!(thawed.documents().get("a"), state.documents().get("a"));
        assert_eq!(
            transact(&mut thawed, 1, Transaction::new().put("a", "2")),
            Outcome::Committed { index: 1 }
        );
        let again = |instance| Command::AllotNode { wanted: Some(1), instance };
        assert_eq!(thawed.apply(9, &again(5)).0, Outcome::Node(1));
        assert_eq!(thawed.apply(9, &again(6)).0, Outcome::NodeTaken(1));
    }

    #[test]
    fn only_so_many_proposals_are_remembered() {
        let mut recent = Recent::default();
        for index in 0..REMEMBERED as u64 + 10 {
            recent.remember((index, 0), u128::from(index), Outcome::Nothing);
        }
        assert_eq!(recent.by_id.len(), REMEMBERED);
        assert!(!recent.by_id.contains_key(&9));
    }
}
