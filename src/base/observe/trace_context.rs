//! The headers by which a trace goes from one service to the next: X-Ray's `X-Amzn-Trace-Id` and
//! W3C's `traceparent`.

/// What a header says of a trace.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct TraceContext {
    /// The trace's ID.
    pub trace: Option<u128>,
    /// The ID of the sender's span.
    pub parent: Option<u64>,
    /// Whether the trace is recorded, if that is decided.
    pub sampled: Option<bool>,
}

impl TraceContext {
    /// Reads `X-Amzn-Trace-Id`. Parts that are malformed count as missing.
    pub fn of_xray(header: &str) -> Self {
        let part = |wanted: &str| {
            let mut parts = header.split(';').filter_map(|part| part.trim().split_once('='));
            Some(parts.find(|(name, _)| name.eq_ignore_ascii_case(wanted))?.1)
        };
        let trace = part("Root").and_then(|root| {
            let (time, random) = root.strip_prefix("1-")?.split_once('-')?;
            Some((number(time, 8)? << 96) | number(random, 24)?).filter(|id| *id != 0)
        });
        let sampled = part("Sampled").filter(|it| matches!(*it, "0" | "1")).map(|it| it == "1");
        Self { trace, parent: trace.and(part("Parent")).and_then(span_id), sampled }
    }

    /// Reads `traceparent`, unless it is malformed. Later versions may have more fields.
    pub fn of_w3c(header: &str) -> Option<Self> {
        let mut fields = header.split('-');
        let version = number(fields.next()?, 2).filter(|version| *version != 0xff)?;
        let trace = number(fields.next()?, 32).filter(|id| *id != 0)?;
        let (parent, flags) = (span_id(fields.next()?)?, number(fields.next()?, 2)?);
        let context =
            Self { trace: Some(trace), parent: Some(parent), sampled: Some(flags & 1 == 1) };
        (version > 0 || fields.next().is_none()).then_some(context)
    }
}

fn number(text: &str, digits: usize) -> Option<u128> {
    let is_hex = text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    u128::from_str_radix(text, 16).ok().filter(|_| is_hex && text.len() == digits)
}

fn span_id(text: &str) -> Option<u64> {
    u64::try_from(number(text, 16)?).ok().filter(|id| *id != 0)
}

/// The parts of `X-Amzn-Trace-Id` that are passed on as they are.
pub fn other_parts(header: &str) -> impl Iterator<Item = &str> {
    let is_own =
        |name: &str| ["Root", "Parent", "Sampled"].iter().any(|it| it.eq_ignore_ascii_case(name));
    let parts = header.split(';').map(str::trim);
    parts.filter(move |part| part.split_once('=').is_some_and(|(name, _)| !is_own(name)))
}

/// A trace's ID as X-Ray writes it.
pub fn xray_id(trace: u128) -> String {
    format!("1-{:08x}-{:024x}", trace >> 96, trace & (u128::MAX >> 32))
}

/// A value of `traceparent`.
#[inline]
pub fn w3c_header(trace: u128, parent: u64, is_sampled: bool) -> [u8; 55] {
    let mut header = *b"00-00000000000000000000000000000000-0000000000000000-00";
    write_hex(&mut header[3..35], &trace.to_be_bytes());
    write_hex(&mut header[36..52], &parent.to_be_bytes());
    header[54] += u8::from(is_sampled);
    header
}

/// The value of `X-Amzn-Trace-Id` that says the same as one of [`w3c_header`].
pub fn xray_header(w3c: &[u8; 55]) -> String {
    // Padded, since UTF-8 is checked sixteen bytes at a time and the rest byte by byte.
    let mut header =
        *b"Root=1-00000000-000000000000000000000000;Parent=0000000000000000;Sampled=0      ";
    header[7..15].copy_from_slice(&w3c[3..11]);
    header[16..40].copy_from_slice(&w3c[11..35]);
    header[48..64].copy_from_slice(&w3c[36..52]);
    header[73] = w3c[54];
    let mut header = String::from_utf8(header.to_vec()).unwrap_or_default();
    header.truncate(74);
    header
}

/// Each request of a traced stage needs these digits, for which `format!` is too slow.
#[inline]
fn write_hex(out: &mut [u8], bytes: &[u8]) {
    const PAIRS: [[u8; 2]; 256] = {
        let (digits, mut pairs, mut byte) = (b"0123456789abcdef", [[0; 2]; 256], 0);
        while byte < 256 {
            pairs[byte] = [digits[byte >> 4], digits[byte & 15]];
            byte += 1;
        }
        pairs
    };
    for (pair, byte) in out.as_chunks_mut().0.iter_mut().zip(bytes) {
        *pair = PAIRS[usize::from(*byte)];
    }
}
