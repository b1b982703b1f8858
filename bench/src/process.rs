//! Child processes: none outlives this process, and each reports its address in its first line.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::net::TcpStream;
use tokio::process::{Child, ChildStdout, Command};

/// A running program, killed when this is dropped.
pub(crate) struct Process {
    child: Child,
    pid: u32,
    output: Option<Lines<BufReader<ChildStdout>>>,
    _group: Option<Group>,
}

/// A process group, killed when this is dropped.
struct Group(u32);

impl Drop for Group {
    fn drop(&mut self) {
        if let Some(group) = as_pid(self.0) {
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}

fn as_pid(id: u32) -> Option<Pid> {
    Pid::from_raw(id.try_into().ok()?)
}

impl Process {
    /// Starts a command. Its standard error is written to the file `log`.
    pub(crate) fn spawn(mut command: Command, log: &Path) -> anyhow::Result<Process> {
        let name = format!("{:?}", command.as_std());
        let errors = std::fs::File::create(log)
            .with_context(|| format!("cannot write {}", log.display()))?;
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(errors).kill_on_drop(true);
        let mut child = command.spawn().with_context(|| format!("cannot start {name}"))?;
        let pid = child.id().with_context(|| format!("{name} ended at once"))?;
        let output = child.stdout.take().map(|output| BufReader::new(output).lines());
        Ok(Process { child, pid, output, _group: None })
    }

    /// Like [`spawn`](Self::spawn), for a program whose children must be killed with it.
    pub(crate) fn spawn_group(mut command: Command, log: &Path) -> anyhow::Result<Process> {
        command.process_group(0);
        let process = Process::spawn(command, log)?;
        Ok(Process { _group: Some(Group(process.pid)), ..process })
    }

    /// The process ID.
    pub(crate) fn pid(&self) -> u32 {
        self.pid
    }

    /// Waits for the first line of output that starts with `start`, and returns what follows.
    pub(crate) async fn announced(
        &mut self,
        start: &str,
        timeout: Duration,
    ) -> anyhow::Result<String> {
        let mut lines = self.output.take().context("the output was read before")?;
        let search = async {
            while let Some(line) = lines.next_line().await? {
                if let Some(rest) = line.strip_prefix(start) {
                    return Ok(Some(rest.to_owned()));
                }
            }
            std::io::Result::Ok(None)
        };
        let found = tokio::time::timeout(timeout, search).await;
        let found = found.with_context(|| format!("no line {start:?} within {timeout:?}"))?;
        let found = found
            .context("cannot read the output")?
            .with_context(|| format!("ended without {start:?}"))?;
        // An unread pipe would eventually block a talkative program.
        tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
        Ok(found)
    }

    /// Waits until a program that announces nothing accepts connections at an address.
    pub(crate) async fn listening(
        &mut self,
        address: SocketAddr,
        timeout: Duration,
    ) -> anyhow::Result<()> {
        let begin = Instant::now();
        while TcpStream::connect(address).await.is_err() {
            anyhow::ensure!(self.child.try_wait()?.is_none(), "it has ended");
            anyhow::ensure!(begin.elapsed() < timeout, "it does not listen after {timeout:?}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }

    /// Waits until the process has this number of children, and returns their IDs and its own.
    pub(crate) async fn with_children(
        &self,
        count: usize,
        timeout: Duration,
    ) -> anyhow::Result<Vec<u32>> {
        let begin = Instant::now();
        loop {
            let children = crate::system::children(self.pid)?;
            if children.len() >= count {
                return Ok([children, vec![self.pid]].concat());
            }
            anyhow::ensure!(begin.elapsed() < timeout, "it lacks workers after {timeout:?}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Kills the process with SIGKILL, and waits until it is gone.
    pub(crate) async fn kill(mut self) -> anyhow::Result<()> {
        self.child.kill().await.with_context(|| format!("cannot kill process {}", self.pid))
    }

    /// Pauses the process until it is [resumed](Process::resume).
    pub(crate) fn pause(&self) -> anyhow::Result<()> {
        self.signal(Signal::STOP)
    }

    /// Resumes a paused process.
    pub(crate) fn resume(&self) -> anyhow::Result<()> {
        self.signal(Signal::CONT)
    }

    /// Sends a signal.
    pub(crate) fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        let pid = as_pid(self.pid).context("the process has no valid ID")?;
        kill_process(pid, signal).with_context(|| format!("cannot signal process {}", self.pid))
    }

    /// Ends the process with SIGTERM, and waits until it is gone.
    pub(crate) async fn stop(mut self, timeout: Duration) -> anyhow::Result<()> {
        self.signal(Signal::TERM)?;
        let ended = tokio::time::timeout(timeout, self.child.wait()).await;
        ended.with_context(|| format!("process {} did not end within {timeout:?}", self.pid))??;
        Ok(())
    }
}

/// Runs a program that has children of its own; returns its standard output, or fails if it does.
/// If this is dropped the program gets SIGTERM, because SIGKILL would leave its children behind.
pub(crate) async fn output_of_parent(mut command: Command) -> anyhow::Result<Vec<u8>> {
    struct Parent(Child);
    impl Drop for Parent {
        fn drop(&mut self) {
            if let Some(pid) = self.0.id().and_then(as_pid) {
                let _ = kill_process(pid, Signal::TERM);
            }
        }
    }
    let mut parent = Parent(command.stdout(Stdio::piped()).spawn()?);
    let mut output = Vec::new();
    tokio::io::copy(parent.0.stdout.as_mut().context("it has no output")?, &mut output).await?;
    let status = parent.0.wait().await?;
    anyhow::ensure!(status.success(), "{status}; its reason is on standard error");
    Ok(output)
}

/// The last lines of a log, for an error message.
pub(crate) fn tail(log: &Path) -> String {
    let text = std::fs::read_to_string(log).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    let last = lines.get(lines.len().saturating_sub(10)..).unwrap_or_default();
    if last.is_empty() { "it wrote nothing to standard error".to_owned() } else { last.join("\n") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn announcement_is_found_and_the_end_is_awaited() {
        let log = tempfile::NamedTempFile::new().expect("a temporary file");
        let mut command = Command::new("sh");
        command.args(["-c", "echo noise; echo trouble >&2; echo ready here; exec sleep 60"]);
        let mut process = Process::spawn(command, log.path()).expect("sh starts");
        let found =
            process.announced("ready ", Duration::from_secs(10)).await.expect("the line is there");
        assert_eq!(found, "here");
        process.stop(Duration::from_secs(10)).await.expect("it ends");
        assert_eq!(tail(log.path()), "trouble");
    }

    #[tokio::test]
    async fn a_program_that_says_nothing_is_an_error() {
        let log = tempfile::NamedTempFile::new().expect("a temporary file");
        let mut process = Process::spawn(Command::new("true"), log.path()).expect("true starts");
        assert!(process.announced("ready ", Duration::from_secs(10)).await.is_err());
    }
}
