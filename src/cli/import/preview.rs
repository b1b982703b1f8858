//! The preview of an import, for people.

use std::collections::HashMap;

use serde_json::Value;

use crate::differences::{self, is_opening};
use turnpike_import::Plan;
use turnpike_model::json::{items, text};
use turnpike_model::text::counted;

/// The kind of change that has no effect on requests, and that documents have by the dozen.
const DOCUMENTATION: &str = "documentation part";

/// All lines. The changes that may let someone in are first.
pub(super) fn of(plan: &Plan) -> Vec<String> {
    let undeployed = &plan.stages.undeployed;
    let mut lines = changes(&plan.planned, plan.known());
    lines.splice(1..1, indented("!", openings(plan)));
    let repairs = plan.repairs.iter().map(|it| format!("{}: {}", it.place, it.change)).collect();
    let earlier = differences::lines(undeployed.iter().filter(|it| !is_opening(it)));
    for (heading, section) in [
        ("also deploys these earlier changes:", indented("", earlier)),
        (
            "keeps what the document does not have (--mode overwrite removes it):",
            indented("=", plan.kept()),
        ),
        (
            "protects new routes (to leave one open, give it `security: []`):",
            indented("=", plan.inherited()),
        ),
        ("adapted the document:", indented("*", repairs)),
    ] {
        if !section.is_empty() {
            lines.push(heading.to_owned());
            lines.extend(section);
        }
    }
    lines.extend(plan.quota_change.iter().chain(&plan.credential_change).cloned());
    lines
}

/// The changes that may let someone in.
pub(super) fn openings(plan: &Plan) -> Vec<String> {
    let all = items(&plan.planned["differences"]).iter().chain(&plan.stages.undeployed);
    differences::lines(all.filter(|it| is_opening(it)))
}

fn indented(sign: &str, lines: Vec<String>) -> Vec<String> {
    lines.iter().map(|line| format!("  {}", format!("{sign} {line}").trim_start())).collect()
}

/// A heading, and each change with a sign before it and its values below it.
fn changes(planned: &Value, known: Option<&str>) -> Vec<String> {
    let (name, changes) = (text(&planned["name"]), items(&planned["changes"]));
    let mut lines = vec![match known {
        Some(id) if changes.is_empty() => format!("{name} ({id}) already matches the document"),
        Some(id) => format!("{name} ({id}) changes:"),
        None => format!("{name} is new:"),
    }];
    let mut values = HashMap::<&str, Vec<String>>::new();
    for difference in items(&planned["differences"]) {
        if known.is_some() && difference["member"] != "" && !is_opening(difference) {
            let line = format!("      {}", differences::values(difference));
            values.entry(text(&difference["of"])).or_default().push(line);
        }
    }
    let (texts, others): (Vec<_>, Vec<_>) =
        changes.iter().partition(|it| it["kind"] == DOCUMENTATION);
    for change in others {
        let sign = match text(&change["change"]) {
            "added" => '+',
            "removed" => '-',
            _ => '~',
        };
        lines.push(format!("  {sign} {} {}", text(&change["kind"]), text(&change["name"])));
        lines.extend(values.remove(part_of(change).as_str()).unwrap_or_default());
    }
    if !texts.is_empty() {
        lines.push(format!(
            "  ~ {}, without effect on requests",
            counted(texts.len(), DOCUMENTATION)
        ));
    }
    if planned["isTruncated"] == true && known.is_some() {
        lines.push("  i there are more differences than this preview has values for".to_owned());
    }
    for (sign, list) in [('!', "warnings"), ('i', "importInfo")] {
        lines.extend(items(&planned[list]).iter().map(|it| format!("  {sign} {}", text(it))));
    }
    lines
}

/// The name that a changed thing has among the differences.
fn part_of(change: &Value) -> String {
    let name = text(&change["name"]);
    match (text(&change["kind"]), name.split_once("of ")) {
        ("api", _) => "API".to_owned(),
        ("method", _) => name.to_owned(),
        ("integration" | "integration response", Some((_, routes))) => {
            format!("route {}", routes.split(", ").next().unwrap_or_default())
        }
        (kind, _) => format!("{kind} {name}"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn differences_are_readable() {
        let change = |how: &str, name: &str| json!({"change": how, "kind": "method", "name": name});
        let planned = json!({
            "name": "Pets",
            "warnings": ["paths./a: odd"],
            "changes": [change("added", "GET /a"), change("changed", "PUT /a"), change("removed", "ANY /b")],
            "differences": [{"of": "PUT /a", "member": "integration.uri", "before": "x", "after": "y"}],
        });
        assert_eq!(
            changes(&planned, Some("x1")).join("\n"),
            "Pets (x1) changes:\n  + method GET /a\n  ~ method PUT /a\n      integration.uri: x → y\n  \
             - method ANY /b\n  ! paths./a: odd"
        );
        let same = json!({"name": "Pets", "changes": []});
        assert_eq!(changes(&same, Some("x1")), ["Pets (x1) already matches the document"]);
        assert_eq!(changes(&same, None), ["Pets is new:"]);
    }
}
