//! Records the metrics of functions.

use std::sync::Arc;
use std::time::Duration;

use metrics::{counter, histogram};

use turnpike_model::function::FunctionName;
use turnpike_observe::metrics as definitions;
use turnpike_observe::samples::{self, ABSENT, Measure, Sample, Source, micros};

/// The metrics of `AWS/Lambda`.
const LAMBDA: &[(&str, Measure)] = &[
    ("Invocations", Measure::Count),
    ("Errors", Measure::Count),
    ("Throttles", Measure::Count),
    ("Duration", Measure::Time),
    ("RecursiveInvocationsDropped", Measure::Count),
];
/// A metric whose value differs between the dimensions, so it needs samples of its own.
const CONCURRENCY: &[(&str, Measure)] = &[("ConcurrentExecutions", Measure::Count)];

fn sample(
    name: &FunctionName,
    arn: &str,
    [invocations, errors, throttles, duration, dropped]: [u32; 5],
) {
    if !samples::is_on() {
        return;
    }
    let name = ("FunctionName", name.to_string());
    let resource = ("Resource", arn.split_once(":function:").unwrap_or_default().1.to_owned());
    let dimensions = vec![Vec::new(), vec![name.clone()], vec![name, resource]];
    let source =
        Arc::new(Source { namespace: "AWS/Lambda", metrics: LAMBDA, dimensions, stage: None });
    samples::record(Sample {
        source,
        values: [invocations, errors, throttles, duration, dropped, ABSENT, ABSENT],
    });
}

/// Records a completed invocation.
pub(super) fn record_invocation(name: &FunctionName, arn: &str, duration: Duration, failed: bool) {
    sample(name, arn, [1, failed.into(), 0, micros(Some(duration)), ABSENT]);
    counter!(definitions::FUNCTION_INVOCATIONS.name, "function" => name.to_string()).increment(1);
    histogram!(definitions::FUNCTION_DURATION.name, "function" => name.to_string())
        .record(duration);
    if failed {
        counter!(definitions::FUNCTION_ERRORS.name, "function" => name.to_string()).increment(1);
    }
}

/// Records an invocation that was refused because of a concurrency limit.
pub(super) fn record_throttle(name: &FunctionName, arn: &str) {
    sample(name, arn, [ABSENT, ABSENT, 1, ABSENT, ABSENT]);
    counter!(definitions::FUNCTION_THROTTLES.name, "function" => name.to_string()).increment(1);
}

/// Records the concurrent invocations on this node: of one function, and of all functions.
pub(super) fn record_concurrency(name: &FunctionName, (own, all): (usize, usize)) {
    if !samples::is_on() {
        return;
    }
    for (dimensions, count) in [(vec![("FunctionName", name.to_string())], own), (Vec::new(), all)]
    {
        let dimensions = vec![dimensions];
        let source =
            Source { namespace: "AWS/Lambda", metrics: CONCURRENCY, dimensions, stage: None };
        let mut values = [ABSENT; 7];
        values[0] = u32::try_from(count).unwrap_or(ABSENT);
        samples::record(Sample { source: Arc::new(source), values });
    }
}

/// Records an invocation that was rejected because it was part of a recursive loop.
pub(super) fn record_stopped_loop(name: &FunctionName, arn: &str) {
    sample(name, arn, [ABSENT, ABSENT, ABSENT, ABSENT, 1]);
}

/// Records a cold start: the time that a new process took to be ready.
pub(super) fn record_cold_start(name: &FunctionName, duration: Duration) {
    counter!(definitions::FUNCTION_COLD_STARTS.name, "function" => name.to_string()).increment(1);
    histogram!(definitions::FUNCTION_INIT.name, "function" => name.to_string()).record(duration);
}

/// Records that an asynchronous invocation was accepted or rejected, or how it ended.
pub(super) fn record_event(name: &str, outcome: &'static str) {
    counter!(definitions::FUNCTION_EVENTS.name, "function" => name.to_owned(), "outcome" => outcome)
        .increment(1);
}

/// Sets the number of events in this node's queue.
pub(super) fn set_queued_events(count: u64) {
    definitions::gauge_of(definitions::FUNCTION_QUEUED_EVENTS).set(count as f64);
}

/// Sets the number of processes.
pub(super) fn set_processes(count: usize) {
    definitions::gauge_of(definitions::FUNCTION_PROCESSES).set(count as f64);
}
