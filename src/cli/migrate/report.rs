//! The report of a migration as text.

use std::collections::BTreeMap;

use crate::output;
use turnpike_migration::{Counts, Finding, Level, Report};

/// Maximum number of a finding's details, and of resources with the same finding, in the text.
const MAX_LISTED: usize = 10;

pub(super) fn text(report: &Report) -> String {
    let row = |(kind, counts): (&&str, &Counts)| {
        let Counts { created, updated, deleted, unchanged, failed } = counts;
        let counts = [created, updated, deleted, unchanged, failed].map(ToString::to_string);
        [(*kind).to_owned()].into_iter().chain(counts).collect()
    };
    let head = if report.dry_run {
        ["RESOURCE", "TO CREATE", "TO UPDATE", "TO DELETE", "UNCHANGED", "WOULD FAIL"]
    } else {
        ["RESOURCE", "CREATED", "UPDATED", "DELETED", "UNCHANGED", "FAILED"]
    };
    let mut parts =
        vec![output::table(&head, &report.resources.iter().map(row).collect::<Vec<_>>())];
    let mut groups = BTreeMap::<_, Vec<&Finding>>::new();
    for finding in &report.findings {
        let subject = if finding.cause.is_empty() { &finding.message } else { &finding.cause };
        groups.entry((finding.level, subject)).or_default().push(finding);
    }
    parts.extend(groups.values().map(|group| describe(group)));
    if let Some(policy) = &report.node_policy {
        parts.push(format!("The nodes' AWS credentials need this policy:\n{policy:#}"));
    }
    if report.dry_run {
        parts.push("This was a dry run, and the cluster was not changed.".to_owned());
    }
    parts.join("\n\n")
}

/// Describes findings that have the same cause or the same message.
fn describe(group: &[&Finding]) -> String {
    let first = group.iter().find(|it| it.message.ends_with(&it.cause)).unwrap_or(&group[0]);
    let Finding { level, message, details, advice, cause, .. } = first;
    let level = match level {
        Level::Error => "error",
        Level::Warning => "warning",
        Level::Note => "note",
    };
    let (same, others): (Vec<&Finding>, Vec<_>) =
        group.iter().partition(|it| it.message == *message);
    let resources = listed(same.iter().map(|finding| finding.resource.clone()).collect());
    let mut lines = vec![format!("{level}: {}", resources.join(", ")), format!("  {message}")];
    let named =
        same.iter().flat_map(|it| it.details.iter().map(|part| format!("{}: {part}", it.resource)));
    let details = if same.iter().all(|it| it.details == *details) {
        details.clone()
    } else {
        named.collect()
    };
    lines.extend(listed(details).iter().map(|detail| format!("  - {detail}")));
    if !others.is_empty() {
        lines.push("  These errors have the same cause:".to_owned());
        let line = |it: &&Finding| {
            format!("{}: {}", it.resource, it.message.split(": ").next().unwrap_or(cause))
        };
        lines
            .extend(listed(others.iter().map(line).collect()).iter().map(|it| format!("  - {it}")));
    }
    lines.push(format!("  {advice}"));
    output::lines(lines)
}

fn listed(all: Vec<String>) -> Vec<String> {
    let more = all.len().saturating_sub(MAX_LISTED);
    let more = (more > 0).then(|| format!("and {more} more (see --output json)"));
    all.into_iter().take(MAX_LISTED).chain(more).collect()
}
