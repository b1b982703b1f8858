//! Header fields as they have arrived.

use super::{Field, FieldValue, Headers, Known, List, Name};

impl Headers {
    /// The fields that httparse has found in `head`.
    pub(crate) fn parsed(fields: &[httparse::Header<'_>], head: &[u8]) -> Self {
        let mut this = Self::default();
        if !fields.is_empty() && this.list_mut().copy_whole(fields, head).is_none() {
            this = Self::default();
            for field in fields {
                this.append(Name::parsed(field.name.as_bytes()), FieldValue::trusted(field.value));
            }
        }
        this
    }

    /// Spells names as in a caller's request: some have one spelling only, and all fields of a name
    /// have that of the first (docs/internals/aws/requests.md#headers).
    pub(crate) fn spell_as_received(&mut self) {
        let Some(List { lines, fields, .. }) = self.0.as_deref_mut() else { return };
        let mut seen = 0;
        for (at, field) in fields.iter().enumerate() {
            let name = field.start..field.colon;
            let mut earlier = fields[..at].iter().filter(|other| other.known == field.known);
            let first = match field.known {
                Some(known @ (Known::Authorization | Known::Host | Known::UserAgent)) => {
                    lines[name].copy_from_slice(known.spelled().as_bytes());
                    continue;
                }
                Some(known) if seen & known.bit() == 0 => {
                    seen |= known.bit();
                    continue;
                }
                Some(_) => earlier.next(),
                None => earlier.find(|other| {
                    other.colon - other.start == name.len()
                        && lines[other.start..other.colon]
                            .eq_ignore_ascii_case(&lines[name.clone()])
                }),
            };
            if let Some(first) = first {
                lines.copy_within(first.start..first.colon, field.start);
            }
        }
    }
}

impl List {
    /// Takes all lines in one piece, if each is written as `Name: value\r\n`. Nearly all are. The
    /// list must be empty, and is of no use after a failure.
    fn copy_whole(&mut self, parsed: &[httparse::Header<'_>], head: &[u8]) -> Option<()> {
        let first = parsed.first()?.name.as_ptr().addr();
        let lines = head.get(first.wrapping_sub(head.as_ptr().addr())..)?;
        let place = |part: *const u8| part.addr().wrapping_sub(first);
        let mut start = 0;
        for httparse::Header { name, value } in parsed {
            let colon = start + name.len();
            let end = colon + ": ".len() + value.len() + "\r\n".len();
            let is_usual = place(name.as_ptr()) == start
                && place(value.as_ptr()) == colon + ": ".len()
                && lines.get(colon..end)?.starts_with(b": ")
                && lines[..end].ends_with(b"\r\n");
            if !is_usual {
                return None;
            }
            let known = Known::of(name.as_bytes());
            self.present |= known.map_or(0, Known::bit);
            self.fields.push(Field { start, colon, end, known });
            start = end;
        }
        self.lines.extend_from_slice(&lines[..start]);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_name_of_a_request_has_one_spelling() {
        let mut headers = Headers::default();
        let sent = "host AUTHORIZATION user-agent x-ID x-a X-Id vIA Via HOST x-IE";
        for name in sent.split(' ') {
            headers.append(Name::parsed(name.as_bytes()), FieldValue::JSON);
        }
        headers.spell_as_received();
        let names: Vec<_> = headers.iter().map(|(name, _)| name.to_string()).collect();
        assert_eq!(
            names.join(" "),
            "Host Authorization User-Agent x-ID x-a x-ID vIA vIA Host x-IE"
        );
    }

    proptest! {
        #[test]
        fn white_space_and_ends_of_lines_make_no_difference(
            lines in "((Via|x-a):( | | | |\t|  |)(a|b c|)(|||| |\t)(\r\n|\r\n|\r\n|\n)){0,3}",
        ) {
            let (head, mut fields) = (format!("{lines}\r\n"), [httparse::EMPTY_HEADER; 3]);
            let parsed = httparse::parse_headers(head.as_bytes(), &mut fields).expect("fields");
            let (_, fields) = parsed.unwrap();
            let headers = Headers::parsed(fields, head.as_bytes());
            let parts = fields.iter().flat_map(|it| [it.name.as_bytes(), b": ", it.value, b"\r\n"]);
            prop_assert_eq!(headers.lines(), parts.collect::<Vec<_>>().concat());
            let via = fields.iter().filter(|it| it.name == "Via").map(|it| it.value);
            prop_assert!(headers.all(Known::Via).map(FieldValue::as_bytes).eq(via));
        }
    }
}
