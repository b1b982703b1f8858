//! Durations as people write them.

/// Reads a duration in whole seconds: `90`, `90s`, `5 minutes`, `1h30m`, `30d`.
pub fn seconds(text: &str) -> Option<u64> {
    text.parse().ok().or_else(|| Some(millis(text).filter(|it| it % 1000 == 0)? / 1000))
}

fn millis(text: &str) -> Option<u64> {
    // The library would read `5M` as months.
    let duration = humantime::parse_duration(&text.to_ascii_lowercase()).ok()?;
    duration.as_millis().try_into().ok().filter(|_| duration.subsec_nanos() % 1_000_000 == 0)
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
    match millis(text) {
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
            ("5 Minutes", Some(300)),
            ("5M", Some(300)),
            ("500ms", None),
            ("", None),
            ("d", None),
            ("3x", None),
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
            ("1.5s", Milliseconds, Some("1500")),
            ("ms", Milliseconds, None),
            ("9999999999999999d", Days, None),
        ] {
            assert_eq!(in_unit(text, unit).ok().as_deref(), expected, "{text}");
        }
    }
}
