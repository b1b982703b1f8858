//! Integration URIs: text with `{name}` and `${stageVariables.name}`.
//!
//! A placeholder is replaced by the value mapped to `integration.request.path.name`, and stays as
//! it is when nothing is mapped to it. An unknown stage variable is empty; any other `${…}` is
//! plain text. Substituted values are never evaluated again, so they can't smuggle in a
//! placeholder.

use turnpike_model::rest::Strings;

/// A URI, compiled with one stage's variables.
#[derive(Clone, Debug, PartialEq)]
pub struct Uri {
    parts: Vec<Part>,
}

#[derive(Clone, Debug, PartialEq)]
enum Part {
    Text(String),
    Placeholder(String),
}

const STAGE_VARIABLE: &str = "${stageVariables.";

impl Uri {
    /// Compiles a URI. Any text is valid.
    pub fn compile(text: &str, variables: &Strings) -> Self {
        let mut parts = Vec::new();
        let mut plain = String::new();
        let mut rest = text;
        while let Some(at) = rest.find(['$', '{']) {
            plain.push_str(&rest[..at]);
            rest = &rest[at..];
            if let Some((name, after)) =
                rest.strip_prefix(STAGE_VARIABLE).and_then(|body| body.split_once('}'))
            {
                plain.push_str(variables.get(name).map_or("", String::as_str));
                rest = after;
            } else if let Some((name, after)) =
                rest.strip_prefix('{').and_then(|body| body.split_once('}'))
            {
                parts.push(Part::Text(std::mem::take(&mut plain)));
                parts.push(Part::Placeholder(name.to_owned()));
                rest = after;
            } else {
                // A lone `$` or `{`, or another `${…}`, whose brace must not be taken for a
                // placeholder.
                let length = if rest.starts_with("${") { 2 } else { 1 };
                plain.push_str(&rest[..length]);
                rest = &rest[length..];
            }
        }
        plain.push_str(rest);
        parts.push(Part::Text(plain));
        parts.retain(|part| *part != Part::Text(String::new()));
        Self { parts }
    }

    /// The whole text, if nothing in it depends on the request.
    pub fn constant(&self) -> Option<&str> {
        match self.parts.as_slice() {
            [] => Some(""),
            [Part::Text(text)] => Some(text),
            _ => None,
        }
    }

    /// The text before the first placeholder.
    pub fn constant_start(&self) -> &str {
        match self.parts.first() {
            Some(Part::Text(text)) => text,
            Some(Part::Placeholder(_)) | None => "",
        }
    }

    /// The names of the placeholders.
    pub fn placeholders(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| match part {
            Part::Placeholder(name) => Some(name.as_str()),
            Part::Text(_) => None,
        })
    }

    /// Size of the URI: bytes of text, and one for each placeholder.
    pub fn length(&self) -> usize {
        let length = |part: &Part| if let Part::Text(text) = part { text.len() } else { 1 };
        self.parts.iter().map(length).sum()
    }

    /// Splits the URI at the first occurrence of `marker` in its text.
    pub fn split(&self, marker: &str) -> Option<(Self, Self)> {
        let found = self.parts.iter().enumerate().find_map(|(at, part)| match part {
            Part::Text(text) => Some((at, text.split_once(marker)?)),
            Part::Placeholder(_) => None,
        });
        let (at, (before, after)) = found?;
        let text = |text: &str| Some(Part::Text(text.to_owned())).filter(|_| !text.is_empty());
        let start = self.parts[..at].iter().cloned().chain(text(before));
        let end = text(after).into_iter().chain(self.parts[at + 1..].iter().cloned());
        Some((Self { parts: start.collect() }, Self { parts: end.collect() }))
    }

    /// Substitutes the placeholders.
    pub fn render<'a>(&self, value_of: impl Fn(&str) -> Option<&'a str>) -> String {
        let mut out = String::with_capacity(64);
        for part in &self.parts {
            match part {
                Part::Text(text) => out.push_str(text),
                Part::Placeholder(name) => match value_of(name) {
                    Some(value) => out.push_str(value),
                    None => {
                        out.push('{');
                        out.push_str(name);
                        out.push('}');
                    }
                },
            }
        }
        out
    }
}

/// Whether a byte is invalid in a path or a query.
#[inline]
pub fn is_out_of_place(byte: u8) -> bool {
    matches!(byte, 0..=b' ' | 0x7f | b'{' | b'}' | b'|' | b'\\' | b'^' | b'`' | b'"' | b'<' | b'>')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: &str) {
        let variables = Strings::from([
            ("host".to_owned(), "h:1".to_owned()),
            ("odd".to_owned(), "{id}".to_owned()),
        ]);
        let value_of = |name: &str| match name {
            "id" => Some("7"),
            "proxy" => Some("a/b"),
            "odd" => Some("${stageVariables.host}"),
            _ => None,
        };
        assert_eq!(Uri::compile(text, &variables).render(value_of), expected, "{text}");
    }

    #[test]
    fn placeholders_and_stage_variables_are_filled_in() {
        check("http://h/pets/{id}", "http://h/pets/7");
        check("http://${stageVariables.host}/{proxy}", "http://h:1/a/b");
        check("http://h/{unmapped}/x", "http://h/{unmapped}/x");
        check("http://h/${stageVariables.none}x", "http://h/x");
        check("http://h/${context.x}", "http://h/${context.x}");
        check("http://h/{open", "http://h/{open");
        check("$", "$");
        check("", "");
    }

    #[test]
    fn values_are_not_read_again() {
        check("http://h/${stageVariables.odd}/{odd}", "http://h/{id}/${stageVariables.host}");
    }

    #[test]
    fn uris_are_split_at_their_text() {
        for (text, marker, expected) in [
            ("a/{b}/c/d", "/c", Some(("a/{b}", "/d", 3))),
            ("a:b:c", ":", Some(("a", "b:c", 1))),
            ("{a}:", ":", Some(("{a}", "", 1))),
            ("{:}", ":", None),
            ("a", ":", None),
        ] {
            let found = Uri::compile(text, &Strings::new()).split(marker);
            let shown = found
                .map(|(start, end)| (start.render(|_| None), end.render(|_| None), start.length()));
            let expected =
                expected.map(|(start, end, length)| (start.to_owned(), end.to_owned(), length));
            assert_eq!(shown, expected, "{text}");
        }
    }

    #[test]
    fn the_constant_start_ends_at_the_first_placeholder() {
        let uri = Uri::compile("http://h:80/a/{id}/b", &Strings::new());
        assert_eq!(uri.constant_start(), "http://h:80/a/");
        assert_eq!(uri.constant(), None);
        assert_eq!(Uri::compile("http://h", &Strings::new()).constant(), Some("http://h"));
    }
}
