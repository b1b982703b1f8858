//! Fuzz target: no expression, search or rule makes its reader panic, and all points are numbers.

use turnpike_fuzz::{Dice, Target};

use crate::alarms::rule::Rule;
use crate::math::{search, tests::computed};

const WORDS: &[&str] =
    &["(", ")", "[", "]", ",", "'", "\"", "{", "}", "=", "ä", "ALARM(a)", " AND ", "NOT "];
const OPERANDS: &[&str] =
    &["m1", "0", "-m2", "LOG(m2)", "FILL(m1,LINEAR)", "MAX(METRICS())", "IF(m1,m2)"];

fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let _ = (Rule::parse(&text), search::filter(&text));
    let shown = computed(&format!("m1 * ({text})")).unwrap_or_default();
    assert!(!shown.contains("NaN") && !shown.contains("inf"), "{shown}");
}

#[test]
fn metric_math() {
    let grammar = |dice: &mut Dice| {
        let operator = dice.word(&["+", "/", "^", "<"]);
        dice.several(5, operator, |dice| dice.word(OPERANDS).to_owned()).into_bytes()
    };
    Target { name: "metric_math", cases: 500, words: WORDS, grammar, check }.run();
}
