//! Compares documents with what serde_json parses.

use proptest::prelude::*;

use super::*;
use crate::scan::end_of_plain;

/// Bodies with numbers, escapes, nesting and repeated names.
fn bodies() -> Vec<String> {
    let many = |count: usize, name: fn(usize) -> usize| {
        let members: Vec<String> =
            (0..count).map(|at| format!("\"n{}\": {at}", name(at))).collect();
        format!("{{{}}}", members.join(", "))
    };
    let mut bodies: Vec<String> = [
        "null",
        "[19.95, 19.950, 1.0, 0.5, 10.01, 123456789012345.6, 12345678901234.5, 1.2345678901234567, 1.5e3, 01.5, 1.]",
        "[19.95, 19.950, 1.0, 0.5, 10.01, 123456789012345.6, 12345678901234.5, 1.2345678901234567, 1.5e3, -1.5]",
        " [1, -2, -0, 1.5, 1e3, 0.1, 18446744073709551615, 18446744073709551616, 9223372036854775807] ",
        r#"{"a": {"b": [true, false, null, {}, []]}, "é\n\u0041\"": "x\ud83d\ude00\\/\/\t\u0001é", "": ""}"#,
        r#"{"a": 1, "b": 2, "a": {"c": 3, "c": 4}}"#,
        r#"{"A": 1, "\u0041": 2}"#,
        "",
        "{",
        "1 2",
        "1e999",
        "[\"\u{1}\"]",
        "{\"a\": }",
    ]
    .map(str::to_owned)
    .into();
    bodies.extend([
        many(LINEAR_SEARCH_MAX, |at| at),
        many(LINEAR_SEARCH_MAX + 1, |at| at),
        many(LINEAR_SEARCH_MAX + 3, |at| at % LINEAR_SEARCH_MAX),
    ]);
    bodies.extend([20, 127, 128, 200].map(|depth| "[".repeat(depth) + &"]".repeat(depth)));
    bodies
}

/// Checks that a document has the same values and the same text as serde_json's.
pub(super) fn check(body: &str) {
    let expected: Option<Json> = serde_json::from_str(body).ok();
    let document = Document::read(body.as_bytes()).ok().map(Rc::new);
    let document = document.filter(|document| document.whole().is_ok());
    assert_eq!(document.as_ref().map(|document| document.root().to_json()), expected, "{body}");
    let (Some(document), Some(expected)) = (document, expected) else { return };
    check_written(document.root(), &expected);
    assert_eq!(document.value(0).text(), Value::from(&expected).text(), "{body}");
}

/// Checks that a value and all in it are found and written as if they had been created.
fn check_written(part: Part<'_>, expected: &Json) {
    let (mut json, mut shown) = (String::new(), String::new());
    part.write_json(&mut json);
    assert_eq!(json, expected.to_string());
    if part.write_scalar(&mut shown) {
        assert_eq!(shown, *Value::from(expected).text());
    }
    for (item, expected) in part.children().zip(expected.as_array().into_iter().flatten()) {
        check_written(item, expected);
    }
    for (name, expected) in expected.as_object().into_iter().flatten() {
        check_written(part.member(name).expect("a member"), expected);
    }
}

#[test]
fn documents_are_what_serde_json_reads() {
    bodies().iter().for_each(|body| check(body));
    assert_eq!(Document::read(b"\"\xff\"").err(), Some(Unread::NotJson));
}

