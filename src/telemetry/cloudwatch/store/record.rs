//! The summaries of a source's metrics in one period, packed without loss.
//!
//! Most metrics have one or two different values, and take two bytes. A bucket of the others takes
//! about six bits. Records are packed one by one, so that merging files copies most of them unread.

use super::bits::{Reader, Scale, Writer, is_whole};
use crate::metric::Unit;
use crate::summary::Summary;

/// Usual numbers of bits of the sum, the minimum and the maximum of times in microseconds.
const ORDERS: [u32; 3] = [19, 13, 16];
/// Usual number of bits of a count.
const COUNT: u32 = 4;
/// Usual number of bits of the first bucket.
const BUCKET: u32 = 10;

pub(super) fn pack(summaries: &[Summary]) -> Vec<u8> {
    let (mut out, mut count) = (Writer::default(), 0.0);
    let length = summaries.iter().rposition(|it| !it.is_empty()).map_or(0, |last| last + 1);
    out.code(length as u64, 3);
    for summary in &summaries[..length] {
        if out.flag(summary.count != count) {
            count = summary.count;
            out.real(count, COUNT);
        }
        if !summary.is_empty() {
            write(&mut out, summary);
        }
    }
    out.finish()
}

/// The summaries up to the last that has values; `None` if the bytes are no record.
pub(super) fn unpack(bytes: &[u8]) -> Option<Vec<Summary>> {
    let (mut input, mut count) = (Reader::new(bytes), 0.0);
    let length = input.code(3)?;
    let next = |_| {
        if input.flag()? {
            count = input.real(COUNT)?;
        }
        if count == 0.0 { Some(Summary::default()) } else { read(&mut input, count) }
    };
    (0..length).map(next).collect()
}

/// `count` values, of which `high` are the maximum and the others the minimum.
fn of_extremes(unit: Unit, count: f64, [minimum, maximum, high]: [f64; 3]) -> Summary {
    Summary::of(unit, [(minimum, count - high), (maximum, high)])
}

fn write(out: &mut Writer, summary: &Summary) {
    let Summary { unit, count, sum, minimum, maximum, ref buckets } = *summary;
    out.code(unit.0.into(), 0);
    let extremes = [minimum, maximum, buckets.get(1).map_or(0.0, |(_, count)| *count)];
    if out.flag(buckets.len() <= 2 && of_extremes(unit, count, extremes) == *summary) {
        return extremes.into_iter().for_each(|number| out.real(number, 0));
    }
    [sum, minimum, maximum].into_iter().zip(ORDERS).for_each(|(it, order)| out.real(it, order));
    out.code(buckets.len() as u64, COUNT);
    let are_whole = out.flag(buckets.iter().all(|(_, count)| is_whole(*count)));
    let (mut gaps, mut steps) = (Scale::default(), Scale::default());
    let (mut last, mut last_count) = (None, 1);
    for &(bucket, count) in buckets {
        match last.replace(bucket) {
            None => out.code(unsigned(bucket.into()), BUCKET),
            Some(last) => out.scaled((bucket - last - 1) as u64, &mut gaps),
        }
        if are_whole {
            out.scaled(unsigned(count as i64 - last_count), &mut steps);
            last_count = count as i64;
        } else {
            out.real(count, 0);
        }
    }
}

fn read(input: &mut Reader<'_>, count: f64) -> Option<Summary> {
    let unit = Unit(input.code(0)?.try_into().ok()?);
    if input.flag()? {
        return Some(of_extremes(unit, count, [input.real(0)?, input.real(0)?, input.real(0)?]));
    }
    let [sum, minimum, maximum] = ORDERS.map(|order| input.real(order));
    let (length, are_whole) = (input.code(COUNT)?, input.flag()?);
    let (mut gaps, mut steps, mut last_count) = (Scale::default(), Scale::default(), 1_i64);
    let mut buckets: Vec<(i32, f64)> = Vec::with_capacity(length.min(1024) as usize);
    for _ in 0..length {
        let bucket = match buckets.last() {
            None => signed(input.code(BUCKET)?),
            Some((last, _)) => {
                (i64::from(*last) + 1).checked_add_unsigned(input.scaled(&mut gaps)?)?
            }
        };
        let count = if are_whole {
            last_count = last_count.checked_add(signed(input.scaled(&mut steps)?))?;
            last_count as f64
        } else {
            input.real(0)?
        };
        buckets.push((bucket.try_into().ok()?, count));
    }
    Some(Summary { unit, count, sum: sum?, minimum: minimum?, maximum: maximum?, buckets })
}

/// Numbers 0, −1, 1, −2 and so on, in this order.
fn unsigned(number: i64) -> u64 {
    ((number << 1) ^ (number >> 63)) as u64
}

fn signed(number: u64) -> i64 {
    (number >> 1) as i64 ^ -((number & 1) as i64)
}
