//! Resource usage of process trees, read from `/proc`.

use std::fs;
use std::str::FromStr;

/// Maximum number of descendants that are counted.
const MAX_DESCENDANTS: usize = 4096;
/// Page size of `/proc/{pid}/statm`, in bytes.
const PAGE_SIZE: u64 = 4096;

/// Resources used by a process tree.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct ResourceUsage {
    /// Bytes of memory.
    pub(super) memory: u64,
    /// Processes and threads.
    pub(super) tasks: usize,
}

/// All descendants of a process, parents before their children.
pub(super) fn descendants(pid: u32) -> Vec<u32> {
    let mut found = children(pid);
    let mut at = 0;
    while at < found.len() && found.len() < MAX_DESCENDANTS {
        found.extend(children(found[at]));
        at += 1;
    }
    found
}

fn children(pid: u32) -> Vec<u32> {
    let mut found = Vec::new();
    for task in tasks(pid) {
        if let Ok(text) = fs::read_to_string(format!("/proc/{pid}/task/{task}/children")) {
            found.extend(text.split_ascii_whitespace().filter_map(|pid| pid.parse::<u32>().ok()));
        }
    }
    found
}

/// The threads of a process.
pub(super) fn tasks(pid: u32) -> Vec<u32> {
    let Ok(entries) = fs::read_dir(format!("/proc/{pid}/task")) else { return Vec::new() };
    entries.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// The resources used by all descendants of a process. Shared memory, such as code, is counted
/// once.
pub(super) fn descendants_usage(pid: u32) -> ResourceUsage {
    let (mut own, mut shared, mut count) = (0, 0, 0);
    for pid in descendants(pid) {
        let Ok(text) = fs::read_to_string(format!("/proc/{pid}/statm")) else { continue };
        let pages: Vec<u64> =
            text.split_ascii_whitespace().filter_map(|field| u64::from_str(field).ok()).collect();
        if let [_, resident, of_files, ..] = pages.as_slice() {
            own += resident.saturating_sub(*of_files) * PAGE_SIZE;
            shared = shared.max(of_files * PAGE_SIZE);
        }
        count += tasks(pid).len();
    }
    ResourceUsage { memory: own + shared, tasks: count }
}

/// The peak resident memory of a process, in bytes.
pub(super) fn peak(pid: u32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    Some(line.trim().strip_suffix("kB")?.trim().parse::<u64>().ok()? * 1024)
}

/// The effective user of a process, unless the process is exiting or has exited.
pub(super) fn running_user(pid: u32) -> Option<u32> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let field = |name| status.lines().find_map(|line| line.strip_prefix(name));
    field("VmSize:").and(field("Uid:"))?.split_ascii_whitespace().nth(1)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descendants_are_found_and_their_usage_is_counted() {
        let mut shell = std::process::Command::new("sh")
            .args(["-c", "sleep 60 & read line"])
            .stdin(std::process::Stdio::piped())
            .spawn()
            .expect("a shell");
        let own = std::process::id();
        let deadline = std::time::Instant::now() + std::time::Duration::from_secs(20);
        let sleeper = loop {
            if let [sleeper] = descendants(shell.id()).as_slice() {
                break *sleeper;
            }
            assert!(std::time::Instant::now() < deadline, "the shell starts nothing");
            std::thread::yield_now();
        };
        assert!(descendants(own).contains(&shell.id()) && descendants(own).contains(&sleeper));
        let used = descendants_usage(shell.id());
        assert!(used.tasks == 1 && used.memory > 0, "{used:?}");
        assert!(peak(own).is_some_and(|peak| peak > 1024 * 1024));
        drop(shell.stdin.take());
        shell.wait().expect("ended");
        let _ = std::process::Command::new("kill").arg(sleeper.to_string()).status();
    }
}
