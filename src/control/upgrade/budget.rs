//! Finds a catalog that has no room within the budget that 0.4.0 introduced.

use std::io;

use crate::findings::{Findings, Rule, Severity, Subject};
use crate::inventory::Inventory;
use crate::nodes::CatalogBudget;

const FULL: Rule<'_> = Rule {
    check: "catalog-budget",
    severity: Severity::Action,
    message: "The catalog has a memory budget. At the budget, nodes reject new resources, such as API \
              keys, with LimitExceededException.",
    remedy: "Set --catalog-mib to at least one and a half times the catalog's size, and give the \
             nodes four times that memory.",
};
const FILLING: Rule<'_> = Rule { severity: Severity::Notice, ..FULL };
/// Share of the budget that needs action, in percent. The rest allows for the estimate's error.
const FULL_PERCENT: u64 = 90;
/// Share of the budget at which the chart's alert fires, in percent.
const FILLING_PERCENT: u64 = 70;

pub(crate) fn check(
    inventory: &Inventory,
    budget: CatalogBudget,
    findings: &mut Findings,
) -> io::Result<()> {
    let mut used = inventory.memory.total() as u64;
    inventory.each_served(|served| {
        used += turnpike_catalog::stage_memory(served.routes.len(), served.snapshot_bytes);
    })?;
    let reaches = |percent: u64, bytes: u64| used >= bytes / 100 * percent;
    let (rule, bytes, doubt) = match budget {
        CatalogBudget::Stated(bytes) if reaches(FULL_PERCENT, bytes) => (FULL, bytes, ""),
        CatalogBudget::Stated(bytes) => (FILLING, bytes, ""),
        CatalogBudget::Assumed(bytes) => {
            (FILLING, bytes, ", if the nodes have this machine's memory; see --node-memory-mib")
        }
    };
    if reaches(FILLING_PERCENT, bytes) {
        let mib = used as f64 / f64::from(1 << 20);
        let detail = format!("the catalog takes about {mib:.2} MiB of {} MiB{doubt}", bytes >> 20);
        findings.add(rule, Subject::new("setting", "--catalog-mib"), [detail]);
    }
    Ok(())
}
