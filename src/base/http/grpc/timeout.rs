//! The field `grpc-timeout`: up to eight digits and a unit.

use std::time::Duration;

use http_for_h2::HeaderName;

use crate::FieldValue;

/// The name of the field with a call's timeout.
pub static NAME: HeaderName = HeaderName::from_static("grpc-timeout");
const MAX_NUMBER: u32 = 99_999_999;
const UNITS: [(u8, Duration); 6] = [
    (b'n', Duration::from_nanos(1)),
    (b'u', Duration::from_micros(1)),
    (b'm', Duration::from_millis(1)),
    (b'S', Duration::from_secs(1)),
    (b'M', Duration::from_secs(60)),
    (b'H', Duration::from_secs(3600)),
];

pub(super) fn parse(value: &[u8]) -> Option<Duration> {
    let (letter, digits) = value.split_last()?;
    let (_, unit) = UNITS.iter().find(|(known, _)| known == letter)?;
    let number = u32::try_from(FieldValue::new(digits)?.number()?).ok()?;
    (number <= MAX_NUMBER).then(|| *unit * number)
}

/// Rounds up, so that the backend's deadline is not earlier than the caller's.
pub(crate) fn format(left: Duration) -> Option<String> {
    UNITS.iter().find_map(|(letter, unit)| {
        let number = left.as_nanos().div_ceil(unit.as_nanos()).max(1);
        (number <= MAX_NUMBER.into()).then(|| format!("{number}{}", char::from(*letter)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_passed_on_in_the_finest_unit_that_fits() {
        for (received, sent) in [
            ("0n", Some("1n")),
            ("5m", Some("5000000n")),
            ("100m", Some("100000u")),
            ("2M", Some("120000m")),
            ("99999999H", Some("99999999H")),
            ("100000000S", None),
            ("+1S", None),
            ("1s", None),
            ("S", None),
            ("", None),
        ] {
            assert_eq!(parse(received.as_bytes()).and_then(format).as_deref(), sent, "{received}");
        }
    }
}
