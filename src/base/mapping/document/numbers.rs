//! Numbers in a JSON text. Most are *plain*: without an exponent or superfluous zeros, and with few
//! enough digits to be exact, so that serde_json would write them as they are written.

use serde_json::Number;

use super::{Kind, Span};

/// Maximum number of digits of a plain integer: all such fit `i64`.
const MAX_INTEGER_DIGITS: usize = 18;
/// Maximum number of digits of a plain decimal: all such are different as `f64`.
const MAX_DECIMAL_DIGITS: usize = 15;
/// Maximum number of digits in front of the point that Java writes without an exponent.
const MAX_JAVA_DIGITS: usize = 7;

/// The plain number at `start` and the offset behind it; `None` for anything else.
#[inline(always)]
pub(super) fn plain(text: &[u8], start: usize) -> Option<(Kind, usize)> {
    let is_negative = text.get(start) == Some(&b'-');
    let first = start + usize::from(is_negative);
    let (whole, point) = digits(text, first);
    let count = point - first;
    if count == 0 || count > MAX_INTEGER_DIGITS || (count > 1 && text[first] == b'0') {
        return None;
    }
    match text.get(point) {
        Some(b'.') => {}
        Some(b'e' | b'E') => return None,
        // `-0` is a double.
        _ if is_negative => return (whole != 0).then_some((Kind::Int(-whole), point)),
        _ => return Some((Kind::Int(whole), point)),
    }
    let (_, end) = digits(text, point + 1);
    let fraction = &text[point + 1..end];
    let is_plain = matches!(fraction, [_] | [.., b'1'..=b'9'])
        && count + fraction.len() <= MAX_DECIMAL_DIGITS
        // Small numbers are written with an exponent.
        && !(whole == 0 && fraction.starts_with(b"000"))
        && !matches!(text.get(end), Some(b'e' | b'E'));
    is_plain.then_some((Kind::Decimal(Span::new(start, end)), end))
}

/// The value of the digits from `at` on, which wraps, and the offset behind them.
#[inline(always)]
fn digits(text: &[u8], mut at: usize) -> (i64, usize) {
    let mut value = 0_i64;
    while let Some(digit @ b'0'..=b'9') = text.get(at) {
        value = value.wrapping_mul(10).wrapping_add(i64::from(digit - b'0'));
        at += 1;
    }
    (value, at)
}

/// Any number at `start` and the offset behind it; `None` if there is none.
#[cold]
pub(super) fn any(text: &[u8], start: usize) -> Option<(Kind, usize)> {
    let belongs = |byte: &&u8| matches!(byte, b'0'..=b'9' | b'+' | b'-' | b'.' | b'e' | b'E');
    let end = start + text[start..].iter().take_while(belongs).count();
    let number: Number = serde_json::from_slice(&text[start..end]).ok()?;
    let kind = match (number.as_i64(), number.as_u64()) {
        (Some(number), _) => Kind::Int(number),
        (None, Some(number)) => Kind::Large(number),
        (None, None) => Kind::Double(number.as_f64()?),
    };
    Some((kind, end))
}

/// The value of a plain decimal. Its digits and its power of ten are both exact as `f64`, so their
/// quotient is rounded correctly.
pub(super) fn decimal(text: &[u8]) -> f64 {
    let is_negative = text.first() == Some(&b'-');
    let (mut all, point) = digits(text, usize::from(is_negative));
    let mut power: i64 = if is_negative { -1 } else { 1 };
    for digit in &text[point + 1..] {
        all = all * 10 + i64::from(digit - b'0');
        power *= 10;
    }
    all as f64 / power as f64
}

/// Whether it is certain that Java, too, writes a plain decimal as it is written.
pub(super) fn is_as_in_java(decimal: &[u8]) -> bool {
    decimal.len() <= MAX_JAVA_DIGITS || decimal[..=MAX_JAVA_DIGITS].contains(&b'.')
}
