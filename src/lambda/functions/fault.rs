//! Errors that a caller gets in place of a function's response, in the words of AWS's runtimes.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use bytes::Bytes;
use serde::Deserialize;
use serde_json::json;

use super::report;
use super::spec::EnvironmentSpec;

/// Why an invocation has no response.
pub(super) struct Fault {
    pub(super) payload: Bytes,
    /// AWS's name for the type of error.
    pub(super) kind: String,
    /// The lines that are logged.
    pub(super) line: Option<String>,
    /// Whether the process can handle further invocations.
    pub(super) reusable: bool,
    /// The status in the `REPORT` line.
    pub(super) status: &'static str,
}

impl Fault {
    /// An error that the runtime reported.
    pub(super) fn reported(payload: Bytes, kind: Option<String>, reusable: bool) -> Self {
        let kind = kind.unwrap_or_else(|| error_type(&payload));
        Self { payload, kind, line: None, reusable, status: "error" }
    }

    /// The process exited, or was killed because it exceeded a limit.
    pub(super) fn exit(request: &str, status: Option<ExitStatus>, killed: bool) -> Self {
        let why = exit_reason(status.filter(|_| !killed), killed);
        let message = format!("RequestId: {request} Error: {why}");
        let kind = "Runtime.ExitError";
        Self {
            payload: payload(kind, &message),
            kind: if killed { "Runtime.OutOfMemory" } else { kind }.to_owned(),
            line: Some(format!("{message}\n{kind}")),
            reusable: false,
            status: "error",
        }
    }

    /// An extension failed, with this error type and reason.
    pub(super) fn extension(request: &str, (kind, why): (String, String)) -> Self {
        let message = format!("RequestId: {request} Error: {why}");
        let (payload, line) = (payload(&kind, &message), Some(format!("{message}\n{kind}")));
        Self { payload, kind, line, reusable: false, status: "error" }
    }

    /// The invocation timed out.
    pub(super) fn timeout(request: &str, spec: &EnvironmentSpec) -> Self {
        let message = report::timed_out(request, spec.timeout());
        let line = format!(
            "{} {request} Task timed out after {:.2} seconds",
            spec.stamp(),
            spec.timeout().as_secs_f64()
        );
        Self {
            payload: payload("Sandbox.Timedout", &message),
            kind: "Sandbox.Timedout".to_owned(),
            line: Some(line),
            reusable: false,
            status: "timeout",
        }
    }

    /// The runtime broke its connection before the end of a streamed response.
    pub(super) fn truncated(request: &str) -> Self {
        let kind = "Runtime.TruncatedResponse";
        let message = format!("RequestId: {request} Error: The response ended early");
        Self {
            payload: payload(kind, &message),
            kind: kind.to_owned(),
            line: Some(message),
            reusable: false,
            status: "error",
        }
    }

    /// The response was larger than `limit`, in bytes.
    pub(super) fn too_large(limit: usize) -> Self {
        let kind = "Function.ResponseSizeTooLarge";
        let message =
            format!("Response payload size exceeded maximum allowed payload size ({limit} bytes).");
        Self {
            payload: json!({"errorMessage": message, "errorType": kind}).to_string().into(),
            kind: kind.to_owned(),
            line: Some(message),
            reusable: true,
            status: "error",
        }
    }
}

/// An error payload as Lambda itself writes it.
fn payload(kind: &str, message: &str) -> Bytes {
    json!({"errorType": kind, "errorMessage": message}).to_string().into()
}

/// The error payload for a process that could not be started.
pub(super) fn invalid_entrypoint(request: &str, why: &str) -> Bytes {
    payload("Runtime.InvalidEntrypoint", &format!("RequestId: {request} Error: {why}"))
}

/// How a process ended, in the runtime's words.
pub(super) fn exit_reason(status: Option<ExitStatus>, killed: bool) -> String {
    let by_signal = status.and_then(|status| status.signal());
    match (status.and_then(|status| status.code()), by_signal) {
        _ if killed => "Runtime exited with error: signal: killed".to_owned(),
        (Some(0), _) | (None, None) => "Runtime exited without providing a reason".to_owned(),
        (Some(code), _) => format!("Runtime exited with error: exit status {code}"),
        (None, Some(signal)) => {
            format!("Runtime exited with error: signal: {}", signal_name(signal))
        }
    }
}

/// The names that Go's standard library, in which AWS's supervisor is written, has for signals.
fn signal_name(signal: i32) -> String {
    let name = match signal {
        1 => "hangup",
        2 => "interrupt",
        3 => "quit",
        4 => "illegal instruction",
        5 => "trace/breakpoint trap",
        6 => "aborted",
        7 => "bus error",
        8 => "floating point exception",
        9 => "killed",
        11 => "segmentation fault",
        13 => "broken pipe",
        14 => "alarm clock",
        15 => "terminated",
        other => return format!("signal {other}"),
    };
    name.to_owned()
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Reported {
    error_type: String,
}

/// The type of an error that a runtime has reported.
fn error_type(payload: &[u8]) -> String {
    serde_json::from_slice(payload)
        .map_or_else(|_| "Runtime.Unknown".to_owned(), |error: Reported| error.error_type)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exits_are_described_in_awss_words() {
        let raw = |raw| Some(ExitStatus::from_raw(raw));
        for (status, killed, expected) in [
            (raw(0), false, "Runtime exited without providing a reason"),
            (raw(1 << 8), false, "Runtime exited with error: exit status 1"),
            (raw(9), false, "Runtime exited with error: signal: killed"),
            (raw(11), false, "Runtime exited with error: signal: segmentation fault"),
            (None, true, "Runtime exited with error: signal: killed"),
        ] {
            assert_eq!(exit_reason(status, killed), expected);
        }
        assert_eq!(
            error_type(br#"{"errorType": "ValueError", "errorMessage": "x"}"#),
            "ValueError"
        );
        assert_eq!(error_type(b"odd"), "Runtime.Unknown");
    }
}
