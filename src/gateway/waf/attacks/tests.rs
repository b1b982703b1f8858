//! Runs `cases.toml`, and checks the splitting of values.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use siphasher::sip::SipHasher13;

use super::version::FILES;
use super::{Values, Version, sql};
use crate::effort::Effort;

fn has(signature: &str, values: &Values) -> bool {
    Version::numbered(Version::LATEST).signature(signature).matches(values, &Effort::default())
}

fn document(text: &[u8]) -> Values {
    let mut values = Values::decoding();
    values.add_document(text, b"multipart/form-data; boundary=x");
    values
}

#[test]
fn every_signature_decides_its_cases() {
    let cases: BTreeMap<String, BTreeMap<String, Vec<String>>> =
        toml::from_str(include_str!("cases.toml")).expect("cases");
    for name in Version::numbered(Version::LATEST).signatures.keys() {
        for (list, expected) in [("matches", true), ("passes", false)] {
            for case in &cases[name][list] {
                let mut values = Values::default();
                values.add(case.as_bytes());
                assert_eq!(has(name, &values), expected, "{name}: {case}");
            }
        }
    }
}

#[test]
fn released_versions_do_not_change() {
    let digest = |file: &str| {
        let lines = file.lines().map(str::trim).filter(|line| !line.starts_with('#'));
        SipHasher13::new().hash(lines.collect::<String>().as_bytes())
    };
    assert_eq!(
        FILES.map(digest),
        [3116557069266962724],
        "stored web ACLs use these files; add a version instead"
    );
}

#[test]
fn a_value_is_found_in_every_format() {
    let wide: Vec<u8> = "\u{feff}[\"a'b\"]".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let deep = format!("{}\"a'b\"", "[".repeat(10_000));
    for body in [
        &b"a'b"[..],
        b"x=1&y=a%27b",
        b"x=1&y=a%2527b",
        b"x=%7B%22y%22:%22a%5Cu0027b%22%7D",
        br#"{"x": [1, "\\", {"y": "a\u0027b"}]}"#,
        br#"{"x": NaN, "a'b": 1}"#,
        br#"{"x": "{\"y\": \"a'b\"}"}"#,
        br#"{"truncated": "a'b"#,
        b"\xef\xbb\xbf[\"a'b\"]",
        b"<x><y>a&apos;b</y></x>",
        b"<x><![CDATA[a'b]]></x>",
        b"--x\r\nContent-Disposition: form-data; name=\"y\"\r\n\r\na'b\r\n--x--",
        b"--x\nContent-Disposition: form-data; filename=\"a'b\"\n\ny\n--x--",
        b"--x\nContent-Disposition: form-data; name=y\n\na'b",
        b"<x y='>' z='a&#39;b'/>",
        b"<x>a<!---->'<![CDATA[b]]></x>",
        b"x=1;y=a%27b",
        b"1\n{\"x\": \"a\\u0027b\"}",
        br#"{"query": "{x(y: \"a'b\") {z}}"}"#,
        br#"/*"*/["a\u0027b"]"#,
        b"<?x ' ?><y>a'b</y>",
        &wide,
        deep.as_bytes(),
    ] {
        assert!(document(body).iter().any(|it| it == b"a'b"), "{}", body.escape_ascii());
    }
}

#[test]
fn false_delimiters_hide_nothing() {
    for (parameters, content) in [
        ("boundary=b", "1'\n--bz\nunion\nselect\na\nfrom\nb--\n\ny"),
        ("boundary=b", "1\n--b\nunion\nselect\na\nfrom\nb--\n\ny"),
        ("xboundary=c; boundary=\"b\"", "1\n--c\nor 2>1"),
        ("boundary=b; x=form-urlencoded", "1 or 2>1"),
    ] {
        let body = format!("--b\r\nContent-Disposition: form-data\r\n\r\n{content}\r\n--b--");
        let mut values = Values::decoding();
        values
            .add_document(body.as_bytes(), format!("multipart/form-data; {parameters}").as_bytes());
        assert!(has("sql", &values) || has("sql-extended", &values), "{parameters} {content}");
    }
}

#[test]
fn the_faults_of_the_tokenizers_have_no_effect() {
    assert!(has("xss", &document(b"<x \xff oncopy=a()>")));
    assert_eq!(sql::with_short_words(&b"mod.".repeat(4000)).len(), 40);
    assert!(has("sql", &document(format!("{} or 1=1", "1".repeat(4000)).as_bytes())));
}

#[test]
fn a_panic_interrupts_the_inspection_on_every_thread() {
    let signature = Version::numbered(Version::LATEST).signature("sql");
    for deadline in [None, Some(Instant::now() + Duration::from_secs(3600))] {
        let effort = Effort::brief(deadline);
        signature.matches(&document(b"a value that panics"), &effort);
        // A later statement of the same rule must not resume the inspection.
        assert!(!effort.spend(1) && effort.is_interrupted());
    }
}
