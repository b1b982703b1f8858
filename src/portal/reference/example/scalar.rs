//! Generates strings, numbers and booleans that satisfy a schema's constraints.

use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Class, Hir, HirKind};
use serde_json::Value;

use crate::schema::Schema;
use turnpike_model::json::text;
use turnpike_model::work;

/// Maximum length of a generated string, and of a pattern that is parsed.
const MAX_LENGTH: usize = 256;
/// Maximum number of steps for generating a string from a pattern.
const MAX_PATTERN_STEPS: usize = 2_000;
/// The cost of one such step, or of parsing one byte of a pattern, in the steps of [`work`].
const NODE_STEPS: usize = 20;

const FORMATS: [(&str, &str); 15] = [
    ("binary", "file contents"),
    ("byte", "ZXhhbXBsZQ=="),
    ("date", "2025-01-31"),
    ("date-time", "2025-01-31T09:30:00Z"),
    ("decimal", "10.50"),
    ("duration", "PT30M"),
    ("email", "user@example.com"),
    ("hostname", "example.com"),
    ("ipv4", "192.0.2.1"),
    ("ipv6", "2001:db8::1"),
    ("password", "password"),
    ("time", "09:30:00Z"),
    ("uri", "https://example.com/"),
    ("url", "https://example.com/"),
    ("uuid", "3fa85f64-5717-4562-b3fc-2c963f66afa6"),
];

/// Generates a scalar. Different values of `index` give different results where possible.
pub(super) fn generate(schema: &Schema<'_>, index: usize) -> Value {
    match schema.kind() {
        "boolean" => Value::Bool(index == 0),
        "integer" | "number" => number(schema, index),
        _ => string(schema, index).into(),
    }
}

fn number(schema: &Schema<'_>, index: usize) -> Value {
    let [lower, upper] = schema.range();
    let multiple = schema.get("multipleOf").as_f64().filter(|step| *step > 0.0);
    let step = multiple.unwrap_or(1.0);
    // The range is counted in steps, so that every candidate is a multiple.
    let first = lower.map_or(f64::MIN, |(limit, exclusive)| match exclusive {
        true => (limit / step).floor() + 1.0,
        false => (limit / step).ceil(),
    });
    let last = upper.map_or(f64::MAX, |(limit, exclusive)| match exclusive {
        true => (limit / step).ceil() - 1.0,
        false => (limit / step).floor(),
    });
    let value = match (lower, upper) {
        (Some((lower, _)), Some((upper, _))) if first > last => lower.midpoint(upper),
        _ => ((1.0 / step).ceil().max(first) + index as f64).min(last) * step,
    };
    if value.fract() == 0.0 && value.abs() < 1e18 { (value as i64).into() } else { value.into() }
}

fn string(schema: &Schema<'_>, index: usize) -> String {
    let shortest = (schema.bound("minLength").unwrap_or(0.0) as usize).min(MAX_LENGTH);
    let longest = schema.bound("maxLength").map_or(MAX_LENGTH, |length| length as usize);
    if let Some((_, value)) = FORMATS.iter().find(|(name, _)| schema.get("format") == *name) {
        return (*value).to_owned();
    }
    let pattern = text(schema.get("pattern"));
    if (1..=MAX_LENGTH).contains(&pattern.len())
        && work::spend(pattern.len() * NODE_STEPS).is_ok()
        && let Ok(pattern) = ParserBuilder::new().unicode(false).utf8(false).build().parse(pattern)
    {
        let mut candidates = [3, shortest, 1, 0].into_iter().filter_map(|repeats| {
            let (mut out, mut steps) = (Vec::new(), MAX_PATTERN_STEPS);
            matching(&pattern, repeats as u32, &mut steps, &mut out)?;
            String::from_utf8(out).ok()
        });
        if let Some(found) = candidates.find(|it| (shortest..=longest).contains(&it.len())) {
            return found;
        }
    }
    let word = if index == 0 { "string".to_owned() } else { format!("{index}string") };
    word.chars().cycle().take(word.len().max(shortest).min(longest)).collect()
}

/// Appends a match of `pattern`, with `repeats` repetitions wherever the pattern allows them.
fn matching(pattern: &Hir, repeats: u32, steps: &mut usize, out: &mut Vec<u8>) -> Option<()> {
    *steps = steps.checked_sub(1)?;
    work::spend(NODE_STEPS).ok()?;
    match pattern.kind() {
        HirKind::Empty | HirKind::Look(_) => {}
        HirKind::Literal(literal) => out.extend(&literal.0),
        HirKind::Class(class) => {
            let class = match class {
                Class::Bytes(class) => class.clone(),
                Class::Unicode(class) => class.to_byte_class()?,
            };
            let allowed = |byte: &u8| class.iter().any(|it| (it.start()..=it.end()).contains(byte));
            out.push(b"aA1".iter().copied().chain(b' '..=b'~').find(allowed)?);
        }
        HirKind::Repetition(repetition) => {
            for _ in 0..repeats.max(repetition.min).min(repetition.max.unwrap_or(u32::MAX)) {
                matching(&repetition.sub, repeats, steps, out)?;
            }
        }
        HirKind::Capture(group) => matching(&group.sub, repeats, steps, out)?,
        HirKind::Concat(parts) => {
            parts.iter().try_for_each(|part| matching(part, repeats, steps, out))?;
        }
        HirKind::Alternation(choices) => matching(choices.first()?, repeats, steps, out)?,
    }
    Some(())
}
