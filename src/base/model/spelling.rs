//! Finds the name that a misspelled one was probably meant to be.

/// Maximum length of a name that is compared, in bytes. The cost of a comparison is quadratic.
const MAX_NAME: usize = 128;
/// Maximum number of wrong, missing, extra or swapped characters in a near miss.
const MAX_EDITS: usize = 3;
/// A near miss may have one edit for this many characters.
const CHARACTERS_PER_EDIT: usize = 4;

/// Returns the known name that is closest to `written`, if it is a near miss. Case and punctuation
/// are ignored. Returns `None` if `written` is itself a known name.
pub fn likely<'a>(written: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if written.len() > MAX_NAME {
        return None;
    }
    let plain = letters(written);
    let mut best = None;
    for name in known {
        if name == written {
            return None;
        }
        let other = letters(name);
        let allowed = match plain.len().min(other.len()) {
            ..3 => 0,
            length => (length / CHARACTERS_PER_EDIT).clamp(1, MAX_EDITS),
        };
        if plain.len().abs_diff(other.len()) > allowed {
            continue;
        }
        let edits = strsim::osa_distance(&plain, &other);
        if edits <= allowed && best.is_none_or(|(fewest, _)| edits < fewest) {
            best = Some((edits, name));
        }
    }
    best.map(|(_, name)| name)
}

fn letters(name: &str) -> String {
    name.chars().filter(|it| it.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_near_misses_get_a_suggestion() {
        let known = ["live", "prod", "qa", "security", "TRUSTED_PROXIES", "SERVICE_PROXY"];
        for (written, expected) in [
            ("lvie", Some("live")),
            ("Live", Some("live")),
            ("prd", Some("prod")),
            ("secuirty", Some("security")),
            ("TRUSTED_PROXY", Some("TRUSTED_PROXIES")),
            ("live", None),
            ("dev", None),
            ("qb", None),
            ("", None),
            ("SERVICE_PORT", None),
        ] {
            assert_eq!(likely(written, known), expected, "{written}");
        }
    }
}
