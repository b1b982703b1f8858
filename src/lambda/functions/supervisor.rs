//! The supervisor of a function's process: a small process of this binary, between the node and the
//! function.
//!
//! It may start as root, so its environment and its arguments contain nothing of the function but
//! two numbers. It reads the node's plan for the isolation, sets the resource limits and changes its
//! user ([`Confinement`]). Only then does it read what to run from its standard input (`Program`).
//! It starts that process in a sandbox, and waits for one of two events:
//!
//! - The function's process ends. The supervisor kills whatever it left behind, and exits with the
//!   same status.
//! - The supervisor's standard input ends. This pipe is the leash: the node holds its other end,
//!   closes it to end the function, and the kernel closes it when the node dies, however that
//!   happens. The supervisor then kills everything below it.
//!
//! The supervisor is a subreaper: orphaned descendants become its children, so that none escapes,
//! not even one that starts a session of its own.

use std::collections::BTreeMap;
use std::io::{BufRead, Read};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use rustix::process::{
    Pid, Resource, Rlimit, Signal, WaitOptions, WaitStatus, getpid, kill_process,
    kill_process_group, prlimit, set_child_subreaper, setrlimit, setsid, wait,
};
use rustix::thread::{set_thread_gid, set_thread_groups, set_thread_uid};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::isolation::Cell;
use super::isolation::plan::{self, Plan, Restrictions};
use super::procfs;

/// Name of the subcommand that runs the supervisor.
pub const COMMAND: &str = "function-process";
/// The supervisor's whole environment. The allocator's background thread would remain root.
pub(super) const ENVIRONMENT: [(&str, &str); 1] =
    [("_RJEM_MALLOC_CONF", "background_thread:false")];
/// Maximum size of a plan or a [`Program`] in JSON, in bytes. A function's own variables have at
/// most 4 KiB.
const MAX_PROGRAM: u64 = 1024 * 1024;
/// Maximum number of open files: AWS's limit.
const MAX_FILES: u64 = 1024;
/// Address space beyond the function's memory that a process may reserve, in bytes: interpreters
/// reserve memory that they never touch.
const EXTRA_ADDRESS_SPACE: u64 = 512 << 20;
/// Kill attempts before giving up on a process that the kernel holds.
const KILL_ATTEMPTS: u32 = 500;
/// Interval between kill attempts.
const KILL_INTERVAL: Duration = Duration::from_millis(2);

/// The limits and the user of a function's process.
#[derive(Debug)]
pub struct Confinement {
    /// Memory limit of the function, in MB.
    pub memory: u32,
    /// Maximum size of a file that the function may write, in MB.
    pub file: u32,
    /// User and group IDs to run as.
    pub user: Option<(u32, u32)>,
}

/// The process to start. The node sends it over the leash as one line of JSON.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Program {
    /// The executable and its arguments.
    pub(super) command: Vec<String>,
    /// Working directory.
    pub(super) directory: PathBuf,
    /// All environment variables, which may be secrets.
    pub(super) variables: BTreeMap<String, String>,
    /// The isolation. The node sends its plan in a separate line, before the program.
    #[serde(skip)]
    pub(super) cell: Cell,
}

/// Runs a process until it ends, or until the node closes the leash.
pub fn run(confinement: &Confinement) -> ExitCode {
    match supervise(confinement) {
        Ok(code) => code,
        Err(error) => {
            // Standard error is the function's log.
            let _ = std::io::Write::write_all(
                &mut std::io::stderr(),
                format!("can't start the function's process: {error}\n").as_bytes(),
            );
            ExitCode::from(127)
        }
    }
}

fn supervise(confinement: &Confinement) -> std::io::Result<ExitCode> {
    let restrictions = match read_line()? {
        Plan::Probe { layout, tries_mounts } => {
            serde_json::to_writer(std::io::stdout(), &plan::probe(layout, tries_mounts))?;
            return Ok(ExitCode::SUCCESS);
        }
        plan => Restrictions::prepare(plan)?,
    };
    prepare(confinement)?;
    start(&read_line()?, confinement.memory, restrictions).map(exit_like)
}

