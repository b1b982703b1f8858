//! Traces of requests: what each phase decided, and why the caller got that response. The latest of
//! each stage are kept in memory.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};

/// Maximum number of traces kept for each stage.
const TRACES_PER_STAGE: usize = 100;
/// Maximum number of stages for which traces are kept; further stages have none.
const MAX_STAGES: usize = 200;

/// The trace of one request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RequestTrace {
    /// The request's ID.
    pub request_id: String,
    /// What AWS calls the extended request ID.
    pub extended_request_id: String,
    /// The API's ID.
    pub api: String,
    /// The stage's name.
    pub stage: String,
    /// `base` or `canary`.
    pub side: String,
    /// The ID of the deployment that handled the request.
    pub deployment: String,
    /// The request's verb.
    pub verb: String,
    /// Its path.
    pub path: String,
    /// The resource, if one was found.
    pub resource: Option<String>,
    /// Arrival time, in milliseconds since 1970.
    pub arrived: u64,
    /// Duration, in microseconds.
    pub took_micros: u64,
    /// The status of the response.
    pub status: u16,
    /// Why the request ended early, if it did.
    pub refusal: Option<RefusalTrace>,
    /// What each phase decided, in their order.
    pub phases: Vec<PhaseTrace>,
    /// The execution log's lines.
    pub log: Vec<String>,
}

/// The refusal of a request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RefusalTrace {
    /// The type of the gateway response.
    pub response_type: String,
    /// The message in the response.
    pub message: String,
    /// The reason, for the operator.
    pub reason: String,
}

/// The decision of one phase.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PhaseTrace {
    /// The phase.
    pub phase: String,
    /// What it decided.
    pub decision: String,
    /// Duration, in microseconds.
    pub took_micros: u64,
}

/// The traces of one node. Cheap to clone; clones share the traces.
#[derive(Clone, Default)]
pub struct RequestTraces(Arc<Mutex<HashMap<Stage, VecDeque<Arc<RequestTrace>>>>>);

/// An API's ID and a stage's name.
type Stage = (String, String);

impl RequestTraces {
    /// Adds a trace, replacing the stage's oldest if there are too many.
    pub fn add(&self, trace: RequestTrace) {
        let mut stages = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (trace.api.clone(), trace.stage.clone());
        if stages.len() >= MAX_STAGES && !stages.contains_key(&key) {
            return;
        }
        let traces = stages.entry(key).or_default();
        if traces.len() >= TRACES_PER_STAGE {
            traces.pop_front();
        }
        traces.push_back(Arc::new(trace));
    }

    /// Finds a trace by either of its IDs: the latest, if callers gave several requests the same ID.
    pub fn find(&self, request_id: &str) -> Option<Arc<RequestTrace>> {
        let stages = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut all = stages.values().flat_map(|traces| traces.iter().rev());
        all.find(|it| it.request_id == request_id || it.extended_request_id == request_id)
            .map(Arc::clone)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trace(stage: &str, id: usize) -> RequestTrace {
        RequestTrace {
            request_id: id.to_string(),
            extended_request_id: String::new(),
            api: "a".to_owned(),
            stage: stage.to_owned(),
            side: "base".to_owned(),
            deployment: String::new(),
            verb: "GET".to_owned(),
            path: "/".to_owned(),
            resource: None,
            arrived: 0,
            took_micros: 0,
            status: 200,
            refusal: None,
            phases: Vec::new(),
            log: Vec::new(),
        }
    }

    #[test]
    fn the_last_ones_of_each_stage_are_kept() {
        let traces = RequestTraces::default();
        traces.add(trace("quiet", 1_000_000));
        (0..=TRACES_PER_STAGE).for_each(|id| traces.add(trace("busy", id)));
        let is_kept = |id: usize| traces.find(&id.to_string()).is_some();
        assert!(!is_kept(0) && is_kept(1) && is_kept(TRACES_PER_STAGE) && is_kept(1_000_000));
        (2..=MAX_STAGES + 1)
            .for_each(|id| traces.add(trace(&format!("stage {id}"), 2_000_000 + id)));
        assert!(is_kept(2_000_000 + MAX_STAGES - 1) && !is_kept(2_000_000 + MAX_STAGES + 1));
    }
}
