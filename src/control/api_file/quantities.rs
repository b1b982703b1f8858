//! Durations, sizes and rates. The pattern of each is also in the JSON Schema, so both accept the same forms.

use std::sync::LazyLock;

use bytesize::ByteSize;
use regex::Regex;

use turnpike_model::duration;
use turnpike_model::rest::Measure;
use turnpike_model::transparent::MAX_REQUEST_MIB;

const NUMBER: &str = r"[0-9]+(\.[0-9]+)?";
const COUNT: &str = "[1-9][0-9]*";
const PER: &str = "( */ *| per )";
const TIME: &str = "s|secs?|seconds?|m|mins?|minutes?|h|hrs?|hours?|d|days?|w|weeks?";
/// The longest period of a rate, which is a year, in seconds.
const MAX_PERIOD: u64 = 366 * 86_400;

pub(crate) static DURATION: LazyLock<Regex> =
    LazyLock::new(|| form(&format!("{COUNT}|({NUMBER} *({TIME}) *)+")));
pub(crate) static SIZE: LazyLock<Regex> =
    LazyLock::new(|| form(&format!("{NUMBER} *(b|(k|m|g|t)i?b?)?")));
pub(crate) static RATE: LazyLock<Regex> = LazyLock::new(|| {
    form(&format!("{COUNT}{PER}({COUNT}|{TIME}|months?|({NUMBER} *({TIME}|months?) *)+)"))
});
pub(crate) static QUOTA: LazyLock<Regex> =
    LazyLock::new(|| form(&format!("({COUNT}) *(requests|units)?{PER}(day|week|month)")));

/// The pattern of a whole value in any case. A JSON Schema has no flag for that.
fn form(pattern: &str) -> Regex {
    let any_case = |it: char| {
        if it.is_ascii_lowercase() {
            format!("[{it}{}]", it.to_ascii_uppercase())
        } else {
            it.into()
        }
    };
    Regex::new(&format!("^({})$", String::from_iter(pattern.chars().map(any_case))))
        .expect("a valid pattern")
}

pub(crate) fn count(text: &str) -> Result<u32, String> {
    let number = text.trim().parse::<i32>().ok().filter(|number| *number > 0);
    number.map(i32::unsigned_abs).ok_or_else(|| format!("expected a number from 1 to {}", i32::MAX))
}

pub(crate) fn seconds(text: &str) -> Result<u64, String> {
    let seconds = duration::seconds(text).filter(|it| *it > 0 && DURATION.is_match(text));
    seconds
        .ok_or_else(|| "expected a duration in whole seconds, such as 30s, 5 minutes or 1h".into())
}

pub(crate) fn size(text: &str) -> Result<u64, String> {
    let size = text.parse().ok().filter(|_| SIZE.is_match(text)).map(|ByteSize(bytes)| bytes);
    let size = size.filter(|it| (1..=u64::from(MAX_REQUEST_MIB) << 20).contains(it));
    size.ok_or_else(|| "expected a size of at most 1TiB, such as 10MB or 100KiB".into())
}

/// A size in the largest unit that divides it.
pub(crate) fn written_size(bytes: u64) -> String {
    let units = [
        ("GiB", 1 << 30),
        ("GB", 1_000_000_000),
        ("MiB", 1 << 20),
        ("MB", 1_000_000),
        ("KiB", 1 << 10),
        ("KB", 1000),
    ];
    let (unit, size) = units.into_iter().find(|it| bytes.is_multiple_of(it.1)).unwrap_or(("B", 1));
    format!("{}{unit}", bytes / size)
}

pub(crate) fn quota(text: &str) -> Result<(u32, &'static str, Option<Measure>), String> {
    let parsed = QUOTA.captures(text).and_then(|parts| {
        let period =
            ["DAY", "WEEK", "MONTH"].into_iter().find(|it| it.eq_ignore_ascii_case(&parts[5]))?;
        let measure = parts.get(3).and_then(|it| Measure::parse(&it.as_str().to_ascii_lowercase()));
        Some((count(&parts[2]).ok()?, period, measure))
    });
    let advice = "expected a number per day, week or month, such as 1000/day or 1000000 \
                  units/month, of at most 2147483647; for another period, use rate";
    parsed.ok_or_else(|| advice.into())
}

pub(crate) fn rate(text: &str) -> Result<(u32, u64), String> {
    let plain = text.to_ascii_lowercase().replace(" per ", "/");
    let parsed =
        plain.split_once('/').filter(|_| RATE.is_match(text)).and_then(|(number, period)| {
            let seconds = duration::seconds(period.trim())
                .or_else(|| duration::seconds(&format!("1{period}")))?;
            Some((count(number).ok()?, seconds)).filter(|_| (1..=MAX_PERIOD).contains(&seconds))
        });
    parsed
        .ok_or_else(|| "expected a number per period, such as 10/second, 1000/day or 5/10m".into())
}
