//! No sibling modules import each other, through a cycle of any length: so they can be read, moved
//! and tested one after the other.
//!
//! A module's imports include those of its descendants. A parent and its child may use each other's
//! items; where that matters, the layers in `architecture.rs` restrict it.

mod workspace;

use std::collections::BTreeSet;

use workspace::Import;

#[test]
fn no_sibling_modules_import_each_other() {
    let imports = workspace::imports(workspace::sources());
    let cycles = cycles(&imports);
    assert!(cycles.is_empty(), "modules that import each other:\n{}", cycles.join("\n"));
}

#[test]
fn cycles_are_found() {
    let (a, b) = ("use crate::a::A;", "use crate::b::B;");
    for (case, sources, expected) in [
        ("two modules", &[("x::a", b), ("x::b", a)][..], 1),
        ("one direction", &[("x::a", b), ("x::b", "")], 0),
        ("three modules", &[("x::a", b), ("x::b", "use super::c;"), ("x::c", a)], 1),
        ("a comment", &[("x::a", b), ("x::b", "// use crate::a::A;")], 0),
        ("a test", &[("x::a", b), ("x::b", "#[cfg(test)]\nmod tests {\nuse crate::a::A;")], 0),
        ("nested groups", &[("x::a", b), ("x::b", "use crate::{\nc::{C, D},\na::A,\n};")], 1),
        ("a path in code", &[("x::a", "fn f() { crate::b::g::<u8>() }"), ("x::b", a)], 1),
        ("different children", &[("x::a", ""), ("x::a::c", b), ("x::b", ""), ("x::b::d", a)], 1),
        ("a re-export", &[("x", "pub use a::A;"), ("x::a", b), ("x::b", "use super::A;")], 1),
        ("an alias", &[("x", "use a::A as C;"), ("x::a", b), ("x::b", "use super::C;")], 1),
        ("a glob import", &[("x", "use a::A;"), ("x::a", b), ("x::b", "use super::*;")], 1),
        (
            "a glob re-export",
            &[("x", "pub use b::*;"), ("x::a", "use super::B;"), ("x::b", "use x::a;\nstruct B;")],
            1,
        ),
        ("parent and child", &[("x::a", "use b::B;"), ("x::a::b", "use super::A;")], 0),
    ] {
        let imports = workspace::imports([("x", "")].iter().chain(sources).copied());
        assert_eq!(cycles(&imports).len(), expected, "{case}");
    }
}

/// The groups of sibling modules in which each reaches all others, with the imports between them.
fn cycles(imports: &[Import]) -> Vec<String> {
    let edges: BTreeSet<Import> = imports.iter().filter_map(siblings).collect();
    let edges: Vec<Import> = edges.into_iter().collect();
    let modules: BTreeSet<&str> = edges.iter().map(|(from, _)| from.as_str()).collect();
    let mut groups = BTreeSet::new();
    for module in modules {
        let mut group = workspace::reachable(&edges, module);
        if group.contains(module) {
            group.retain(|other| workspace::reachable(&edges, other).contains(module));
            groups.insert(group);
        }
    }
    let describe = |group: BTreeSet<&str>| {
        let is_inside = |(from, to): Import| group.contains(&*from) && group.contains(&*to);
        let inside = imports.iter().filter(|import| siblings(import).is_some_and(is_inside));
        inside.fold(format!("{group:?}"), |text, (from, to)| format!("{text}\n    {from} -> {to}"))
    };
    groups.into_iter().map(describe).collect()
}

/// The two siblings that contain the ends of an import; `None` if one end contains the other.
fn siblings((from, to): &Import) -> Option<Import> {
    let depth = from.split("::").zip(to.split("::")).position(|(from, to)| from != to)?;
    let ancestor = |module: &str| module.split("::").take(depth + 1).collect::<Vec<_>>().join("::");
    Some((ancestor(from), ancestor(to)))
}
