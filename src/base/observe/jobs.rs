//! Reports the failures of background jobs, which have no caller to tell.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::log_limiter::LogLimiter;
use crate::metrics::BACKGROUND_FAILURES;

/// Maximum number of subjects with a limit of their own at one call site. The others share one.
const MAX_SUBJECTS: usize = 256;

/// Counts a failure of the job with this name, and logs a warning at a limited rate. The other
/// arguments are those of `tracing::warn!`.
///
/// Each call site has its own limit, so that one failing job does not hide another. With
/// `"job" for subject`, so has each resource that the job works on.
#[macro_export]
macro_rules! job_failed {
    ($task:literal, $($event:tt)+) => {
        $crate::job_failed!($task for "", $($event)+)
    };
    ($task:literal for $subject:expr, $($event:tt)+) => {{
        static FAILURES: $crate::jobs::Failures = $crate::jobs::Failures::of($task);
        if let Some(suppressed) = FAILURES.count($subject) {
            tracing::warn!(task = $task, suppressed, $($event)+);
        }
    }};
}

/// The failures at one call site of [`job_failed`].
pub struct Failures {
    task: &'static str,
    logs: Mutex<BTreeMap<String, LogLimiter>>,
}

impl Failures {
    /// No failures yet of the job with this name.
    pub const fn of(task: &'static str) -> Self {
        Self { task, logs: Mutex::new(BTreeMap::new()) }
    }

    /// Counts a failure, and returns the result of [`LogLimiter::admit`].
    pub fn count(&self, subject: &str) -> Option<u64> {
        // Prometheus reserves the label `job` for its targets.
        metrics::counter!(BACKGROUND_FAILURES.name, "task" => self.task).increment(1);
        let mut logs = self.logs.lock();
        if logs.len() >= MAX_SUBJECTS {
            logs.retain(|_, log| log.is_suppressing());
        }
        let has_room = logs.len() < MAX_SUBJECTS || logs.contains_key(subject);
        logs.entry(if has_room { subject } else { "" }.to_owned()).or_default().admit()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subjects_do_not_hide_each_other_up_to_a_limit() {
        let job = Failures::of("stacks");
        let logged = || (0..1000).filter_map(|stack| job.count(&stack.to_string())).count();
        assert_eq!([logged(), logged()], [MAX_SUBJECTS + 1, 0]);
    }

    #[test]
    fn every_failure_is_counted_and_the_first_of_each_job_is_logged() {
        let recorder = metrics_exporter_prometheus::PrometheusBuilder::new().build_recorder();
        let (audit, alarms) = (Failures::of("audit"), Failures::of("alarms"));
        let fail = || [&audit, &audit, &alarms, &audit].map(|job| job.count(""));
        assert_eq!(metrics::with_local_recorder(&recorder, fail), [Some(0), None, Some(0), None]);
        let text = recorder.handle().render();
        assert!(text.contains("turnpike_background_failures_total{task=\"audit\"} 3"), "{text}");
    }
}
