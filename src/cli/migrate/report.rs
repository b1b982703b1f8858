//! The report of a migration as text.

use std::collections::BTreeMap;

use crate::cli::output;
use turnpike_migration::{Counts, Finding, Level, Report};

/// Maximum number of a finding's details, and of resources with the same finding, in the text.
const MAX_LISTED: usize = 10;

pub(super) fn text(report: &Report) -> String {
    let row = |(kind, counts): (&&str, &Counts)| {
        let Counts { created, updated, deleted, unchanged, failed } = counts;
        let counts = [created, updated, deleted, unchanged, failed].map(ToString::to_string);
        [(*kind).to_owned()].into_iter().chain(counts).collect()
    };
    let head = ["RESOURCE", "CREATED", "UPDATED", "DELETED", "UNCHANGED", "FAILED"];
    let mut parts =
        vec![output::table(&head, &report.resources.iter().map(row).collect::<Vec<_>>())];
    let mut groups = BTreeMap::<_, Vec<&Finding>>::new();
    for finding in &report.findings {
        groups
            .entry((finding.level, &finding.message, &finding.details))
            .or_default()
            .push(finding);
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

/// Describes findings that differ only in their resources.
fn describe(group: &[&Finding]) -> String {
    let Finding { level, message, details, advice, .. } = group[0];
    let level = match level {
        Level::Error => "error",
        Level::Warning => "warning",
        Level::Note => "note",
    };
    let resources = listed(group.iter().map(|finding| &finding.resource));
    let mut lines = vec![format!("{level}: {}", resources.join(", ")), format!("  {message}")];
    lines.extend(listed(details.iter()).iter().map(|detail| format!("  - {detail}")));
    lines.push(format!("  {advice}"));
    output::lines(lines)
}

fn listed<'a>(all: impl ExactSizeIterator<Item = &'a String>) -> Vec<String> {
    let more = all.len().saturating_sub(MAX_LISTED);
    let more = (more > 0).then(|| format!("and {more} more (see --output json)"));
    all.take(MAX_LISTED).cloned().chain(more).collect()
}
