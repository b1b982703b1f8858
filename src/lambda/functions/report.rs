//! What Lambda itself logs around an invocation, as text or as JSON, and timeouts.
//!
//! Source: the Lambda developer guide, "Using CloudWatch Logs with Lambda", "Understanding the
//! execution environment lifecycle" and "Log-level filtering".

use std::fmt::Write;
use std::time::Duration;

use serde_json::{Value, json};

use turnpike_model::function::Logging;

/// Levels, the least important first.
const LEVELS: &[&str] = &["DEBUG", "INFO", "WARN"];

/// Something that Lambda logs.
pub(super) enum SystemEvent<'a> {
    /// An environment is initialized: its runtime's version.
    InitStart(&'a str),
    /// An environment took too long to initialize.
    InitTimeout(Duration),
    /// An invocation starts: its request and the function's version.
    Start(&'a str, &'a str),
    /// An invocation has ended: its request and AWS's status word.
    End(&'a str, &'a str),
    /// What an invocation took.
    Report(Report<'a>),
}

/// What an invocation took.
pub(super) struct Report<'a> {
    pub(super) request: &'a str,
    pub(super) took: Duration,
    /// Memory limit, in MB.
    pub(super) memory: u32,
    /// Peak memory usage, in bytes.
    pub(super) used: u64,
    /// How long the environment took to initialize, if this was its first invocation.
    pub(super) init: Option<Duration>,
    /// AWS's status word and the type of the error, if the invocation failed.
    pub(super) status: Option<(&'static str, Option<&'a str>)>,
}

impl SystemEvent<'_> {
    /// The line as a function wants it. None if the function logs JSON, and wants no events of this
    /// level. `time` is the current time in the format of AWS's logs.
    pub(super) fn line(
        &self,
        logging: &Logging,
        time: &str,
        tenant: Option<&str>,
    ) -> Option<String> {
        if logging.format != "JSON" {
            return Some(self.text());
        }
        let (level, kind, mut record) = self.record();
        if let Some(tenant) = tenant.filter(|_| record.get("requestId").is_some()) {
            record["tenantId"] = json!(tenant);
        }
        let rank = |level: &str| LEVELS.iter().position(|known| *known == level);
        let least = logging.system_level.as_deref().unwrap_or("INFO");
        (rank(level) >= rank(least))
            .then(|| json!({"time": time, "type": kind, "record": record}).to_string())
    }

    fn text(&self) -> String {
        match self {
            Self::InitStart(runtime) => format!("INIT_START Runtime Version: {runtime}"),
            Self::InitTimeout(after) => {
                let millis = milliseconds(*after);
                format!("INIT_REPORT Init Duration: {millis:.2} ms\tPhase: init\tStatus: timeout")
            }
            Self::Start(request, version) => {
                format!("START RequestId: {request} Version: {version}")
            }
            Self::End(request, _) => format!("END RequestId: {request}"),
            Self::Report(report) => report.text(),
        }
    }

    /// The level, the type and the record of the event in JSON.
    fn record(&self) -> (&'static str, &'static str, Value) {
        match self {
            Self::InitStart(runtime) => {
                let record = json!({"phase": "init", "runtimeVersion": runtime});
                ("INFO", "platform.initStart", record)
            }
            Self::InitTimeout(after) => {
                let metrics = json!({"durationMs": milliseconds(*after)});
                let record = json!({"phase": "init", "status": "timeout", "metrics": metrics});
                ("WARN", "platform.initReport", record)
            }
            Self::Start(request, version) => {
                ("INFO", "platform.start", json!({"requestId": request, "version": version}))
            }
            Self::End(request, status) => {
                let level = if *status == "success" { "DEBUG" } else { "WARN" };
                let record = json!({"requestId": request, "status": status});
                (level, "platform.runtimeDone", record)
            }
            Self::Report(report) => {
                let level = if report.status.is_none() { "INFO" } else { "WARN" };
                (level, "platform.report", report.record())
            }
        }
    }
}

