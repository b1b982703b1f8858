//! Logs of functions: what they print, and the lines that Lambda adds. Kept per function for later
//! reading, and per invocation for the log tail.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use turnpike_model::function::FunctionName;
use turnpike_observe::clock::Clock;
use turnpike_observe::log_event::{Destination, LogEvent};
use turnpike_observe::queue::Queue;

/// Maximum number of lines kept for each function.
const MAX_LINES: usize = 2_000;
/// Maximum size of the lines kept for each function, in bytes.
const MAX_BYTES: usize = 256 * 1024;
/// Maximum number of functions whose lines are kept; the one that has been silent longest is
/// dropped.
const MAX_FUNCTIONS: usize = 250;
/// Maximum length of a line, in bytes; the rest is cut off.
const MAX_LINE: usize = 16 * 1024;
/// Size of an invocation's log tail, in bytes: AWS's 4 KB.
const MAX_TAIL: usize = 4096;

/// A line of a function's log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Line {
    /// When it was written, in milliseconds since 1970.
    pub timestamp: u64,
    /// The execution environment that wrote it.
    pub stream: String,
    /// The text, without the line break.
    pub message: String,
}

/// The logs of all functions of a node. Cheap to clone.
#[derive(Clone)]
pub(super) struct Logs {
    functions: Arc<Mutex<HashMap<FunctionName, FunctionLog>>>,
    clock: Clock,
}

#[derive(Default)]
struct FunctionLog {
    lines: VecDeque<Line>,
    bytes: usize,
}

impl Logs {
    pub(super) fn new(clock: Clock) -> Self {
        Self { functions: Arc::default(), clock }
    }

    /// The lines of a function, the latest last.
    pub(super) fn of(&self, name: &FunctionName) -> Vec<Line> {
        self.functions
            .lock()
            .get(name)
            .map(|log| log.lines.iter().cloned().collect())
            .unwrap_or_default()
    }

    fn add(&self, name: &FunctionName, stream: &str, message: String) {
        let timestamp = u64::try_from(self.clock.since_epoch().as_millis()).unwrap_or(u64::MAX);
        let mut all = self.functions.lock();
        if all.len() >= MAX_FUNCTIONS && !all.contains_key(name) {
            let last = |log: &FunctionLog| log.lines.back().map_or(0, |line| line.timestamp);
            if let Some(oldest) =
                all.iter().min_by_key(|(_, log)| last(log)).map(|(name, _)| name.clone())
            {
                all.remove(&oldest);
            }
        }
        let log = all.entry(name.clone()).or_default();
        log.bytes += message.len();
        log.lines.push_back(Line { timestamp, stream: stream.to_owned(), message });
        while log.lines.len() > MAX_LINES || log.bytes > MAX_BYTES {
            let Some(gone) = log.lines.pop_front() else { break };
            log.bytes -= gone.message.len();
        }
    }
}

/// Writes the log of one execution environment.
pub(super) struct Writer {
    logs: Logs,
    name: FunctionName,
    stream: String,
    /// The beginning of a line whose end has not been printed yet.
    unfinished: Vec<u8>,
    tail: VecDeque<u8>,
    group: Option<(Queue<LogEvent>, Arc<Destination>)>,
}

impl Writer {
    pub(super) fn new(logs: Logs, name: FunctionName, stream: String) -> Self {
        Self {
            logs,
            name,
            stream,
            unfinished: Vec::new(),
            tail: VecDeque::with_capacity(MAX_TAIL),
            group: None,
        }
    }

    /// Also writes to a log group from now on.
    pub(super) fn copy_to(&mut self, queue: Option<Queue<LogEvent>>, group: String) {
        self.group = queue.map(|queue| (queue, Destination::new(group, Some(self.stream.clone()))));
    }

    fn add(&self, line: String) {
        if let Some((queue, group)) = self.group.as_ref().filter(|_| !line.is_empty()) {
            // Functions print what callers send, and `aws logs tail` passes that to a terminal.
            let message = line.replace(|c: char| c.is_control() && c != '\t', " ");
            queue.push(LogEvent::new(group, self.logs.clock.millis(), message));
        }
        self.logs.add(&self.name, &self.stream, line);
    }

