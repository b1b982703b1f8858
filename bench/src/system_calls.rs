//! Counts the system calls of running processes with `perf`, which hardly slows them down.

use std::process::Stdio;

use anyhow::Context as _;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, Command};

const EVENT: &str = "raw_syscalls:sys_enter";

/// A running count.
pub(crate) struct SystemCalls(Child);

impl SystemCalls {
    /// Begins to count. Fails without `perf`, or without the right to read the kernel's tracepoints.
    pub(crate) async fn start(pids: &[u32]) -> anyhow::Result<SystemCalls> {
        let pids = Vec::from_iter(pids.iter().map(u32::to_string)).join(",");
        let mut command = Command::new("perf");
        // It counts while its command runs, which echoes a byte and ends with its input.
        command.args(["stat", "-x,", "-e", EVENT, "-p", &pids, "--", "cat"]).kill_on_drop(true);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().context("cannot run perf")?;
        let (input, output) =
            child.stdin.as_mut().zip(child.stdout.as_mut()).context("no pipes")?;
        let echo = async { input.write_u8(0).await.and(output.read_u8().await) };
        echo.await.context("perf cannot count system calls; it needs root")?;
        Ok(SystemCalls(child))
    }

    /// Ends the count.
    pub(crate) async fn stop(self) -> anyhow::Result<u64> {
        let text = String::from_utf8(self.0.wait_with_output().await?.stderr)?;
        count_in(&text).with_context(|| format!("perf has printed no count: {text}"))
    }
}

fn count_in(output: &str) -> Option<u64> {
    match output.lines().find(|line| line.contains(EVENT))?.split(',').next()? {
        // No thread has run.
        "<not counted>" => Some(0),
        count => count.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn counts_are_read() {
        for (output, expected) in [
            ("29,,raw_syscalls:sys_enter,1203287,100.00,,", Some(29)),
            ("<not counted>,,raw_syscalls:sys_enter,0,100.00,,", Some(0)),
            ("<not supported>,,raw_syscalls:sys_enter,0,100.00,,", None),
            ("", None),
        ] {
            assert_eq!(super::count_in(output), expected, "{output}");
        }
    }
}
