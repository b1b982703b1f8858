//! Fuzzes regular expressions: both engines find the same.

use super::*;
use turnpike_fuzz::{Dice, Target};

const WORDS: &[&str] = &[
    "(?=",
    "(?!",
    "(?<=",
    "(?<!",
    "(?>",
    "(?:",
    "(?i)",
    "(?m)",
    "(?s)",
    "(?x)",
    "(",
    ")",
    "|",
    "*",
    "+",
    "?",
    "*?",
    "*+",
    "{2}",
    "{1,2}",
    "{0,3}?",
    "[a-c]",
    "[^a]",
    "[a&&[^b]]",
    "\\d",
    "\\b",
    "\\1",
    "\\Z",
    "\\Q",
    "\\E",
    "^",
    "$",
    ".",
    "é",
    "\n",
    "\r",
    "\\R",
    "\\p{L}",
];

fn node(dice: &mut Dice, depth: usize) -> String {
    let one = |dice: &mut Dice| {
        dice.word(&["a", "b", "ab", ".", "[ab]", "[^a]", "\\w", "\\b", "^", "$", "\\R", "é", ""])
            .to_owned()
    };
    let inner = match if depth == 0 { 0 } else { dice.below(6) } {
        0..=2 => one(dice),
        3 => format!("({})", node(dice, depth - 1)),
        4 => format!("(?:{}|{})", node(dice, depth - 1), node(dice, depth - 1)),
        _ => {
            let start = dice.word(&["(?=", "(?!", "(?<=", "(?<!", "(?>", "(?i:", "(?:"]);
            format!("{start}{})", node(dice, depth - 1))
        }
    };
    let times = dice.word(&["", "", "", "", "*", "+", "?", "*?", "{2}", "{1,2}", "++"]);
    let last = inner.chars().next_back();
    match last {
        Some(last) if !"^$".contains(last) => format!("{inner}{times}"),
        _ => inner,
    }
}

/// An expression; the text starts on the second line.
fn grammar(dice: &mut Dice) -> Vec<u8> {
    let pattern = dice.several(4, "", |dice| node(dice, 3));
    let text = dice.several(8, "", |dice| {
        dice.word(&["a", "b", "ab", "é", " ", "\n", "\r\n", "A"]).to_owned()
    });
    format!("{pattern}\n{text}").into_bytes()
}

fn check(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (pattern, text) = text.split_once('\n').unwrap_or((&text, ""));
    let Ok(Parsed { node, groups, .. }) = parser::parse(pattern) else { return };
    let program = Program::new(&node, groups);
    let mut matcher = Matcher::new(&program, text);
    let Ok(found) = matcher.find(0, &mut { 100_000 }) else { return };
    let linear = Linear::new(&node, &mut { usize::MAX });
    let Some(linear) = linear.filter(|linear| linear.is_exact_for(text)) else {
        return;
    };
    let compared = |(start, end)| (start, Some(end).filter(|_| !linear.may_end_elsewhere));
    let expected = linear.regex.find(text).map(|found| (found.start(), found.end()));
    assert_eq!(matcher.group(0).filter(|_| found).map(compared), expected.map(compared));
}

#[test]
fn engines_agree() {
    Target { name: "patterns", cases: 5000, words: WORDS, grammar, check }.run();
}
