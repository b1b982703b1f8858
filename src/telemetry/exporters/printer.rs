//! Writes the lines of access logs to the node's log on standard error, in a thread of its own: no
//! request waits for whoever reads them.

use std::io::{self, IsTerminal, Write};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Mutex;

use turnpike_observe::access_log::TARGET;
use turnpike_observe::clock::rfc3339;
use turnpike_observe::log_event::LogEvent;
use turnpike_observe::queue::Queue;
use turnpike_observe::tasks;

/// Time for which lines gather; a process that is killed loses these.
const GATHER: Duration = Duration::from_millis(20);
/// Size of the lines that are taken from the queue at once, in bytes.
const BATCH: usize = 256 << 10;
/// Number of bytes that a pipe takes without mixing them with those of other writers.
const ATOMIC: usize = 4096;
/// Timeout for writing what is queued when the node stops.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(3);

/// Prints access logs. Cheap to clone.
#[derive(Clone)]
pub struct Printer {
    /// The lines, each with its `destination` as the name of its group.
    pub queue: Queue<LogEvent>,
    /// Held while lines are neither in the queue nor written.
    writing: Arc<Mutex<()>>,
}

impl Printer {
    /// Starts its thread with the first line. To be called within a runtime.
    pub fn start() -> Self {
        let printer = Self { queue: Queue::new("stderr"), writing: Arc::default() };
        let (own, runtime) = (printer.clone(), tokio::runtime::Handle::current());
        tasks::spawn(async move {
            own.queue.filled().await;
            // Not a thread of the runtime, whose end would wait for a pipe that nobody reads.
            let thread = std::thread::Builder::new().name("access log".to_owned());
            if let Err(error) = thread.spawn(move || own.run(&runtime)) {
                tracing::error!(%error, "failed to write access logs to standard error");
            }
        });
        printer
    }

    fn run(&self, runtime: &tokio::runtime::Handle) {
        let is_terminal = io::stderr().is_terminal();
        let mut is_busy = false;
        loop {
            // While lines keep arriving, being woken by the first one would double the wake-ups.
            if !is_busy {
                runtime.block_on(self.queue.filled());
            }
            if self.queue.size() < BATCH {
                std::thread::sleep(GATHER);
            }
            let _writing = self.writing.blocking_lock();
            let lines = self.queue.take(BATCH);
            is_busy = !lines.is_empty();
            for LogEvent { destination, message, .. } in lines.iter().filter(|_| is_terminal) {
                tracing::info!(target: TARGET, destination = destination.group, "{message}");
            }
            let is_written = is_terminal || write_json(&lines).is_ok();
            self.queue.count(lines.len(), if is_written { 0 } else { lines.len() });
        }
    }

    /// Waits until all lines are written, unless their reader takes too long.
    pub async fn flush(&self) {
        let written = async {
            while self.queue.size() > 0 {
                tokio::time::sleep(GATHER).await;
            }
            drop(self.writing.lock().await);
        };
        // A warning would wait for the same reader.
        let _ = tokio::time::timeout(FLUSH_TIMEOUT, written).await;
    }
}

/// Writes lines in the form of the node's other events. `tracing` would give them the time of their
/// printing, and make a system call for each.
fn write_json(lines: &[LogEvent]) -> io::Result<()> {
    let mut out = Vec::with_capacity(2 * ATOMIC);
    let are_alike =
        |a: &LogEvent, b: &LogEvent| a.timestamp == b.timestamp && a.destination == b.destination;
    for alike in lines.chunk_by(are_alike) {
        let (second, millis) = (rfc3339(alike[0].timestamp / 1000), alike[0].timestamp % 1000);
        let (second, to) = (second.trim_end_matches('Z'), &alike[0].destination.group);
        let head = format!(r#"{{"timestamp":"{second}.{millis:03}000Z","level":"INFO","message":"#);
        let to = serde_json::to_string(to)?;
        let tail = format!(",\"destination\":{to},\"target\":\"{TARGET}\"}}\n");
        for line in alike {
            let before = out.len();
            out.extend_from_slice(head.as_bytes());
            serde_json::to_writer(&mut out, &line.message)?;
            out.extend_from_slice(tail.as_bytes());
            if out.len() > ATOMIC {
                io::stderr().write_all(out.drain(..before).as_slice())?;
            }
        }
    }
    io::stderr().write_all(&out)
}