impl Report<'_> {
    /// Each part ends with a tab, as at AWS.
    fn text(&self) -> String {
        let mut line = format!(
            "REPORT RequestId: {}\tDuration: {:.2} ms\tBilled Duration: {} ms\tMemory Size: {} MB\tMax Memory Used: \
             {} MB\t",
            self.request,
            milliseconds(self.took),
            self.billed(),
            self.memory,
            self.used_mb(),
        );
        if let Some(init) = self.init {
            let _ = write!(line, "Init Duration: {:.2} ms\t", milliseconds(init));
        }
        if let Some((status, kind)) = self.status {
            let _ = write!(line, "Status: {status}\t");
            if let Some(kind) = kind {
                let _ = write!(line, "Error Type: {kind}\t");
            }
        }
        line
    }

    fn record(&self) -> Value {
        let rounded = |duration: Duration| (milliseconds(duration) * 1000.0).round() / 1000.0;
        let mut metrics = json!({
            "durationMs": rounded(self.took),
            "billedDurationMs": self.billed(),
            "memorySizeMB": self.memory,
            "maxMemoryUsedMB": self.used_mb(),
        });
        if let Some(init) = self.init {
            metrics["initDurationMs"] = json!(rounded(init));
        }
        let (status, kind) = self.status.unwrap_or(("success", None));
        let mut record = json!({"requestId": self.request, "metrics": metrics, "status": status});
        if let Some(kind) = kind {
            record["errorType"] = json!(kind);
        }
        record
    }

    /// Billed duration, in milliseconds.
    fn billed(&self) -> u128 {
        (self.took + self.init.unwrap_or_default()).as_nanos().div_ceil(1_000_000)
    }

    fn used_mb(&self) -> u64 {
        self.used.div_ceil(1024 * 1024)
    }
}

/// The error message for an invocation that timed out.
pub(super) fn timed_out(request: &str, after: Duration) -> String {
    format!("RequestId: {request} Error: Task timed out after {:.2} seconds", after.as_secs_f64())
}

fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1000.0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_are_those_of_aws() {
        let report = |init, status| {
            let took = Duration::from_micros(12_345);
            Report { request: "r", took, memory: 128, used: 35 * 1024 * 1024 + 1, init, status }
                .text()
        };
        let plain = "REPORT RequestId: r\tDuration: 12.35 ms\tBilled Duration: 13 ms\tMemory Size: 128 MB\tMax Memory Used: \
                     36 MB\t";
        assert_eq!(report(None, None), plain);
        assert_eq!(
            report(Some(Duration::from_millis(100)), Some(("error", Some("Runtime.ExitError")))),
            plain.replace("Billed Duration: 13", "Billed Duration: 113")
                + "Init Duration: 100.00 ms\tStatus: error\tError Type: Runtime.ExitError\t"
        );
        assert_eq!(
            timed_out("r", Duration::from_secs(3)),
            "RequestId: r Error: Task timed out after 3.00 seconds"
        );
    }

    #[test]
    fn json_has_the_events_of_a_level() {
        let took = Duration::from_micros(12_345);
        let report = |status| {
            SystemEvent::Report(Report {
                request: "r",
                took,
                memory: 128,
                used: 1,
                init: None,
                status,
            })
        };
        let metrics =
            r#"{"durationMs":12.345,"billedDurationMs":13,"memorySizeMB":128,"maxMemoryUsedMB":1}"#;
        let done = format!(r#"{{"requestId":"r","metrics":{metrics},"status":"success"}}"#);
        let failed =
            format!(r#"{{"requestId":"r","metrics":{metrics},"status":"error","errorType":"E"}}"#);
        for (event, level, kind, record) in [
            (
                SystemEvent::InitStart("p"),
                "INFO",
                "initStart",
                r#"{"phase":"init","runtimeVersion":"p"}"#,
            ),
            (SystemEvent::Start("r", "1"), "INFO", "start", r#"{"requestId":"r","version":"1"}"#),
            (
                SystemEvent::End("r", "success"),
                "DEBUG",
                "runtimeDone",
                r#"{"requestId":"r","status":"success"}"#,
            ),
            (report(None), "INFO", "report", &done),
            (report(Some(("error", Some("E")))), "WARN", "report", &failed),
        ] {
            let expected = format!(r#"{{"time":"t","type":"platform.{kind}","record":{record}}}"#);
            for wanted in LEVELS {
                let logging = Logging {
                    format: "JSON".to_owned(),
                    application_level: None,
                    system_level: Some((*wanted).to_owned()),
                    group: None,
                };
                let rank = |level: &str| LEVELS.iter().position(|known| *known == level);
                let shown = (rank(level) >= rank(wanted)).then_some(&expected);
                assert_eq!(event.line(&logging, "t", None).as_ref(), shown, "{kind} {wanted}");
            }
        }
    }
}
