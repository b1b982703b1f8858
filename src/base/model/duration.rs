//! Durations as people write them.

/// Reads a duration in seconds: `90`, `90s`, `2m`, `1h30m`, `30d`.
pub fn seconds(text: &str) -> Option<u64> {
    let mut seconds = 0_u64;
    let mut rest = text;
    while !rest.is_empty() {
        let end = rest.find(|char: char| !char.is_ascii_digit()).unwrap_or(rest.len());
        let (number, tail) = rest.split_at(end);
        let unit = match tail.chars().next() {
            None | Some('s') => 1,
            Some('m') => 60,
            Some('h') => 60 * 60,
            Some('d') => 24 * 60 * 60,
            Some(_) => return None,
        };
        seconds = number.parse::<u64>().ok()?.checked_mul(unit)?.checked_add(seconds)?;
        rest = tail.get(1..).unwrap_or_default();
    }
    Some(seconds)
}

/// The unit of a setting that is a plain number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DurationUnit {
    /// Milliseconds.
    Milliseconds,
    /// Seconds.
    Seconds,
    /// Minutes.
    Minutes,
    /// Days.
    Days,
}

impl DurationUnit {
    /// The unit's length in milliseconds.
    pub fn millis(self) -> u64 {
        match self {
            Self::Milliseconds => 1,
            Self::Seconds => 1000,
            Self::Minutes => 60_000,
            Self::Days => 86_400_000,
        }
    }

    /// The unit's name, in the plural.
    pub fn name(self) -> &'static str {
        match self {
            Self::Milliseconds => "milliseconds",
            Self::Seconds => "seconds",
            Self::Minutes => "minutes",
            Self::Days => "days",
        }
    }
}

/// Converts a duration such as `500ms` or `2m` to a number in a unit. Text that does not end in a
/// letter is returned unchanged, for the parser of that number.
pub fn in_unit(text: &str, unit: DurationUnit) -> Result<String, String> {
    if !text.ends_with(char::is_alphabetic) {
        return Ok(text.to_owned());
    }
    let millis = match text.strip_suffix("ms") {
        Some(number) => number.parse().ok(),
        None => seconds(text).and_then(|seconds| seconds.checked_mul(1000)),
    };
    match millis {
        Some(millis) if millis % unit.millis() == 0 => Ok((millis / unit.millis()).to_string()),
        Some(_) => Err(format!("expected a whole number of {}", unit.name())),
        None => {
            Err(format!("expected a number of {}, or a duration such as 30s or 2m", unit.name()))
        }
    }
}

/// A number of seconds in its two largest units, such as `3d4h` or `5m0s`.
pub fn approximate(seconds: u64) -> String {
    let (minutes, hours, days) = (seconds / 60, seconds / 3600, seconds / 86_400);
    match (days, hours, minutes) {
        (0, 0, 0) => format!("{seconds}s"),
        (0, 0, _) => format!("{minutes}m{}s", seconds % 60),
        (0, ..) => format!("{hours}h{}m", minutes % 60),
        _ => format!("{days}d{}h", hours % 24),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_units() {
        for (text, expected) in [
            ("90", Some(90)),
            ("1h30m", Some(5400)),
            ("30d", Some(2_592_000)),
            ("", Some(0)),
            ("d", None),
            ("3w", None),
            ("99999999999999999999d", None),
            ("9999999999999999999d", None),
        ] {
            assert_eq!(seconds(text), expected, "{text}");
        }
    }

    #[test]
    fn a_duration_is_converted_without_rounding() {
        use DurationUnit::{Days, Milliseconds, Seconds};
        for (text, unit, expected) in [
            ("30", Seconds, Some("30")),
            ("2m", Seconds, Some("120")),
            ("2000ms", Seconds, Some("2")),
            ("1500ms", Seconds, None),
            ("2s", Milliseconds, Some("2000")),
            ("48h", Days, Some("2")),
            ("30s", Days, None),
            ("1.5s", Milliseconds, None),
            ("ms", Milliseconds, None),
            ("9999999999999999d", Days, None),
        ] {
            assert_eq!(in_unit(text, unit).ok().as_deref(), expected, "{text}");
        }
    }
}