    /// Adds a line of Lambda's own, such as `START`.
    pub(super) fn write_line(&mut self, line: String) {
        self.end_unfinished_line();
        self.extend_tail(line.as_bytes());
        self.extend_tail(b"\n");
        self.add(line);
    }

    /// Adds output of the function.
    pub(super) fn write_output(&mut self, printed: &[u8]) {
        self.extend_tail(printed);
        for piece in printed.split_inclusive(|byte| *byte == b'\n') {
            let room = MAX_LINE.saturating_sub(self.unfinished.len());
            self.unfinished.extend_from_slice(&piece[..piece.len().min(room)]);
            if piece.ends_with(b"\n") {
                self.end_line();
            }
        }
    }

    /// Ends a line that the function left unfinished.
    fn end_unfinished_line(&mut self) {
        if !self.unfinished.is_empty() {
            self.extend_tail(b"\n");
            self.end_line();
        }
    }

    fn end_line(&mut self) {
        let line = std::mem::take(&mut self.unfinished);
        let line = String::from_utf8_lossy(line.strip_suffix(b"\n").unwrap_or(&line)).into_owned();
        self.add(line);
    }

    fn extend_tail(&mut self, text: &[u8]) {
        let text = &text[text.len().saturating_sub(MAX_TAIL)..];
        let over = (self.tail.len() + text.len()).saturating_sub(MAX_TAIL);
        self.tail.drain(..over);
        self.tail.extend(text);
    }

    /// Starts the log tail of a new invocation.
    pub(super) fn begin_tail(&mut self) {
        self.end_unfinished_line();
        self.tail.clear();
    }

    /// The end of what was written since the tail was started.
    pub(super) fn tail(&self) -> Bytes {
        self.tail.iter().copied().collect::<Vec<u8>>().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn writer() -> (Logs, Writer, FunctionName) {
        let (logs, name) = (Logs::new(Clock::fixed(1)), FunctionName::new("f"));
        (logs.clone(), Writer::new(logs, name.clone(), "s".to_owned()), name)
    }

    #[test]
    fn output_is_split_into_lines_however_it_arrives() {
        let (logs, mut writer, name) = writer();
        writer.begin_tail();
        writer.write_line("START".to_owned());
        for piece in ["a", "b\nc", "\n\nunfinished"] {
            writer.write_output(piece.as_bytes());
        }
        writer.write_line("END".to_owned());
        let lines: Vec<String> = logs.of(&name).into_iter().map(|line| line.message).collect();
        assert_eq!(lines, ["START", "ab", "c", "", "unfinished", "END"]);
        assert_eq!(writer.tail(), "START\nab\nc\n\nunfinished\nEND\n");
    }

    #[test]
    fn only_the_end_of_a_large_output_is_kept() {
        let (logs, mut writer, name) = writer();
        for number in 0..10_000 {
            writer.write_output(format!("{number}{}\n", "x".repeat(1000)).as_bytes());
        }
        writer.write_output(&vec![b'y'; 10 * MAX_LINE]);
        writer.write_line("END".to_owned());
        let lines = logs.of(&name);
        assert!(
            lines.len() <= MAX_LINES
                && lines.iter().map(|line| line.message.len()).sum::<usize>() <= MAX_BYTES
        );
        assert_eq!(lines[lines.len() - 2].message.len(), MAX_LINE);
        assert_eq!(writer.tail().len(), MAX_TAIL);
        assert!(writer.tail().ends_with(b"yy\nEND\n"));
    }

    #[test]
    fn the_number_of_functions_is_bounded() {
        let logs = Logs::new(Clock::fixed(1));
        for number in 0..MAX_FUNCTIONS + 5 {
            Writer::new(logs.clone(), FunctionName::new(number.to_string()), "s".to_owned())
                .write_line("x".to_owned());
        }
        assert_eq!(logs.functions.lock().len(), MAX_FUNCTIONS);
    }
}
