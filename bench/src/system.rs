//! Data of the operating system on processes and the machine: CPU time, memory, names.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use nix::time::ClockId;
use nix::unistd::Pid;

/// The unit of CPU times in `/proc`: in user space Linux always uses hundredths of a second,
/// whatever the kernel's own tick.
const TICK: Duration = Duration::from_millis(10);

/// The unit in which Linux counts the blocks of files, in bytes.
const BLOCK: u64 = 512;

/// The CPU time, user and system, of all threads of a process and of its living descendants.
pub(crate) fn cpu_time(root: u32) -> anyhow::Result<Duration> {
    let mut family = vec![root];
    let mut ticks = 0;
    let processes = processes()?;
    anyhow::ensure!(processes.iter().any(|process| process.pid == root), "process {root} is gone");
    // Descendants are appended while the list is walked, so the whole tree is visited, each process
    // once.
    let mut next = 0;
    while let Some(pid) = family.get(next).copied() {
        ticks +=
            processes.iter().find(|process| process.pid == pid).map_or(0, |process| process.ticks);
        family.extend(
            processes.iter().filter(|process| process.parent == pid).map(|process| process.pid),
        );
        next += 1;
    }
    Ok(TICK * ticks)
}

/// The CPU time, user and system, of the descendants that a process has waited for.
pub(crate) fn reaped_cpu_time(pid: u32) -> anyhow::Result<Duration> {
    let line = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // `cutime` and `cstime` are the 14th and 15th fields after the command's name.
    let fields = line.rsplit_once(')').unwrap_or_default().1.split_ascii_whitespace();
    Ok(TICK * fields.skip(13).take(2).map(str::parse::<u32>).sum::<Result<u32, _>>()?)
}

/// The IDs of a process's children.
pub(crate) fn children(pid: u32) -> anyhow::Result<Vec<u32>> {
    Ok(processes()?.iter().filter(|it| it.parent == pid).map(|it| it.pid).collect())
}

/// Measures the CPU time of some processes more finely than [`cpu_time`], for short runs. It misses
/// their descendants.
pub(crate) struct Stopwatch {
    pids: Vec<u32>,
    at_start: Duration,
}

impl Stopwatch {
    /// Begins to measure; fails if a process is gone.
    pub(crate) fn start(pids: &[u32]) -> anyhow::Result<Stopwatch> {
        let used = |pid: &u32| {
            let clock = ClockId::pid_cpu_clock_id(Pid::from_raw(pid.cast_signed()));
            let used = clock.and_then(ClockId::now).map(Duration::from);
            used.with_context(|| format!("process {pid} is gone"))
        };
        let at_start = pids.iter().map(used).sum::<anyhow::Result<_>>()?;
        Ok(Stopwatch { pids: pids.to_vec(), at_start })
    }

    /// CPU time since the start, user and system.
    pub(crate) fn used(&self) -> anyhow::Result<Duration> {
        Ok(Stopwatch::start(&self.pids)?.at_start.saturating_sub(self.at_start))
    }
}

/// Counts how often the threads of some processes have slept, and so had to be woken. It misses
/// threads that end meanwhile.
pub(crate) struct WakeUps {
    pids: Vec<u32>,
    at_start: BTreeMap<PathBuf, u64>,
}

impl WakeUps {
    /// Begins to count; fails if a process is gone.
    pub(crate) fn start(pids: &[u32]) -> anyhow::Result<WakeUps> {
        let mut at_start = BTreeMap::new();
        for pid in pids {
            let listed = std::fs::read_dir(format!("/proc/{pid}/task"));
            for thread in listed.with_context(|| format!("process {pid} is gone"))? {
                let path = thread?.path().join("status");
                let status = std::fs::read_to_string(&path).unwrap_or_default();
                let count =
                    status.lines().find_map(|it| it.strip_prefix("voluntary_ctxt_switches:"));
                at_start.extend(count.and_then(|count| Some((path, count.trim().parse().ok()?))));
            }
        }
        Ok(WakeUps { pids: pids.to_vec(), at_start })
    }

    /// The sum over all threads since the start.
    pub(crate) fn counted(&self) -> anyhow::Result<u64> {
        let now = WakeUps::start(&self.pids)?.at_start;
        let before = |thread| self.at_start.get(thread).copied().unwrap_or_default();
        Ok(now.iter().map(|(thread, count)| count.saturating_sub(before(thread))).sum())
    }
}

/// Seconds since 1970.
#[expect(clippy::disallowed_methods, reason = "a measurement takes place now")]
pub(crate) fn unix_seconds() -> anyhow::Result<i64> {
    Ok(SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs().cast_signed())
}

/// The resident memory of a process, in bytes.
pub(crate) fn resident(pid: u32) -> anyhow::Result<u64> {
    let path = format!("/proc/{pid}/status");
    let status = std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    resident_of(&status).with_context(|| format!("{path} does not say what is resident"))
}

/// Peak resident memory, in bytes.
pub(crate) fn peak(pid: u32) -> anyhow::Result<u64> {
    let path = format!("/proc/{pid}/status");
    let status = std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    size(&status, "VmHWM:").with_context(|| format!("{path} does not say what was resident"))
}

