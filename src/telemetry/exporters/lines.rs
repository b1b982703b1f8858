//! Writes log events as lines of JSON, to standard output or to a file.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::json;
use tokio::sync::{Mutex, oneshot};

use crate::delivery::{Exporter, Failure, Receipt};
use turnpike_observe::log_event::{LogEvent, plain_json};

/// Size at which a file is renamed to `FILE.1`, in bytes.
const MAX_FILE: u64 = 256 << 20;

/// A destination for lines.
pub(crate) struct Lines {
    node: u64,
    /// The file, or none for standard output. Locked by the write that is under way.
    file: Arc<Mutex<Option<PathBuf>>>,
}

impl Lines {
    /// Writes the events of a node to a file, or else to standard output.
    pub(crate) fn new(node: u64, file: Option<PathBuf>) -> Self {
        Self { node, file: Arc::new(Mutex::new(file)) }
    }

    fn line(&self, event: &LogEvent) -> String {
        let line = json!({
            "timestamp": event.timestamp,
            "logGroupName": event.destination.group,
            "logStreamName": event.destination.stream_on(self.node),
            "message": event.message,
        });
        plain_json(&line.to_string()) + "\n"
    }
}

impl Exporter<LogEvent> for Lines {
    async fn send(&self, events: &[LogEvent]) -> Result<Receipt, Failure> {
        let text: String = events.iter().map(|event| self.line(event)).collect();
        let (file, (done, result)) =
            (Arc::clone(&self.file).lock_owned().await, oneshot::channel());
        // Not a thread of the runtime, whose end would wait for a pipe that nobody reads.
        std::thread::Builder::new().name("log lines".to_owned()).spawn(move || {
            done.send(match &*file {
                Some(path) => append(path, &text),
                None => io::stdout().write_all(text.as_bytes()),
            })
        })?;
        result.await?.map_err(|error| Failure::Permanent(error.to_string()))?;
        Ok(Receipt::default())
    }
}

/// Opens the file each time, so that others can rotate it.
fn append(path: &Path, text: &str) -> io::Result<()> {
    if fs::metadata(path).is_ok_and(|file| file.len() >= MAX_FILE) {
        fs::rename(path, path.with_added_extension("1"))?;
    }
    let mut file = File::options().create(true).append(true).mode(0o640).open(path)?;
    let length = file.metadata()?.len();
    // Half a line would spoil the next one.
    file.write_all(text.as_bytes()).inspect_err(|_| drop(file.set_len(length)))
}
