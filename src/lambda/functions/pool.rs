//! The environments of a node: idle ones for reuse, and the concurrency limits of the node and of
//! each function.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::environment::Environment;
use super::error::InvokeError;
use super::slots::{ProcessSlot, Slots};
use turnpike_model::function::FunctionName;

/// Idle time after which an environment is ended.
const IDLE_TIMEOUT: Duration = Duration::from_secs(600);

/// The revision of a function's version that an environment runs, and the tenant that it serves.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Key {
    pub(super) name: FunctionName,
    /// The version's number, or `$LATEST`.
    pub(super) label: String,
    /// The revision that the environment was made from: a changed function needs new environments.
    pub(super) revision: String,
    pub(super) tenant: Option<String>,
}

/// The environments of a node.
pub(super) struct Pool {
    state: Mutex<State>,
    limit: usize,
    slots: Arc<Slots>,
}

#[derive(Default)]
struct State {
    /// Concurrent invocations, by function.
    busy: HashMap<FunctionName, usize>,
    /// Idle environments, the most recently used last.
    idle: HashMap<Key, Vec<(Environment, Instant)>>,
}

/// Permission for one concurrent invocation of a function; dropping it returns the permission.
pub(super) struct ConcurrencyPermit {
    pool: Arc<Pool>,
    name: FunctionName,
    /// The invocations of the function and of all functions that ran when this one was admitted,
    /// including this one.
    pub(super) concurrency: (usize, usize),
}

/// The error of an invocation that exceeds its function's reserved concurrency.
pub(super) fn reservation_exceeded() -> InvokeError {
    InvokeError::throttled("ReservedFunctionConcurrentInvocationLimitExceeded")
}

impl Pool {
    pub(super) fn new(limit: usize) -> Arc<Self> {
        Arc::new(Self { state: Mutex::default(), limit, slots: Arc::default() })
    }

    /// The number of a function's invocations on this node.
    pub(super) fn running(&self, name: &FunctionName) -> u32 {
        self.state.lock().busy.get(name).map_or(0, |busy| *busy as u32)
    }

    /// Admits an invocation, unless this node already runs `reserved` invocations of the function.
    pub(super) fn admit(
        self: &Arc<Self>,
        name: &FunctionName,
        reserved: Option<u32>,
    ) -> Result<ConcurrencyPermit, InvokeError> {
        let mut state = self.state.lock();
        let busy = state.busy.entry(name.clone()).or_default();
        if reserved.is_some_and(|most| *busy >= most as usize) {
            if *busy == 0 {
                state.busy.remove(name);
            }
            return Err(reservation_exceeded());
        }
        *busy += 1;
        let own = *busy;
        let concurrency = (own, state.busy.values().sum());
        Ok(ConcurrencyPermit { pool: Arc::clone(self), name: name.clone(), concurrency })
    }

    /// Takes an idle environment, the most recently used first.
    pub(super) fn take_idle(&self, key: &Key) -> Option<Environment> {
        let mut state = self.state.lock();
        let environments = state.idle.get_mut(key)?;
        // Skips environments that have ended by themselves.
        let found = std::iter::from_fn(|| environments.pop())
            .map(|(environment, _)| environment)
            .find(|it| !it.has_ended());
        if environments.is_empty() {
            state.idle.remove(key);
        }
        found
    }

    /// Takes a slot for a new environment. When all are taken, the environment that has been idle
    /// longest is evicted.
    pub(super) fn take_slot(&self) -> Result<ProcessSlot, InvokeError> {
        let full = || InvokeError::throttled("ConcurrentInvocationLimitExceeded");
        let mut state = self.state.lock();
        // Evicted processes may still be ending, as many as there are slots. More than that means
        // that something keeps them from ending.
        if self.slots.processes() >= 2 * self.limit {
            return Err(full());
        }
        if self.slots.taken() >= self.limit {
            let since = |environments: &Vec<(Environment, Instant)>| {
                environments.first().map(|(_, since)| *since)
            };
            let oldest = state
                .idle
                .iter()
                .min_by_key(|(_, environments)| since(environments))
                .map(|(key, _)| key.clone());
            let environments = oldest.and_then(|key| state.idle.get_mut(&key)).ok_or_else(full)?;
            drop(environments.remove(0));
            state.idle.retain(|_, environments| !environments.is_empty());
        }
        Ok(self.slots.take())
    }

    /// Returns an environment to the pool after its invocation.
    pub(super) fn release(&self, key: Key, environment: Environment) {
        self.state.lock().idle.entry(key).or_default().push((environment, Instant::now()));
    }

    /// The revisions that have idle environments.
    pub(super) fn keys(&self) -> HashSet<Key> {
        self.state.lock().idle.keys().cloned().collect()
    }

    /// Ends the idle environments of these revisions.
    pub(super) fn end(&self, keys: &[Key]) {
        let mut state = self.state.lock();
        for key in keys {
            state.idle.remove(key);
        }
    }

    /// Ends environments that have been idle for [`IDLE_TIMEOUT`].
    pub(super) fn end_idle(&self) {
        let now = Instant::now();
        let mut state = self.state.lock();
        state.idle.retain(|_, environments| {
            environments.retain(|(environment, since)| {
                !environment.has_ended() && now.duration_since(*since) < IDLE_TIMEOUT
            });
            !environments.is_empty()
        });
    }

    /// Ends all idle environments; busy ones end after their invocations, unless they are returned
    /// to the pool.
    pub(super) fn clear(&self) {
        self.state.lock().idle.clear();
    }

    pub(super) fn slots(&self) -> &Arc<Slots> {
        &self.slots
    }
}

impl Drop for ConcurrencyPermit {
    fn drop(&mut self) {
        let mut state = self.pool.state.lock();
        if let Some(busy) = state.busy.get_mut(&self.name) {
            *busy -= 1;
            if *busy == 0 {
                state.busy.remove(&self.name);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_concurrency_is_a_limit() {
        let pool = Pool::new(1);
        let (name, other) = (FunctionName::new("f"), FunctionName::new("g"));
        assert!(pool.admit(&name, Some(0)).is_err());
        let first = pool.admit(&name, Some(2)).expect("the first");
        let second = pool.admit(&name, Some(2)).expect("the second");
        let refused = pool.admit(&name, Some(2)).err().expect("no third");
        assert_eq!(
            (refused.status, refused.reason),
            (429, Some("ReservedFunctionConcurrentInvocationLimitExceeded"))
        );
        assert!(pool.admit(&other, None).is_ok());
        drop(first);
        assert!(pool.admit(&name, Some(2)).is_ok());
        drop(second);
        assert!(pool.state.lock().busy.is_empty());
    }

    #[test]
    fn the_number_of_processes_is_limited() {
        let pool = Pool::new(1);
        let slot = pool.take_slot().expect("a slot");
        let refused = pool.take_slot().err().expect("no second");
        assert_eq!(refused.reason, Some("ConcurrentInvocationLimitExceeded"));
        drop(slot);
        assert!(pool.take_slot().is_ok());
        let processes = [pool.slots.register_process("a"), pool.slots.register_process("b")];
        assert!(pool.take_slot().is_err(), "two that do not end");
        assert_eq!((pool.slots.processes(), pool.slots.packages().len()), (2, 2));
        drop(processes);
        assert_eq!((pool.slots.processes(), pool.slots.packages()), (0, HashSet::new()));
    }
}