/// The space that a directory's files take on disk, in bytes. Files may vanish meanwhile.
pub(crate) fn disk_usage(directory: &Path) -> anyhow::Result<u64> {
    let (mut directories, mut bytes) = (vec![directory.to_owned()], 0);
    while let Some(directory) = directories.pop() {
        let Ok(entries) = std::fs::read_dir(&directory) else { continue };
        for entry in entries {
            let entry = entry.with_context(|| format!("cannot read {}", directory.display()))?;
            match entry.metadata() {
                Ok(found) if found.is_dir() => directories.push(entry.path()),
                Ok(found) => bytes += BLOCK * found.blocks(),
                Err(_) => {}
            }
        }
    }
    Ok(bytes)
}

/// The bytes that a process has written to disk so far.
pub(crate) fn written(pid: u32) -> anyhow::Result<u64> {
    let path = format!("/proc/{pid}/io");
    let counts = std::fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    let line = counts.lines().find_map(|line| line.strip_prefix("write_bytes: "));
    Ok(line.with_context(|| format!("{path} does not say what was written"))?.parse()?)
}

/// The processor, its number of cores, and the kernel, for the head of a report.
pub(crate) fn machine() -> String {
    let model = processor("model name").unwrap_or_else(|| "unknown processor".to_owned());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let kernel = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap_or_default();
    format!("{cores} cores of {model}, Linux {}", kernel.trim())
}

/// The kind of processor as a file's name, such as `amd-epyc-25-1`. It has family and model,
/// because virtual machines give several generations the same name.
pub(crate) fn processor_kind() -> String {
    let fields = ["model name", "cpu family", "model", "CPU implementer", "CPU part"];
    let text = Vec::from_iter(fields.into_iter().filter_map(processor)).join(" ").to_lowercase();
    let words = text.split(|one: char| !one.is_ascii_alphanumeric());
    Vec::from_iter(words.filter(|word| !["", "r", "tm"].contains(word))).join("-")
}

/// A field of the first processor in `/proc/cpuinfo`.
fn processor(field: &str) -> Option<String> {
    let cpuinfo = std::fs::read_to_string("/proc/cpuinfo").ok()?;
    let mut fields = cpuinfo.lines().filter_map(|line| line.split_once(": "));
    Some(fields.find(|(name, _)| name.trim() == field)?.1.to_owned())
}

#[derive(Debug, PartialEq)]
struct Process {
    pid: u32,
    parent: u32,
    ticks: u32,
}

fn processes() -> anyhow::Result<Vec<Process>> {
    let mut processes = Vec::new();
    for entry in std::fs::read_dir("/proc").context("cannot read /proc")? {
        let path = entry.context("cannot read /proc")?.path();
        let numbered = path
            .file_name()
            .is_some_and(|name| name.as_encoded_bytes().iter().all(u8::is_ascii_digit));
        // A process may end between the listing and the read.
        if numbered && let Ok(line) = std::fs::read_to_string(path.join("stat")) {
            processes.extend(stat(&line));
        }
    }
    Ok(processes)
}

/// Parses `/proc/PID/stat`, see proc_pid_stat(5).
fn stat(line: &str) -> Option<Process> {
    // The name in parentheses may itself contain spaces and parentheses; nothing after it does.
    let (start, rest) = line.rsplit_once(") ")?;
    let (pid, _) = start.split_once(' ')?;
    let fields: Vec<&str> = rest.split(' ').collect();
    // The manual numbers fields from 1; `fields` starts with field 3, the state.
    let field = |number: usize| fields.get(number - 3)?.parse::<u32>().ok();
    Some(Process { pid: pid.parse().ok()?, parent: field(4)?, ticks: field(14)? + field(15)? })
}

fn resident_of(status: &str) -> Option<u64> {
    size(status, "VmRSS:")
}

/// A size from `/proc/PID/status`.
fn size(status: &str, name: &str) -> Option<u64> {
    let line = status.lines().find_map(|line| line.strip_prefix(name))?;
    let kibibytes: u64 = line.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kibibytes * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stat_lines_may_have_odd_names() {
        let line =
            "4242 (a (b) c) S 17 4242 4242 0 -1 4194560 900 0 0 0 123 45 7 8 20 0 3 0 99 1 2";
        assert_eq!(stat(line), Some(Process { pid: 4242, parent: 17, ticks: 168 }));
        assert_eq!(stat("4242 (cut"), None);
        assert_eq!(stat("4242 (cut) S 17"), None);
    }

    #[test]
    fn resident_memory_is_in_bytes() {
        assert_eq!(
            resident_of("Name:\tx\nVmRSS:\t    2048 kB\nThreads:\t1\n"),
            Some(2 * 1024 * 1024)
        );
        assert_eq!(resident_of("Name:\tx\n"), None);
    }

    #[test]
    fn this_process_has_a_time_and_a_size() {
        let pid = std::process::id();
        assert!(cpu_time(pid).is_ok());
        assert!(resident(pid).is_ok_and(|bytes| bytes > 0));
        assert!(cpu_time(u32::MAX).is_err());
    }
}
