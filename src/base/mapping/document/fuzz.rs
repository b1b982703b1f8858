//! Fuzzes bodies: they are read and written as serde_json does it.

use std::rc::Rc;

use super::Document;
use super::tests::check;
use crate::vtl::{Limits, Object, Template, Value};
use turnpike_fuzz::{Dice, Target};

/// A number around the limits of those that are plain.
fn number(dice: &mut Dice) -> String {
    let digits = |dice: &mut Dice| {
        let most = *dice.one(&[1, 4, 9, 20]);
        dice.several(most, "", |dice| dice.word(&["0", "0", "1", "3", "9"]).to_owned())
    };
    let whole = if dice.chance(4) { "0".to_owned() } else { format!("9{}", digits(dice)) };
    let fraction =
        if dice.chance(3) { String::new() } else { format!(".{}{}", digits(dice), dice.below(3)) };
    let exponent = if dice.chance(10) { dice.word(&["e2", "E-7"]) } else { "" };
    format!("{}{whole}{fraction}{exponent}", dice.word(&["", "", "-"]))
}

const ESCAPES: &[&str] =
    &[r#"\""#, r"\\", r"\/", r"\n\r\t", r"\b\f", r"\u0061", r"\u001F", r"\uD83d\ude00"];

fn string(dice: &mut Dice) -> String {
    let piece = |dice: &mut Dice| match dice.below(5) {
        0 => dice.word(ESCAPES).to_owned(),
        1 => "x".repeat(dice.below(80)),
        _ => dice.word(&["a", "b", "name", "¢", " !#", "\u{7f}"]).to_owned(),
    };
    format!("\"{}\"", dice.several(3, "", piece))
}

fn value(dice: &mut Dice, depth: usize) -> String {
    let member = |dice: &mut Dice| format!("{}:{}", string(dice), value(dice, depth - 1));
    let text = match if depth == 0 { dice.below(3) } else { dice.below(8) } {
        0 | 1 => number(dice),
        2 => string(dice),
        3 => format!("[{}]", dice.several(3, ",", |dice| value(dice, depth - 1))),
        _ => format!("{{{}}}", dice.several(4, ",", member)),
    };
    match dice.below(30) {
        0 => format!(" {text}"),
        1 => format!("{text}\n"),
        _ => text,
    }
}

#[test]
fn documents() {
    let grammar = |dice: &mut Dice| value(dice, 2).into_bytes();
    let check = |bytes: &[u8]| check(&String::from_utf8_lossy(bytes));
    Target { name: "documents", cases: 4000, words: ESCAPES, grammar, check }.run();
}

/// Statements in a loop that read, keep, change and replace its item.
const STATEMENTS: &[&str] = &[
    "$i.a",
    "$i.b.a",
    "$i",
    "$k.a",
    "$k",
    "#set($k = $i)",
    "#set($i = $k)",
    "#set($i.a = 7)",
    "#set($i.b.a = 8)",
    "#set($i = $other.new[0])",
    "#foreach($i in $body.new)$i.b#end",
];

/// An object whose every property is a new value.
struct Source(Box<dyn Fn() -> Value>);

impl Object for Source {
    fn property(&self, _: &str) -> Value {
        self.0()
    }

    fn call(&self, _: &str, _: &[Value]) -> Result<Value, String> {
        Ok(Value::Null)
    }

    fn text(&self) -> String {
        String::new()
    }
}

/// Checks that the template in the first line renders the same with a document as with values that
/// were all created before, and takes as many steps.
fn check_rendering(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let Some((template, body)) = text.split_once('\n') else { return };
    let (Ok(template), Ok(_)) = (Template::parse(template), body.parse::<serde_json::Value>())
    else {
        return;
    };
    let in_place = |body: &str| {
        let document = Rc::new(Document::read(body.as_bytes()).expect("JSON"));
        Source(Box::new(move || document.value(0)))
    };
    let created = |body: &str| {
        let json: serde_json::Value = body.parse().expect("JSON");
        Source(Box::new(move || Value::from(&json)))
    };
    for steps in [12, 1000] {
        let render = |source: &dyn Fn(&str) -> Source| {
            let bodies = [("body", body), ("other", r#"[{"a": "other"}]"#)];
            let variables = bodies.map(|(name, body)| (name, Value::Object(Rc::new(source(body)))));
            template.render(&variables, &Limits { steps, ..Limits::default() })
        };
        assert_eq!(render(&in_place), render(&created));
    }
}

#[test]
fn loops() {
    let grammar = |dice: &mut Dice| {
        let item =
            |dice: &mut Dice| format!(r#"{{"a":{},"b":{}}}"#, value(dice, 0), dice.json(1, &["a"]));
        let list = dice.word(&["$body.new", "$body.new", "$kept"]);
        let statements = dice.several(4, " ", |dice| dice.word(STATEMENTS).to_owned());
        let template =
            format!("#set($kept = $body.new)#foreach($i in {list}){statements} #end $k $kept");
        format!("{template}\n[{}]", dice.several(4, ",", item)).into_bytes()
    };
    Target { name: "loops", cases: 1500, words: STATEMENTS, grammar, check: check_rendering }.run();
}
