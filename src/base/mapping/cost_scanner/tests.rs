//! Cases of bodies, and comparisons with a parser that has the whole body.

use proptest::prelude::*;
use proptest::test_runner::Config;
use serde_json::{Value, json};

use super::BodyFraming::{Events, Lines, Values};
use super::*;
use crate::jsonpath::Path;
use turnpike_model::cost::CostPath;

fn scan(framing: BodyFraming, paths: &str, body: &[u8], piece: usize) -> ReportedCost {
    let paths = Vec::from_iter(paths.split('+').map(|it| CostPath::parse(it).unwrap()));
    let (matcher, mut scanner) = (PathMatcher::new(&paths), CostScanner::new(framing));
    body.chunks(piece).for_each(|piece| scanner.feed(&matcher, piece));
    scanner.reported()
}

#[test]
fn a_cost_is_found_however_the_body_is_cut() {
    let deep = format!(r#"{{"a":{}1{},"u":{{"n":3}}}}"#, "[".repeat(99), "]".repeat(99));
    let long = format!(r#"{{"u":{{"n":0.{}1}}}}"#, "0".repeat(70));
    let split =
        "event: a\ndata: {\"m\":{\"u\":{\"in\":5,\"out\":1}}}\n\ndata: {\"u\":{\"out\":9}}\n\n";
    for (framing, paths, body, sum, is_invalid) in [
        (Values, "u.n", r#"{"a":"}\"{","u" : { "n" : 12 } }"#, Some(12), false),
        (Values, "u.n", r#"{"text":"{\"u\":{\"n\":1}}","x":{"u":{"n":2}}}"#, None, false),
        (Values, "u.n", r#"{"u":null}{"u":{"n":null}}"#, None, false),
        (Values, "u.n", r#"{"u":{"n":"7"}}"#, Some(7), false),
        (Values, "u.n", r#"{"u":{"n":2.1}}"#, Some(3), false),
        (Values, "u.n", r#"{"u":{"n":1e3}}"#, Some(1000), false),
        (Values, "u.n", r#"{"u":{"n":0}}"#, Some(0), false),
        (Values, "u.n", r#"{"u":{"n":12"#, None, false),
        (Values, "u.n", r#"{"u":{"n":-1}}"#, None, true),
        (Values, "u.n", r#"{"u":{"n":2147483648}}"#, None, true),
        (Values, "u.n", r#"{"u":{"n":"NaN"}}"#, None, true),
        (Values, "u.n", r#"{"u":{"n":[1]}}{"u":{"n":4}}"#, Some(4), true),
        (Values, "u.n", r#"{"u":{"n\n":1,"nn":2}}"#, None, false),
        (Values, "u.n", &long, None, true),
        (Values, "$..u.n", &deep, Some(3), false),
        (Values, "$..u.n", r#"[{"u":{"n":1}},{"u":{"n":6}}]"#, Some(6), false),
        (Values, "r[1].n+m", r#"{"r":[{"n":1},{"n":2},{"n":4}],"m":8}"#, Some(10), false),
        (Values, "u.n", "\u{feff}data: {\"u\":{\"n\":5}}\n\ndata: [DONE]\n\n", Some(5), false),
        (Lines, "a+b", "{\"x\":\"\n{\"x\":1}\r\n{\"a\":2,\"b\":3}", Some(5), false),
        (Events, "$..u.in+$..u.out", split, Some(14), false),
        (Events, "n", "\u{feff}data:{\"n\":4}\r\n\r\ndata: {\"n\":0}\r\n\r\n", Some(4), false),
        (Events, "u.n", "data: {\"u\":\r: \"{\rdata: {\"n\":4}}\r\r", Some(4), false),
        (Events, "u.n", "data: {\"u\":\r\ndata: {\"n\":4}}\r\n\r\n", Some(4), false),
        (Events, "n", "data: {\"x\":\ndata: {\"n\":4}}\n\n", None, false),
        (Events, "n", "data: \"{[\n\nid: {\"n\":9}\ndata: {\"n\":4}", Some(4), false),
    ] {
        for piece in 1..=body.len() {
            let found = scan(framing, paths, body.as_bytes(), piece);
            assert_eq!(found, ReportedCost { sum, is_invalid }, "{body:?} in pieces of {piece}");
        }
    }
}

#[test]
fn a_header_counts_with_its_largest_value() {
    for (lines, sum, is_invalid) in [
        (&[][..], None, false),
        (&[" 12 "], Some(12), false),
        (&["3", "5"], Some(5), false),
        (&["1,500"], None, true),
        (&["-3", "2"], Some(2), true),
        (&["1e99"], None, true),
        (&[""], None, true),
    ] {
        let found = ReportedCost::of_header(lines.iter().map(|it: &&str| it.as_bytes()));
        assert_eq!(found, ReportedCost { sum, is_invalid }, "{lines:?}");
    }
}

/// Values in which only numbers have the name `n`.
fn values() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        (0..999_u64).prop_map(|n| json!({"n": n})),
        "[n\"\\\\{}\\[\\]:,\n é]{0,8}".prop_map(Value::from),
        Just(Value::Null),
    ];
    leaf.prop_recursive(4, 24, 3, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..3).prop_map(Value::from),
            prop::collection::btree_map("[uv]", inner, 0..3).prop_map(|it| json!(it)),
        ]
    })
}

proptest! {
    #![proptest_config(Config { cases: 1000, ..Config::default() })]

    #[test]
    fn a_stream_has_the_cost_that_a_parser_finds(
        records in prop::collection::vec(values(), 0..6),
        path in prop::sample::select(&["$.n", "$.u.n", "$.u[1].n", "$..n", "$..u.n", "$[0].v.n"][..]),
        newline in prop::sample::select(&["\n", "\r\n", "\r"][..]),
        piece in 1..200_usize,
    ) {
        let parsed = Path::parse(path).unwrap();
        let found = records.iter().filter_map(|it| parsed.find(it).unwrap());
        let numbers = found.flat_map(|it| it.as_array().cloned().unwrap_or(vec![it.into_owned()]));
        let expected = numbers.filter_map(|it| it.as_u64()).max();
        let event = |it| format!("data: {it:#}").replace('\n', "\ndata: ") + "\n\n";
        for (framing, body) in [
            (Values, records.iter().map(|it| format!("{it:#} ")).collect::<String>()),
            (Lines, records.iter().map(|it| format!("{it}\n")).collect()),
            (Events, records.iter().map(event).collect::<String>().replace('\n', newline)),
        ] {
            prop_assert_eq!(scan(framing, path, body.as_bytes(), piece).sum, expected, "{}", body);
        }
    }

    #[test]
    fn a_malformed_record_does_not_affect_the_next_one(
        garbage in "(data:|\"x\"|[x0-9\"\\\\{}\\[\\]:,\r\n -]){0,60}",
        piece in 1..80_usize,
    ) {
        for (framing, next) in [(Lines, "\n{\"n\":7}"), (Events, "\n\n\ndata: {\"n\":7}")] {
            let found = scan(framing, "$.n", (garbage.clone() + next).as_bytes(), piece);
            prop_assert_eq!(found, ReportedCost { sum: Some(7), is_invalid: false });
        }
    }
}
