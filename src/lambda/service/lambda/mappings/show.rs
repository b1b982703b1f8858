//! Renders an event source mapping as an `EventSourceMappingConfiguration`.

use serde_json::{Value, json};

use crate::lambda::Target;
use turnpike_catalog::keys;
use turnpike_control::wire::{Error, Members};
use turnpike_events::assignment;
use turnpike_events::mapping::{Execution, Mapping, Settings, Start, Status};
use turnpike_events::pollers::Inspection;

/// Time after a change in which a node may still claim a mapping, in milliseconds.
const CLAIM_MILLIS: i64 = 15_000;

impl Target<'_> {
    /// `state` is the transition that the call has started, if any.
    pub(super) fn show_mapping(
        &self,
        mapping: &Mapping,
        state: Option<&str>,
    ) -> Result<Value, Error> {
        let settings = &mapping.settings;
        let is_polled = assignment::owner(&self.control.catalog, &mapping.job())?.is_some();
        let state = state.unwrap_or(match (settings.enabled, is_polled) {
            (true, _) => "Enabled",
            (false, true) => "Disabling",
            (false, false) => "Disabled",
        });
        let patterns: Vec<_> = settings.filters.iter().map(|it| json!({"Pattern": it})).collect();
        let types = Vec::from_iter(settings.reports_failures.then_some("ReportBatchItemFailures"));
        let scaling = settings.max_concurrency.map(|it| json!({"MaximumConcurrency": it}));
        let metrics = settings.publishes_counts.then(|| json!({"Metrics": ["EventCount"]}));
        // AWS reports no result for a queue. Turnpike does once there is one.
        let initial = || mapping.start.map(|_| "No records processed".to_owned());
        let result = self.last_result(mapping, is_polled)?.or_else(initial);
        let members = Members::new()
            .set("UUID", mapping.uuid.as_str())
            .set("EventSourceMappingArn", mapping.arn.as_str())
            .set("EventSourceArn", mapping.source.as_str())
            .set("FunctionArn", mapping.function.arn.as_str())
            .set("BatchSize", settings.batch_size)
            .set("MaximumBatchingWindowInSeconds", settings.window)
            .some("FilterCriteria", (!patterns.is_empty()).then(|| json!({"Filters": patterns})))
            .set("FunctionResponseTypes", types)
            .some("ScalingConfig", scaling)
            .some("MetricsConfig", metrics)
            .set("LastModified", mapping.modified as f64 / 1000.0)
            .some("LastProcessingResult", result)
            .set("State", state);
        Ok(match mapping.start {
            Some(start) => of_stream(members, start, settings).into(),
            None => members.set("StateTransitionReason", "USER_INITIATED").into(),
        })
    }

    fn last_result(&self, mapping: &Mapping, is_polled: bool) -> Result<Option<String>, Error> {
        let catalog = &self.control.catalog;
        if mapping.settings.enabled && !is_polled {
            let is_overdue = self.control.clock.millis() - mapping.modified > CLAIM_MILLIS;
            match catalog.read(|documents| mapping.function.find(documents))? {
                None => return Ok(Some("PROBLEM: Function not found".to_owned())),
                Some(Execution { reserved: Some(0), .. }) => {
                    return Ok(Some(
                        "PROBLEM: The function's reserved concurrency is 0".to_owned(),
                    ));
                }
                Some(Execution { runtime, .. }) if is_overdue => {
                    return Ok(Some(format!(
                        "PROBLEM: No node that can run {runtime} polls the source"
                    )));
                }
                Some(_) => {}
            }
        }
        let status = catalog.get(&keys::event_progress::<Status>(&mapping.uuid))?;
        Ok(status.map(|found| match found.value {
            Status::Ok => "OK".to_owned(),
            Status::Problem(_, reason) => format!("PROBLEM: {reason}"),
        }))
    }
}

fn of_stream(members: Members, start: Start, settings: &Settings) -> Members {
    let (position, time) = match start {
        Start::TrimHorizon => ("TRIM_HORIZON", None),
        Start::Latest => ("LATEST", None),
        Start::At(time) => ("AT_TIMESTAMP", Some(time)),
    };
    let on_failure = Members::new().some("Destination", settings.on_failure.as_deref());
    members
        .set("StateTransitionReason", "User action")
        .set("StartingPosition", position)
        .some("StartingPositionTimestamp", time)
        .set("ParallelizationFactor", settings.parallelization)
        .set("MaximumRetryAttempts", settings.max_retries.map_or(-1, i64::from))
        .set("MaximumRecordAgeInSeconds", settings.max_age.map_or(-1, i64::from))
        .set("BisectBatchOnFunctionError", settings.bisects)
        .set("TumblingWindowInSeconds", 0)
        .set("DestinationConfig", Members::new().set("OnFailure", on_failure))
}

/// The warning for a queue whose messages may return while the function processes them.
pub(super) fn warning(source: &Inspection, execution: &Execution) -> Option<String> {
    let (visibility, timeout) = (source.visibility_timeout?.as_secs(), execution.timeout);
    (visibility < u64::from(timeout)).then(|| {
        format!(
            "The queue's visibility timeout ({visibility} s) is less than the function's timeout \
             ({timeout} s), so a message may be delivered again while it is processed. AWS rejects \
             such a mapping."
        )
    })
}
