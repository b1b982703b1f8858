//! A process of a function, from the node's side: its supervisor, its leash and its output.
//!
//! The leash is a lifeline pipe: the supervisor's standard input, whose other end only the node
//! holds. When the node closes it or dies, the kernel ends the pipe, and the supervisor kills
//! everything below it.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use tokio::io::AsyncWriteExt;
use tokio::net::unix::pipe;
use tokio::process::{Child, ChildStdin, Command};
use tokio::time::Instant;

use super::procfs::{self, ResourceUsage};
use super::supervisor::{self, Confinement, Program};

/// This binary, even after its file was replaced by an upgrade.
const SELF: &str = "/proc/self/exe";
/// Timeout for a supervisor to read a program that does not fit into the pipe's buffer.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for a supervisor to end after its leash was closed; then it is killed.
const END_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of bytes of output per read.
const READ_SIZE: usize = 32 * 1024;
/// Maximum number of bytes of output per window; a process that prints more blocks.
const MAX_OUTPUT: usize = 512 * 1024;
/// Length of the window in which output is counted.
const OUTPUT_WINDOW: Duration = Duration::from_millis(100);

/// A running process.
pub(super) struct Process {
    child: Child,
    /// Dropping this makes the supervisor end everything below it.
    leash: Option<ChildStdin>,
    output: Output,
    /// The process ID of the function itself, once it is known.
    function_pid: Option<u32>,
    /// The highest memory usage seen, in bytes.
    peak: u64,
}

/// The output of a process, standard output and standard error together.
struct Output {
    pipe: pipe::Receiver,
    window_start: Instant,
    window_bytes: usize,
    ended: bool,
    buffer: Vec<u8>,
}

/// The command that starts a supervisor.
pub(super) fn supervisor_command(confinement: &Confinement) -> std::process::Command {
    let Confinement { memory, file, user } = confinement;
    let mut command = std::process::Command::new(SELF);
    command.arg0("turnpike").arg(supervisor::COMMAND);
    command.args(["--memory", &memory.to_string(), "--file", &file.to_string()]);
    if let Some((uid, gid)) = user {
        command.args(["--user", &format!("{uid}:{gid}")]);
    }
    command.env_clear().envs(supervisor::ENVIRONMENT);
    command
}

impl Process {
    /// Starts a program below a supervisor. The supervisor may start as root, so the program is sent
    /// over the leash: in the environment, the dynamic loader would act on its variables.
    pub(super) async fn start(confinement: &Confinement, program: &Program) -> io::Result<Self> {
        let lines = [serde_json::to_string(&program.cell.plan)?, serde_json::to_string(program)?];
        let lines = lines.map(|line| line + "\n").concat();
        let (reader, writer) = io::pipe()?;
        if let Some((uid, gid)) = confinement.user {
            // Only the pipe's owner can open it as /dev/stdout. Other output works without this.
            let _ = std::os::unix::fs::fchown(&writer, Some(uid), Some(gid));
        }
        let mut command = Command::from(supervisor_command(confinement));
        command.stdin(Stdio::piped()).stdout(writer.try_clone()?).stderr(writer);
        let mut child = command.spawn()?;
        if let Some(supervisor) = child.id() {
            program.cell.callers.add(supervisor);
        }
        let mut leash = child.stdin.take();
        if let Some(leash) = &mut leash {
            // A write fails only if the supervisor has exited. Its output then has the reason.
            let _ = tokio::time::timeout(START_TIMEOUT, leash.write_all(lines.as_bytes())).await?;
        }
        let pipe = pipe::Receiver::from_owned_fd(OwnedFd::from(reader))?;
        let output = Output {
            pipe,
            window_start: Instant::now(),
            window_bytes: 0,
            ended: false,
            buffer: vec![0; READ_SIZE],
        };
        Ok(Self { child, leash, output, function_pid: None, peak: 0 })
    }

    /// Passes on the output that is already in the pipe, without waiting.
    pub(super) fn drain_output(&mut self, mut on_output: impl FnMut(&[u8])) {
        let mut left = MAX_OUTPUT;
        while left > 0 && !self.output.ended {
            match self.output.pipe.try_read(&mut self.output.buffer) {
                Ok(0) => self.output.ended = true,
                Ok(count) => {
                    on_output(&self.output.buffer[..count]);
                    left = left.saturating_sub(count);
                }
                Err(_) => return,
            }
        }
    }

    /// Waits until the process has ended. Cancel-safe.
    pub(super) async fn ended(child: &mut Child) -> io::Result<ExitStatus> {
        child.wait().await
    }

    /// The process and its output, borrowed apart so that both can be awaited in one `select!`.
    pub(super) fn parts(&mut self) -> (&mut Child, OutputReader<'_>) {
        (&mut self.child, OutputReader(&mut self.output))
    }

    /// Resources used by the process and its descendants.
    pub(super) fn usage(&mut self) -> ResourceUsage {
        let used = self.child.id().map(procfs::descendants_usage).unwrap_or_default();
        self.peak = self.peak.max(used.memory);
        used
    }

    /// The peak memory of the function's process, in bytes.
    pub(super) fn peak(&mut self) -> u64 {
        if self.function_pid.is_none() {
            self.function_pid = self
                .child
                .id()
                .and_then(|supervisor| procfs::descendants(supervisor).first().copied());
        }
        self.peak = self.peak.max(self.function_pid.and_then(procfs::peak).unwrap_or_default());
        self.peak
    }

    /// Ends the process and its descendants.
    pub(super) async fn end(mut self) {
        drop(self.leash.take());
        if tokio::time::timeout(END_TIMEOUT, self.child.wait()).await.is_err() {
            tracing::warn!("a function's process did not exit; killing its supervisor");
            let _ = self.child.kill().await;
        }
    }
}

/// The output of a process, borrowed apart from the process.
pub(super) struct OutputReader<'a>(&'a mut Output);

impl OutputReader<'_> {
    /// Waits for output; never returns once the pipe has closed. Cancel-safe.
    pub(super) async fn next(&mut self) -> &[u8] {
        self.0.next().await
    }
}

impl Output {
    async fn next(&mut self) -> &[u8] {
        loop {
            if self.ended {
                return std::future::pending().await;
            }
            if self.window_start.elapsed() >= OUTPUT_WINDOW {
                (self.window_start, self.window_bytes) = (Instant::now(), 0);
            }
            if self.window_bytes >= MAX_OUTPUT {
                tokio::time::sleep_until(self.window_start + OUTPUT_WINDOW).await;
                continue;
            }
            if self.pipe.readable().await.is_err() {
                self.ended = true;
                continue;
            }
            match self.pipe.try_read(&mut self.buffer) {
                Ok(0) => self.ended = true,
                Ok(count) => {
                    self.window_bytes += count;
                    // Borrows the buffer again, because the loop does not let the read's borrow
                    // escape.
                    return &self.buffer[..count];
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(_) => self.ended = true,
            }
        }
    }
}
