//! Fuzzes the splitting of values, and the tokenizers of libinjection.

use turnpike_fuzz::Target;

use super::values::MAX_GROWTH;
use super::{Values, Version, html, sql};
use crate::effort::Effort;

#[rustfmt::skip]
const WORDS: &[&str] = &[
    "'", "\"", "`", "\\", "(", ")", "[", "]", "{", "}", ",", ";", ":", "::", ".", "=", "&", "+", "-",
    " ", "\n", "\0", "é", "1", "1e", "0x", "a", "@", "@@", "$", "$a$", "q'(", "n'", "x'", "u&'", "#",
    "--", "/*", "/*!", "*/", " or ", " not ", " in ", "union", "select", "user", "int", "collate",
    "<", ">", "/", "<a ", "</", "<!--", "-->", "<![CDATA[", "]]>", "<%", "%>", "<?", "<!doctype",
    "href=", "&#", "&#x", "&lt;", "%", "%27", "%25", "%u00", "\\u00", "{\"a\":\"", "\r\n--", "\r\n\r\n",
];

fn check(input: &[u8]) {
    let (mut values, effort) = (Values::decoding(), Effort::default());
    let types =
        ["", "multipart/mixed; boundary=; form-urlencoded", "application/x-www-form-urlencoded"];
    values.add_document(input, types[input.len() % 3].as_bytes());
    assert!(values.iter().map(<[u8]>::len).sum::<usize>() <= MAX_GROWTH * input.len());
    // Without a match, the tokenizers go through all of their readings.
    sql::any_injection(input, &effort, |_| false);
    html::any_token(input, &effort, |_| false);
    for name in ["xss", "sql", "sql-extended", "sql-loose"] {
        Version::numbered(Version::LATEST).signature(name).matches(&values, &effort);
    }
    assert!(!effort.is_interrupted(), "a detector has panicked");
}

#[test]
fn attacks() {
    let grammar = |dice: &mut turnpike_fuzz::Dice| {
        dice.several(24, "", |dice| dice.word(WORDS).to_owned()).into_bytes()
    };
    Target { name: "attacks", cases: 5000, words: WORDS, grammar, check }.run();
}
