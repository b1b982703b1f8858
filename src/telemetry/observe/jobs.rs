//! Reports the failures of background jobs, which have no caller to tell.

use std::sync::LazyLock;

use parking_lot::Mutex;

use crate::log_limiter::LogLimiter;
use crate::metrics::BACKGROUND_FAILURES;

/// Counts a failure of the job with this name, and logs a warning at a limited rate. The other
/// arguments are those of `tracing::warn!`.
///
/// Each call site has its own limit, so that one failing job does not hide another.
#[macro_export]
macro_rules! job_failed {
    ($task:literal, $($event:tt)+) => {{
        static FAILURES: $crate::jobs::Failures = $crate::jobs::Failures::of($task);
        if let Some(suppressed) = FAILURES.count() {
            tracing::warn!(task = $task, suppressed, $($event)+);
        }
    }};
}

/// The failures at one call site of [`job_failed`].
pub struct Failures {
    task: &'static str,
    log: LazyLock<Mutex<LogLimiter>>,
}

impl Failures {
    /// No failures yet of the job with this name.
    pub const fn of(task: &'static str) -> Self {
        Self { task, log: LazyLock::new(Mutex::default) }
    }

    /// Counts a failure, and returns the result of [`LogLimiter::admit`].
    pub fn count(&self) -> Option<u64> {
        // Prometheus reserves the label `job` for its targets.
        metrics::counter!(BACKGROUND_FAILURES.name, "task" => self.task).increment(1);
        self.log.lock().admit()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_failure_is_counted_and_the_first_of_each_job_is_logged() {
        let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
        let (audit, alarms) = (Failures::of("audit"), Failures::of("alarms"));
        let fail = || [&audit, &audit, &alarms, &audit].map(Failures::count);
        assert_eq!(metrics::with_local_recorder(&recorder, fail), [Some(0), None, Some(0), None]);
        let text = recorder.handle().render();
        assert!(text.contains("turnpike_background_failures_total{task=\"audit\"} 3"), "{text}");
    }
}
