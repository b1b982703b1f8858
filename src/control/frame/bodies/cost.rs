//! Estimates the memory that a body takes once it is decoded, without decoding it.
//!
//! Seven bytes of JSON can become 500 bytes of memory, so a limit on the length is not enough.

use crate::wire::{Call, Error, decompressed};
use turnpike_mapping::query::{self, Query};

/// Approximate memory for a parsed scalar with its name, and for a list or map, in bytes.
const SCALAR: usize = 128;
const CONTAINER: usize = 512;
/// Maximum memory for the parsed values of a body, in bytes.
const MAX_TREE: usize = 64 << 20;
/// Memory that any compressed body may be decoded to, and further memory for each of its bytes.
const BASE_INFLATED: usize = 16 << 20;
const INFLATED_PER_BYTE: usize = 4096;
/// Nesting depth beyond which the JSON parser fails, and so allocates no more.
const MAX_JSON_DEPTH: usize = 128;
/// Copies of a body and of its values that exist at once: the operation, the check of permissions
/// and the audit trail each parse it.
const COPIES: usize = 3;
/// Maximum number of values of an imported document, with its YAML aliases expanded.
const MAX_DOCUMENT_VALUES: usize = 1_000_000;
/// Values that aliases may expand any document to, and further values for each byte of it.
const BASE_DOCUMENT_VALUES: usize = 50_000;
const DOCUMENT_VALUES_PER_BYTE: usize = 4;
/// Approximate memory that an import takes for each value, in bytes.
const DOCUMENT_VALUE: usize = 256;
/// Approximate memory for a stack's template whose aliases and loops expand to the limit, in bytes.
const TEMPLATE: usize = 64 << 20;
/// Memory for as many compiled patterns as the work budget of a call allows, in bytes.
const PATTERNS: usize = 48 << 20;

/// How a body is decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// Not at all.
    Opaque,
    /// It is copied out of S3's chunks.
    Chunks,
    /// As JSON.
    Json,
    /// As JSON in which a string is a document to import.
    JsonWithDocument,
    /// As JSON whose patterns, and those that it refers to, are compiled.
    JsonWithPatterns,
    /// As a document to import, whose parser limits the number of its values.
    Document,
    /// As a form.
    Form,
    /// As a form that may contain or name the template of a stack.
    FormWithTemplate,
    /// As XML, or as a bucket's policy. Both are short enough to need no limit on their values.
    Xml,
    /// As JSON that may be compressed.
    CompressedJson,
    /// As CBOR that may be compressed.
    CompressedCbor,
    /// As a form that may be compressed, and whose names are paths in a tree.
    CompressedForm,
}

impl Format {
    /// The memory to reserve for decoding a body, in bytes. Fails if it has too many values.
    pub(super) fn cost(self, head: &Call, body: &[u8]) -> Result<usize, Error> {
        let cost = self.unchecked_cost(head, body)?;
        let is_compressed = head.header("content-encoding").is_some()
            && matches!(self, Self::CompressedJson | Self::CompressedCbor | Self::CompressedForm);
        if is_compressed && cost > BASE_INFLATED + INFLATED_PER_BYTE * body.len() {
            return Err(Error::too_complex(
                "The request body has too many values for a compressed body of this size. Send \
                 it uncompressed, or split it into several calls."
                    .to_owned(),
            ));
        }
        Ok(cost)
    }

    fn unchecked_cost(self, head: &Call, body: &[u8]) -> Result<usize, Error> {
        let document = document_values(body.len()) * DOCUMENT_VALUE;
        let with_copies = |length: usize, tree: usize| COPIES * (length + tree);
        Ok(match self {
            Self::FormWithTemplate => {
                // The limit comes first, because the search reads every name.
                let cost = Self::Form.cost(head, body)?;
                let forms = [head.query.as_str(), str::from_utf8(body).unwrap_or_default()];
                let has = |name| forms.iter().any(|form| query::last(form, name).is_some());
                let has_template = has("TemplateBody") || has("TemplateURL");
                cost + if has_template { TEMPLATE } else { 0 }
            }
            _ if body.is_empty() => 0,
            Self::Opaque => 0,
            Self::Chunks => body.len(),
            Self::Json => {
                let JsonSize { tree, quoted } = JsonSize::of(body);
                with_copies(body.len(), limited(tree)?) + quoted.min(MAX_TREE)
            }
            Self::JsonWithDocument => Self::Json.cost(head, body)? + document,
            Self::JsonWithPatterns => Self::Json.cost(head, body)? + PATTERNS,
            Self::Document => document,
            Self::Form => {
                let embedded = count(body, b"%{[,") * SCALAR;
                with_copies(body.len(), limited(pairs(body))?) + embedded.min(MAX_TREE)
            }
            Self::Xml => body.len() + count(body, b"<=,") * SCALAR + count(body, b"{[") * CONTAINER,
            Self::CompressedJson => Self::Json.cost(head, &decompressed(head, body)?)?,
            Self::CompressedCbor => {
                let body = decompressed(head, body)?;
                with_copies(body.len(), limited(cbor(&body))?)
            }
            Self::CompressedForm => {
                let body = decompressed(head, body)?;
                limited(pairs(&body))?;
                with_copies(body.len(), limited(paths(&String::from_utf8_lossy(&body)))?)
            }
        })
    }
}

