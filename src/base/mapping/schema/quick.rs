//! Accepts valid bodies without what only findings need: members in order, a report, a budget.
//!
//! It applies at most one schema to a value, which no budget is too small for. Models that can apply
//! several are left to [`walk`](super::walk), and so is every body that is invalid or makes a
//! pattern backtrack much.

use std::cmp::Ordering;

use serde_json::Number;

use super::keywords;
use super::node::{Bound, Id, Items, Keyword, Node, Type};
use super::report::Report;
use super::value::Value;
use crate::document::{Part, Shape, is_same};
use crate::vtl::LINEAR_SEARCH_MAX;

/// Whether [`accepts`] can judge with these schemas.
pub(super) fn applies(nodes: &[Node]) -> bool {
    let needs_walk = |keyword: &Keyword| {
        matches!(
            keyword,
            Keyword::AllOf(_)
                | Keyword::AnyOf(_)
                | Keyword::OneOf(_)
                | Keyword::Not(_)
                | Keyword::Dependencies { .. }
        )
    };
    nodes.iter().all(|node| {
        node.pattern_properties.is_empty()
            && node.other_items.is_none()
            && !matches!(node.items, Items::Listed(_))
            && !node.keywords.iter().any(needs_walk)
    })
}

/// Whether a value fits one of the schemas, for which [`applies`] must hold. Recurses as deep as the
/// value is nested.
#[inline(always)]
pub(super) fn accepts(nodes: &[Node], id: Id, part: Part<'_>) -> bool {
    let node = &nodes[id];
    match &part.shape() {
        Shape::Object => object(nodes, node, part),
        Shape::Array => array(nodes, node, part),
        Shape::Text(text) => node.keywords.iter().all(|keyword| match keyword {
            Keyword::Type(types) => types.contain(Type::String),
            // A character has one to four bytes.
            Keyword::MaxLength(most) if text.len() as u64 <= *most => true,
            Keyword::MinLength(least) if text.len().div_ceil(4) as u64 >= *least => true,
            other => holds(other, part),
        }),
        shape @ Shape::Number(number) => node.keywords.iter().all(|keyword| match keyword {
            Keyword::Type(types) => types.contain(Type::of(shape)),
            Keyword::Minimum(bound) => is_within(number, bound, Ordering::Greater),
            Keyword::Maximum(bound) => is_within(number, bound, Ordering::Less),
            other => holds(other, part),
        }),
        shape @ (Shape::Null | Shape::Bool) => node.keywords.iter().all(|keyword| match keyword {
            Keyword::Type(types) => types.contain(Type::of(shape)),
            other => holds(other, part),
        }),
    }
}

#[inline(never)]
fn array(nodes: &[Node], node: &Node, part: Part<'_>) -> bool {
    let fits = node.keywords.iter().all(|keyword| match keyword {
        Keyword::Type(types) => types.contain(Type::Array),
        other => holds(other, part),
    });
    let Items::Each(each) = node.items else { return fits };
    fits && part.children().all(|item| accepts(nodes, each, item))
}

#[inline(never)]
fn object(nodes: &[Node], node: &Node, part: Part<'_>) -> bool {
    let mut allows_others = true;
    let fits = node.keywords.iter().all(|keyword| match keyword {
        Keyword::Type(types) => types.contain(Type::Object),
        Keyword::Required(_) if node.required.is_some() => true,
        Keyword::NoOtherProperties => {
            allows_others = false;
            true
        }
        other => holds(other, part),
    });
    let mut missing = node.required.unwrap_or_default();
    let member_fits = |member: Part<'_>| {
        let own = position(&node.properties, member.name_bytes()).map(|at| {
            missing &= !1_u64.unbounded_shl(at as u32);
            node.properties[at].1
        });
        match own.or(node.other_properties) {
            Some(id) => accepts(nodes, id, member),
            None => allows_others,
        }
    };
    fits && part.children().all(member_fits) && missing == 0
}