#[test]
fn what_is_nested_too_deep_hides_nothing_else() {
    let nested = |depth: usize| "[".repeat(depth) + &"]".repeat(depth);
    let (deep, deepest) = (nested(127), nested(100_000));
    let body = format!(r#"{{"a": {{"b": {deepest}, "c": [1]}}, "d": "e", "f": {deep}}}"#);
    for (body, path, expected) in [
        (&*body, "d", Ok(Some("e"))),
        (&body, "a.c", Ok(Some("[1]"))),
        (&body, "a.c.x", Ok(None)),
        (&body, "a", Err(TooDeep.into())),
        (&body, "a.b", Err(TooDeep.into())),
        (&body, "f", Err(TooDeep.into())),
        (&body, "$..d", Err(TooDeep.into())),
        (&body, "$", Err(TooDeep.into())),
        (&body, &format!("f{}", "[0]".repeat(125)), Err(TooDeep.into())),
        (&body, &format!("f{}", "[0]".repeat(127)), Err(TooDeep.into())),
        (&nested(127), "$[1]", Ok(None)),
    ] {
        let document = Document::read(body.as_bytes()).expect("JSON");
        let path = Path::parse(path).expect("a path");
        let found = document.text(&path).map(|found| found.map(Cow::into_owned));
        assert_eq!(found, expected.map(|found| found.map(str::to_owned)), "{path:?}");
    }
    for (body, expected) in [
        (format!(r#"{{"a": 1, "a": {deepest}}}"#), Unread::TooDeep(TooDeep)),
        (format!(r#"{{"a": 1, "b": {deepest}"#), Unread::NotJson),
        ("[".repeat(100_000), Unread::NotJson),
    ] {
        assert_eq!(Document::read(body.as_bytes()).err(), Some(expected));
    }
}

#[test]
fn plain_text_ends_where_it_does() {
    for length in 0..80 {
        for end in ["\"", "\\", "\u{1f}", "\u{0}"] {
            for behind in ["", "\"", "é !~", "\u{0}\"\\ and more"] {
                let text = format!(
                    "{}{end}{behind}",
                    "é !#[]~\u{7f}\u{80}x1234567890"
                        .repeat(4)
                        .chars()
                        .take(length)
                        .collect::<String>()
                );
                let expected = text.bytes().position(|byte| matches!(byte, b'"' | b'\\' | ..b' '));
                assert_eq!(Some(end_of_plain(text.as_bytes(), 0)), expected, "{text:?}");
            }
        }
    }
    assert_eq!(end_of_plain(b"0123456789", 3), 10);
}

/// Pieces of JSON in random order, some of which form a list or an object.
fn noise() -> impl Strategy<Value = String> {
    const PIECES: &[&str] = &[
        "{",
        "}",
        "[",
        "]",
        ",",
        ":",
        "\"",
        "\"a\"",
        "\"b\":",
        "\"a\":",
        " ",
        "\n",
        "\t",
        "\\",
        "\\n",
        "\\u00",
        "41",
        "\\ud83d",
        "\\ude00",
        "-",
        "+",
        ".",
        "e",
        "E",
        "0",
        "7",
        "12",
        "1.5",
        "-3",
        "1e9",
        "true",
        "false",
        "null",
        "é",
        "\u{1}",
        "[1,2]",
        "{\"c\":3}",
        "\"\\\"\"",
    ];
    let pieces = || prop::collection::vec(prop::sample::select(PIECES), 0..20);
    let joined = |open: &'static str, close: &'static str| {
        prop::collection::vec(prop::sample::select(PIECES), 0..8)
            .prop_map(move |pieces| format!("{open}{}{close}", pieces.join(",")))
    };
    prop_oneof![
        pieces().prop_map(|pieces| pieces.concat()),
        pieces().prop_map(|pieces| format!("[\"{}\"]", pieces.concat())),
        joined("[", "]"),
        joined("[{\"a\":", "}]"),
    ]
}

proptest! {
    #[test]
    fn decimals_are_those_of_serde_json(whole in 0_u64..10_000_000_000, part in "[0-9]{0,9}") {
        check(&format!("[{whole}.{part}]"));
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4000, ..ProptestConfig::default() })]

    #[test]
    fn whatever_a_body_is_serde_json_agrees(body in noise()) {
        check(&body);
    }
}

#[test]
fn members_and_items_are_found() {
    let body = br#"{"a": [10, {"b": "c"}, [20, 30], 40], "d": {"a": 50}, "e\n": 60}"#;
    let document = Document::read(body).expect("JSON");
    let found = |part: Option<Part<'_>>| part.map(|part| part.to_json().to_string());
    let root = document.root();
    let list = root.member("a").expect("a list");
    assert_eq!(found(root.member("d").and_then(|part| part.member("a"))).as_deref(), Some("50"));
    assert_eq!(found(root.member("e\n")).as_deref(), Some("60"));
    for (at, expected) in
        [(0, Some("10")), (-1, Some("40")), (2, Some("[20,30]")), (4, None), (-5, None)]
    {
        assert_eq!(found(list.item(at)).as_deref(), expected, "{at}");
    }
    assert!(root.member("b").is_none() && root.item(0).is_none() && list.member("b").is_none());
}