/// The maximum number of values of an imported document of `length` bytes.
pub fn document_values(length: usize) -> usize {
    (BASE_DOCUMENT_VALUES + DOCUMENT_VALUES_PER_BYTE * length).min(MAX_DOCUMENT_VALUES)
}

/// Checks that an imported JSON document fits the memory that was reserved for it.
pub fn check_document(json: &str) -> Result<(), String> {
    let limit = MAX_DOCUMENT_VALUES * DOCUMENT_VALUE;
    match JsonSize::of(json.as_bytes()).tree <= limit {
        true => Ok(()),
        false => Err(format!("the document has too many values: {}", at_most(limit))),
    }
}

fn limited(tree: usize) -> Result<usize, Error> {
    match tree {
        ..=MAX_TREE => Ok(tree),
        _ => Err(Error::too_complex(format!(
            "The request body has too many values: {}. Split it into several calls.",
            at_most(MAX_TREE)
        ))),
    }
}

fn at_most(bytes: usize) -> String {
    format!(
        "the limit is about {} strings and numbers, or about {} arrays and objects",
        bytes / SCALAR,
        bytes / CONTAINER
    )
}

fn count(body: &[u8], wanted: &[u8]) -> usize {
    body.iter().filter(|byte| wanted.contains(byte)).count()
}

/// The memory that JSON takes when it is parsed.
#[derive(Default)]
struct JsonSize {
    tree: usize,
    /// The same for JSON inside its strings, such as policies and schemas.
    quoted: usize,
}

impl JsonSize {
    fn of(json: &[u8]) -> Self {
        let (mut size, mut is_quoted, mut at, mut depth) = (Self::default(), false, 0, 0_usize);
        while at < json.len() && depth <= MAX_JSON_DEPTH {
            let sum = if is_quoted { &mut size.quoted } else { &mut size.tree };
            match json[at] {
                b'"' => is_quoted = !is_quoted,
                b'\\' => at += 1,
                b',' => *sum += SCALAR,
                b'{' | b'[' => {
                    *sum += CONTAINER;
                    depth += usize::from(!is_quoted);
                }
                b'}' | b']' if !is_quoted => depth = depth.saturating_sub(1),
                _ => {}
            }
            at += 1;
        }
        size
    }
}

/// The memory for the names and values of a form.
fn pairs(form: &[u8]) -> usize {
    count(form, b"&;") * 2 * SCALAR
}

/// The memory for a form whose names are paths such as `A.member.1.B`. Only the maps that a name
/// shares with the previous one are known to exist, which is exact for the order that SDKs use.
fn paths(form: &str) -> usize {
    let (mut size, mut previous, query) = (0, "", Query::parse(form));
    for (name, _) in query.iter() {
        let parent = name.rsplit_once('.').map_or("", |(parent, _)| parent);
        let shared = parent.split('.').zip(previous.split('.')).take_while(|(a, b)| a == b).count();
        size += SCALAR + (parent.split('.').count() - shared) * CONTAINER;
        previous = parent;
    }
    size
}

/// The memory for the items of CBOR (RFC 8949, 3). The names of members are items too, so each
/// counts half.
fn cbor(mut rest: &[u8]) -> usize {
    let mut size = 0;
    while let Some((first, after)) = rest.split_first() {
        let (major, info) = (first >> 5, first & 31);
        let width = if (24..28).contains(&info) { 1 << (info - 24) } else { 0 };
        let Some((argument, after)) = after.split_at_checked(width) else { break };
        let length = match (major, info) {
            (2 | 3, ..24) => u64::from(info),
            (2 | 3, _) => argument.iter().fold(0, |length, byte| length << 8 | u64::from(*byte)),
            _ => 0,
        };
        size += match major {
            4 | 5 => CONTAINER,
            // A byte string becomes a list of numbers.
            2 => CONTAINER + length.min(after.len() as u64) as usize * SCALAR,
            _ => SCALAR / 2,
        };
        rest = usize::try_from(length).ok().and_then(|it| after.get(it..)).unwrap_or_default();
    }
    size
}