/// The index of a property.
fn position(properties: &[(String, Id)], name: &[u8]) -> Option<usize> {
    if properties.len() <= LINEAR_SEARCH_MAX {
        properties.iter().position(|(known, _)| is_same(known.as_bytes(), name))
    } else {
        properties.binary_search_by_key(&name, |(known, _)| known.as_bytes()).ok()
    }
}

/// Whether a number is on this side of a bound.
fn is_within(number: &Number, bound: &Bound, side: Ordering) -> bool {
    let order = keywords::compare(number, &bound.limit);
    order == side || (order == Ordering::Equal && !bound.exclusive)
}

/// Checks any other keyword as the walk does.
#[inline(never)]
fn holds(keyword: &Keyword, part: Part<'_>) -> bool {
    let value = Value::of(part);
    if let (Keyword::Pattern(pattern), Shape::Text(text)) = (keyword, &value.shape) {
        return pattern.matches_quickly(text);
    }
    let mut report = Report::outcome_only();
    keywords::check(keyword, &value, &mut report);
    !report.failed()
}

#[cfg(test)]
mod fuzz {
    use turnpike_fuzz::{Dice, Target};

    use super::super::budget::Budget;
    use super::super::{CHECKS, Schema, walk};
    use super::*;
    use crate::document::Document;

    const NAMES: &[&str] = &["a", "é", "name", "named", "names"];
    const KEYWORDS: &[&str] = &[
        r#""type":["object","integer","null"]"#,
        r#""type":["array","number","string"]"#,
        r#""minimum":1.5,"maximum":7"#,
        r#""minimum":0,"exclusiveMinimum":true"#,
        r#""maximum":5,"exclusiveMaximum":true"#,
        r#""multipleOf":2"#,
        r#""minLength":2"#,
        r#""maxLength":3"#,
        r#""pattern":"^n""#,
        r#""format":"hostname""#,
        r#""enum":[1,"a",true,[],{}]"#,
        r#""maxItems":3,"uniqueItems":true"#,
        r#""minProperties":1"#,
        r#""required":["named"]"#,
        r#""additionalProperties":false"#,
    ];

    fn schema(dice: &mut Dice, depth: usize) -> String {
        let keyword = |dice: &mut Dice| match if depth == 0 { 3 } else { dice.below(6) } {
            0 => format!(r#""items":{}"#, schema(dice, depth - 1)),
            1 => format!(r#""additionalProperties":{}"#, schema(dice, depth - 1)),
            2 => {
                let count = *dice.one(&[0, 0, 63, 64]);
                let mut all: Vec<_> = (0..count).map(|at| format!(r#""m{at}":{{}}"#)).collect();
                let name = dice.word(NAMES);
                all.push(format!(r#""{name}":{}"#, schema(dice, depth - 1)));
                let keyword = dice.word(&["required", "ignored"]);
                format!(r#""properties":{{{}}},"{keyword}":["{name}"]"#, all.join(","))
            }
            _ => dice.word(KEYWORDS).to_owned(),
        };
        format!("{{{}}}", dice.several(4, ",", keyword))
    }

    /// A schema, and a body on each further line.
    fn grammar(dice: &mut Dice) -> Vec<u8> {
        let bodies = dice.several(60, "\n", |dice| dice.json(2, NAMES));
        format!("{}\n{bodies}", schema(dice, 2)).into_bytes()
    }

    fn check(bytes: &[u8]) {
        let text = String::from_utf8_lossy(bytes);
        let Some((model, bodies)) = text.split_once('\n') else { return };
        let schema = Schema::compile("A", &|_| Some(model.to_owned()));
        let Ok(Schema { nodes, is_quick: true }) = schema else { return };
        for document in bodies.lines().filter_map(|body| Document::read(body.as_bytes()).ok()) {
            let Ok(whole) = document.whole() else { continue };
            let mut report = Report::collecting();
            walk::check(&nodes, whole, Budget(CHECKS), &mut report).expect("within the budget");
            assert_eq!(accepts(&nodes, 0, whole), !report.failed(), "{}", document.written());
        }
    }

    #[test]
    fn the_walk_agrees() {
        Target { name: "valid-bodies", cases: 500, words: KEYWORDS, grammar, check }.run();
    }
}
