//! Metrics of the process itself, read from `/proc`; on other systems than Linux there are none.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::metrics;

/// Clock ticks per second, which Linux fixes for user space.
const TICKS_PER_SECOND: f64 = 100.0;
/// Size of a memory page, in bytes.
const PAGE_SIZE: u64 = 4096;

/// Processor time of the process in ticks, as last read.
static CPU_TICKS: AtomicU64 = AtomicU64::new(0);

/// Start of the process in seconds since 1970. It is read once, because the kernel's boot time
/// changes when the clock is set, which would look like a restart.
static START_TIME: LazyLock<Option<f64>> = LazyLock::new(|| {
    let system = fs::read_to_string("/proc/stat").ok()?;
    let boot: f64 = system.lines().find_map(|line| line.strip_prefix("btime "))?.parse().ok()?;
    let own = fs::read_to_string("/proc/self/stat").ok()?;
    let ticks: f64 = own.rsplit_once(')')?.1.split_whitespace().nth(19)?.parse().ok()?;
    Some(boot + ticks / TICKS_PER_SECOND)
});

/// Seconds of processor time that the process had used when its values were last recorded.
pub fn cpu_seconds() -> f64 {
    CPU_TICKS.load(Ordering::Relaxed) as f64 / TICKS_PER_SECOND
}

/// Processor time that the current thread has used, in steps of one tick.
pub fn thread_cpu_time() -> Option<Duration> {
    let (ticks, ..) = parse(&fs::read_to_string("/proc/thread-self/stat").ok()?)?;
    Some(Duration::from_secs_f64(ticks as f64 / TICKS_PER_SECOND))
}

/// The resident memory of the process, in bytes.
pub fn resident() -> Option<u64> {
    let (.., pages) = parse(&fs::read_to_string("/proc/self/stat").ok()?)?;
    Some(pages * PAGE_SIZE)
}

/// Reads the values and records them as metrics.
pub fn record() {
    if let Some((cpu_ticks, threads, pages)) =
        fs::read_to_string("/proc/self/stat").ok().and_then(|text| parse(&text))
    {
        CPU_TICKS.store(cpu_ticks, Ordering::Relaxed);
        metrics::gauge_of(metrics::THREADS).set(threads as f64);
        metrics::gauge_of(metrics::RESIDENT).set((pages * PAGE_SIZE) as f64);
    }
    if let Some(seconds) = *START_TIME {
        metrics::gauge_of(metrics::START_TIME).set(seconds);
    }
    if let Some(count) = open_files() {
        metrics::gauge_of(metrics::OPEN_FILES).set(count as f64);
    }
}

/// The number of open file descriptors.
pub fn open_files() -> Option<u64> {
    // Since Linux 6.2 the directory's size is their number. Listing takes 2 µs for each connection.
    let told = fs::metadata("/proc/self/fd").ok().map(|it| it.len()).filter(|count| *count > 0);
    told.or_else(|| Some(fs::read_dir("/proc/self/fd").ok()?.count() as u64))
}

/// Bytes of memory that the process may take: the machine's, or what its control group or its
/// limit on data (`ulimit -d`) allows. Returns nothing on other systems than Linux.
pub fn memory() -> Option<u64> {
    let total = fs::read_to_string("/proc/meminfo").ok()?;
    let total = total.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let total = total.trim().strip_suffix(" kB")?.parse::<u64>().ok()? * 1024;
    let group = fs::read_to_string("/proc/self/cgroup").unwrap_or_default();
    let limits = memory_limits(&group)
        .into_iter()
        .filter_map(|file| fs::read_to_string(file).ok()?.trim().parse::<u64>().ok());
    let own = fs::read_to_string("/proc/self/limits").unwrap_or_default();
    let data = own.lines().find_map(|line| line.strip_prefix("Max data size"));
    let data = data.and_then(|limits| limits.split_whitespace().next()?.parse().ok());
    limits.chain(data).chain([total]).min()
}

/// The files with the limits of a process's control groups, by its `/proc/self/cgroup`. Those of
/// the groups above hold as well. In a container the root may be the process's own group.
fn memory_limits(group: &str) -> Vec<PathBuf> {
    let unified = group.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default();
    let root = Path::new("/sys/fs/cgroup");
    let own = root.join(unified);
    let groups = own.ancestors().take_while(|group| group.starts_with(root));
    let mut files: Vec<PathBuf> = groups.map(|group| group.join("memory.max")).collect();
    files.push(root.join("memory/memory.limit_in_bytes"));
    files
}

/// Parses `/proc/self/stat`: processor time in ticks, number of threads, and resident pages. The
/// process's name in front may contain spaces and parentheses.
fn parse(stat: &str) -> Option<(u64, u64, u64)> {
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let number = |at: usize| fields.get(at)?.parse::<u64>().ok();
    Some((number(11)? + number(12)?, number(17)?, number(21)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_of_all_groups_above_hold() {
        let files = memory_limits("1:name=systemd:/x\n0::/a/b.service\n");
        let files: Vec<_> = files.iter().map(|file| file.to_string_lossy()).collect();
        assert_eq!(
            files,
            [
                "/sys/fs/cgroup/a/b.service/memory.max",
                "/sys/fs/cgroup/a/memory.max",
                "/sys/fs/cgroup/memory.max",
                "/sys/fs/cgroup/memory/memory.limit_in_bytes",
            ]
        );
        assert_eq!(memory_limits("").len(), 2);
    }

    #[test]
    fn fields_are_found_behind_any_name() {
        let fields: Vec<String> = (3..=30).map(|field: u32| field.to_string()).collect();
        let stat = format!("7 (odd) name) {}", fields.join(" "));
        assert_eq!(parse(&stat), Some((14 + 15, 20, 24)));
        assert_eq!(parse("7 (x) 1 2"), None);
    }
}
