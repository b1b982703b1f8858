//! Flags that take a duration. Each accepts a number in its own unit, or any unit, as in `30s`.

use std::ffi::OsStr;

use clap::builder::TypedValueParser;
use clap::{Arg, Command};

use turnpike_model::duration::{self, DurationUnit};

/// The unit that a flag's value name states, such as `SECONDS`.
pub(super) fn unit_of(flag: &Arg) -> Option<DurationUnit> {
    Some(match flag.get_value_names()?.first()?.as_str() {
        "MS" => DurationUnit::Milliseconds,
        "SECONDS" => DurationUnit::Seconds,
        "MINUTES" => DurationUnit::Minutes,
        "DAYS" => DurationUnit::Days,
        _ => return None,
    })
}

/// Converts a duration to a number in a unit, which another parser then checks.
#[derive(Clone)]
pub(super) struct InUnit<P>(DurationUnit, P);

pub(super) fn millis<P: TypedValueParser>(number: P) -> InUnit<P> {
    InUnit(DurationUnit::Milliseconds, number)
}

pub(super) fn seconds<P: TypedValueParser>(number: P) -> InUnit<P> {
    InUnit(DurationUnit::Seconds, number)
}

pub(super) fn days<P: TypedValueParser>(number: P) -> InUnit<P> {
    InUnit(DurationUnit::Days, number)
}

impl<P: TypedValueParser> TypedValueParser for InUnit<P> {
    type Value = P::Value;

    fn parse_ref(
        &self,
        command: &Command,
        flag: Option<&Arg>,
        value: &OsStr,
    ) -> Result<P::Value, clap::Error> {
        let unit = self.0;
        let number =
            (move |text: &str| duration::in_unit(text, unit)).parse_ref(command, flag, value)?;
        self.1.parse_ref(command, flag, number.as_ref())
    }
}

/// Parses the lifetime of a token or a link into seconds. A plain number and `max` are in `unit`.
pub(super) fn lifetime(
    unit: DurationUnit,
    max: u32,
) -> impl Fn(&str) -> Result<u32, String> + Clone {
    move |text| {
        let factor = unit.millis() / 1000;
        let seconds = match text.parse::<u64>() {
            Ok(number) => number.checked_mul(factor),
            Err(_) => duration::seconds(text),
        };
        let seconds = seconds.filter(|it| (1..=u64::from(max) * factor).contains(it));
        seconds.and_then(|it| it.try_into().ok()).ok_or_else(|| {
            format!("expected 1 to {max} {}, or a duration such as 30s or 2h", unit.name())
        })
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    fn check(command: &Command, checked: &mut usize) {
        for flag in command.get_arguments() {
            let name = flag.get_long().unwrap_or_default();
            let is_named = ["-seconds", "-ms", "-minutes", "-days", "-timeout"]
                .iter()
                .any(|it| name.ends_with(it));
            let is_free = flag.get_value_names().is_some_and(|names| names[0] == "DURATION");
            let examples: &[&str] = match unit_of(flag) {
                _ if name == "logs-days" => &["7", "7d", "48h"],
                Some(DurationUnit::Milliseconds) => &["100", "100ms", "2s"],
                Some(_) => &["10", "30s", "2m"],
                None if is_free => &["2m"],
                None if is_named => panic!("the value name of --{name} states no unit"),
                None => continue,
            };
            let value = Arg::new("value").value_parser(flag.get_value_parser().clone());
            let probe = Command::new("probe").no_binary_name(true).arg(value);
            for example in examples {
                assert!(
                    probe.clone().try_get_matches_from([example]).is_ok(),
                    "--{name} {example}"
                );
            }
            *checked += 1;
        }
        command.get_subcommands().for_each(|command| check(command, checked));
    }

    #[test]
    fn every_duration_flag_accepts_units() {
        let mut checked = 0;
        check(&crate::Command::command(), &mut checked);
        assert!(checked > 30, "{checked}");
    }

    #[test]
    fn a_lifetime_is_in_seconds() {
        let parse = lifetime(DurationUnit::Minutes, 60);
        assert_eq!(["2", "30s", "1h"].map(|it| parse(it).ok()), [120, 30, 3600].map(Some));
        assert!(["0", "", "61", "2h", "-1", "soon"].iter().all(|it| parse(it).is_err()));
    }
}
