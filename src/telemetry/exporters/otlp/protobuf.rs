//! As much of Protocol Buffers' wire format as OTLP needs. Spans are written straight into one
//! buffer: generated types would allocate several strings for each attribute.

const VARINT: u8 = 0;
const FIXED64: u8 = 1;
const DELIMITED: u8 = 2;
const FIXED32: u8 = 5;

/// Writes fields, whose numbers are below 16.
#[derive(Default)]
pub(super) struct Writer(pub(super) Vec<u8>);

impl Writer {
    /// An integer or an enumeration.
    #[inline]
    pub(super) fn integer(&mut self, field: u8, value: u64) {
        self.0.push((field << 3) | VARINT);
        self.varint(value);
    }

    /// A `fixed64`.
    #[inline]
    pub(super) fn fixed(&mut self, field: u8, value: u64) {
        self.0.push((field << 3) | FIXED64);
        self.0.extend(value.to_le_bytes());
    }

    /// Bytes or a string.
    #[inline]
    pub(super) fn bytes(&mut self, field: u8, value: impl AsRef<[u8]>) {
        match value.as_ref().len() {
            length @ ..0x80 => self.0.extend([(field << 3) | DELIMITED, length as u8]),
            length => {
                self.0.push((field << 3) | DELIMITED);
                self.varint(length as u64);
            }
        }
        self.0.extend_from_slice(value.as_ref());
    }

    /// A message, whose fields `write` adds.
    #[inline]
    pub(super) fn message(&mut self, field: u8, write: impl FnOnce(&mut Self)) {
        self.0.extend([(field << 3) | DELIMITED, 0]);
        let start = self.0.len();
        write(self);
        let end = self.0.len();
        self.0[start - 1] = (end - start) as u8;
        if end - start >= 0x80 {
            // The length needs more than the byte that was left for it.
            self.0[start - 1] |= 0x80;
            self.varint((end - start) as u64 >> 7);
            let added = self.0.len() - end;
            self.0[start..].rotate_right(added);
        }
    }

    fn varint(&mut self, mut value: u64) {
        while value >= 0x80 {
            self.0.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.0.push(value as u8);
    }
}

/// Reads the fields of a message. Reading stops at the first malformed field.
#[derive(Clone, Copy, Default)]
pub(super) struct Reader<'m>(pub(super) &'m [u8]);

impl<'m> Reader<'m> {
    /// An integer field, or 0 if it is absent.
    pub(super) fn integer(self, field: u8) -> u64 {
        self.values(field, VARINT).last().and_then(varint).map_or(0, |(value, _)| value)
    }

    /// A string field, or the empty string if it is absent.
    pub(super) fn string(self, field: u8) -> String {
        String::from_utf8_lossy(self.values(field, DELIMITED).last().unwrap_or_default()).into()
    }

    /// Each occurrence of a message field.
    pub(super) fn messages(self, field: u8) -> impl Iterator<Item = Self> {
        self.values(field, DELIMITED).map(Self)
    }

    fn values(mut self, field: u8, kind: u8) -> impl Iterator<Item = &'m [u8]> {
        let wanted = u64::from((field << 3) | kind);
        let fields = std::iter::from_fn(move || self.next_field());
        fields.filter(move |(tag, _)| *tag == wanted).map(|(_, value)| value)
    }

    fn next_field(&mut self) -> Option<(u64, &'m [u8])> {
        let (tag, rest) = varint(self.0)?;
        let (length, rest) = match (tag & 7) as u8 {
            VARINT => ((rest.len() - varint(rest)?.1.len()) as u64, rest),
            FIXED64 => (8, rest),
            DELIMITED => varint(rest)?,
            FIXED32 => (4, rest),
            _ => return None,
        };
        let (value, rest) = rest.split_at_checked(usize::try_from(length).ok()?)?;
        self.0 = rest;
        Some((tag, value))
    }
}

fn varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let (own, rest) = bytes.split_at(bytes.iter().position(|byte| *byte < 0x80)? + 1);
    Some((own.iter().rfold(0, |value, byte| (value << 7) | u64::from(byte & 0x7f)), rest))
}