fn prepare(confinement: &Confinement) -> std::io::Result<()> {
    // A session of its own, so that signals from the node's terminal don't reach functions.
    let _ = setsid();
    set_child_subreaper(Some(getpid()))?;
    // When memory runs out, the kernel should kill functions before the node. Not being allowed to
    // say so is no reason to fail.
    let _ = std::fs::write("/proc/self/oom_score_adj", "900");
    let limit = |resource, most: u64| {
        setrlimit(resource, Rlimit { current: Some(most), maximum: Some(most) })
    };
    limit(Resource::Core, 0)?;
    limit(Resource::Nofile, MAX_FILES)?;
    limit(Resource::Fsize, u64::from(confinement.file) << 20)?;
    if let Some((uid, gid)) = confinement.user {
        // The calls below affect the calling thread only.
        if procfs::tasks(std::process::id()).len() > 1 {
            return Err(std::io::Error::other(
                "can't drop root privileges: the supervisor has more than one thread",
            ));
        }
        set_thread_groups(&[])?;
        set_thread_gid(rustix::process::Gid::from_raw(gid))?;
        set_thread_uid(rustix::process::Uid::from_raw(uid))?;
    }
    Ok(())
}

fn read_line<T: DeserializeOwned>() -> std::io::Result<T> {
    let mut line = Vec::new();
    std::io::stdin().lock().take(MAX_PROGRAM).read_until(b'\n', &mut line)?;
    Ok(serde_json::from_slice(&line)?)
}

/// Runs a program with a memory limit in MB, and returns how it ended.
fn start(
    program: &Program,
    memory: u32,
    restrictions: Option<Restrictions>,
) -> std::io::Result<WaitStatus> {
    let [executable, arguments @ ..] = program.command.as_slice() else {
        return Err(std::io::Error::other("the command is empty"));
    };
    let mut command = Command::new(executable);
    command
        .args(arguments)
        .env_clear()
        .envs(&program.variables)
        .current_dir(&program.directory)
        .stdin(Stdio::null())
        .process_group(0);
    let mut spawn =
        || command.spawn().map_err(|error| std::io::Error::other(format!("{executable}: {error}")));
    let child = match restrictions {
        Some(restrictions) => restrictions.run(spawn)?,
        None => spawn()?,
    };
    let group = Pid::from_child(&child);
    // A second line of defence: the node polls memory usage, and this limit stops a process that
    // grows faster than that. It is set from outside, because the supervisor's own allocator
    // reserves more than a function may.
    let most = Some((u64::from(memory) << 21) + EXTRA_ADDRESS_SPACE);
    let _ = prlimit(Some(group), Resource::Data, Rlimit { current: most, maximum: most });
    std::thread::spawn(move || {
        let mut leash = std::io::stdin();
        let mut buffer = [0; 64];
        while leash.read(&mut buffer).is_ok_and(|count| count > 0) {}
        kill_all(group);
        std::process::exit(0);
    });
    // Reaps every descendant, so that no zombie stays.
    loop {
        match wait(WaitOptions::empty())? {
            Some((pid, status)) if pid == group => {
                kill_all(group);
                return Ok(status);
            }
            _ => {}
        }
    }
}

/// Kills all descendants of this process.
fn kill_all(group: Pid) {
    for _ in 0..KILL_ATTEMPTS {
        let _ = kill_process_group(group, Signal::KILL);
        let left = procfs::descendants(std::process::id());
        for pid in &left {
            if let Some(pid) = i32::try_from(*pid).ok().and_then(Pid::from_raw) {
                let _ = kill_process(pid, Signal::KILL);
            }
        }
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
        if left.is_empty() {
            return;
        }
        std::thread::sleep(KILL_INTERVAL);
    }
}

/// Exits as the function's process did, so that the node learns how it ended.
fn exit_like(status: WaitStatus) -> ExitCode {
    if let Some(signal) = status.terminating_signal().and_then(Signal::from_named_raw) {
        // Sent twice: Rust's own handler may consume the first signal and uninstall itself.
        let _ = kill_process(getpid(), signal);
        let _ = kill_process(getpid(), signal);
    }
    let code = status
        .exit_status()
        .or_else(|| status.terminating_signal().map(|signal| 128 + signal))
        .unwrap_or_default();
    ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX))
}
