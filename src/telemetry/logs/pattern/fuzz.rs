//! Fuzzes filter patterns: an input is a pattern, and a message in each further line.

use super::Pattern;
use turnpike_fuzz::{Dice, Target};

const WORDS: &[&str] =
    &["{", "}", "[", "]", "(", ")", "$.", "...", ",", "&&", "||", "%", "\"", "\\", "*", "é", "\n"];
const TERMS: &[&str] = &["a", "?b", "-é", "\"a b\"", "%^a+|\\d{2}%", "[a b]", "500", "\""];
const TESTS: &[&str] =
    &["= a*", "!= \"*é*\"", ">= 1e2", "= 500", "IS NULL", "NOT EXISTS", "= %a.%"];

fn condition(dice: &mut Dice, subjects: &[&'static str], depth: usize) -> String {
    if depth == 0 || dice.chance(2) {
        return format!("{} {}", dice.word(subjects), dice.word(TESTS));
    }
    let [left, right] = [(); 2].map(|()| condition(dice, subjects, depth - 1));
    format!("({left} {} {right})", dice.word(&["&&", "||"]))
}

fn grammar(dice: &mut Dice) -> Vec<u8> {
    let terms = |dice: &mut Dice| dice.several(6, " ", |dice| dice.word(TERMS).to_owned());
    let field = |dice: &mut Dice| match dice.chance(2) {
        true => condition(dice, &["a", "b"], 1),
        false => dice.word(&["a", "b", "..."]).to_owned(),
    };
    let pattern = match dice.below(3) {
        0 => terms(dice),
        1 => format!("{{{}}}", condition(dice, &["$.a", "$.*.b", "$.a[0]", "$['b'][*]"], 3)),
        _ => format!("[{}]", dice.several(5, ",", field)),
    };
    format!("{pattern}\n{}\n{}", terms(dice), dice.json(3, &["a", "b"])).into_bytes()
}

/// Nothing panics, and each message is found by itself as a phrase.
fn check(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let mut lines = text.lines();
    let pattern = Pattern::parse(lines.next().unwrap_or_default());
    for message in lines {
        if let Ok(pattern) = &pattern {
            pattern.matches(message);
        }
        let phrase = format!("\"{}\"", message.replace('\\', "\\\\").replace('"', "\\\""));
        if phrase.len() <= super::MAX_LENGTH {
            assert!(Pattern::parse(&phrase).expect("a phrase").matches(message));
        }
    }
}

#[test]
fn filter_patterns() {
    Target { name: "filter-patterns", cases: 1000, words: WORDS, grammar, check }.run();
}
