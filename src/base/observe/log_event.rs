//! Log events on their way to a log group.

use std::fmt::{self, Write};
use std::sync::{Arc, OnceLock};

use indexmap::IndexMap;

use super::per_thread::Striped;
use super::queue::Item;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::logs::{LogGroup, rest_execution_group};

/// Maximum length of a message, in bytes.
pub const MAX_MESSAGE: usize = 256 * 1024;
/// What an event takes beside its message, in bytes.
const OVERHEAD: usize = 64;
/// What the name of a canary's group has behind that of its stage's.
pub const CANARY: &str = "/Canary";

/// Where events go.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Destination {
    /// The log group's name.
    pub group: String,
    /// The stream's name, unless it is the node's own stream.
    pub stream: Option<String>,
    /// Region and name of the Firehose stream that a stage names for its access log.
    pub firehose: Option<(String, String)>,
    /// The REST API stage whose execution log this is. Its deliveries replace the group.
    pub execution_of: Option<(ApiId, StageName)>,
}

impl Destination {
    /// A stream of a group, or the node's own.
    pub fn new(group: String, stream: Option<String>) -> Arc<Self> {
        Arc::new(Self { group, stream, firehose: None, execution_of: None })
    }

    /// The execution log of a REST API's stage.
    pub fn of_execution(api: &ApiId, stage: &StageName) -> Arc<Self> {
        let group = rest_execution_group(api.as_str(), stage.as_str());
        let execution_of = Some((api.clone(), stage.clone()));
        Arc::new(Self { group, stream: None, firehose: None, execution_of })
    }

    /// The destination of an access log, by the ARN of a log group or of a Firehose stream.
    pub fn of_arn(arn: &str) -> Option<Arc<Self>> {
        if let Some(group) = LogGroup::name_in(arn) {
            return Some(Self::new(group.to_owned(), None));
        }
        let (_, name) = arn.split_once(":deliverystream/")?;
        let firehose = Some((arn.split(':').nth(3)?.to_owned(), name.to_owned()));
        let group = format!("/turnpike/firehose/{name}");
        Some(Arc::new(Self { group, stream: None, firehose, execution_of: None }))
    }

    /// The group that gets the events of a stage's canary once more.
    pub fn of_canary(&self) -> Arc<Self> {
        Self::new(format!("{}{CANARY}", self.group), None)
    }

    /// The stream's name on a node. The node's own has 32 hexadecimal digits, as API Gateway's.
    pub fn stream_on(&self, node: u64) -> String {
        self.stream.clone().unwrap_or_else(|| format!("{node:032x}"))
    }
}

/// A destination of which each busy thread has a copy, because every event counts a reference.
pub(crate) struct Target(Arc<Destination>, Striped<OnceLock<Arc<Destination>>>);

impl Target {
    pub(crate) fn new(destination: Arc<Destination>) -> Self {
        Self(destination, Striped::default())
    }

    pub(crate) fn get(&self) -> &Arc<Destination> {
        self.1.part().get_or_init(|| Arc::new(Destination::clone(&self.0)))
    }
}

impl PartialEq for Target {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A log event.
#[derive(Clone, Debug)]
pub struct LogEvent {
    /// Where it goes.
    pub destination: Arc<Destination>,
    /// Its time, in milliseconds since 1970.
    pub timestamp: i64,
    /// Its text.
    pub message: String,
}

impl LogEvent {
    /// An event whose message is cut to [`MAX_MESSAGE`].
    pub fn new(destination: &Arc<Destination>, timestamp: i64, mut message: String) -> Self {
        message.truncate(message.floor_char_boundary(MAX_MESSAGE));
        Self { destination: Arc::clone(destination), timestamp, message }
    }
}

impl Item for LogEvent {
    const SIGNAL: &'static str = "logs";

    fn size(&self) -> usize {
        OVERHEAD + self.message.capacity()
    }
}

/// The events of each destination, in their order. No list is empty.
pub fn by_destination(events: Vec<LogEvent>) -> Vec<Vec<LogEvent>> {
    let mut lists: IndexMap<Arc<Destination>, Vec<LogEvent>> = IndexMap::new();
    let mut last = 0;
    for event in events {
        // Most events go where the one before went, and need no hashing.
        if lists.get_index(last).is_none_or(|(to, _)| *to != event.destination) {
            let entry = lists.entry(Arc::clone(&event.destination));
            last = entry.index();
            entry.or_default();
        }
        lists[last].push(event);
    }
    lists.into_values().collect()
}

/// Returns `true` for characters that a terminal obeys instead of showing them: C0 and C1 controls,
/// line separators, and the controls that reorder bidirectional text.
pub fn is_control(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Appends a caller's text with spaces for its control characters, so that it neither breaks a line
/// nor commands a terminal.
pub fn push_plain(line: &mut String, text: &str) {
    if text.bytes().fold(true, |is_plain, byte| is_plain & matches!(byte, b' '..=b'~')) {
        return line.push_str(text);
    }
    line.extend(text.chars().map(|c| if is_control(c) { ' ' } else { c }));
}

/// The same JSON in which all control characters are escaped: terminals obey some that JSON allows.
pub fn plain_json(json: &str) -> String {
    let mut plain = String::with_capacity(json.len());
    for c in json.chars() {
        // A raw line break is never inside a JSON string.
        if is_control(c) && c != '\n' {
            let _ = write!(plain, "\\u{:04x}", u32::from(c));
        } else {
            plain.push(c);
        }
    }
    plain
}
